// Reads a pairing link or a bare pairing code, and decides whether this app can use it.

import { text } from "../bytes.js";
import { readCode, unpaste } from "../seal.js";

/**
 * @typedef {object} Invitation
 * @property {string} code Skald's JSON. It holds the token.
 * @property {string} agent
 * @property {string} namespace
 * @property {string} relay
 * @property {string} name What the link calls the computer; nothing vouches for it.
 */

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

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
  try {
    const code = text(Uint8Array.from(atob(packed.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0)));
    JSON.parse(code);
    return { code, name: fragment.get("name") ?? "" };
  } catch {
    throw new Error("This pairing link is cut or damaged. Copy it again.");
  }
}

/**
 * @param {string} input
 * @param {string} home From homeRelay. The Content-Security-Policy allows no other origin.
 * @param {{agent: string, name: string, relay: string}[]} paired
 * @returns {Promise<Invitation>}
 * @throws {Error} With words for a person.
 */
export async function readInvitation(input, home, paired) {
  const { code, name } = unwrap(unpaste(input));
  const { agent } = await readCode(code), { relay_url: address, namespace_id: namespace } = JSON.parse(code);
  const known = paired.find((pairing) => pairing.agent === agent);
  if (known) throw new Error(`This computer is already paired, as “${known.name}”. To pair it again, unpair it in Settings first.`);

  // A computer that runs the relay itself may know it as localhost, which means nothing here.
  const named = relayURL(String(address)), ours = new URL(paired[0]?.relay ?? home);
  const relay = LOOPBACK.test(named.hostname) && !LOOPBACK.test(ours.hostname) ? ours : named;
  if (relay.origin !== ours.origin || (paired.length > 0 && relay.pathname !== ours.pathname)) {
    throw new Error(`This code is for the relay ${named.href}, and this app serves only ${ours.href}. Open the app of that relay.`);
  }
  return { code, agent, namespace: namespace.toLowerCase(), relay: relay.href, name };
}

/**
 * A card names its computer, so no two may look alike.
 * @param {string} wanted
 * @param {string[]} taken
 * @returns {string}
 */
export function uniqueName(wanted, taken) {
  const base = [...wanted.replace(/\s+/g, " ").trim()].slice(0, 40).join("").trim() || "Computer";
  let name = base;
  for (let n = 2; taken.includes(name); n++) name = `${base} (${n})`;
  return name;
}
