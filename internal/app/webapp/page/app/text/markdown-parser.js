// Reads the Markdown that coding agents write. Unlike a CommonMark parser it drops only markers:
// HTML, comments, link definitions, backslashes and surplus table cells stay as they were written.
// Where a marker could be part of a path or a pattern, as in src/*/a or __init__.py, it is text.

import { addressAt, showsItsHost } from "./addresses.js";

/**
 * @typedef {{type: "text" | "code", text: string}
 *   | {type: "strong" | "em" | "s", children: Inline[]}
 *   | {type: "link", address: string, children: Inline[]}} Inline A bare address has no children.
 *
 * @typedef {{marker: string, depth: number, content: Inline[]}} Item
 *
 * @typedef {{type: "paragraph", content: Inline[]}
 *   | {type: "heading", level: number, content: Inline[]}
 *   | {type: "list", items: Item[]}
 *   | {type: "quote", children: Part[]}
 *   | {type: "fence", label: string, text: string}
 *   | {type: "table", rows: Inline[][][], alignments: string[]}
 *   | {type: "rule"}} Part
 *
 * @typedef {{part: Part, end: number} | undefined} Found A part, and the index of the line after it.
 * @typedef {(lines: string[], start: number, depth: number) => Found} Reader
 */

const MAX_DEPTH = 4; // of lists, quotes and emphasis; deeper ones would leave no room for their text

// All repetitions are bounded, so that the time is linear in the text.
const CODE = "`[^`]{1,500}`";

/** @type {(name: string, marker: string, inner: string) => string} */
const emphasis = (name, marker, inner) =>
  String.raw`(?<![\w*~/\\.=])${marker}(?![\s./*])(?<${name}>(?:${CODE}|${inner}){1,500}?)(?<![\s/\\])${marker}(?![\w*/]|\.\w)`;

const INLINE = new RegExp([
  "(?<!`)``(?!`)(?<wide>.{1,500}?)``",
  "(?<!`)`(?<code>[^`]{1,2000})`",
  String.raw`\[(?<label>[^\[\]]{1,500})\]\((?<target>https?://(?:[^\s()]|\([^\s()]{0,200}\)){1,2000})\)`,
  String.raw`\b(?<bare>https?://)`,
  emphasis("both", String.raw`\*\*\*`, "[^*`]"),
  emphasis("strong", String.raw`\*\*`, "[^*`]|\\*(?!\\*)"),
  emphasis("em", String.raw`\*`, "[^*`]|\\*\\*"),
  emphasis("underscored", "_", "[^_`]"),
  emphasis("struck", "~~", "[^~`]"),
].join("|"), "g");

/**
 * @param {RegExpExecArray} match
 * @param {number} depth
 * @returns {Inline}
 */
function inlineFor({ 0: written, groups = {} }, depth) {
  const { wide, code, label, target, both, strong, em, underscored, struck } = groups;
  if (wide ?? code) return { type: "code", text: wide ?? code };
  if (target && !showsItsHost(target)) return { type: "text", text: written };
  if (target) return { type: "link", address: target, children: readInline(label, depth + 1) };
  if (both) return { type: "strong", children: [{ type: "em", children: readInline(both, depth + 1) }] };
  if (strong) return { type: "strong", children: readInline(strong, depth + 1) };
  if (struck) return { type: "s", children: readInline(struck, depth + 1) };
  return { type: "em", children: readInline(em ?? underscored, depth + 1) };
}

/**
 * @param {string} text
 * @param {number} [depth]
 * @returns {Inline[]}
 */
function readInline(text, depth = 0) {
  /** @type {Inline[]} */
  const all = [];
  let at = 0;
  while (depth < MAX_DEPTH) {
    INLINE.lastIndex = at;
    const match = INLINE.exec(text);
    if (!match) break;
    if (match.index > at) all.push({ type: "text", text: text.slice(at, match.index) });
    if (match.groups?.bare) {
      const { address, isLink } = addressAt(text, match.index, "markdown");
      all.push(isLink ? { type: "link", address, children: [] } : { type: "text", text: address });
      at = match.index + address.length;
    } else {
      all.push(inlineFor(match, depth));
      at = match.index + match[0].length;
    }
  }
  if (at < text.length) all.push({ type: "text", text: text.slice(at) });
  return all;
}

