// Marks a request that takes more than a tap on one phone.

import { h, icon } from "../platform/dom.js";

/** @typedef {{verify?: boolean, approvals?: number}} Terms The members of a card that say so. */

/** @type {(symbol: string, words: string) => HTMLElement} */
const term = (symbol, words) => h("span", { className: "term" }, icon(symbol), words);

/**
 * @param {Terms} [terms]
 * @returns {HTMLElement | undefined} Nothing for a plain request.
 */
export function termsElement({ verify, approvals } = {}) {
  if (!verify && !approvals) return undefined;
  return h("span", { className: "terms-list" }, verify && term("key", "Passkey"), Boolean(approvals) && term("phones", `${approvals} phones`));
}
