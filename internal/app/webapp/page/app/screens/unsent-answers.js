// The inbox's banners for answers that have not left the phone. A banner that just disappeared would look like success,
// so one whose answer has not counted, or may not have, says that until it is dismissed or the app is closed.

import { $, button, follow, h } from "../platform/dom.js";
import { describeAnswer, describeLateNo } from "../record/outcomes.js";
import { answeredKeys, fateOf } from "../record/record.js";
import { banner, quoted } from "./banners.js";

/** @import { Badge } from "../record/outcomes.js" */
/** @import { Answered } from "./inbox.js" */

/**
 * @typedef {object} Watch What the page remembers of an answer that has had a banner.
 * @property {number} deadline When its request expires. It is Infinity without a timeout, or if the request has ended before.
 * @property {string} [dismissed] The label of the verdict that the person has dismissed.
 */

/** @type {Badge} A relay's result can be lost, so even an answer that is still being sent may have counted. */
const UNKNOWN = { label: "Outcome unknown", note: "The computer has not said whether your answer counted." };

/** @type {(answer: Answered) => boolean} */
const isUnsent = ({ computer, entry }) => computer.status !== "out" && fateOf(entry) === "sending";

/**
 * @param {Answered} answer
 * @param {boolean} hasExpired Whether its request has.
 * @returns {Badge | undefined} Nothing for an answer that has counted or still can, or after which the person has answered again.
 */
export function verdictOf({ computer, entry }, hasExpired) {
  const answers = computer.state.log.filter(({ request }) => request === entry.request);
  if (entry !== answers.at(-1)) return undefined;
  const fate = fateOf(entry);
  if (["late", "refused", "failed"].includes(fate)) return describeLateNo(answers) ?? describeAnswer(entry);
  const isOver = hasExpired || computer.status === "out" || entry.outcome === "unknown";
  return isOver && ["sending", "sent"].includes(fate) ? UNKNOWN : undefined;
}

export class UnsentAnswers {
  /** @type {Map<string | undefined, Watch>} By the answer's `ref`. */
  #watches = new Map();
  #redraw;
  /** Whether the inbox has a verdict that a reload would lose. */
  hasVerdict = false;

  /** @param {() => void} redraw */
  constructor(redraw) {
    this.#redraw = redraw;
  }

  /** @param {Answered[]} answers All that the history has. */
  draw(answers) {
    const banners = answers.flatMap((answer) => {
      const watch = this.#watch(answer);
      if (!watch) return [];
      const verdict = verdictOf(answer, Date.now() >= watch.deadline);
      const isShown = verdict ? verdict.label !== watch.dismissed : isUnsent(answer);
      return isShown ? [{ answer, watch, verdict }] : [];
    });
    this.hasVerdict = banners.some(({ verdict }) => verdict);
    follow($("unsent"), banners, ({ answer, verdict }) => [answer.entry.ref, answer.origin, verdict?.label].join(" "),
      ({ answer, watch, verdict }) => this.#element(answer, watch, verdict));
  }

  /**
   * @param {Answered} answer
   * @returns {Watch | undefined} Nothing unless the answer is unsent, or was when the inbox was drawn before.
   */
  #watch(answer) {
    const { computer, entry } = answer;
    const watch = this.#watches.get(entry.ref) ?? (isUnsent(answer) ? { deadline: Infinity } : undefined);
    if (!watch) return undefined;
    this.#watches.set(entry.ref, watch);
    // An expired request soon leaves the record, and takes its deadline along.
    if (Date.now() < watch.deadline) watch.deadline = Date.now() + Math.min(...answeredKeys(entry).map((key) => computer.timeLeft({ key })));
    return watch;
  }

  /**
   * @param {Answered} answer
   * @param {Watch} watch
   * @param {Badge} [verdict]
   */
  #element({ origin, entry }, watch, verdict) {
    if (!verdict) return banner("unsent", origin, ["Your answer to ", ...quoted(entry), " has not been sent yet. Keep the app open until it is."]);
    const dismiss = button("Dismiss", "quiet", () => {
      watch.dismissed = verdict.label;
      this.#redraw();
    });
    return banner("verdict", origin, [h("b", {}, verdict.label), ": ", ...quoted(entry), `. ${verdict.note}`], dismiss);
  }
}
