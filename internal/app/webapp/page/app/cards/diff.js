// A diff. Signs and underlines say the same as its colours.

import { button, h } from "../platform/dom.js";
import { codeText, indentOf, labelled, wordBox } from "./code.js";

/** @import { Block, Line } from "./index.js" */

const CONTEXT = 3; // unchanged lines that stay visible beside a change
const MIN_FOLD = 3; // fewer lines take no more room than the button that would replace them
/** The header line with the hashes of a regular file. */
const INDEX_LINE = /^index [0-9a-f]+\.\.[0-9a-f]+( 100644| 100755)?$/;

/** @type {Record<string, string>} */
export const OPS = { " ": "same", "+": "added", "-": "removed", "@": "hunk" };

/**
 * Splits a line around its words with a hyphen, such as flags. Only those get a box, which keeps a large diff fast.
 * @param {string} text
 * @returns {string[]} The words are at the odd indexes.
 */
const splitAtFlags = (text) => text.split(/(?<![^ \t])([^ \t-]*-[^ \t]+)/);

/**
 * @param {Line} line
 * @returns {(length: number) => HTMLElement[]} Each call draws the next characters of the line, with their changes marked.
 */
function lineReader({ op, parts }) {
  let index = 0;
  let offset = 0;
  let startsLine = true;
  return (length) => {
    const drawn = [];
    for (let left = length; left > 0;) {
      while (offset === parts[index].length) {
        index++;
        offset = 0;
      }
      const piece = parts[index].slice(offset, offset + left);
      const isChanged = index % 2 === 1;
      const text = codeText(piece, { startsLine: startsLine && !isChanged, wholeWords: false });
      drawn.push(isChanged ? h(op === "-" ? "del" : "ins", { className: /^[ \t]+$/.test(parts[index]) ? "blank" : "" }, text) : text);
      startsLine &&= /^[ \t]*$/.test(piece);
      offset += piece.length;
      left -= piece.length;
    }
    return drawn;
  };
}

/** @param {Line} line */
function drawLine({ op, parts }) {
  const element = h("div", { className: OPS[op] }, op !== "@" && h("span", { className: "sign" }, op));
  // The rest of a line that wraps is indented two columns further than its start.
  element.style.setProperty("--indent", `${indentOf(parts.join("")).replaceAll("\t", "  ").length + 2}ch`);
  // A change may begin or end within a word, so the word's box contains the marks.
  const drawNext = lineReader({ op, parts });
  for (const [i, piece] of splitAtFlags(parts.join("")).entries()) {
    const parent = i % 2 === 1 ? element.appendChild(wordBox(piece)) : element;
    parent.append(...drawNext(piece.length));
  }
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

/**
 * Git names a file in three header lines. This draws the name once, and folds the lines that add nothing to it.
 * All other header lines stay in view, such as those of a rename or a new mode.
 * @param {HTMLElement} diff
 */
function foldFileHeaders(diff) {
  for (const first of diff.querySelectorAll(".hunk")) {
    const name = /^diff --git a\/(.+) b\/\1$/.exec(first.textContent)?.[1];
    if (!name || first.querySelector("mark.hidden")) continue;
    const repeated = [first];
    for (let line = first.nextElementSibling; line?.matches(".hunk:not(:has(mark.hidden))"); line = line.nextElementSibling) {
      const text = line.textContent;
      if (/^(@@|diff) /.test(text)) break;
      if ([`--- a/${name}`, `+++ b/${name}`].includes(text.replace(/\t$/, "")) || INDEX_LINE.test(text)) repeated.push(line);
    }
    const header = h("details", {}, h("summary", {}, codeText(name, { wholeWords: false })));
    first.replaceWith(header);
    header.append(...repeated);
  }
}

/** @param {Block} block */
export function drawDiff({ label, lines = [], computed }) {
  const element = h("div", { className: "code diff" }), folded = computed ? folds(lines) : new Map();
  for (let i = 0; i < lines.length; i = folded.get(i) ?? i + 1) {
    element.append(folded.has(i) ? drawFold(lines.slice(i, folded.get(i))) : drawLine(lines[i]));
  }
  foldFileHeaders(element);
  /** @type {(op: string) => number} */
  const count = (op) => lines.filter((line) => line.op === op).length;
  return labelled(label, `${count("+")} added, ${count("-")} removed`, element);
}
