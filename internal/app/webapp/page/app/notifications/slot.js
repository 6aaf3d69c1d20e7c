// The state that a shown notification carries, so that it outlives the service worker.
//
// It is the notification's `data`. WebKit drops that during a declarative push but keeps `navigate`, so there the state
// is also in the fragment of that address. The address never contains a notification's text.

import { tappedFragment } from "./content.js";

/**
 * @typedef {object} Slot One notification on the screen.
 * @property {string} tag
 * @property {string} target The tag that a tap opens.
 * @property {number} count
 * @property {string[]} lines The first line of each notification in it, newest first.
 * @property {string[]} ids
 * @property {string[]} [requests] Those of the notices in it.
 * @property {number} shownAt
 * @property {number} rangAt
 * @property {number} [expires]
 */

/**
 * @param {Slot} slot
 * @returns {string} The fragment for the option `navigate`.
 */
export function slotFragment({ target, ids, requests = [], count, shownAt, rangAt, expires = Infinity }) {
  const names = new URLSearchParams([["id", ids[0]], ...requests.map((tag) => ["request", tag])]);
  return `${tappedFragment(target)}&${names}&count=${count}&shown=${shownAt}&rang=${rangAt}&expires=${expires}`;
}

/**
 * @param {Notification & {navigate?: string}} notification One that an earlier release has shown may carry no state.
 * @returns {Slot}
 */
export function slotOf({ tag, data, navigate }) {
  const fields = new URLSearchParams(navigate?.split("#")[1]);
  return {
    target: fields.get("tapped") ?? tag,
    count: Number(fields.get("count") ?? 1),
    lines: [],
    ids: fields.getAll("id"),
    requests: fields.getAll("request"),
    shownAt: Number(fields.get("shown")) || 0,
    rangAt: Number(fields.get("rang")) || 0,
    expires: Number(fields.get("expires")) || Infinity,
    ...data,
    tag,
  };
}
