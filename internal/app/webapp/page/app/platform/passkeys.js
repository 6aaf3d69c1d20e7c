// Makes a passkey, and signs a yes with it. docs/spec/cards.md specifies both; only the computer checks them.

import { fromBase64, toBase64 } from "../../base64.js";
import { random, utf8 } from "../../bytes.js";
import { RESTART } from "./timeouts.js";

/** @import { Body } from "../cards/index.js" */
/** @import { State } from "../record/record.js" */
/** @import { Answer, Request } from "../record/requests.js" */

const PROMPT_TIME = 120000; // milliseconds
/** ES256 and RS256, by their numbers in COSE. */
const ALGORITHMS = [-7, -257];
const NO_PUBLIC_KEY = "NoPublicKeyError";

/** @type {(texts: string[]) => string} No other list of texts has the same result. */
const joined = (texts) => texts.map((text) => `${utf8(text).length}:${text}`).join("");

/**
 * @param {Request} request
 * @param {Answer} answer
 */
function challengeOf({ id, hash = "" }, { yes, text = "", option = "", answers = [] }) {
  return utf8(joined(["blindpost-answer-1", id, hash, String(yes), text, option, ...answers.map(joined)]));
}

/**
 * @param {{id: string, public_key: string}} credential
 * @returns {Promise<string>} The digits that the computer shows for it.
 */
async function digitsOf({ id, public_key: publicKey }) {
  const sum = new DataView(await crypto.subtle.digest("SHA-256", utf8(joined(["blindpost-passkey-1", location.origin, id, publicKey]))));
  return Array.from({ length: 6 }, (_, i) => String(sum.getUint32(4 * i) % 100000).padStart(5, "0")).join(" ");
}

/**
 * The extensions of some password managers return a response that lacks these methods, or whose methods throw.
 * @param {AuthenticatorAttestationResponse} response
 * @returns {{public_key: string, authenticator_data: string}}
 */
function keyOf(response) {
  try {
    const publicKey = response.getPublicKey();
    if (publicKey) return { public_key: toBase64(publicKey), authenticator_data: toBase64(response.getAuthenticatorData()) };
  } catch { /* the advice is the same */ }
  throw new DOMException("", NO_PUBLIC_KEY);
}

/**
 * @param {State} state
 * @param {Uint8Array<ArrayBuffer>} challenge
 * @param {AbortSignal} signal
 * @returns {Promise<Partial<Answer>>}
 */
async function create({ name }, challenge, signal) {
  const label = `Blindpost: ${name}`;
  const created = await navigator.credentials.create({
    signal,
    publicKey: {
      challenge,
      rp: { id: location.hostname, name: "Blindpost" },
      // Under the id of an earlier passkey it would replace that one, before the computer has agreed.
      user: { id: random(16), name: label, displayName: label },
      pubKeyCredParams: ALGORITHMS.map((alg) => ({ type: "public-key", alg })),
      authenticatorSelection: { userVerification: "required", residentKey: "preferred" },
      timeout: PROMPT_TIME,
    },
  });
  const { rawId, response } = /** @type {PublicKeyCredential & {response: AuthenticatorAttestationResponse}} */ (created);
  const credential = { id: toBase64(rawId), client_data: toBase64(response.clientDataJSON), ...keyOf(response) };
  return { proof: { credential }, digits: await digitsOf(credential) };
}

/**
 * @param {State} state
 * @param {Uint8Array<ArrayBuffer>} challenge
 * @param {AbortSignal} signal
 * @returns {Promise<Partial<Answer>>}
 */
async function sign({ passkey = "" }, challenge, signal) {
  const id = fromBase64(passkey);
  const signed = await navigator.credentials.get({
    signal,
    publicKey: { challenge, rpId: location.hostname, allowCredentials: [{ type: "public-key", id }], userVerification: "required", timeout: PROMPT_TIME },
  });
  const { response } = /** @type {PublicKeyCredential & {response: AuthenticatorAssertionResponse}} */ (signed);
  const assertion = {
    client_data: toBase64(response.clientDataJSON),
    authenticator_data: toBase64(response.authenticatorData),
    signature: toBase64(response.signature),
  };
  return { proof: { assertion } };
}

/** @type {(body: Body) => boolean} Whether a yes to this card involves a passkey. */
export const usesPasskey = (body) => body.verify === true || body.type === "passkey";

/**
 * @param {State} state
 * @param {Body} body
 * @returns {string} Why this phone cannot say yes to a card, or "".
 */
export function passkeyObstacle({ passkey }, body) {
  if (!usesPasskey(body)) return "";
  if (/^[\d.]+$|:/.test(location.hostname)) return "A passkey needs a host name, and this app runs at an IP address.";
  if (!globalThis.PublicKeyCredential) return "This browser has no passkeys.";
  return body.verify && !passkey ? "This phone has no passkey for this computer, so it can only reject." : "";
}

/**
 * @param {Error} error
 * @param {boolean} isNew
 * @returns {string}
 */
function failureWords({ name, message }, isNew) {
  if (name === NO_PUBLIC_KEY) {
    return "This password manager does not give the passkey's public key. Try again, and save the passkey on the phone itself, " +
      "in Apple Passwords or Google Password Manager. You can delete the one that was just made.";
  }
  if (/already pending/i.test(message)) return `The browser is stuck in an earlier prompt. To reset the app, ${RESTART}.`;
  // To protect privacy, browsers give this one error for most causes.
  const guess = isNew ? "this phone has no screen lock" : "this phone has lost its passkey";
  return name === "NotAllowedError" ? `The prompt was cancelled, or ${guess}.` : `The passkey has failed (${message}).`;
}

/**
 * Adds its proof to a yes. Safari shows the prompt only for a tap, so nothing may be awaited before it.
 * @param {State} state
 * @param {Request} request
 * @param {Answer} answer
 * @param {AbortSignal} signal Ends the prompt. A browser may ignore it, and settle late or never.
 * @returns {Promise<Answer>} It rejects with words for the person.
 */
export async function withPasskey(state, request, answer, signal) {
  const isNew = request.card?.type === "passkey";
  try {
    return { ...answer, ...await (isNew ? create : sign)(state, challengeOf(request, answer), signal) };
  } catch (error) {
    throw new Error(`Nothing was sent. ${failureWords(/** @type {Error} */ (error), isNew)}`, { cause: error });
  }
}
