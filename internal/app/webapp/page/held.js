// How the phone's state keeps the stored messages that have no result yet, so that a page that is
// opened again sends them again, and how the log shows what became of them.

import { hex, unhex } from "./bytes.js";

/** @import { Message } from "./frames.js" */
/** @import { Outcome } from "./outbox.js" */

/**
 * @typedef {{id: string, nonce: string, ciphertext: string}} Held A Message as JSON.
 *
 * @typedef {object} LogEntry The fields that concern sending. The others are kept as they are.
 * @property {string} [id] That of its message.
 * @property {"sending" | Outcome["status"]} [status] Earlier releases stored none.
 * @property {string} [refusal]
 *
 * @typedef {{held?: Held[], log: LogEntry[]}} State
 */

/**
 * @param {State} state
 * @returns {Message[]}
 */
export function heldMessages({ held = [] }) {
  return held.map(({ id, nonce, ciphertext }) => ({ id: BigInt(id), nonce: unhex(nonce), ciphertext: unhex(ciphertext) }));
}

/**
 * @param {State} state
 * @param {Message} message
 * @returns {{held: Held[]}} The change to the state.
 */
export function withMessage({ held = [] }, { id, nonce, ciphertext }) {
  return { held: [...held, { id: String(id), nonce: hex(nonce), ciphertext: hex(ciphertext) }] };
}

/**
 * @param {State} state
 * @param {Outcome[]} outcomes
 * @returns {State} The change to the state.
 */
export function withOutcomes({ held = [], log }, outcomes) {
  const byId = new Map(outcomes.map(({ id, ...outcome }) => [String(id), outcome]));
  return {
    held: held.filter(({ id }) => !byId.has(id)),
    log: log.map((entry) => ({ ...entry, ...byId.get(entry.id ?? "") })),
  };
}
