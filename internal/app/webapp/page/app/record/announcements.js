// Reads the requests of inbox_new and inbox_state, which docs/spec/cards.md specifies.

import { asText } from "./requests.js";

/**
 * @typedef {object} Announced
 * @property {string} id
 * @property {string} hash
 * @property {number} size
 * @property {number} created In Unix milliseconds by the computer's clock, as is `expires`.
 * @property {number} expires 0 is never.
 * @property {string} title
 * @property {string} source
 * @property {string} [body] If it came with the announcement.
 * @property {boolean} [remind] The computer will ring again unless it hears that the request was opened.
 * @property {string} [replace] It takes the place of an earlier request with the same value.
 * @property {number} [reminders] How often it has.
 * @property {number} [rangAt] The `ts` of its last inbox_new.
 * @property {import("../screens/requirements.js").Terms} [terms] From its body, for the history.
 */

const MAX_BODY = 4 << 20, MAX_INLINE = 4096; // bytes

/**
 * @param {unknown} list
 * @param {number} ts Of the payload.
 * @returns {Announced[]}
 */
export function readAnnounced(list, ts) {
  return (Array.isArray(list) ? list : [])
    .filter((item) => typeof item?.id === "string" && typeof item.hash === "string" && Number.isInteger(item.size) && item.size > 0 && item.size <= MAX_BODY)
    .map(({ id, hash, size, created_at: created, left_ms: left, title, source, body, remind, replace }) => ({
      id,
      hash,
      size,
      created: Number.isSafeInteger(created) ? created : ts,
      expires: Number.isFinite(left) ? ts + left : 0,
      title: asText(title),
      source: asText(source),
      ...(typeof body === "string" && body.length <= MAX_INLINE && { body }),
      ...(remind === true && { remind }),
      ...(typeof replace === "string" && replace !== "" && { replace }),
    }));
}
