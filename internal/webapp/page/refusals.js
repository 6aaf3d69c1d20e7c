// Slows down a pairing that the relay keeps refusing. The relay does not report that a computer has declined a
// pairing, so the phone can never give up.

import { ATTENDED_TIME } from "./pause.js";

/** A suspended computer's phones get rate_limited. Any other failure may be an outage, whose end must be noticed soon. */
const LASTING = ["unauthorized", "rate_limited"];
/** The extension as a share of the unattended time, so that a yes which is a little late is hardly delayed. */
const GROWTH = 1 / 20;
/** In milliseconds. It keeps a day below 1,000 attempts, which is a tenth of the default allowance on AWS. */
const LONGEST_EXTENSION = 110000;

export class Refusals {
  /** @type {number | undefined} */
  #firstAt;

  /**
   * Records a failed attempt.
   * @param {string | undefined} refusal The code of the relay's AuthError.
   * @param {number} now
   * @returns {number} By how many milliseconds to extend the next pause.
   */
  record(refusal, now) {
    if (!LASTING.includes(refusal ?? "")) return 0;
    this.#firstAt = Math.min(this.#firstAt ?? now, now); // the clock may have been set back
    const unattended = Math.max(now - this.#firstAt - ATTENDED_TIME, 0);
    return Math.min(unattended * GROWTH, LONGEST_EXTENSION);
  }
}
