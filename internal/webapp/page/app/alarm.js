// Reads an alarm, which the relay has delivered because its computer fell silent. docs/cards.md specifies it.

import { afterNotes } from "./notes.js";
import { asText } from "./requests.js";

/** @import { State } from "./record.js" */

/**
 * @param {Record<string, any>} payload
 * @param {State} state
 * @param {number} now
 * @returns {Record<string, any>} The notification that shows it, dated when it was due.
 * @throws {Error} If it is no alarm.
 */
export function asNotification({ kind, id, ts, within_ms: within, title, body, source }, { offset = 0 }, now) {
  if (kind !== "alarm" || typeof id !== "string" || !Number.isSafeInteger(ts) || !Number.isSafeInteger(within)) {
    throw new Error("it is no alarm");
  }
  const heard = new Date(ts + offset).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  return {
    kind: "notification",
    ts: Math.min(ts + within, now - offset),
    title,
    body: [asText(body), `Last heard ${heard}.`].filter(Boolean).join("\n"),
    source,
    priority: "high",
    note_id: id,
  };
}

/**
 * @param {Record<string, any>} payload
 * @param {State} state
 * @param {number} now
 * @returns {Partial<State>} The change to the state. It moves no counter, and a copy adds nothing.
 */
export function afterAlarm(payload, state, now) {
  const notification = asNotification(payload, state, now);
  // The log is in the order of arrival, and its times must not run backwards.
  const latest = state.log.findLast(({ tag }) => tag)?.at ?? 0;
  const at = Math.min(Math.max(notification.ts + (state.offset ?? 0), latest), now);
  return afterNotes(notification, state, 0n, at);
}
