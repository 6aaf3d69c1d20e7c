// Makes a passkey, and signs a yes with it. docs/cards.md specifies both; only the computer checks them.

import { random, utf8 } from "../bytes.js";

/** @import { Body } from "./cards/index.js" */
/** @import { State } from "./record.js" */
/** @import { Answer, Request } from "./requests.js" */

const PROMPT_TIME = 120000; // milliseconds
/** ES256 and RS256, by their numbers in COSE. */
const ALGORITHMS = [-7, -257];

/** @type {(bytes: ArrayBuffer) => string} */
const base64 = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes)));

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
 * @param {State} state
 * @param {Uint8Array<ArrayBuffer>} challenge
 * @returns {Promise<Partial<Answer>>}
 */
async function create({ name }, challenge) {
  const label = `Blindpost: ${name}`;
  const created = await navigator.credentials.create({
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
  const publicKey = response.getPublicKey();
  if (!publicKey) throw new Error("the browser does not give its public key");
  const credential = {
    id: base64(rawId),
    public_key: base64(publicKey),
    client_data: base64(response.clientDataJSON),
    authenticator_data: base64(response.getAuthenticatorData()),
  };
  return { proof: { credential }, digits: await digitsOf(credential) };
}

/**
 * @param {State} state
 * @param {Uint8Array<ArrayBuffer>} challenge
 * @returns {Promise<Partial<Answer>>}
 */
async function sign({ passkey = "" }, challenge) {
  const id = Uint8Array.from(atob(passkey), (c) => c.charCodeAt(0));
  const signed = await navigator.credentials.get({
    publicKey: { challenge, rpId: location.hostname, allowCredentials: [{ type: "public-key", id }], userVerification: "required", timeout: PROMPT_TIME },
  });
  const { response } = /** @type {PublicKeyCredential & {response: AuthenticatorAssertionResponse}} */ (signed);
  const assertion = {
    client_data: base64(response.clientDataJSON),
    authenticator_data: base64(response.authenticatorData),
    signature: base64(response.signature),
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
 * Adds its proof to a yes. Safari shows the prompt only for a tap, so nothing may be awaited before it.
 * @param {State} state
 * @param {Request} request
 * @param {Answer} answer
 * @returns {Promise<Answer>} It rejects with words for the person.
 */
export async function withPasskey(state, request, answer) {
  const isNew = request.card?.type === "passkey";
  try {
    return { ...answer, ...await (isNew ? create : sign)(state, challengeOf(request, answer)) };
  } catch (error) {
    const { name, message } = /** @type {Error} */ (error);
    // To protect privacy, browsers give this one error for most causes.
    const guess = isNew ? "this phone has no screen lock" : "this phone has lost its passkey";
    const why = name === "NotAllowedError" ? `The prompt was cancelled, or ${guess}.` : `The passkey has failed (${message}).`;
    throw new Error(`Nothing was sent. ${why}`, { cause: error });
  }
}
