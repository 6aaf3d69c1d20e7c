// Checks what a program passes to the client, before anything is saved or sent.

import { utf8 } from "../page/bytes.js";
import { unpackCode } from "../page/packed-code.js";
import { readCode, unpaste } from "../page/seal.js";

const SECURE = /^wss:\/\/[^/?#]/i;
const LOOPBACK = /^ws:\/\/([^/\\?#@]*@)?(localhost|127(\.\d+){3}|\[::1\])(:\d+)?([/?]|$)/i;
const RESERVED_MEMBERS = ["v", "kind", "id", "ts"];
/** JSON turns these into {}. They are known by their tags, which also hold for the objects of another frame. */
const BINARY = /^\[object (ArrayBuffer|SharedArrayBuffer|DataView|Blob|File)\]$/;
/** In bytes. The relay refuses every handshake with a longer token or subscription. */
const MAX_TOKEN = 4096;
const TOKENS = new Map([
  ["apns", { pattern: /^([0-9a-f]{2})+$/i, form: "a string of hexadecimal bytes" }],
  ["fcm", { pattern: /^(?!\{)[!-~]+$/, form: "the string that Firebase has issued" }], // a brace begins a subscription
]);

/**
 * React Native's URL has no canParse and cannot take a WebSocket's address apart, so there the address stays as it is.
 * @param {string} address
 * @returns {string} "" if it is known to be invalid.
 */
export function normalizedURL(address) {
  if (!globalThis.URL?.canParse) return String(address);
  return URL.canParse(address) ? new URL(address).href : "";
}

/**
 * @param {string} input A pairing code, or a link that contains one.
 * @returns {string} The code.
 */
export function codeOf(input) {
  const bare = unpaste(String(input));
  if (bare.startsWith("{")) return bare;
  if (bare.includes("#p=")) {
    throw new Error("This is the short link of a QR code, which names no relay and is only for the web app. Use the printed link, which has #pair=.");
  }
  const link = /#pair=([^&]*)/.exec(bare);
  if (!link) throw new Error("This is neither a pairing code nor a link with #pair=. Copy all of it again.");
  return unpackCode(link[1]);
}

/**
 * @param {string} code A pairing code.
 * @returns {Promise<string>} The address of its relay.
 */
export async function relayOf(code) {
  await readCode(code);
  const { relay_url: address } = JSON.parse(unpaste(code));
  const url = normalizedURL(address);
  if (!SECURE.test(url) && !LOOPBACK.test(url)) throw new Error("The relay in a pairing code must have a wss:// address.");
  return address;
}

/**
 * A replacer for JSON.stringify, so it sees each value after its toJSON. React Native's Blob may have no tag.
 * @param {string} _key
 * @param {unknown} value
 */
function refuseBinary(_key, value) {
  const isBlob = typeof Blob === "function" && value instanceof Blob;
  if (isBlob || BINARY.test(Object.prototype.toString.call(value))) {
    throw new TypeError("The body must not contain an ArrayBuffer, a DataView or a Blob, whose bytes JSON would drop. Encode them as base64.");
  }
  return value;
}

/**
 * @param {string} kind
 * @param {object} body
 * @returns {object} A copy of the body, since the caller may change it while the message waits for its turn.
 */
export function checkedBody(kind, body) {
  if (typeof kind !== "string" || kind === "") throw new TypeError("The kind must be a string that is not empty.");
  const json = JSON.stringify(body, refuseBinary);
  if (!json?.startsWith("{")) throw new TypeError("The body must be a JSON object.");
  const copy = JSON.parse(json);
  const reserved = RESERVED_MEMBERS.find((name) => name in copy);
  if (reserved) throw new TypeError(`The body must not have the member "${reserved}", which the protocol uses.`);
  return copy;
}

/**
 * @param {{endpoint?: string}} subscription
 * @returns {string} Its JSON.
 */
export function checkedSubscription(subscription) {
  if (typeof subscription?.endpoint !== "string") throw new TypeError("The subscription must be a PushSubscription, or the result of its toJSON.");
  const json = JSON.stringify(subscription);
  if (utf8(json).length > MAX_TOKEN) throw new TypeError(`The subscription must have at most ${MAX_TOKEN} bytes.`);
  return json;
}

/**
 * @param {string} service
 * @param {string} token
 */
export function checkPushToken(service, token) {
  const rule = TOKENS.get(service);
  if (!rule) throw new TypeError('The push service must be "apns" or "fcm".');
  if (typeof token !== "string" || !rule.pattern.test(token)) throw new TypeError(`A token for ${service} must be ${rule.form}.`);
  if (token.length > MAX_TOKEN) throw new TypeError(`The token must have at most ${MAX_TOKEN} bytes.`);
}

/** @param {string} token */
export const isExpoToken = (token) => /^Expo(nent)?PushToken\[/.test(token);