/**
 * @param {string[]} lines
 * @param {number} start
 * @param {(line: string) => boolean} belongs
 * @returns {number} The index of the first line from `start` on that does not belong.
 */
function endOf(lines, start, belongs) {
  let end = start;
  while (end < lines.length && belongs(lines[end])) end++;
  return end;
}

/** @type {Reader} */
function readFence(lines, start) {
  const [, indent, fence, label] = /^( *)(`{3,}|~{3,})([^`~]*)$/.exec(lines[start]) ?? [];
  if (!fence) return undefined;
  const closing = new RegExp(`^ *${fence[0]}{${fence.length},} *$`);
  const end = endOf(lines, start + 1, (line) => !closing.test(line));
  const code = lines.slice(start + 1, end).map((line) => (line.startsWith(indent) ? line.slice(indent.length) : line));
  return { part: { type: "fence", label, text: code.join("\n") }, end: end + 1 };
}

/** @type {Reader} */
function readHeading(lines, start) {
  const [, marks, text] = /^(#{1,6}) +(\S.*)$/s.exec(lines[start]) ?? [];
  return marks ? { part: { type: "heading", level: marks.length, content: readInline(text) }, end: start + 1 } : undefined;
}

/** @type {Reader} */
const readRule = (lines, start) => (/^(-{3,}|\*{3,}|_{3,}) *$/.test(lines[start]) ? { part: { type: "rule" }, end: start + 1 } : undefined);

/** @type {Reader} */
function readQuote(lines, start, depth) {
  const marker = /^ {0,3}>( |$)/;
  const end = depth < MAX_DEPTH ? endOf(lines, start, (line) => marker.test(line)) : start;
  if (end === start) return undefined;
  const quoted = lines.slice(start, end).map((line) => line.replace(marker, ""));
  return { part: { type: "quote", children: readParts(quoted, depth + 1) }, end };
}

/** @type {Reader} */
function readList(lines, start) {
  const pattern = /^([ \t]*)([-*+]|\d{1,9}[.)]) (.*)$/s;
  /** @type {Item[]} */
  const items = [];
  /** @type {number[]} The indents of the enclosing items. */
  let indents = [];
  let end = start;
  for (; end < lines.length; end++) {
    const [, space, marker, text] = pattern.exec(lines[end]) ?? [];
    const last = items.at(-1);
    if (marker) {
      const indent = space.replaceAll("\t", "    ").length;
      indents = [...indents.filter((outer) => outer < indent), indent];
      items.push({ marker, depth: Math.min(indents.length - 1, MAX_DEPTH), content: readInline(text) });
    } else if (last && /^ {2,}(?!```|~~~)[^\s|>]/.test(lines[end])) {
      last.content.push({ type: "text", text: "\n" }, ...readInline(lines[end].replace(/^ +/, "")));
    } else {
      break;
    }
  }
  return items.length > 0 ? { part: { type: "list", items }, end } : undefined;
}

/**
 * A bar within code, or after a backslash, is part of its cell.
 * @param {string} line
 * @returns {string[]}
 */
function cellsOf(line) {
  const cells = [""];
  for (const [token] of line.replace(/^ *\|/, "").matchAll(new RegExp(String.raw`${CODE}|\\\||[^]`, "g"))) {
    if (token === "|") cells.push("");
    else cells[cells.length - 1] += token;
  }
  if (/^ *$/.test(cells.at(-1) ?? "")) cells.pop();
  return cells.map((cell) => cell.replace(/^ +|(?<! ) +$/g, ""));
}

/** @type {Reader} */
function readTable(lines, start) {
  const divider = lines[start + 1] ?? "";
  if (!lines[start].includes("|") || !divider.includes("|") || /[^-:| ]/.test(divider)) return undefined;
  const columns = cellsOf(divider);
  if (columns.length === 0 || !columns.every((column) => /^:?-+:?$/.test(column))) return undefined;
  const end = endOf(lines, start + 2, (line) => line.includes("|"));
  const rows = [lines[start], ...lines.slice(start + 2, end)].map((line) => cellsOf(line).map((cell) => readInline(cell)));
  const alignments = columns.map((column) => (/^:.*:$/.test(column) ? "center" : column.endsWith(":") ? "end" : "start"));
  return { part: { type: "table", rows, alignments }, end };
}

/** In bytes. A computer leaves a shorter line whole when it cuts out a text's middle; see nearby in readable/cut.go. */
const SHORTEST_CUT_LINE = 190;

/**
 * @param {string} line
 * @param {string | undefined} next
 * @returns {boolean} Whether the app or a computer may have cut off the line's end.
 */
function mayBeCut(line, next) {
  if (next === undefined) return /[^…]…$/.test(line);
  return next.startsWith("[… ") && new TextEncoder().encode(line).length >= SHORTEST_CUT_LINE;
}

/**
 * @param {Part | undefined} part
 * @returns {Inline[] | undefined}
 */
function lastContent(part) {
  if (part?.type === "list") return part.items.at(-1)?.content;
  if (part?.type === "table") return part.rows.at(-1)?.at(-1);
  if (part?.type === "quote") return lastContent(part.children.at(-1));
  return part && "content" in part ? part.content : undefined;
}

/**
 * Turns a bare address into text if only punctuation follows it.
 * @param {Inline[]} content
 */
function unlinkEnd(content) {
  const last = content.at(-1);
  const endsInPunctuation = last?.type === "text" && !/[\s\p{L}]/u.test(last.text);
  const index = content.length - (endsInPunctuation ? 2 : 1);
  const link = content[index];
  if (link?.type === "link" && link.children.length === 0) content[index] = { type: "text", text: link.address };
}

const READERS = [readFence, readHeading, readRule, readQuote, readList, readTable];

/**
 * @param {string[]} lines
 * @param {number} depth
 * @returns {Part[]}
 */
function readParts(lines, depth) {
  /** @type {Part[]} */
  const parts = [];
  /** @type {Inline[] | undefined} The paragraph that the next line of text continues. */
  let paragraph;
  for (let at = 0; at < lines.length;) {
    /** @type {Found} */
    let found;
    for (const read of READERS) found ??= read(lines, at, depth);
    if (found) {
      parts.push(found.part);
      paragraph = undefined;
    } else if (/^[ \t]*$/.test(lines[at])) {
      paragraph = undefined;
    } else if (paragraph) {
      paragraph.push({ type: "text", text: "\n" }, ...readInline(lines[at]));
    } else {
      paragraph = readInline(lines[at]);
      parts.push({ type: "paragraph", content: paragraph });
    }
    at = found?.end ?? at + 1;
    if (depth === 0 && mayBeCut(lines[at - 1] ?? "", lines[at])) unlinkEnd(lastContent(parts.at(-1)) ?? []);
  }
  return parts;
}

/** @type {(text: string) => Part[]} */
export const parse = (text) => readParts(text.split("\n"), 0);

/** @type {(content: Inline[]) => string} Without markers. A link shows its host. */
export const inlineText = (content) => content.map((inline) => {
  if ("text" in inline) return inline.text;
  if (inline.type !== "link") return inlineText(inline.children);
  return inline.children.length > 0 ? `${inlineText(inline.children)} (${new URL(inline.address).host})` : inline.address;
}).join("");

/**
 * @param {Part} part
 * @returns {string[]} Its lines.
 */
function partText(part) {
  switch (part.type) {
    case "list":
      return part.items.map(({ marker, content }) => `${bullet(marker)} ${inlineText(content)}`);
    case "quote":
      return part.children.flatMap(partText);
    case "fence":
      return [part.text];
    case "table":
      return part.rows.map((row) => row.map(inlineText).join(" · "));
    case "rule":
      return [];
    default:
      return [inlineText(part.content)];
  }
}

/** @type {(marker: string) => string} A plus stays, because the list may be a diff. */
export const bullet = (marker) => (marker === "-" || marker === "*" ? "•" : marker);

/** @type {(text: string) => string} For places without markup, such as a preview. */
export const withoutMarkers = (text) => parse(text).flatMap(partText).join("\n");
