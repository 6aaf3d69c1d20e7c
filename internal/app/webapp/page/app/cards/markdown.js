// Draws Markdown as text nodes. It loads nothing, and nothing in it scrolls sideways or is folded.

import { appendInOrder, appendMarked, h, leftToRight, linkTo } from "../platform/dom.js";
import { plain } from "../text/characters.js";
import { bullet, inlineText, parse } from "../text/markdown-parser.js";
import { codeText, drawLines, labelled } from "./code.js";

/** @import { Inline, Item, Part } from "../text/markdown-parser.js" */
/** @import { Block } from "./index.js" */

/**
 * @typedef {object} Style What differs between a request and a notification.
 * @property {(parent: HTMLElement, text: string) => unknown} appendText
 * @property {(text: string) => Node | string} code
 * @property {(label: string, text: string) => HTMLElement} fence
 * @property {(address: string) => Node | string} destination What follows the words of a link.
 */

/** About how many characters of a table fit across a small phone. */
const TABLE_WIDTH = 38;
const MAX_COLUMNS = 5;
const MAX_COLUMN_NAME = 60; // characters

/** @type {Style} */
const IN_REQUEST = {
  appendText: appendMarked,
  code: (text) => codeText(text, { startsLine: false }),
  fence: (label, text) => drawLines({ type: "code", label, text }),
  destination: (address) => codeText(address, { startsLine: false, wholeWords: false }),
};

/** @type {(text: string) => HTMLElement} */
const plainCode = (text) => appendInOrder(leftToRight(), plain(text));

/** @type {Style} */
const IN_NOTIFICATION = {
  appendText: (parent, text) => parent.append(plain(text)),
  code: plainCode,
  fence: (label, text) => labelled(label, "", h("div", { className: "code" }, h("div", {}, plainCode(text)))),
  destination: (address) => new URL(address).host,
};

/**
 * @param {Extract<Inline, {type: "link"}>} link
 * @param {Style} style
 */
function drawLink({ address, children }, style) {
  const link = linkTo(new URL(address));
  if (children.length === 0) {
    link.append(style.code(address));
    return link;
  }
  fill(link, children, style).append(" ", h("span", { className: "destination", dir: "ltr" }, "(", style.destination(address), ")"));
  return link;
}

/**
 * @param {HTMLElement} element
 * @param {Inline[]} content
 * @param {Style} style
 * @returns {HTMLElement} The element.
 */
function fill(element, content, style) {
  for (const inline of content) {
    if (inline.type === "link") element.append(drawLink(inline, style));
    else if ("children" in inline) element.append(fill(h(inline.type, {}), inline.children, style));
    else if (inline.type === "code") element.append(h("code", { dir: "ltr" }, style.code(inline.text)));
    else style.appendText(element, inline.text);
  }
  return element;
}

/**
 * @param {Item} item
 * @param {Style} style
 */
function drawItem({ marker, depth, content }, style) {
  const element = h("li", { className: "item", dir: "auto" }, h("span", { className: "marker" }, bullet(marker)), fill(h("p", {}), content, style));
  element.style.setProperty("--depth", String(depth));
  return element;
}

/**
 * @param {Inline[][][]} rows
 * @returns {boolean} Whether the columns fit side by side without breaking words.
 */
function fitsAcross(rows) {
  /** @type {number[]} */
  const widths = [];
  for (const row of rows) {
    row.forEach((cell, column) => {
      for (const word of inlineText(cell).split(" ")) widths[column] = Math.max(widths[column] ?? 0, word.length);
    });
  }
  return widths.length <= MAX_COLUMNS && widths.reduce((sum, width) => sum + width + 2, 0) <= TABLE_WIDTH;
}

/**
 * Draws a table that is too wide as one list of names and values for each row.
 * @param {Inline[][][]} rows
 * @param {Style} style
 */
function drawRecords(rows, style) {
  // A header that is too long to be repeated becomes a record itself, and the columns get numbers.
  const hasNames = rows.length > 1 && rows[0].every((cell) => inlineText(cell).length <= MAX_COLUMN_NAME);
  const names = hasNames ? rows[0] : [];
  const records = h("div", { className: "records" });
  rows.slice(hasNames ? 1 : 0).forEach((row, i) => {
    const record = records.appendChild(h("dl", {}));
    // The first record has every name, also those of columns that no row fills.
    for (let column = 0; column < Math.max(row.length, i === 0 ? names.length : 0); column++) {
      const name = names[column] ?? [{ type: "text", text: String(column + 1) }];
      record.append(fill(h("dt", { dir: "auto" }), name, style), fill(h("dd", { dir: "auto" }), row[column] ?? [], style));
    }
  });
  return records;
}

/**
 * @param {Extract<Part, {type: "table"}>} table
 * @param {Style} style
 */
function drawTable({ rows, alignments }, style) {
  if (!fitsAcross(rows)) return drawRecords(rows, style);
  const table = h("table", {});
  for (const row of rows) {
    const line = table.insertRow();
    row.forEach((cell, column) => {
      const tag = row === rows[0] && cell.length > 0 ? "th" : "td";
      line.append(fill(h(tag, { className: `align-${alignments[column] ?? "start"}`, dir: "auto" }), cell, style));
    });
  }
  return table;
}

/**
 * @param {Part} part
 * @param {Style} style
 * @returns {HTMLElement}
 */
function drawPart(part, style) {
  switch (part.type) {
    case "heading":
      return fill(h("h3", { className: `level-${part.level}`, dir: "auto" }), part.content, style);
    case "list": {
      const list = h("ul", {});
      for (const item of part.items) list.append(drawItem(item, style));
      return list;
    }
    case "quote":
      return drawParts(h("blockquote", {}), part.children, style);
    case "fence":
      return style.fence(part.label, part.text);
    case "table":
      return drawTable(part, style);
    case "rule":
      return h("hr", {});
    default:
      return fill(h("p", { dir: "auto" }), part.content, style);
  }
}

/**
 * @param {HTMLElement} element
 * @param {Part[]} parts
 * @param {Style} style
 */
function drawParts(element, parts, style) {
  for (const part of parts) element.append(drawPart(part, style));
  return element;
}

/** @param {Block} block */
export const drawMarkdown = ({ label, text = "" }) => labelled(label, "", drawParts(h("div", { className: "markdown" }), parse(text), IN_REQUEST));

/** @param {string} text */
export const drawMarkdownNotification = (text) => drawParts(h("div", { className: "markdown" }), parse(text.replaceAll("\r\n", "\n")), IN_NOTIFICATION);
