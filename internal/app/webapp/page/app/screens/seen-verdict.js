// Notices that the person has seen a verdict on its request's screen, so that the inbox need not repeat it. A lit screen
// alone does not show that: somebody who waits for the relay may have put the phone down.

import { isUnconfirmed } from "../record/record.js";
import { SETTLE_TIME } from "./request-card.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Verdict } from "../computer/verdicts.js" */
/** @import { Entry } from "../record/record.js" */

/** In milliseconds: for this long after an answer, the person is taken to be looking. */
const WATCHING_TIME = 5000;

export class SeenVerdict {
  /** @type {{computer: Computer, entry: Entry, verdict: Verdict, since: number} | undefined} */
  #shown;

  /**
   * The screen calls it with each drawing.
   * @param {Computer} computer
   * @param {Entry} [entry] The answer whose fate the screen shows.
   */
  update(computer, entry) {
    const verdict = entry && !isUnconfirmed(entry) && !document.hidden ? computer.verdicts.of(entry) : undefined;
    const isSame = this.#shown?.entry.ref === entry?.ref && this.#shown?.verdict.kind === verdict?.kind;
    if (!isSame) this.#shown = entry && verdict && { computer, entry, verdict, since: performance.now() };
    if (entry && Date.now() - entry.at < WATCHING_TIME && this.#isReadable) this.leave();
  }

  /** The person goes on to another screen. */
  leave() {
    const shown = this.#isReadable ? this.#shown : undefined;
    this.#shown = undefined;
    void shown?.computer.verdicts.dismiss(shown.entry, shown.verdict);
  }

  /** A tap that comes sooner was on its way before the verdict. */
  get #isReadable() {
    return this.#shown !== undefined && !document.hidden && performance.now() - this.#shown.since >= SETTLE_TIME;
  }
}
