// Tells a message that is late from one that the relay repeats. Copies of an exported secret take their counters
// from different clocks, so the highest counter alone would drop all that the slower one sends.

/** @import { State } from "./record.js" */

/**
 * @typedef {object} Recent
 * @property {string} seen The record's `seen` when this was written. An earlier release moves only that one.
 * @property {string} base Nothing is known about the counters up to this one.
 * @property {number} floor The latest `ts` among the messages that have left the list.
 * @property {[string, number][]} messages The counter and `ts` of each, in the order of `ts`.
 */

const MAX_MESSAGES = 512;
/** The kinds that mean the same in any order. */
const UNORDERED = ["notification", "notifications", "preview", "inbox_new"];

/** @type {(state: State) => Recent} */
const recentOf = ({ recent, seen }) => (recent?.seen === seen ? recent : { seen, base: seen, floor: 0, messages: [] });

/**
 * @param {State} state
 * @param {bigint} counter
 * @param {Record<string, any>} payload
 * @returns {"new" | "repeated" | "unknown"} It is unknown for a message that is older than all that are remembered.
 */
export function noveltyOf(state, counter, { kind, ts }) {
  if (counter > BigInt(state.seen)) return "new";
  const { base, floor, messages } = recentOf(state);
  if (!UNORDERED.includes(kind) || counter <= BigInt(base)) return "repeated";
  if (messages.some(([other]) => other === String(counter))) return "repeated";
  return ts > floor ? "new" : "unknown";
}

/**
 * @param {State} state
 * @param {bigint} counter
 * @param {Record<string, any>} payload
 * @returns {Recent} With that message.
 */
export function remembered(state, counter, { kind, ts }) {
  const recent = { ...recentOf(state) };
  if (counter > BigInt(state.seen)) recent.seen = String(counter);
  if (!UNORDERED.includes(kind)) return recent;
  recent.messages = [...recent.messages, [String(counter), ts]];
  recent.messages.sort((a, b) => a[1] - b[1]);
  if (recent.messages.length > MAX_MESSAGES) {
    recent.floor = Math.max(recent.floor, recent.messages[0][1]);
    recent.messages.shift();
  }
  return recent;
}
