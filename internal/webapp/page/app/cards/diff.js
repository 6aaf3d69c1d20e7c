// A diff. Signs and underlines say the same as its colours.

import { button, h } from "../platform/dom.js";
import { codeText, labelled } from "./code.js";

/** @import { Block, Line } from "./index.js" */

const CONTEXT = 3; // unchanged lines that stay visible beside a change
const MIN_FOLD = 3; // fewer lines take no more room than the button that would replace them

/** @type {Record<string, string>} */
export const OPS = { " ": "same", "+": "added", "-": "removed", "@": "hunk" };

/** @param {Line} line */
function drawLine({ op, parts }) {
  const element = h("div", { className: OPS[op] }, op !== "@" && h("span", { className: "sign" }, op));
  let startsLine = true;
  parts.forEach((part, i) => {
    if (i % 2 === 0) element.append(codeText(part, startsLine));
    else element.append(h(op === "-" ? "del" : "ins", { className: /^ +$|^[ \t]*\t[ \t]*$/.test(part) ? "blank" : "" }, codeText(part, false)));
    startsLine &&= /^[ \t]*$/.test(part);
  });
  return element;
}

/**
 * @param {Line[]} lines
 * @returns {Map<number, number>} Where each fold ends, by where it starts.
 */
export function folds(lines) {
  const all = new Map();
  for (let start = 0, end = 0; start < lines.length; start = ++end) {
    while (lines[end]?.op === " ") end++;
    const from = start === 0 ? 0 : start + CONTEXT, to = end === lines.length ? end : end - CONTEXT;
    if (to - from >= MIN_FOLD && end - start < lines.length) all.set(from, to);
  }
  return all;
}

/** @param {Line[]} lines */
function drawFold(lines) {
  const fold = button(`Show ${lines.length} unchanged lines`, "fold", () => {
    const shown = document.createDocumentFragment();
    for (const line of lines) shown.append(drawLine(line));
    fold.replaceWith(shown);
  });
  return fold;
}

/** @param {Block} block */
export function drawDiff({ label, lines = [], computed }) {
  const element = h("div", { className: "code diff" }), folded = computed ? folds(lines) : new Map();
  for (let i = 0; i < lines.length; i = folded.get(i) ?? i + 1) {
    element.append(folded.has(i) ? drawFold(lines.slice(i, folded.get(i))) : drawLine(lines[i]));
  }
  /** @type {(op: string) => number} */
  const count = (op) => lines.filter((line) => line.op === op).length;
  return labelled(label, `${count("+")} added, ${count("-")} removed`, element);
}
