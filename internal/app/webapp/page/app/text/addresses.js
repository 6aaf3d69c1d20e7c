// Finds where a web address ends in running text, and whether it may be a link. Plain text and Markdown share these rules.
// Every look ahead or behind is bounded, so that the time is linear in the text.

import { visible } from "./characters.js";

/** The scripts in which a word may follow an address without a space. */
const UNSPACED = String.raw`[\p{scx=Han}\p{scx=Hira}\p{scx=Kana}\p{scx=Hang}\p{sc=Thai}\p{sc=Laoo}\p{sc=Khmr}\p{sc=Mymr}]`;
const NON_LATIN = String.raw`[^\P{L}\p{sc=Latn}]`;
/** The Japanese and Korean particles, and the Chinese words, that most often follow an address. */
const PARTICLE = String.raw`(?:[をにではがのとへ的]|から|查看|获取|了解|进行|即可|(?:에서|으로|입니다|[을를에로])(?!\p{L}))`;

/** Places where the sentence resumes, unless MORE_ADDRESS matches there. */
const PROSE = [
  String.raw`(?<=[a-zA-Z\d)]|\*\*)(?=\p{L})${UNSPACED}`,
  "[、。，．｡､！？：；（）［］〈-】〔-〛“”«»]|(?<!_)—",
  // Punctuation or an emoji leads to another script, as in /812,затем. That does not hold for www.пример.рф or /Category:日本.
  String.raw`(?<=[\w/=-])(?:[,;!?~]|(?<![_=])[([]|(?<!//[\w-]{1,63})\.|(?<=[\d/]):|[^\p{ASCII}\p{L}\s]){1,9}${NON_LATIN}`,
  `(?<=${UNSPACED})[,;!?]`,
  `(?<=[/_-])(?<!/wiki/)${PARTICLE}`,
  `(?<===)[([]?${NON_LATIN}`, // after the padding of base64
  // A writer who has left no space before a site's address leaves none after it.
  String.raw`(?<=\P{ASCII}https?://[\w.:-]{1,100}/)${UNSPACED}`,
].join("|");

const MARKS = new RegExp([
  String.raw`(?<stop>[\s\p{Cc}<>"\x60…⟨]|(?<=${UNSPACED})https?://|$)`,
  `(?<prose>${PROSE})`,
  String.raw`[()[\]{}*']`,
].join("|"), "gu");

/** An extension, a parameter, a fragment, or more of a path. A date or a fraction is none of these. */
const SYNTAX = String.raw`(?:v\d)?\.[a-z]\w|[?&]\w{1,40}=|#[a-z]|(?<!\d)[/_+-]\w`;
const WORD_END = String.raw`(?:(?![\p{L}\w])|${PARTICLE})`;
/** Words that belong to the address after all, as in /2024年報告.pdf, /API设计Guide.md, /wiki/第1回NHK and /wiki/Ottawa—Vanier. */
const MORE_ADDRESS = new RegExp([
  String.raw`[.,?]?(?:${NON_LATIN}|[\p{M}\d()（）《-】“”«»、・—/_+-]){1,60}?(?:${SYNTAX}|/${WORD_END})`,
  String.raw`(?<!\d)(?!${PARTICLE})[\p{L}\w-]{1,60}(?:\.(?:md|html|pdf|png|jpg)|/${WORD_END})`,
  String.raw`(?<=${UNSPACED}\w{1,20})(?!${PARTICLE})[\p{L}\w]{1,60}\w${WORD_END}`,
  String.raw`(?<=/wiki/\S{1,60})—\p{Lu}`,
].join("|"), "uy");

