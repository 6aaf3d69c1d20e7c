// What the person has noticed. The relay pushes nothing that the page has acknowledged, so a page that
// is hidden hangs up, and itself announces what it has taken and nobody has touched. A desktop window without
// the focus stays connected, and announces what arrives.

import { isDesktop, lacksFocus } from "../platform/device.js";
import { isSilenced } from "../record/mute.js";
import { requestNotice, requestTag, soundsOf, summaryNotice } from "./content.js";
import { Endings } from "./endings.js";
import { notificationsToKeep } from "./urgent.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Open } from "../computer/open-requests.js" */
/** @import { Push } from "../platform/push.js" */
/** @import { Entry } from "../record/record.js" */
/** @import { Notice } from "./content.js" */

// In milliseconds. The first lets the ack of a last answer arrive. What comes within the second after
// the app has been opened is the backlog, which has rung already.
const ACK_DELAY = 1500, BACKLOG_TIME = 3000;
/** A page that is hidden announces at most this many requests at once, and as many notifications. */
const MAX_ANNOUNCED = 10;
/** Only the newest notifications can still have a push on its way. */
const MAX_SILENCED = 200;

/**
 * @typedef {object} Item An unread notification or an open request.
 * @property {string} key
 * @property {Computer} computer
 * @property {Entry} [entry]
 * @property {Open} [open]
 * @property {number} reminders
 */

/** @type {(computer: Computer, entry: Entry) => string} */
export const entryKey = ({ agent }, { n, at }) => `${agent}:${n}:${at}`;

/**
 * @param {Computer[]} computers
 * @returns {Item[]}
 */
export function itemsOf(computers) {
  const now = Date.now();
  return computers.flatMap((computer) => [
    ...computer.state.log.filter((entry) => entry.unread && !isSilenced(computer.state, entry))
      .map((entry) => ({ key: entryKey(computer, entry), computer, entry, reminders: entry.reminders ?? 0 })),
    ...computer.open(now).map((open) => ({ key: requestTag(computer.state, open.key), computer, open, reminders: open.reminders })),
  ]);
}

/** @type {(item: Item) => number} By the phone's clock. */
const createdAt = ({ computer, entry, open }) => entry?.at ?? (open?.created ?? 0) + (computer.state.offset ?? 0);

/**
 * @param {Item[]} items
 * @returns {Notice[]} The most important ones first, because the page may be frozen at any moment.
 */
function noticesOf(items) {
  /** @type {Notice[]} */
  const requests = [];
  /** @type {Map<string, {computer: Computer, entries: Entry[]}>} Those that one notification would show. */
  const groups = new Map();
  for (const { computer, entry, open } of items) {
    if (open) requests.push(requestNotice(computer.state, open, Date.now() + computer.timeLeft(open)));
    if (!entry) continue;
    const { tag } = summaryNotice(computer.state, [entry]);
    const group = groups.get(tag) ?? { computer, entries: [] };
    group.entries.push(entry);
    groups.set(tag, group);
  }
  const notifications = [...groups.values()].map(({ computer, entries }) => summaryNotice(computer.state, entries));
  notifications.sort((a, b) => Number(a.rank === "urgent") - Number(b.rank === "urgent"));
  return [...requests.slice(-MAX_ANNOUNCED), ...notifications.slice(-MAX_ANNOUNCED).reverse()];
}

export class Attention {
  /** The tag of the notification that has opened the app, or "". */
  tapped = "";
  #tappedAt = 0;
  #push;
  /** @type {Set<string>} Requests and entries that need not be announced. */
  #known = new Set();
  /** @type {Map<string, number>} How many reminders of each item have been handled. */
  #reminders = new Map();
  /** @type {Set<string>} Requests and entries that are seen, although the record does not say so. */
  #seen = new Set();
  #endings = new Endings();
  #openedAt = Infinity;
  #badge = -1;
  /** @type {Notification[]} The system's notifications from before the app was opened that it has not closed yet. */
  #leftover = [];

  /** @param {Push} push */
  constructor(push) {
    this.#push = push;
  }

  /**
   * The notifications that a record holds at the start have been announced before.
   * @param {Computer[]} computers
   */
  restore(computers) {
    this.#known = new Set(itemsOf(computers).filter(({ entry }) => entry).map(({ key }) => key));
  }

  /** @param {string} tag Of the notification that the user has tapped, or "". */
  tap(tag) {
    this.tapped = tag;
    this.#tappedAt = Date.now();
  }

  opened() {
    this.#openedAt = performance.now();
  }

  /** Lists the system's notifications. From then on, update closes each one that is no longer needed. */
  async adoptNotifications() {
    const shown = await this.#push.notifications();
    if (!document.hidden) this.#leftover = shown.filter(({ tag }) => tag !== "test");
  }

