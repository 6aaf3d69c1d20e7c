// Reads the notifications of a payload, and adds them to the record. docs/spec/cards.md specifies them.

import { cut } from "../text/characters.js";
import { counted } from "./lost-notifications.js";
import { isPicture, keepPicture } from "./pictures.js";
import { asText } from "./requests.js";
import { beginning, bounded } from "./retention.js";

/** @import { Picture } from "./pictures.js" */
/** @import { Entry, State } from "./record.js" */

/**
 * @typedef {object} Note A notification before it has its place in the log.
 * @property {string} title
 * @property {string} text
 * @property {string} tag A later notification with the same tag replaces it.
 * @property {number} at By the phone's clock.
 * @property {string} [source]
 * @property {string} [priority]
 * @property {string} [url]
 * @property {"markdown"} [format]
 * @property {Picture} [picture]
 * @property {string} [noteId] It is the same in a copy.
 * @property {number} [ts] That of its payload, if it has no noteId.
 * @property {number} [remind] If the computer will ring again: the `ts` of the last time that it rang.
 * @property {string} [alarm] The name of the alarm that it shows or ends.
 * @property {string} [alarmEnd] "back" or "cancelled", if it ends it.
 */

export const MAX_TITLE = 300; // code points
/** The text of a notification that has a picture and no text of its own. */
export const ONLY_PICTURE = "A picture";
/** In milliseconds. What repeats a message sooner than this belongs to its first ring, as its preview does. */
export const REMINDER_GAP = 5000;
/** How much of a notification is in the record, in UTF-16 units. */
const IN_RECORD = 1000;
const MAX_ID = 64;
/** How many ids are remembered beside those in the log. */
const MAX_IDS = 512;

/** @type {(payload: Record<string, any>) => Record<string, any>[]} */
function itemsOf(payload) {
  if (payload.kind !== "notifications") return [payload];
  return Array.isArray(payload.notes) ? payload.notes.filter((item) => typeof item === "object" && item !== null) : [];
}

/**
 * A computer of v0.4.0 says only in the title which alarm is back. The form of its id tells that notification from one
 * whose title a caller has chosen.
 * @param {Record<string, any>} item
 * @returns {{alarm?: string, alarmEnd?: string}}
 */
function alarmOf({ alarm, alarm_end: end, title, note_id: id }) {
  if (asText(alarm)) return { alarm: cut(asText(alarm), MAX_TITLE), ...(asText(end) && { alarmEnd: asText(end) }) };
  const name = /^[0-9a-f]{24}$/.test(asText(id)) && /^Back: (.+)/s.exec(asText(title))?.[1];
  return name ? { alarm: cut(name, MAX_TITLE), alarmEnd: "back" } : {};
}

/**
 * @param {Record<string, any>} payload A notification, a batch or a preview.
 * @param {State} state
 * @param {bigint} counter
 * @param {number} sentAt The payload's time by the phone's clock.
 * @returns {Note[]}
 */
export function readNotes(payload, { offset = 0 }, counter, sentAt) {
  return itemsOf(payload).map((item, index) => {
    const title = cut(asText(item.title), MAX_TITLE);
    const noteId = typeof item.note_id === "string" && item.note_id.length <= MAX_ID ? item.note_id : "";
    const position = index > 0 ? `${counter}.${index}` : String(counter);
    const ownTag = noteId ? `note:${noteId}` : position;
    const hasTime = Number.isSafeInteger(item.created_at) && item.created_at > 0;
    const body = asText(item.body) || (isPicture(item.picture) ? ONLY_PICTURE : "");
    return {
      title,
      // A title that is too long for its place is repeated whole in the text.
      text: (title === asText(item.title) ? "" : `${asText(item.title)}\n`) + body,
      tag: asText(item.replace) ? `replace:${asText(item.replace)}` : ownTag,
      at: hasTime ? Math.min(item.created_at + offset, sentAt) : sentAt,
      source: cut(asText(item.source), MAX_TITLE),
      priority: asText(item.priority),
      url: asText(item.url),
      ...(item.format === "markdown" && { format: "markdown" }),
      ...keepPicture(item.picture),
      ...(noteId ? { noteId } : { ts: payload.ts }),
      ...(noteId && item.remind === true && { remind: payload.ts }),
      ...alarmOf(item),
    };
  });
}