/** What an address can end with, apart from a bracket that it has opened. */
const LAST = /(?:(?![\p{DI}\p{ExtPict}])[\p{L}\d_/=#+-]|[\p{L}\p{M}](?!\p{DI})\p{M}|[^*]\*)$/u;
/** A doubled ellipsis is Chinese or Japanese punctuation. */
const ELLIPSIS = /^…(?!…)/;
/** Markdown is prose, in which an ellipsis is mostly punctuation. Its parser finds the cuts at the end of a line. */
const INNER_ELLIPSIS = /^…(?:\/|[.?&=#%-]?\w| \[cut)/;
/** What a computer puts in the place of a text's middle; see readable.Cut. */
const OMISSION = /^(?: |\n\[)… /;
/** How far back an emphasis may have opened. */
const LONGEST_EMPHASIS = 2000;
/** The asterisks of a list, a product, a pattern such as *.log, and count(*) open no emphasis. */
const OPENING = /(?<![\w/\\.=])\*+(?![\s*./,;)\]]|["'](?!\w))/y;

/**
 * A browser would open another host than the one that a reader sees first in https://a@b, or in
 * a name with look-alike letters. Such an address stays text.
 * @param {string} address
 */
export function showsItsHost(address) {
  if (!URL.canParse(address)) return false;
  const { origin, username, password } = new URL(address);
  return !username && !password && address.toLowerCase().startsWith(origin);
}

/**
 * @param {string} text
 * @param {number} index
 */
function continuesAt(text, index) {
  MORE_ADDRESS.lastIndex = index;
  return MORE_ADDRESS.test(text);
}

/**
 * @param {string} text
 * @param {number} start
 * @param {boolean} isMarkdown
 * @returns {{limit: number, closed: number}} Where the address ends at the latest, and where its last pair of brackets ends.
 */
function scan(text, start, isMarkdown) {
  const before = text[start - 1] ?? "";
  let depth = 0;
  let closed = start;
  for (let at = start + 1; ;) {
    MARKS.lastIndex = at;
    const { 0: found, index, groups = {} } = /** @type {RegExpExecArray} */ (MARKS.exec(text));
    const [mark = ""] = found;
    at = index + mark.length;
    const closes = /[)\]}]/.test(mark);
    const isProse = groups.prose && !continuesAt(text, index);
    const encloses = closes || (mark === before && /[*']/.test(mark));
    const isEnclosure = encloses && depth === 0 && !/^[/=]?[\w&%]/.test(text.slice(at, at + 2));
    const isStop = groups.stop !== undefined || (isMarkdown && mark === "*");
    if (isStop || isProse || isEnclosure) return { limit: index, closed };
    if (/[([{]/.test(mark)) depth++;
    if (closes && depth > 0) {
      depth--;
      closed = at;
    }
  }
}

/**
 * @param {string} text
 * @param {number} index
 * @returns {boolean} Whether an emphasis with one asterisk has opened earlier in the line, and is still open.
 */
function isEmphasized(text, index) {
  const before = text.slice(Math.max(0, index - LONGEST_EMPHASIS), index);
  const line = before.slice(before.lastIndexOf("\n") + 1);
  let isOpen = false;
  for (const { 0: run, index: at } of line.matchAll(/\*+/g)) {
    if (run.length % 2 === 0) continue;
    OPENING.lastIndex = at;
    isOpen = isOpen ? /\s/.test(line[at - 1]) : OPENING.test(line);
  }
  return isOpen;
}

/**
 * @param {string} text
 * @param {number} earliest
 * @param {number} latest
 * @returns {number} Where an address ends without the punctuation, and the runs of asterisks, before `latest`.
 */
function trimmedEnd(text, earliest, latest) {
  for (let end = latest; end > earliest; end--) {
    const splitsRun = text.startsWith("**", end - 1);
    if (!splitsRun && LAST.test(text.slice(end - 2, end))) return end;
  }
  return earliest;
}

/**
 * @param {string} text
 * @param {number} start The index of "http".
 * @param {"plain" | "markdown"} format
 * @returns {{address: string, isLink: boolean}} The address, without the sentence's punctuation.
 */
export function addressAt(text, start, format) {
  const isMarkdown = format === "markdown";
  const { limit, closed } = scan(text, start, isMarkdown);
  let end = trimmedEnd(text, closed, limit);
  if (text[end - 1] === "*" && isEmphasized(text, start)) end = trimmedEnd(text, closed, end - 1);
  const address = text.slice(start, end);
  const after = text.slice(limit, limit + 6);
  const isCut = isMarkdown ? INNER_ELLIPSIS.test(after) : ELLIPSIS.test(after) || OMISSION.test(after);
  return { address, isLink: !isCut && showsItsHost(address) };
}

/** @type {(address: string) => boolean} It has no invisible character, and no backslash that a browser would turn into a slash. */
const isLiteral = (address) => visible(address) === address && !/^[^?#]*\\/.test(address);

/**
 * @param {string} text Plain text.
 * @returns {{text: string, isLink: boolean}[]} Every character of the text is in exactly one piece, in order.
 */
export function splitAtLinks(text) {
  const pieces = [];
  let at = 0;
  for (const { index } of text.matchAll(/\bhttps?:\/\//gi)) {
    if (index < at) continue;
    const { address, isLink } = addressAt(text, index, "plain");
    pieces.push({ text: text.slice(at, index), isLink: false }, { text: address, isLink: isLink && isLiteral(address) });
    at = index + address.length;
  }
  return [...pieces, { text: text.slice(at), isLink: false }];
}
