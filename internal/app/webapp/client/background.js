// Lets a hidden page ring. The relay pushes only what no client has acknowledged, so a hidden page that can get a push
// acknowledges nothing new, and is connected only while it has something to send.

/** @import { Phone } from "../page/phone.js" */

/** In milliseconds. The page's own listener may send when it is hidden, and sends that follow each other share a connection. */
const LINGER = 500;
/** In milliseconds. A message of this age has waited at the relay, and has rung. It allows for the error of both clocks. */
const RUNG_AGE = 10000;

export class Background {
  /** Whether this class has put the phone to sleep. */
  isAsleep = false;
  /** Whether acknowledgements may have stopped. Only a new connection starts them again. */
  isActive = false;
  #phone;
  #isWaking = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {Phone} phone */
  constructor(phone) {
    this.#phone = phone;
  }

  /**
   * Is called whenever one of its arguments may have changed.
   * @param {boolean} reliesOnPush
   * @param {boolean} needsRelay
   */
  update(reliesOnPush, needsRelay) {
    if (reliesOnPush && !this.isActive) this.#phone.stopAcknowledging();
    const hasReturned = this.isActive && !reliesOnPush;
    this.isActive = reliesOnPush;
    if (reliesOnPush && !needsRelay) {
      if (!this.isAsleep && !this.#isWaking) this.#timer ??= setTimeout(() => this.#sleep(), LINGER);
      return;
    }
    this.cancel();
    if (hasReturned || this.isAsleep) void this.#wake();
  }

  /**
   * The relay pushes again whenever a connection ends with a message that is not acknowledged. So the connection for a
   * hidden page's send acknowledges those that have rung already, or each send would ring.
   * @param {number} sentAt Of a message that is about to be saved.
   */
  received(sentAt) {
    if (this.isActive && Date.now() - sentAt < RUNG_AGE) this.#phone.stopAcknowledging();
  }

  cancel() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #sleep() {
    this.cancel();
    this.isAsleep = true;
    void this.#phone.sleep();
  }

  async #wake() {
    if (this.#isWaking) return;
    this.#isWaking = true;
    await this.#phone.wake();
    this.#isWaking = false;
    this.isAsleep = false;
  }
}
