// The notifications on the screen. Android shows none beyond 25 or 50 of one app, so there are at most 20 of the
// computers' here. Nothing has to be closed for that: what finds no room joins one notification for its rank.

import { within } from "../platform/timeouts.js";
import { tappedFragment } from "./content.js";

/** @import { Notice } from "./content.js" */

/**
 * @typedef {object} Slot One notification on the screen. It is that notification's `data` too, so it outlives the worker.
 * @property {string} tag
 * @property {string} target The tag that a tap opens.
 * @property {number} count
 * @property {string[]} lines The first line of each notification in it, newest first.
 * @property {string[]} ids
 * @property {number} shownAt
 * @property {number} rangAt
 * @property {number} [expires]
 */

/** A notice gets a notification of its own while fewer than this many are on the screen. */
const ROOM = { routine: 8, urgent: 12, request: 17 };
const OVERFLOW = { routine: "More notifications", urgent: "More urgent notifications", request: "More requests" };
const MAX_LINES = 5;
const MAX_IDS = 32;
// In milliseconds.
const LIST_PATIENCE = 500;
const SHOW_PATIENCE = 1000;
const DISPLAY_TIME = 2000;
/** After a folded notification has rung, it takes further ones silently for this long. */
const QUIET_TIME = 30000;

/** @type {(notification: Notification) => Slot} The worker of an earlier release has stored less. */
const slotOf = ({ tag, data }) => ({ target: tag, count: 1, lines: [], ids: [], shownAt: 0, rangAt: 0, ...data, tag });

/** @type {(tag: string) => boolean} Whether a notification with this tag collects notices, and is not replaced by them. */
const collects = (tag) => /^(source|computer|more):/.test(tag);

/**
 * @param {Notice} notice
 * @param {Map<string, Slot>} slots
 * @returns {string} The tag of the notification that shows it.
 */
function placeOf({ tag, rank, id = "" }, slots) {
  if (!rank || slots.has(tag)) return tag;
  const overflow = `more:${rank}`;
  const isThere = id !== "" && slots.get(overflow)?.ids.includes(id);
  return slots.size < ROOM[rank] && !isThere ? tag : overflow;
}

/**
 * @param {Notice} notice
 * @param {Map<string, Slot>} slots
 * @param {number} now
 * @returns {{slot: Slot, title: string, body: string, silent: boolean}}
 */
function arrange(notice, slots, now) {
  const { id = "", count = 1, rank } = notice;
  const tag = placeOf(notice, slots);
  const overflows = tag !== notice.tag;
  const before = slots.get(tag);
  const isCopy = id !== "" && before?.ids.includes(id) === true;
  const earlier = collects(tag) ? before : undefined;

  const isQuiet = rank === "routine" && earlier !== undefined && Math.abs(now - earlier.rangAt) < QUIET_TIME;
  const silent = Boolean(notice.silent) || isQuiet || (isCopy && !notice.isReminder);
  const text = overflows ? `${notice.title}: ${notice.body}` : notice.body;
  /** @type {Slot} */
  const slot = {
    tag,
    target: overflows && rank === "routine" ? tag : notice.target ?? notice.tag,
    count: (earlier?.count ?? 0) + count,
    lines: [text.split("\n").slice(0, 2).join(" · "), ...earlier?.lines ?? []].slice(0, MAX_LINES),
    ids: [id, ...earlier?.ids ?? []].slice(0, MAX_IDS),
    shownAt: now,
    rangAt: silent ? before?.rangAt ?? 0 : now,
    expires: earlier ? Math.max(earlier.expires ?? Infinity, notice.expires ?? Infinity) : notice.expires,
  };
  if (isCopy && earlier) Object.assign(slot, { count: earlier.count, lines: earlier.lines, ids: earlier.ids });

  const title = overflows && rank ? OVERFLOW[rank] : notice.title;
  return {
    slot,
    title: slot.count > 1 ? `${title} (${slot.count} new)` : title,
    body: slot.lines.length > 1 ? slot.lines.join("\n") : text,
    silent,
  };
}

export class Tray {
  #registration;
  #images;
  #isChromium;
  #isWebKit;
  /** @type {Map<string, Slot>} What is on the screen, as far as this worker knows. */
  #slots = new Map();
  #shownAt = -Infinity;

  /**
   * @param {ServiceWorkerRegistration} registration
   * @param {{icon: string, badge: string}} images
   * @param {string} userAgent The two engines' differences cannot be detected otherwise.
   */
  constructor(registration, images, userAgent) {
    this.#registration = registration;
    this.#images = images;
    this.#isChromium = userAgent.includes("Chrome/");
    this.#isWebKit = userAgent.includes("AppleWebKit/") && !this.#isChromium;
  }

  /** How many requests and notifications the screen stands for. */
  get count() {
    return [...this.#slots.values()].reduce((sum, { tag, count }) => sum + (tag === "test" ? 0 : count), 0);
  }

  /**
   * Calls must not overlap.
   * @param {Notice} notice
   */
  async show(notice) {
    const ended = (notice.ends ?? []).filter((tag) => tag !== notice.tag);
    const listed = await this.#refresh(ended);
    const now = Date.now();
    const { slot, title, body, silent } = arrange(notice, this.#slots, now);
    // In WebKit a tag replaces nothing.
    if (this.#isWebKit) listed.filter(({ tag }) => tag === slot.tag).forEach((notification) => notification.close());
    const options = {
      ...this.#images,
      body,
      tag: slot.tag,
      data: slot,
      renotify: !silent,
      timestamp: Math.max(Math.min(notice.timestamp ?? now, now), 0),
      ...(silent && { silent }),
      ...(notice.requireInteraction && { requireInteraction: true }),
      // iOS has no reliable notificationclick. Elsewhere that event finds the open window, which `navigate` would bypass.
      ...(this.#isWebKit && { navigate: this.#registration.scope + tappedFragment(slot.target) }),
    };
    const showing = this.#registration.showNotification(title, options);
    // During a declarative push WebKit may never resolve that promise, and shows our text only when the event ends.
    await (this.#isWebKit ? Promise.race([showing, new Promise((resolve) => setTimeout(resolve, SHOW_PATIENCE))]) : showing);
    this.#slots.set(slot.tag, slot);
    this.#shownAt = performance.now();
  }

  /**
   * Learns what the person has left on the screen, and closes what has expired or was replaced.
   * @param {string[]} ended The tags of further ones to close.
   * @returns {Promise<Notification[]>} The others, if they could be listed.
   */
  async #refresh(ended) {
    // Listing makes Chromium forget a notification that is not yet on the screen, and a tap on it is then lost.
    const unlistable = this.#isChromium ? this.#shownAt + DISPLAY_TIME - performance.now() : 0;
    if (unlistable > 0) {
      if (!ended.some((tag) => this.#slots.has(tag))) return [];
      await new Promise((resolve) => setTimeout(resolve, unlistable));
    }
    const all = await within(LIST_PATIENCE, this.#registration.getNotifications(), /** @type {Notification[] | undefined} */ (undefined));
    if (!all) return [];
    // WebKit refuses to close a notification in its first 30 s, so several may have one tag.
    const newest = new Map(all.toSorted((a, b) => slotOf(a).shownAt - slotOf(b).shownAt).map((each) => [each.tag, each]));
    const current = [...newest.values()].filter((each) => !ended.includes(each.tag) && (slotOf(each).expires ?? Infinity) > Date.now());
    all.filter((each) => !current.includes(each)).forEach((each) => each.close());
    this.#slots = new Map(current.map((each) => [each.tag, slotOf(each)]));
    return current;
  }
}
