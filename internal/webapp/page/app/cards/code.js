// Code, drawn character by character.

import { foreignText, h } from "../platform/dom.js";

/** @import { Block } from "./index.js" */

/**
 * A tab that indents is plain white space, and any other gets a faint arrow.
 * @param {string} text A line, or a part of one.
 * @param {boolean} [startsLine]
 * @returns {HTMLElement}
 */
export function codeText(text, startsLine = true) {
  if (!text.includes("\t")) return foreignText(text, "code");
  const element = h("bdo", { dir: "ltr" }), indent = startsLine ? /^[ \t]*/.exec(text)?.[0] ?? "" : "";
  element.append(indent);
  for (const piece of text.slice(indent.length).split(/(\t)/)) {
    if (piece) element.append(piece === "\t" ? h("span", { className: "tab" }, piece) : foreignText(piece, "code"));
  }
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
