// Finds the notifications whose requests have all ended. A desktop keeps them on the screen until they are closed, and
// Firefox shows only three at a time, so that stale ones would hide the next request.
//
// The page knows what has ended, and reports it to the service worker, which closes them in turn with what it shows.

import { announcedKey } from "../record/requests.js";
import { olderTag, requestTag } from "./content.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Slot } from "./slot.js" */

/**
 * @typedef {object} Report
 * @property {{tag: string, created: number}[]} open
 * @property {string[]} ended The tags of requests that the page has known, and that are not open.
 * @property {Record<string, number>} listedAt For each namespace, when its computer last said what is open after connecting.
 */

const MAX_ENDED = 1000;
const MAX_NAMED = 200;

/** @type {(tag: string) => string} */
const namespaceOf = (tag) => tag.split(":")[1];

/**
 * @param {string[]} tags Of requests, the newest first.
 * @returns {string[]} A list of bounded length that has ended no sooner than all of them.
 */
export function boundedRequests(tags) {
  const all = [...new Set(tags)];
  const rest = all.slice(MAX_NAMED).map((tag) => olderTag({ namespace: namespaceOf(tag) }, Infinity));
  return [...new Set([...all.slice(0, MAX_NAMED), ...rest])];
}

/**
 * @param {Partial<Pick<Slot, "requests" | "shownAt">>} slot Or a notice that is not shown yet.
 * @param {Report} report
 * @returns {boolean} Whether it stands for requests, and all have ended.
 */
export function hasEnded({ requests = [], shownAt = Infinity }, { open, ended, listedAt }) {
  return requests.length > 0 && requests.every((tag) => {
    const [kind, namespace, ...rest] = tag.split(":");
    if (kind === "older") return !open.some((other) => namespaceOf(other.tag) === namespace && other.created <= Number(rest[0]));
    // A request of Skald's list goes on under another key once the computer has learnt that the app shows cards.
    const cardTag = requestTag({ namespace }, announcedKey(rest.join(":")));
    if (open.some((other) => other.tag === cardTag)) return false;
    // A push can be ahead of the page, so a request that the page does not know has ended only if a later list lacks it.
    const isUnlisted = shownAt < (listedAt[namespace] ?? 0) && !open.some((other) => other.tag === tag);
    return isUnlisted || ended.includes(tag);
  });
}

export class Endings {
  /** @type {string[]} */
  #open = [];
  /** @type {string[]} */
  #ended = [];
  /** @type {Record<string, number>} */
  #listedAt = {};
  /** @type {Computer[]} */
  #listed = [];
  #lastReported = "";

  /**
   * @param {Computer[]} computers
   * @returns {Report | undefined} A report, if a request may have ended since the last one.
   */
  update(computers) {
    const now = Date.now();
    const open = computers.flatMap((computer) => computer.open(now).map(({ key, created }) => ({ tag: requestTag(computer.state, key), created })));
    const openTags = new Set(open.map(({ tag }) => tag));
    this.#ended = [...this.#ended, ...this.#open].filter((tag) => !openTags.has(tag)).slice(-MAX_ENDED);
    this.#open = [...openTags];

    // Skald's list does not count, because it may have waited in the mailbox ahead of a request that was pushed.
    const listed = computers.filter(({ isListed }) => isListed);
    for (const { state } of listed.filter((computer) => !this.#listed.includes(computer))) this.#listedAt[state.namespace] = now;
    this.#listed = listed;

    // A request of a backlog can arrive and end between two updates.
    const missed = computers.map(({ state }) => (state.missed ?? []).map(({ key }) => requestTag(state, key)));
    const latest = JSON.stringify([this.#ended.length, this.#ended.at(-1), missed.map((tags) => tags.at(-1)), this.#listedAt]);
    if (latest === this.#lastReported) return undefined;
    this.#lastReported = latest;
    return { open, ended: [...this.#ended, ...missed.flat().filter((tag) => !openTags.has(tag))], listedAt: { ...this.#listedAt } };
  }
}
