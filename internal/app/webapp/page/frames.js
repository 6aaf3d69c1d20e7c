// The frames of acknowledged delivery, which docs/spec/skald-extension.md specifies. The numbers are those of
// relay.proto.

import { decode, decodeAll, encode, join, text } from "./bytes.js";

/** The field of Auth and AuthOk that offers and confirms the extension. */
export const ACKS = 1000;

const MESSAGE = 12, PEER_OFFLINE = 13, ERROR = 17;
const ENVELOPE = 1000, ACK = 1001, RESULTS = 1002, DELIVERY = 1003, PUSH_TEST = 1004;
const CLOSE_NOTICE = 1008;
const STREAM_TAG = (2 << 3) | 1; // field 2, fixed64

/**
 * @typedef {object} Message An encrypted message to the agent.
 * @property {bigint} id Grows from one stored message to the next. 0 for a live message.
 * @property {Uint8Array} nonce
 * @property {Uint8Array} ciphertext
 * @property {(refusal: string) => void} [tested] Makes this a push test instead. Like a live message,
 *   it has the id 0 and is sent once. The refusal is "" if the push service has taken the push.
 * @property {() => void} [sent] Is called each time it is written to a connection.
 * @property {(status: LiveStatus, refusal?: string) => void} [ended] Is told once what became of a live message.
 *
 * @typedef {"accepted" | "refused" | "offline" | "unsent" | "unconfirmed"} LiveStatus
 *
 * @typedef {object} Result What the relay did with one entry of an envelope.
 * @property {boolean} retry The entry has had no effect.
 * @property {number} retryAfter In milliseconds.
 * @property {string} [refusal] Why the entry was not taken, in words for a person.
 * @property {boolean} offline The recipient of a live message is not connected.
 *
 * @typedef {object} Results
 * @property {number} envelope
 * @property {Result[]} results
 *
 * @typedef {object} Frame A RelayFrame from the relay.
 * @property {number} kind The field number of the base protocol's frame, 0 if there is none.
 * @property {Uint8Array} body
 * @property {Results} [results]
 * @property {{number: number, after: number}} [delivery]
 * @property {number} [closeCode] The relay is about to close with this code, which API Gateway would hide.
 */

/**
 * @param {Uint8Array} peer
 * @param {Message} message
 * @returns {Uint8Array<ArrayBuffer>}
 */
export function messageFrame(peer, { id, nonce, ciphertext, tested }) {
  if (tested) return encode({ [PUSH_TEST]: {} });
  return encode({ [MESSAGE]: { 1: ciphertext, 2: nonce, 3: peer, 4: Number(id === 0n) } });
}

/**
 * Encodes one element of Envelope.entries, with its tag and length.
 * @param {Uint8Array} peer
 * @param {Message} message
 * @param {bigint} after
 * @returns {Uint8Array}
 */
export function envelopeEntry(peer, message, after) {
  return encode({ 3: { 1: messageFrame(peer, message), 2: message.id, 3: after } });
}

/**
 * @param {number} number
 * @param {Uint8Array} stream Eight bytes.
 * @param {Uint8Array[]} entries From envelopeEntry.
 * @returns {Uint8Array<ArrayBuffer>}
 */
export function envelopeFrame(number, stream, entries) {
  return encode({ [ENVELOPE]: join(encode({ 1: number }), [STREAM_TAG], stream, ...entries) });
}

/**
 * @param {number} last
 * @returns {Uint8Array<ArrayBuffer>}
 */
export function ackFrame(last) {
  return encode({ [ACK]: last });
}

/**
 * @param {Uint8Array} bytes
 * @returns {Frame}
 * @throws {Error} If the bytes are not protobuf.
 */
export function readFrame(bytes) {
  const fields = fieldsOf(bytes);
  const kind = Object.keys(fields).map(Number).find((n) => n < ENVELOPE) ?? 0;
  /** @type {Frame} */
  const frame = { kind, body: fields[kind] };
  if (fields[RESULTS]) {
    const results = decodeAll(fields[RESULTS]).filter(([n]) => n === 2).map(([, result]) => readResult(result));
    frame.results = { envelope: fieldsOf(fields[RESULTS])[1] ?? 0, results };
  }
  if (fields[DELIVERY]) {
    const { 1: number = 0, 2: after = 0 } = fieldsOf(fields[DELIVERY]);
    frame.delivery = { number, after };
  }
  if (fields[CLOSE_NOTICE]) frame.closeCode = fieldsOf(fields[CLOSE_NOTICE])[1];
  return frame;
}

/**
 * @param {Uint8Array} bytes
 * @returns {Result}
 */
function readResult(bytes) {
  const { 1: answer, 2: retry, 3: retryAfter = 0 } = fieldsOf(bytes);
  const frame = answer ? fieldsOf(answer) : {};
  /** @type {Result} */
  const result = { retry: Boolean(retry), retryAfter, offline: PEER_OFFLINE in frame };
  if (frame[ERROR]) {
    // One code has several causes, so the relay's own words follow it.
    const { 1: code, 2: words } = fieldsOf(frame[ERROR]);
    result.refusal = [code, words].filter(Boolean).map(text).join(": ") || "no reason given";
  } else if (answer && !frame[PUSH_TEST]) {
    result.refusal = result.offline ? "the agent is offline" : "an unknown answer";
  }
  return result;
}

/** @type {(bytes: Uint8Array) => Record<number, any>} */
const fieldsOf = decode;
