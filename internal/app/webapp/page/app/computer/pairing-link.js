// Reads a pairing link or a bare pairing code, and decides whether this app can use it.

import { hex, join, utf8 } from "../../bytes.js";
import { unpackCode } from "../../packed-code.js";
import { readCode, unpaste } from "../../seal.js";

/**
 * @typedef {object} Invitation
 * @property {string} code Skald's JSON. It holds the token.
 * @property {string} token
 * @property {string} agent
 * @property {string} namespace
 * @property {string} relay
 * @property {string} name What the link calls the computer; nothing vouches for it.
 */

/** In code points: the longest name that a computer can give itself. The fields in index.html have the same bound. */
const MAX_NAME = 64;
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** @type {(relay: string) => boolean} Whether the relay is plain HTTP on loopback, like that of `make run`. */
export const isTrial = (relay) => relay.startsWith("ws:") && LOOPBACK.test(new URL(relay).hostname);

/**
 * @param {string} address
 * @returns {URL}
 */
function relayURL(address) {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol !== "wss:" && url?.protocol !== "ws:") throw new Error("This pairing code names no relay.");
  if (url.pathname === "/") url.pathname = "/v1/ws";
  return url;
}

/**
 * @param {string} configured The relay that the page names, "" for the one that serves it.
 * @param {string} page The page's URL.
 * @returns {string}
 */
export function homeRelay(configured, page) {
  return relayURL(configured || new URL("../v1/ws", page).href.replace(/^http/, "ws")).href;
}

/**
 * @param {string} input
 * @returns {{code: string, name: string}}
 */
function unwrap(input) {
  if (input.startsWith("{")) return { code: input, name: "" };
  const fragment = new URLSearchParams(input.split("#")[1]), packed = fragment.get("pair");
  if (!packed) throw new Error("This is not a pairing link. Copy the whole link that “blindpost pair” shows.");
  return { code: unpackCode(packed), name: fragment.get("name") ?? "" };
}

/** @param {Uint8Array<ArrayBuffer>} bytes */
const sha256 = async (bytes) => new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));

/**
 * Reads the link in a small QR code, which PairingQR.ShortLink in Go makes and describes.
 * @param {string} link
 * @param {string} relay The link names none: it is for the relay of the app that it leads to.
 * @param {string} page The URL of this app.
 * @returns {Promise<{code: string, name: string}>}
 */
async function unwrapShort(link, relay, page) {
  const [address, digits] = link.slice(Math.max(0, link.search(/https?:\/\//))).split("#p=");
  const damaged = new Error("This pairing link is cut or damaged. Scan it again.");
  if (!URL.canParse(address) || !/^\d{190,900}$/.test(digits)) throw damaged;
  const [its, ours] = [address, page].map((url) => new URL(".", url).href);
  if (its !== ours) throw new Error(`This code is for the app at ${its}, and this is ${ours}. Open that one.`);
  const number = BigInt(digits).toString(16);
  const packed = Uint8Array.from((number.length % 2 ? `0${number}` : number).match(/../g) ?? [], (byte) => parseInt(byte, 16));
  if (packed.length < 82 || packed[0] !== 1 || (await sha256(packed.slice(0, -1)))[0] !== packed.at(-1)) throw damaged;
  const agent = packed.slice(1, 33), secret = packed.slice(65, 81);
  const code = {
    v: 1,
    relay_url: relay,
    namespace_id: hex(await sha256(join(utf8("skald-namespace-v1\0"), agent))),
    agent_ed25519_pub: hex(agent),
    agent_x25519_pub: hex(packed.slice(33, 65)),
    pairing_token: hex(secret) + hex((await sha256(join(utf8("blindpost-pairing-token-v1\0"), secret))).slice(0, 16)),
  };
  return { code: JSON.stringify(code), name: new TextDecoder().decode(packed.slice(81, -1)) };
}

/** @typedef {{agent: string, name: string, relay: string, admitted?: boolean, sent?: string}} Pairing */

/** @type {(pairing: Pairing) => boolean} Whether the computer has never let the phone in, so that nothing is lost with it. */
export const isUnfinished = ({ admitted, sent }) => !admitted && sent === "0";

/** @type {(pairing: Pairing) => Error} */
export const alreadyPaired = ({ name }) => new Error(`This computer is already paired, as “${name}”. To pair it again, unpair it in Settings first.`);

/**
 * @param {string} input
 * @param {string} home From homeRelay. The Content-Security-Policy allows no other origin.
 * @param {Pairing[]} paired
 * @param {string} [page] The URL of this app.
 * @returns {Promise<Invitation>}
 * @throws {Error} With words for a person.
 */
export async function readInvitation(input, home, paired, page = globalThis.location?.href) {
  const bare = unpaste(input), isShort = !bare.startsWith("{") && bare.includes("#p=");
  const { code, name } = isShort ? await unwrapShort(bare, paired[0]?.relay ?? home, page) : unwrap(bare);
  const { agent, token } = await readCode(code), { relay_url: address, namespace_id: namespace } = JSON.parse(code);

  // A computer that runs the relay itself may know it as localhost, which means nothing here.
  const named = relayURL(String(address)), ours = new URL(paired[0]?.relay ?? home);
  const relay = LOOPBACK.test(named.hostname) && !LOOPBACK.test(ours.hostname) ? ours : named;
  if (relay.origin !== ours.origin || (paired.length > 0 && relay.pathname !== ours.pathname)) {
    const mayBeForwarded = LOOPBACK.test(ours.hostname) && LOOPBACK.test(named.hostname);
    const advice = mayBeForwarded ? `If that is the same relay, as through “ssh -L”, run pair again with --public-url ${ours.href}` : "Open the app of that relay.";
    throw new Error(`This code is for the relay ${named.href}, and this app serves only ${ours.href}. ${advice}`);
  }
  return { code, token, agent, namespace: namespace.toLowerCase(), relay: relay.href, name };
}

/**
 * A card names its computer, so no two may look alike.
 * @param {string} wanted
 * @param {string[]} taken
 * @returns {string}
 */
export function uniqueName(wanted, taken) {
  const base = [...wanted.replace(/\s+/g, " ").trim()].slice(0, MAX_NAME).join("").trim() || "Computer";
  let name = base;
  for (let n = 2; taken.includes(name); n++) name = `${base} (${n})`;
  return name;
}
