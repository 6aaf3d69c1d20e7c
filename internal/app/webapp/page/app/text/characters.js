// Makes visible whatever in a text could hide or reorder its other characters.

/**
 * @typedef {object} Run
 * @property {string} text
 * @property {"plain" | "space" | "hidden" | "foreign"} kind A hidden run is the name of one character that
 *   has no glyph of its own. A foreign run is outside ASCII, and occurs in code only. A space is an
 *   ordinary one in the place of a no-break space, and occurs in prose only.
 *
 * @typedef {"prose" | "strict" | "code"} Mode Prose may have the invisible characters that its language is
 *   spelled with. Strict text may not, because it can contain a command or a path. Code also marks what is not ASCII.
 */

// Controls, format and direction characters, surrogates, private and unassigned code points, all
// spaces but U+0020, blank glyphs, and combining marks that are stacked to cover other lines.
const HIDDEN = String.raw`(?![\n ])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\ufffc\u{1d159}]|(?<=\p{M}{3})\p{M}`;
// In prose, the selector and the joiner within an emoji are part of what is drawn.
const IN_EMOJI = String.raw`(?<=\p{Extended_Pictographic})\ufe0f|(?<=\p{Extended_Pictographic}[\ufe0f\p{Emoji_Modifier}]?)\u200d(?=\p{Extended_Pictographic})`;
const IN_PROSE = new RegExp(`(?!${IN_EMOJI})(?<hidden>${HIDDEN})`, "gu");
const IN_CODE = new RegExp(String.raw`(?<hidden>${HIDDEN})|(?:(?!${HIDDEN})\P{ASCII})+`, "gu");

/** @type {(...names: string[]) => string} Matches a letter or a mark of these scripts. */
const letterOf = (...names) => String.raw`(?=[\p{L}\p{M}])[${names.map((name) => String.raw`\p{scx=${name}}`).join("")}]`;
const JOINING = letterOf("Arab", "Syrc", "Deva", "Beng", "Guru", "Gujr", "Orya", "Taml", "Telu", "Knda", "Mlym", "Sinh");
const UNSPACED = letterOf("Thai", "Laoo", "Khmr", "Mymr");
const RIGHT_TO_LEFT = letterOf("Hebr", "Arab");
const WIDE = String.raw`[\p{scx=Han}\p{scx=Hira}\p{scx=Kana}\p{scx=Hang}\uff01-\uff5e]`;
const NO_BREAK = String.raw`[\u00a0\u2009\u202f]`;
// Each alternative matches one character in its context, so a row of invisible characters is still named.
const SPELLING = new RegExp([
  String.raw`(?<=${JOINING})[\u200c\u200d](?![\p{Cf}\w])`, // Persian and Indic joiners
  String.raw`(?<=${UNSPACED})\u200b(?=${UNSPACED})`, // the end of a word in a script without spaces
  String.raw`(?<=${RIGHT_TO_LEFT}.{0,80})(?<!\p{Cf})[\u200e\u200f\u061c](?![\p{Cf}!-~]*[\w/])`, // a mark of direction after a word
  String.raw`(?<!\p{Cf})[\u200e\u200f\u061c](?=${RIGHT_TO_LEFT})`, // or before one
  String.raw`(?<=${letterOf("Hebr", "Tibt", "Mymr")})(?<!\p{M}{5})(?!\p{DI})\p{M}`, // vowel points with accents
  String.raw`(?<=${WIDE})\u3000|\u3000(?=${WIDE})`,
  String.raw`(?<=\p{sc=Han})[\ufe00-\ufe02\u{e0100}-\u{e01ef}]`, // a variant of a kanji, as in names
  String.raw`(?<=[\d#*])\ufe0f(?=\u20e3)`, // a keycap
  String.raw`(?<!\s)${NO_BREAK}(?=[?!:;»›%](?![\w/]))|(?<=[«‹])${NO_BREAK}`, // French punctuation
  String.raw`(?<=[\p{L}\p{N}.°§])(?<![/\\][!-~]{0,80})${NO_BREAK}(?=[\p{L}\p{N}\p{Sc}°])(?![!-~]{0,80}[/\\])`, // between words, but not in a path
].join("|"), "uy");
const IS_NO_BREAK = new RegExp(NO_BREAK, "u");

// A notification asks for no decision, so it hides nothing that matters. What is named in it would
// garble the text: controls, overrides of direction, halves of characters, and towers of marks.
const IN_PLAIN = /(?![\n\t]|\r\n)[\p{Cc}\p{Cs}\u202a-\u202e]|(?<=\p{M}{8})\p{M}/gu;

const MAX_EXCERPT = 200; // UTF-16 units

/** @type {Record<string, string>} */
const NAMES = { "\0": "NUL", "\b": "BS", "\t": "TAB", "\r": "CR", "\x1b": "ESC", "\x7f": "DEL" };

/** @param {string} character */
const nameOf = (character) => NAMES[character] ?? `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}`;

/**
 * @param {string} text
 * @param {number} index Of an invisible character.
 * @returns {boolean}
 */
function isSpelling(text, index) {
  SPELLING.lastIndex = index;
  return SPELLING.test(text);
}

/**
 * @param {string} text
 * @param {Mode} [mode]
 * @returns {Run[]} Every character of the text is in exactly one run, in order.
 */
export function runs(text, mode = "prose") {
  /** @type {Run[]} */
  const all = [];
  let at = 0;
  for (const { 0: found, index, groups } of text.matchAll(mode === "code" ? IN_CODE : IN_PROSE)) {
    const isSpelled = mode === "prose" && isSpelling(text, index);
    if (isSpelled && !IS_NO_BREAK.test(found)) continue;
    if (index > at) all.push({ kind: "plain", text: text.slice(at, index) });
    if (isSpelled) all.push({ kind: "space", text: " " });
    else if (groups?.hidden) all.push({ kind: "hidden", text: nameOf(found) });
    else all.push({ kind: "foreign", text: found });
    at = index + found.length;
  }
  if (at < text.length) all.push({ kind: "plain", text: text.slice(at) });
  return all;
}

/**
 * For places without markup, such as a notification.
 * @param {string} text
 * @returns {string}
 */
export function visible(text) {
  return runs(text).map((run) => (run.kind === "hidden" ? `⟨${run.text}⟩` : run.text)).join("");
}

/**
 * For the text of a plain notification.
 * @param {string} text
 * @returns {string}
 */
export const plain = (text) => text.replace(IN_PLAIN, (found) => `⟨${nameOf(found)}⟩`).replaceAll("\r\n", "\n");

/**
 * Drops case and accents. The marks of Indic scripts and of kana stay, because they make other letters.
 * @param {string} text
 * @returns {string}
 */
export const forSearch = (text) => text.toLowerCase().normalize("NFD").replace(/[\u0300-\u036f]/g, "").normalize("NFC");

/**
 * @param {string} text
 * @param {number} limit In code points, without the mark.
 * @returns {string}
 */
export function cut(text, limit) {
  const characters = [...text];
  return characters.length > limit ? `${characters.slice(0, limit).join("")}… [cut: ${characters.length - limit} more characters]` : text;
}

/**
 * For a row or a bar, which has room for a line or two.
 * @param {string} text
 * @returns {string}
 */
export function excerpt(text) {
  const start = text.trimStart().slice(0, MAX_EXCERPT).replace(/[\ud800-\udbff]$/, "");
  const isWhole = start.length === text.trimStart().length;
  return start.replace(/[ \n]+/g, " ") + (isWhole ? "" : "…");
}
