// The pairing code as a link carries it. The app and the npm package both read it.

import { fromBase64 } from "./base64.js";
import { text } from "./bytes.js";

/**
 * Decodes the code in a pairing link.
 * @param {string} packed The value of the link's parameter "pair".
 * @returns {string} The code's JSON.
 */
export function unpackCode(packed) {
  const base64 = packed.replaceAll("-", "+").replaceAll("_", "/");
  const padded = base64.padEnd(Math.ceil(base64.length / 4) * 4, "="); // the atob of a native app may insist on that
  try {
    const code = text(fromBase64(padded));
    JSON.parse(code);
    return code;
  } catch {
    throw new Error("This pairing link is cut or damaged. Copy it again.");
  }
}
