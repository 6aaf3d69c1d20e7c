// Live messages can be lost, so the phone asks again for what has not come.

// In milliseconds. With the watchdog's probes, this leaves a third of the relay's 60 messages a minute to answers.
const FIRST_PAUSE = 3000, LONGEST_PAUSE = 30000, MINUTE = 60000, PER_MINUTE = 24;
/** In milliseconds. Beside the probes, a tenth of the default allowance on AWS leaves room for little more. */
const UNATTENDED_PAUSE = 300000;
/** So many attempts are never slowed down, because a few lost messages are no sign of a computer that hangs. */
const PROMPT_ATTEMPTS = 5;

/** What all questions to one computer may spend together. */
export class Budget {
  /** @type {number[]} */
  #spent = [];

  /** @param {number} now */
  take(now) {
    this.#spent = this.#spent.filter((at) => now - at < MINUTE);
    return this.#spent.length < PER_MINUTE && this.#spent.push(now) > 0;
  }
}

/** When to ask for one thing. The pause doubles with each attempt that brings nothing. */
export class Retry {
  attempts = 0;
  #last = 0;

  /** @param {number} now Something has come, or has just been asked for by other means. */
  restart(now) {
    this.attempts = 1;
    this.#last = now;
  }

  /** @param {number} now */
  isDue(now) {
    return this.attempts === 0 || now - this.#last >= Math.min(FIRST_PAUSE * 2 ** (this.attempts - 1), LONGEST_PAUSE);
  }

  /** @param {number} now */
  isDueUnattended(now) {
    return this.attempts < PROMPT_ATTEMPTS ? this.isDue(now) : now - this.#last >= UNATTENDED_PAUSE;
  }

  /** @param {number} now */
  asked(now) {
    this.attempts++;
    this.#last = now;
  }
}
