// Remembers what has sounded, so that nothing sounds twice. A push service may deliver a push several times, and a
// laptop that wakes gets each message both as a push and through its open page, in either order.
//
// The notifications on the screen cannot tell, because they are dismissed, closed and folded.

import { APP_URL } from "../platform/store.js";
import { within } from "../platform/timeouts.js";
import { REMINDER_GAP } from "../record/notifications.js";
import { CACHE } from "./ring-log.js";

/** @import { Notice } from "./content.js" */

/**
 * @typedef {[key: string, at: number]} Sound The key names a request, a notification or a push by its id, and never
 *   contains a name or a text. For what may ring again, `at` is when its sender has rung, and otherwise it is 0.
 */

const ADDRESS = `${APP_URL}sounds`;
/** Several full mailboxes. */
const MAX_SOUNDS = 1000;
// In milliseconds. A notification waits for the first.
const READ_PATIENCE = 1000;
const WRITE_PATIENCE = 3000;

/** @returns {Promise<Map<string, number>>} */
async function readSounds() {
  const response = await caches.match(ADDRESS, { cacheName: CACHE });
  return new Map(await response?.json());
}

/**
 * An alarm rings at 13:00 by a clock that is then corrected to 12:00. Its repeats would pass for copies for an hour.
 * The late copy of an earlier ring is also dated before the last one, but not at the present time.
 * @param {number} at
 * @param {number} last
 * @returns {boolean}
 */
const wasClockSetBack = (at, last) => last - at > REMINDER_GAP && Math.abs(Date.now() - at) <= REMINDER_GAP;

export class SoundLog {
  /** @type {Promise<Map<string, number>> | undefined} The oldest first. */
  #loaded;
  #saved = Promise.resolve();

  /** If the log cannot be read it starts empty, because a second sound is better than none. */
  #sounds() {
    this.#loaded ??= within(READ_PATIENCE, readSounds(), new Map());
    return this.#loaded;
  }

  /**
   * @param {Notice} notice
   * @returns {Promise<Notice>} It is silent if all that it would sound for has sounded.
   */
  async withoutRepeat(notice) {
    if (!notice.sounds?.length) return notice;
    const known = await this.#sounds();
    const isNew = notice.sounds.some(([key, at]) => {
      const last = known.get(key) ?? -Infinity;
      return at - last > REMINDER_GAP || wasClockSetBack(at, last);
    });
    return isNew ? notice : { ...notice, silent: true };
  }

  /** @param {Sound[]} sounds They have sounded, or the person has seen what they are for. */
  async add(sounds) {
    if (sounds.length === 0) return;
    const known = await this.#sounds();
    for (const [key, at] of sounds) {
      const last = known.get(key) ?? at;
      known.delete(key);
      known.set(key, wasClockSetBack(at, last) ? at : Math.max(at, last));
    }
    for (const key of [...known.keys()].slice(0, -MAX_SOUNDS)) known.delete(key);
    const write = async () => (await caches.open(CACHE)).put(ADDRESS, new Response(JSON.stringify([...known])));
    this.#saved = this.#saved.then(() => within(WRITE_PATIENCE, write(), undefined));
  }

  /** @returns {Promise<void>} It resolves when what was added is stored, or has failed to be. */
  saved() {
    return this.#saved;
  }
}
