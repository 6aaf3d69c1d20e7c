// Tracks how long this page has waited with each open request. It outlives connections, because a relay on AWS ends
// each of them after two hours, and that is no sign of a user.

import { ATTENDED_TIME } from "../../pause.js";

/** @import { Open } from "./open-requests.js" */

export class RequestAges {
  /** @type {Map<string, number>} When each request was first seen, by its key. */
  #since = new Map();

  /**
   * @param {Open[]} open
   * @param {number} now
   * @returns {{hasNew: boolean, isLoading: boolean, isUnattended: boolean}} The page is unattended once a request has
   *   waited for long, except while it loads a recent one.
   */
  update(open, now) {
    const hasNew = open.some(({ key }) => !this.#since.has(key));
    this.#since = new Map(open.map(({ key }) => [key, this.#since.get(key) ?? now]));
    const recent = open.filter(({ key }) => now - (this.#since.get(key) ?? now) < ATTENDED_TIME);
    const isLoading = recent.some(({ request }) => !request);
    return { hasNew, isLoading, isUnattended: recent.length < open.length && !isLoading };
  }
}
