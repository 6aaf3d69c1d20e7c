// The title of a request where it stands in a row.

import { bodyOf, hasCommandTitle, titleMode } from "../cards/index.js";
import { appendMarked, foreignText, h, leftToRight } from "../platform/dom.js";
import { excerpt } from "../text/characters.js";

/** @import { Body } from "../cards/index.js" */
/** @import { Open } from "../computer/open-requests.js" */

/** A browser would break a line at any hyphen of a flag. */
const FLAG = /((?<= )--?[\w-]+)/;

/**
 * @param {string} title
 * @param {Body} [body]
 * @returns {(HTMLElement | string)[]}
 */
export function titleText(title, body) {
  const start = `${body?.tool}: `;
  if (!body || !hasCommandTitle(body) || !title.startsWith(start)) return [foreignText(title, titleMode(body))];
  const command = leftToRight("command");
  for (const [i, piece] of title.slice(start.length).split(FLAG).entries()) {
    if (i % 2 === 1) command.append(h("span", { className: "flag" }, piece));
    else appendMarked(command, piece, "strict");
  }
  return [foreignText(start, "strict"), command];
}

/** @type {(open: Open) => HTMLElement} */
export const titleOf = ({ title, request }) =>
  h("span", { className: "title clamped" }, ...(title ? titleText(excerpt(title), request && bodyOf(request)) : ["A request"]));
