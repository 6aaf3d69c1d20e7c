// The bodies of a computer's open requests. They are kept in memory only: an answer counts only while
// the computer is online, and it can then send them again.

import { fromBase64, toBase64 } from "../../base64.js";
import { text, utf8 } from "../../bytes.js";
import { asText } from "../record/requests.js";

/** @import { Announced } from "../record/announcements.js" */
/** @import { Request } from "../record/requests.js" */

/**
 * @typedef {object} Body
 * @property {Announced} of
 * @property {Uint8Array<ArrayBuffer>} [bytes] Until it has been checked.
 * @property {number} have How many bytes have come.
 * @property {boolean} [damaged] A whole body has come with another hash.
 * @property {Request} [request]
 */

/** @type {(digest: ArrayBuffer) => string} */
const base64url = (digest) => toBase64(digest).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

/**
 * @param {Announced} announced
 * @param {Uint8Array} bytes Its body.
 * @returns {Request}
 */
function requestFor({ id, hash, created }, bytes) {
  let card = null; // its card then says that the app cannot show the request
  try {
    card = JSON.parse(text(bytes));
  } catch { /* it stays null */ }
  // The deadline is not part of it, because each list gives that anew.
  return { type: card?.type, id, key: id, created, expires: 0, source: asText(card?.source), title: asText(card?.title), fields: [], cut: card?.cut === true, card, hash };
}

export class Bodies {
  /** @type {Map<string, Body>} */
  #all = new Map();
  #checked;

  /** @param {() => void} checked Is called when a whole body has been checked. */
  constructor(checked) {
    this.#checked = checked;
  }

  /**
   * Forgets all other requests.
   * @param {Announced[]} announced
   */
  keep(announced) {
    const before = this.#all;
    this.#all = new Map(announced.map((item) => {
      const known = before.get(item.id);
      if (known?.of.hash === item.hash && known.of.size === item.size) return [item.id, known];
      /** @type {Body} */
      const body = { of: item, have: 0 };
      if (item.body) void this.#check(body, utf8(item.body));
      return [item.id, body];
    }));
  }

  /** @param {string} id */
  get(id) {
    return this.#all.get(id);
  }

  /**
   * A part behind a gap is dropped, and the next fetch asks for it again.
   * @param {any} part An element of `parts`.
   * @returns {boolean} Whether it has brought anything new.
   */
  add(part) {
    const body = this.#all.get(part?.id);
    if (!body || !Number.isInteger(part.offset) || part.offset < 0 || part.offset > body.have) return false;
    let data;
    try {
      data = fromBase64(part.data);
    } catch {
      return false;
    }
    const end = part.offset + data.length;
    if (end <= body.have || end > body.of.size) return false;
    body.bytes ??= new Uint8Array(body.of.size);
    body.bytes.set(data, part.offset);
    body.have = end;
    if (end === body.of.size) void this.#check(body, body.bytes);
    return !body.damaged;
  }

  /**
   * @param {Body} body
   * @param {Uint8Array<ArrayBuffer>} bytes
   */
  async #check(body, bytes) {
    Object.assign(body, { have: body.of.size, bytes: undefined });
    if (base64url(await crypto.subtle.digest("SHA-256", bytes)) === body.of.hash) body.request = requestFor(body.of, bytes);
    else Object.assign(body, { have: 0, damaged: true });
    this.#checked();
  }
}
