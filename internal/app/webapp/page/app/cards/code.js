// Code, drawn character by character.

import { appendMarked, foreignText, h, leftToRight } from "../platform/dom.js";

/** @import { Block } from "./index.js" */

/** A word that fits on any line, and within which no browser breaks one. Leaving these as text keeps a large card fast. */
const SHORT_WORD = /^(?:.|\w{0,8})$/u;
/** Another word that fits on any line, such as `--`. The room for the mark of a break would widen it. */
const NARROW_WORD = /^(?:[!-~]|(?!\p{DI})\p{L}){2,4}$/u;

/** @type {(line: string) => string} */
export const indentOf = (line) => /^[ \t]*/.exec(line)?.[0] ?? "";

/** @type {(word: string) => HTMLElement} An empty element that keeps this word on one line, or marks where it breaks. */
export const wordBox = (word) => leftToRight(NARROW_WORD.test(word) ? "unbroken" : "token");

/**
 * Appends code so that lines break at spaces. A browser would also break after the hyphens of a flag, and the rest
 * would read as another command. A word that is wider than a line has to break, and the style sheet marks where.
 * @param {HTMLElement} element
 * @param {string} text
 */
function appendWholeWords(element, text) {
  for (const [i, piece] of text.split(/([ \n]+)/).entries()) {
    const needsBox = i % 2 === 0 && !SHORT_WORD.test(piece);
    appendMarked(needsBox ? element.appendChild(wordBox(piece)) : element, piece, "code");
  }
}

/**
 * Draws a line of code, or a part of one. A tab that indents is plain white space, and any other gets a faint arrow.
 * @param {string} text
 * @param {{startsLine?: boolean, wholeWords?: boolean}} [options]
 * @returns {HTMLElement}
 */
export function codeText(text, { startsLine = true, wholeWords = true } = {}) {
  const element = leftToRight();
  const indent = startsLine ? indentOf(text) : "";
  element.append(indent);
  for (const piece of text.slice(indent.length).split(/(\t)/)) {
    if (piece === "\t") element.append(h("span", { className: "tab" }, piece));
    else if (wholeWords) appendWholeWords(element, piece);
    else appendMarked(element, piece, "code");
  }
  element.normalize();
  return element;
}

/**
 * @param {string | undefined} label
 * @param {string} remark Our own words behind the label.
 * @param {HTMLElement} content
 * @returns {HTMLElement}
 */
export function labelled(label, remark, content) {
  const ours = Boolean(remark) && h("span", { className: "remark" }, label ? " · " : false, remark);
  const heading = h("p", { className: "label" }, label ? foreignText(label, "code") : false, ours);
  return h("div", { className: "field" }, Boolean(label || remark) && heading, content);
}

/** @param {Block} block */
export const drawProse = ({ label, text = "" }) => labelled(label, "", h("p", { className: "prose" }, foreignText(text)));

/** @param {Block} block */
export function drawCode(block) {
  // A tool's arguments all come as code, but this one is a sentence in the person's language.
  return block.label === "description" ? drawProse(block) : drawLines(block);
}

/** @param {Block} block */
export function drawLines({ label, text = "" }) {
  // Numbers tell a line break from a line that only wraps.
  const lines = text.split("\n"), numbered = lines.length > 1;
  if (!numbered && text.length <= 60 && label && label !== "command") {
    return h("p", { className: "member" }, h("span", { className: "label" }, foreignText(label, "code")), h("span", { className: "code" }, codeText(text)));
  }
  const block = h("div", { className: numbered ? "code numbered" : "code" });
  block.style.setProperty("--digits", String(Math.max(String(lines.length).length, 2)));
  for (const line of lines) block.append(h("div", {}, codeText(line)));
  return labelled(label, numbered ? `${lines.length} lines` : "", block);
}