/** @type {(payload: Record<string, any>) => string[]} The ids of the notifications whose sender waits for an inbox_received. */
export function receiptsOf(payload) {
  if (!["notification", "notifications"].includes(payload.kind)) return [];
  return itemsOf(payload).filter((item) => item.receipt === true && typeof item.note_id === "string").map((item) => item.note_id);
}

/** @type {(state: State, note: {noteId?: string}) => boolean} */
export const isCopy = ({ noteIds = [], log }, { noteId }) => noteId !== undefined && (noteIds.includes(noteId) || log.some((entry) => entry.noteId === noteId));

/**
 * @param {Entry[]} log
 * @param {Note} note
 * @param {boolean} replaces Whether the entries with its tag leave.
 * @returns {Entry[]}
 */
function appended(log, { text, ...note }, replaces) {
  const first = beginning(text, IN_RECORD);
  const rest = text.length > first.length && { rest: text.slice(first.length), restKey: crypto.randomUUID() };
  const earlier = replaces ? log.filter(({ tag }) => tag !== note.tag) : log;
  return [...earlier, { n: (log.at(-1)?.n ?? 0) + 1, ...note, text: first, ...rest, unread: note.alarmEnd !== "cancelled" }];
}

/** @type {(state: State, note: Note) => Partial<State>} Adds a notification that the app itself has written. */
export const notified = (state, note) => bounded(state, appended(state.log, note, true));

/**
 * @param {State} state
 * @param {string} [name]
 * @returns {Partial<State>} The change when an alarm is over. Its notifications stay in the history, and count as read.
 */
export function withoutAlarm({ alarms = [], log }, name) {
  /** @type {(entry: Entry) => boolean} The app of v0.4.0 has stored only the title. */
  const showsIt = ({ alarm, alarmEnd, title, priority }) => (alarm ? alarm === name && !alarmEnd : priority === "high" && title === `Silent: ${name}`);
  return {
    alarms: alarms.filter((alarm) => alarm.name !== name),
    log: log.map((entry) => (showsIt(entry) ? { ...entry, unread: false } : entry)),
  };
}

/**
 * @param {Entry[]} log
 * @param {Note} copy
 * @param {number} ts
 * @returns {Entry[]} With the reminder counted, if the copy is one.
 */
function reminded(log, { noteId }, ts) {
  return log.map((entry) => {
    const isDue = entry.noteId === noteId && entry.unread && ts - (entry.remind ?? Infinity) > REMINDER_GAP;
    return isDue ? { ...entry, noticed: false, remind: ts, reminders: (entry.reminders ?? 0) + 1 } : entry;
  });
}

/**
 * @param {Record<string, any>} payload A notification, a batch or a preview.
 * @param {State} state
 * @param {bigint} counter
 * @param {number} sentAt
 * @returns {Partial<State>}
 */
export function afterNotes(payload, state, counter, sentAt) {
  const next = { ...state };
  // A relay could hold a message back, so one that is out of order must not remove a later one.
  const replaces = counter > BigInt(state.seen);
  for (const note of readNotes(payload, state, counter, sentAt)) {
    if (isCopy(next, note)) {
      next.log = reminded(next.log, note, payload.ts);
    } else if (payload.kind !== "preview") {
      // All phones are told of a cancellation, also those on which the alarm has not rung.
      const concernsPhone = note.alarmEnd !== "cancelled" || next.log.some(({ alarm }) => alarm === note.alarm);
      if (note.alarmEnd) Object.assign(next, withoutAlarm(next, note.alarm));
      if (concernsPhone) next.log = appended(next.log, note, replaces);
      if (note.noteId) next.noteIds = [...next.noteIds ?? [], note.noteId].slice(-MAX_IDS);
    }
  }
  if (payload.kind === "preview") return { log: next.log };
  for (const item of itemsOf(payload)) Object.assign(next, counted(next, item, true));
  return { alarms: next.alarms, noteIds: next.noteIds, series: next.series, missing: next.missing, ...bounded(next, next.log) };
}
