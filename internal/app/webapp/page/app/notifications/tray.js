// The notifications on the screen. Android shows none beyond 25 or 50 of one app, so there are at most 20 of the
// computers' here. Nothing has to be closed for that: what finds no room joins one notification for its rank.
//
// In WebKit nothing is folded. It cannot update a notification, and an iPhone stacks those of an app by itself.

import { isWebKit } from "../platform/device.js";
import { within } from "../platform/timeouts.js";
import { boundedRequests } from "./endings.js";
import { slotFragment, slotOf } from "./slot.js";

/** @import { Notice } from "./content.js" */
/** @import { Slot } from "./slot.js" */

/** A notice gets a notification of its own while fewer than this many are on the screen. */
const ROOM = { routine: 8, urgent: 12, request: 17 };
const OVERFLOW = { routine: "More notifications", urgent: "More urgent notifications", request: "More requests" };
const MAX_LINES = 5;
const MAX_IDS = 32;
// In milliseconds.
const LIST_PATIENCE = 500;
const SHOW_PATIENCE = 1000;
const DISPLAY_TIME = 2000;
/** After a routine notification has rung, further ones of its source are silent for this long. */
const QUIET_TIME = 30000;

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

/** @type {(notice: Notice) => string} A tag that it shares only with its copies, and with what it replaces. */
const separatePlaceOf = ({ tag, id }) => (collects(tag) ? `${tag}:${id || crypto.randomUUID()}` : tag);

/**
 * @param {Notice} notice
 * @param {string} tag Of the notification that shows it.
 * @param {Map<string, Slot>} slots
 * @param {number} now
 * @returns {{slot: Slot, title: string, body: string, silent: boolean}}
 */
function arrange(notice, tag, slots, now) {
  const { id = "", otherIds = [], requests = [], count = 1, rank, folded = notice } = notice;
  const overflows = tag.startsWith("more:");
  const target = overflows && rank === "routine" ? tag : notice.target ?? notice.tag;
  const before = slots.get(tag);
  const isCopy = id !== "" && before?.ids.includes(id) === true;
  const earlier = collects(tag) ? before : undefined;

  const hasJustRung = [...slots.values()].some((other) => other.target === target && Math.abs(now - other.rangAt) < QUIET_TIME);
  const isQuiet = rank === "routine" && collects(tag) && hasJustRung;
  const hasOnlyCopies = isCopy && otherIds.every((other) => before?.ids.includes(other));
  const silent = Boolean(notice.silent) || isQuiet || (hasOnlyCopies && !notice.isReminder);
  const text = overflows ? `${folded.title}: ${folded.body}` : folded.body;
  // What an earlier release has shown does not name its requests, so it is never known to have ended.
  const hasUnnamed = earlier !== undefined && !earlier.requests?.length;
  /** @type {Slot} */
  const slot = {
    tag,
    target,
    count: (earlier?.count ?? 0) + count,
    lines: [text.split("\n").slice(0, 2).join(" · "), ...earlier?.lines ?? []].slice(0, MAX_LINES),
    ids: [id, ...otherIds, ...earlier?.ids ?? []].slice(0, MAX_IDS),
    requests: hasUnnamed ? [] : boundedRequests([...requests, ...earlier?.requests ?? []]),
    shownAt: Math.max(now, (before?.shownAt ?? 0) + 1), // later than what it replaces, even if the clock was set back
    rangAt: silent ? before?.rangAt ?? 0 : now,
    expires: earlier ? Math.max(earlier.expires ?? Infinity, notice.expires ?? Infinity) : notice.expires,
  };
  if (isCopy && earlier) Object.assign(slot, { count: earlier.count, lines: earlier.lines, ids: earlier.ids });

  if (!overflows && slot.lines.length <= 1 && notice.folded) {
    return { slot, title: count > 1 ? `${notice.title} (+${count - 1} more)` : notice.title, body: notice.body, silent };
  }
  const title = overflows && rank ? OVERFLOW[rank] : folded.title;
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
    this.#isWebKit = isWebKit(userAgent);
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
    const { listed } = await this.#refresh(({ tag }) => ended.includes(tag));
    const now = Date.now();
    const place = this.#isWebKit ? separatePlaceOf(notice) : placeOf(notice, this.#slots);
    const { slot, title, body, silent } = arrange(notice, place, this.#slots, now);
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
      ...(this.#isWebKit && { navigate: this.#registration.scope + slotFragment(slot) }),
    };
    const showing = this.#registration.showNotification(title, options);
    // During a declarative push WebKit may never resolve that promise, and shows our text only when the event ends.
    await (this.#isWebKit ? Promise.race([showing, new Promise((resolve) => setTimeout(resolve, SHOW_PATIENCE))]) : showing);
    this.#slots.set(slot.tag, slot);
    this.#shownAt = performance.now();
  }

  /**
   * Calls must not overlap with those of show.
   * @param {(slot: Slot) => boolean} isOver
   * @returns {Promise<boolean>} Whether it has closed any.
   */
  async close(isOver) {
    return (await this.#refresh(isOver)).hasClosed;
  }

  /**
   * Learns what the person has left on the screen, and closes what has expired or was replaced.
   * @param {(slot: Slot) => boolean} isOver Selects further ones to close.
   * @returns {Promise<{listed: Notification[], hasClosed: boolean}>} `listed` has the others, if they could be listed.
   */
  async #refresh(isOver) {
    // Listing makes Chromium forget a notification that is not yet on the screen, and a tap on it is then lost.
    const unlistable = this.#isChromium ? this.#shownAt + DISPLAY_TIME - performance.now() : 0;
    if (unlistable > 0) {
      if (![...this.#slots.values()].some(isOver)) return { listed: [], hasClosed: false };
      await new Promise((resolve) => setTimeout(resolve, unlistable));
    }
    const all = await within(LIST_PATIENCE, this.#registration.getNotifications(), /** @type {Notification[] | undefined} */ (undefined));
    if (!all) return { listed: [], hasClosed: false };
    // WebKit refuses to close a notification in its first 30 s, so several may have one tag.
    const slots = all.map(slotOf);
    /** @type {(slot: Slot) => boolean} */
    const isReplaced = ({ tag, shownAt }) => slots.some((other) => other.tag === tag && other.shownAt > shownAt);
    /** @type {(slot: Slot) => boolean} */
    const hasEnded = (slot) => isOver(slot) || (slot.expires ?? Infinity) <= Date.now();
    const current = all.filter((_, i) => !isReplaced(slots[i]) && !hasEnded(slots[i]));
    all.filter((each) => !current.includes(each)).forEach((each) => each.close());
    this.#slots = new Map(current.map((each) => [each.tag, slotOf(each)]));
    return { listed: current, hasClosed: current.length < all.length };
  }
}
