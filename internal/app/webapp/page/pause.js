// The pause between two requests of a phone that only waits. On AWS each request is paid for, so a long wait extends
// the pause, and any sign of a user takes the extension away again.

/** In milliseconds: for how long a wait counts as attended, so that its pauses are not extended. */
export const ATTENDED_TIME = 300000;

export class Pause {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** @type {(() => void) | undefined} It is set while the extension runs. */
  #endEarly;
  #skipsExtension = false;

  /**
   * Replaces the current pause, if there is one.
   * @param {number} usual In milliseconds.
   * @param {number} extension In milliseconds.
   * @param {() => void} ended
   */
  start(usual, extension, ended) {
    this.cancel();
    const end = () => {
      this.cancel();
      this.#skipsExtension = false;
      ended();
    };
    this.#timer = setTimeout(() => {
      if (extension === 0 || this.#skipsExtension) return end();
      this.#endEarly = end;
      this.#timer = setTimeout(end, extension);
    }, usual);
  }

  /** Drops the current or the next extension. The usual pause stays, so that many taps cannot exceed a rate limit. */
  shorten() {
    this.#skipsExtension = true;
    this.#endEarly?.();
  }

  cancel() {
    clearTimeout(this.#timer);
    this.#endEarly = undefined;
  }
}
