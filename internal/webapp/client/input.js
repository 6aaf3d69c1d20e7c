// Checks what a program passes to the client, before anything is saved or sent.

import { readCode, unpaste } from "../page/seal.js";

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;
const RESERVED_MEMBERS = ["v", "kind", "id", "ts"];

/**
 * @param {string} code A pairing code.
 * @returns {Promise<string>} The address of its relay.
 */
export async function relayOf(code) {
  await readCode(code);
  const { relay_url: address } = JSON.parse(unpaste(code));
  const url = URL.canParse(address) ? new URL(address) : undefined;
  const isLocal = url?.protocol === "ws:" && LOOPBACK.test(url.hostname);
  if (url?.protocol !== "wss:" && !isLocal) throw new Error("The relay in a pairing code must have a wss:// address.");
  return address;
}

/**
 * @param {string} kind
 * @param {object} body
 * @returns {object} A copy of the body, since the caller may change it while the message waits for its turn.
 */
export function checkedBody(kind, body) {
  if (typeof kind !== "string" || kind === "") throw new TypeError("The kind must be a string that is not empty.");
  const json = JSON.stringify(body);
  if (!json?.startsWith("{")) throw new TypeError("The body must be a JSON object.");
  const copy = JSON.parse(json);
  const reserved = RESERVED_MEMBERS.find((name) => name in copy);
  if (reserved) throw new TypeError(`The body must not have the member "${reserved}", which the protocol uses.`);
  return copy;
}
