// Ends a connection that has died in silence. A page cannot send pings, and its browser may keep such a
// socket open for minutes.

// In milliseconds. A probe counts as a message, so this spends at most 17 of a minute's 60.
const SILENCE = 3500, PATIENCE = 4500;

export class Watchdog {
  #probe;
  #expire;
  #watching = false;
  #transferTime = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {() => void} probe Sends something that the relay answers.
   * @param {() => void} expire
   */
  constructor(probe, expire) {
    this.#probe = probe;
    this.#expire = expire;
  }

  /** Whether large frames may be on their way. All replies of the relay then wait behind them. */
  get isDownloading() {
    return this.#watching && this.#transferTime > 0;
  }

  /**
   * @param {boolean} on
   * @param {number} [transferTime] How many milliseconds the next frame may take on a slow link. A page learns
   *   nothing of a frame until all of it has arrived.
   */
  watch(on, transferTime = 0) {
    this.#transferTime = transferTime;
    if (on === this.#watching) return;
    this.#watching = on;
    this.heard();
  }

  /** Any frame shows that the connection lives. */
  heard() {
    clearTimeout(this.#timer);
    if (!this.#watching) return;
    this.#timer = setTimeout(() => {
      this.#timer = setTimeout(this.#expire, PATIENCE + this.#transferTime);
      this.#probe();
    }, SILENCE);
  }
}
