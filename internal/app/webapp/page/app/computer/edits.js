// The changes that the user makes to a computer's record, other than answers: reading, dismissing and muting.

import { CURRENT_LAG, afterCatchingUp, afterDismissingLosses } from "../record/alarms.js";
import { withMute } from "../record/mute.js";
import { withoutAlarm } from "../record/notifications.js";
import { answeredKeys, expectsAck, isUnconfirmed, isUnsent } from "../record/record.js";
import { listedKeys } from "./open-requests.js";

/** @import { Phone } from "../../phone.js" */
/** @import { Entry, State } from "../record/record.js" */

/** In milliseconds: how long the relay keeps an answer for its computer. */
const ANSWER_TTL = 7 * 86400e3;

export class Edits {
  #phone;
  /** When the write of confirmAlarms began, unless it has succeeded. */
  #confirmingSince = 0;

  /** @param {Phone} phone */
  constructor(phone) {
    this.#phone = phone;
  }

  /** @returns {State} */
  get #state() {
    return /** @type {any} */ (this.#phone.state);
  }

  /** @param {Entry[]} entries */
  markRead(entries) {
    const read = new Set(entries.map(({ n }) => n));
    const change = () => ({ log: this.#state.log.map((entry) => (read.has(entry.n) ? { ...entry, unread: false } : entry)) });
    return this.#updateRead(entries, change);
  }

  /** @param {Entry[]} entries Urgent notifications whose rows the user has seen. They stay unread. */
  markNoticed(entries) {
    const noticed = new Set(entries.map(({ n }) => n));
    return this.#phone.update(() => ({ log: this.#state.log.map((entry) => (noticed.has(entry.n) ? { ...entry, noticed: true } : entry)) }));
  }

  /**
   * Answers stay while their verdict may still come, or their request would get its card back. The notification of an
   * alarm stays while the alarm has a row, which leads to it.
   */
  clearHistory() {
    return this.#updateRead(this.#state.log, () => {
      const listed = listedKeys(this.#state);
      /** @type {(entry: Entry) => boolean} */
      const isNeeded = (entry) => this.#awaitsVerdict(entry) || (Boolean(entry.ref) && answeredKeys(entry).some((key) => listed.has(key)));
      /** @type {(entry: Entry) => boolean} */
      const isRinging = (entry) => (this.#state.alarms ?? []).some(({ noteId }) => noteId === entry.noteId);
      const log = this.#state.log.filter((entry) => isNeeded(entry) || isRinging(entry)).map((entry) => ({ ...entry, unread: false }));
      return { missed: [], log, ...afterDismissingLosses(this.#state, Date.now()) };
    });
  }

  /** @param {Entry} entry */
  #awaitsVerdict(entry) {
    if (!isUnconfirmed(entry) || this.#phone.status === "out") return false;
    return isUnsent(entry) || (expectsAck(entry) && Date.now() - entry.at < ANSWER_TTL);
  }

  /** Records that the app has caught up with its mailbox, and so with the ends of its alarms. */
  async confirmAlarms() {
    const change = () => afterCatchingUp(this.#state, Date.now());
    // A write that fails redraws the page, which would try it again at once and without end.
    if (Math.abs(Date.now() - this.#confirmingSince) < CURRENT_LAG || !change()) return;
    this.#confirmingSince = Date.now();
    if (await this.#phone.update(() => change() ?? {})) this.#confirmingSince = 0;
  }

  /** @param {string} name */
  dismissAlarm(name) {
    return this.#phone.update(() => withoutAlarm(this.#state, name));
  }

  /** @param {Entry} yes One that has waited for other phones. */
  dismissEnding({ ref }) {
    return this.#phone.update(() => ({ log: this.#state.log.map((entry) => (entry.ref === ref ? { ...entry, endedAt: undefined } : entry)) }));
  }

  /** @param {string} name */
  rename(name) {
    // Older computers title their notifications with their name, which the screens hide only while it is the current one.
    /** @type {(entry: Entry) => Entry} */
    const untitled = (entry) => (entry.title === this.#state.name ? { ...entry, title: "" } : entry);
    return this.#phone.update(() => ({ name, log: this.#state.log.map(untitled) }));
  }

  dismissLosses() {
    return this.#phone.update(() => afterDismissingLosses(this.#state, Date.now()));
  }

  /**
   * @param {string} source
   * @param {boolean} mute
   */
  setMuted(source, mute) {
    return this.#updateAndTell("inbox_mute", () => ({ muted: withMute(this.#state, source, mute) }));
  }

  /**
   * Stores that the person has opened a request, and tells a computer that would ring again.
   * @param {string} key
   * @param {boolean} isSeen They have touched its screen too.
   */
  markOpened(key, isSeen) {
    const change = () => {
      const listed = listedKeys(this.#state);
      /** @type {(keys?: string[]) => string[]} */
      const withKey = (keys = []) => [...new Set([...keys, key])].filter((each) => listed.has(each));
      return { openedRequests: withKey(this.#state.openedRequests), ...(isSeen && { seenRequests: withKey(this.#state.seenRequests) }) };
    };
    const { announced = [], openedRequests = [] } = this.#state;
    const wouldRing = !openedRequests.includes(key) && announced.some(({ id, remind }) => id === key && remind);
    return wouldRing ? this.#updateAndTell("inbox_opened", change, { requests: [key] }) : this.#phone.update(change);
  }

  /**
   * Stores a change in one write with the stored message that tells the computer of it.
   * @param {string} kind
   * @param {() => Partial<State>} prepare
   * @param {object} [body] By default it is the change.
   */
  #updateAndTell(kind, prepare, body) {
    if (this.#phone.status === "out") return this.#phone.update(prepare);
    return this.#phone.submit(() => {
      const change = prepare();
      return { kind, body: body ?? change, change };
    });
  }

  /**
   * Stores a change after which some entries are no longer unread, and ends their reminders.
   * @param {Entry[]} entries
   * @param {() => Partial<State>} prepare
   */
  #updateRead(entries, prepare) {
    const notes = entries.filter(({ unread, remind }) => unread && remind !== undefined).map(({ noteId }) => noteId);
    return notes.length > 0 ? this.#updateAndTell("inbox_opened", prepare, { notes }) : this.#phone.update(prepare);
  }
}
