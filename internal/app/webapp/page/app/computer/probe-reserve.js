// Limits the quick probes of a page that stays visible. Each request has its own first minutes of them, so a tablet
// beside a busy coding agent would probe quickly all day, and use most of the spending brake's allowance on AWS.

/** In milliseconds of quick probing. */
const CAPACITY = 600000;
/** Quick probes are ten times as frequent as slow ones. At this rate, both cost the same in the long run. */
const REFILL_RATE = 0.1;
const RATES = { quick: -1, slow: 0, none: REFILL_RATE };

export class ProbeReserve {
  #left = CAPACITY;
  #rate = 0;
  #since = 0;

  /** @param {number} now */
  isEmpty(now) {
    return this.#leftAt(now) === 0;
  }

  /**
   * @param {keyof typeof RATES} probes Those that are paid for from now on.
   * @param {number} now
   */
  record(probes, now) {
    this.#left = this.#leftAt(now);
    this.#rate = RATES[probes];
    this.#since = now;
  }

  /** @param {number} now */
  #leftAt(now) {
    return Math.min(Math.max(this.#left + this.#rate * (now - this.#since), 0), CAPACITY);
  }
}