  /**
   * The person has opened a request on purpose, so the computer need not ring again.
   * @param {Computer} computer
   * @param {string} key
   */
  openedRequest(computer, key) {
    if (!computer.state.openedRequests?.includes(key)) void computer.edits.markOpened(key, false);
  }

  /**
   * The person has touched a request's own screen. Nothing else keeps it from being announced.
   * @param {Computer} computer
   * @param {string} key
   */
  sawRequest(computer, key) {
    const tag = requestTag(computer.state, key);
    if (this.#seen.has(tag)) return;
    this.#seen.add(tag);
    void computer.edits.markOpened(key, true);
  }

  /**
   * The person has touched the inbox, which counts the unread notifications. These need not ring, and stay unread.
   * @param {Computer[]} computers
   */
  touched(computers) {
    const unseen = itemsOf(computers).filter(({ key, entry }) => entry && !this.#seen.has(key));
    if (unseen.length === 0) return;
    for (const { key } of unseen) this.#seen.add(key);
    const newest = unseen.sort((a, b) => createdAt(a) - createdAt(b)).slice(-MAX_SILENCED);
    void this.#push.silence(newest.flatMap(({ computer, entry }) => (entry ? soundsOf(computer.state, entry) : [])));
  }

  left() {
    this.tapped = "";
    this.#leftover = [];
  }

  /**
   * The page calls it after each change.
   * @param {Computer[]} computers
   */
  update(computers) {
    const all = itemsOf(computers);
    this.#setBadge(all.length);
    const reminded = all.filter(({ key, reminders }) => reminders > (this.#reminders.get(key) ?? reminders));
    const arrived = all.filter(({ key }) => !this.#reminders.has(key));
    this.#reminders = new Map(all.map(({ key, reminders }) => [key, reminders]));
    if (isDesktop()) this.#closeEnded(computers);
    if (!document.hidden) {
      this.#closeLeftover(computers);
      if (lacksFocus()) this.#announceArrivals(arrived);
      const isBacklog = performance.now() - this.#openedAt < BACKLOG_TIME;
      for (const { key } of all.filter(({ entry }) => entry)) {
        if (isBacklog) this.#known.add(key);
      }
      // A reminder rings also on a page that is visible, because nobody may be looking at it.
      if (!isBacklog) this.#announce(reminded);
      return;
    }
    this.#announce(all.filter((item) => this.#isNews(item) || reminded.includes(item)));
    this.#known = new Set(all.map(({ key }) => key));
    for (const computer of computers) {
      const { state, status } = computer;
      // The browser may make a subscription only after the page has hung up, and without it nothing would ring.
      if (state.admitted && status === "asleep") computer.offerSubscription();
      // A pairing, a subscription and an answer have to get through first.
      if (!state.admitted || computer.isOffering || state.held?.length || status === "asleep" || status === "out") continue;
      if (computer.unconfirmed(ACK_DELAY).length === 0) void computer.sleep();
      else setTimeout(() => document.hidden && this.update(computers.filter((each) => each.state)), ACK_DELAY);
    }
  }

  /** @param {Item} item */
  #isNews({ key, open }) {
    return !this.#known.has(key) && !this.#seen.has(key) && !open?.seen;
  }

  /** @param {Item[]} arrived */
  #announceArrivals(arrived) {
    // A window can be uncovered without getting the focus. What was sent before that has been pushed.
    const openFor = Math.max(performance.now() - this.#openedAt, 0);
    const backlogEnd = openFor < BACKLOG_TIME ? Date.now() - openFor : -Infinity;
    const news = arrived.filter((item) => this.#isNews(item) && createdAt(item) >= backlogEnd);
    for (const { key } of news) this.#known.add(key);
    this.#announce(news);
  }

  /** @param {Computer[]} computers */
  #closeEnded(computers) {
    const report = this.#endings.update(computers);
    if (report) void this.#push.closeEnded(report);
  }

  /** @param {Computer[]} computers */
  #closeLeftover(computers) {
    // An alarm that rings again has the tag of the tapped one, and nobody has seen it.
    const kept = notificationsToKeep(this.#leftover, computers, ({ target, shownAt }) => target === this.tapped && shownAt <= this.#tappedAt);
    for (const notification of this.#leftover) {
      if (!kept.includes(notification)) notification.close();
    }
    this.#leftover = kept;
  }

  /** @param {Item[]} items The service worker keeps those silent for which a push has sounded. */
  #announce(items) {
    for (const notice of noticesOf(items)) void this.#push.announce(notice);
  }

  /** @param {number} count */
  #setBadge(count) {
    // The worker sets the badge too while the page is hidden.
    if (count !== this.#badge) void navigator.setAppBadge?.(count).catch(() => {});
    this.#badge = document.hidden ? -1 : count;
  }
}
