// Gives each will one end. The computer's own end can come twice, expire, or never be sent. So the client also ends a
// will when it learns in another way that the computer is back, and drops an end that would be the second.

/** @import { Payload, WillEnd } from "./index.js" */

/**
 * @typedef {object} WillState It is saved in the same write as the unread messages that go with it.
 * @property {boolean} [isOpen] The latest will has had no end.
 * @property {number} [offlineSince] Of the computer's latest end. A repeated end has a new id, but the same time.
 * @property {number} [selfEndedAt] When the client last ended a will itself.
 *
 * @typedef {{will: WillState, payloads: Payload[]}} Step The next state, and the messages for the app.
 */

/** In milliseconds: how far the phone's clock may be behind the relay's. With a slower one, the phone reads no end at all. */
const CLOCK_TOLERANCE = 7 * 86400000;

/** @type {(payload: Payload) => boolean} Whether a message from the computer is the end of a will. */
export const isWillEnd = ({ kind, offline_since: since }) => kind === "will_end" && typeof since === "number";

/**
 * Ends an open will without the computer's word.
 * @param {WillState} will
 * @returns {Step}
 */
export function afterReturn(will) {
  if (!will.isOpen) return { will, payloads: [] };
  /** @type {WillEnd} */
  const end = { v: 1, kind: "will_end", id: crypto.randomUUID(), ts: Date.now() };
  return { will: { ...will, isOpen: false, selfEndedAt: end.ts }, payloads: [end] };
}

/**
 * A computer must connect to leave a new will, so that shows the end of the previous one.
 * @param {WillState} will
 * @param {Payload} payload A will that is no copy.
 * @returns {Step}
 */
export function afterWill(will, payload) {
  const ended = afterReturn(will);
  return { will: { ...ended.will, isOpen: true }, payloads: [...ended.payloads, payload] };
}

/**
 * An end without an open will still counts, unless it is a second one. The app may have seen the will in a push, after
 * which it expired or a full mailbox dropped it.
 * @param {WillState} will
 * @param {Payload} end The computer's.
 * @returns {Step}
 */
export function afterEnd(will, end) {
  const offlineSince = Number(end.offline_since);
  if (offlineSince === will.offlineSince) return { will, payloads: [] };
  const { isOpen, selfEndedAt = -Infinity } = will;
  const isSecond = !isOpen && offlineSince < selfEndedAt + CLOCK_TOLERANCE;
  return { will: { ...will, isOpen: false, offlineSince }, payloads: isSecond ? [] : [end] };
}
