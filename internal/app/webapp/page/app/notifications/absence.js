// Finds out what has happened while the app was hidden. In WebKit, a tap on a notification may only bring the app
// forward, and the user would then take the request that is still on the screen for the one that was tapped.

import { itemsOf } from "./attention.js";

/** @import { Computer } from "../computer/computer.js" */

/** In milliseconds: the longest time for which a yes waits for the computers. */
const CHECK_TIMEOUT = 5000;
/** In milliseconds. Stored messages can arrive shortly after the relay has said that their computer is offline. */
const GRACE = 3000;

/** @type {(item: {key: string, reminders: number}) => string} It changes when the item rings again. */
const versionOf = ({ key, reminders }) => `${key} ${reminders}`;

/** @type {(computer: Computer) => boolean} Whether it has said what is open, or cannot be asked. */
export const hasReported = ({ isUpToDate, isDeferred, status }) => isUpToDate || isDeferred || status === "out" || status === "pending";

export class Absence {
  #known;
  /** @type {Set<string>} The tags of what the service worker has shown. They need no connection to the relay. */
  #rung = new Set();
  #reconnectedAt = Infinity;
  #reportedAt = Infinity;
  #pendingReads = 0;
  /** Whether the app is still looking for news, so that it must not offer a yes. */
  isChecking = true;

  /** @param {Computer[]} computers What they have now is not news. */
  constructor(computers) {
    this.#known = new Set(itemsOf(computers).map(versionOf));
  }

  /** @param {string} tag */
  rang(tag) {
    this.#rung.add(tag);
  }

  /** @param {Promise<string[]>} tags Of what has rung without the page being told. The check waits for them. */
  async addMissed(tags) {
    this.#pendingReads++;
    for (const tag of await tags) this.rang(tag);
    this.#pendingReads--;
  }

  /** The app is hidden again, so the check starts over when it returns. */
  prolong() {
    this.#reconnectedAt = Infinity;
    this.#reportedAt = Infinity;
    this.isChecking = true;
  }

  /** The computers have begun new connections. Until then, their status may be that of the old ones. */
  reconnected() {
    this.#reconnectedAt = performance.now();
  }

  /** @param {Computer[]} computers */
  update(computers) {
    const now = performance.now();
    if (now < this.#reconnectedAt || this.#pendingReads > 0) return;
    const awaited = computers.filter((computer) => !hasReported(computer));
    if (awaited.length === 0) this.#reportedAt = Math.min(this.#reportedAt, now);
    const hasTimedOut = now - this.#reconnectedAt >= CHECK_TIMEOUT;
    if (awaited.length === 0 || hasTimedOut) this.isChecking = false;
  }

  /** Whether all that was sent during the absence has arrived. */
  get isOver() {
    return performance.now() - this.#reportedAt > GRACE;
  }

  /**
   * @param {Computer[]} computers
   * @param {string} [except] The tag of a request that does not count.
   * @returns {boolean} Whether anything has rung or arrived.
   */
  hasNews(computers, except) {
    const arrived = itemsOf(computers).filter((item) => !this.#known.has(versionOf(item))).map(({ key }) => key);
    return [...this.#rung, ...arrived].some((tag) => tag !== except);
  }
}
