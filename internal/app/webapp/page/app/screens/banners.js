// The form of the inbox's banners.

import { foreignText, h } from "../platform/dom.js";
import { excerpt } from "../text/characters.js";

/** @import { Entry } from "../record/record.js" */

/**
 * @param {string} className
 * @param {string} origin The name of the computer, or "".
 * @param {(HTMLElement | string)[]} words
 * @param {HTMLElement} [action]
 */
export const banner = (className, origin, words, action) => h("div", { className: `banner ${className}` },
  h("p", {}, Boolean(origin) && h("b", {}, foreignText(origin), ": "), ...words), action);

/** @type {(entry: Entry) => (HTMLElement | string)[]} */
export const quoted = ({ text }) => ["“", foreignText(excerpt(text)), "”"];
