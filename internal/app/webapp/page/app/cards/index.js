// The types of cards and blocks that the app can draw; docs/spec/cards.md specifies them. A new type is
// one entry in CARDS or BLOCKS.

import { isPicture } from "../record/pictures.js";
import { drawCode, drawProse } from "./code.js";
import * as controls from "./controls.js";
import { drawDiff, OPS } from "./diff.js";
import { drawMarkdown } from "./markdown.js";
import { drawPicture } from "./picture.js";
import { boolean, integer, list, object, string } from "./shape.js";

/** @import { Picture } from "../record/pictures.js" */
/** @import { Request } from "../record/requests.js" */
/** @import { Shape } from "./shape.js" */

/**
 * @typedef {{op: string, parts: string[]}} Line
 * @typedef {{type: string, label?: string, text?: string, lines?: Line[], computed?: boolean, picture?: Picture}} Block
 * @typedef {{id?: string, label: string, detail?: string}} Option
 * @typedef {{header?: string, text: string, options?: Option[], multiple?: boolean, free_text?: boolean}} Question
 * @typedef {{yes: boolean, text?: string, option?: string, answers?: string[][]}} Response
 *
 * @typedef {object} Body A card, or one of Skald's requests in the same form.
 * @property {string} type
 * @property {string} title
 * @property {string} [source]
 * @property {string} [tool]
 * @property {Block[]} [blocks]
 * @property {boolean} [cut]
 * @property {string} [yes]
 * @property {string} [no]
 * @property {Option[]} [options]
 * @property {number} [approvals]
 * @property {boolean} [verify]
 * @property {string[]} [choices]
 * @property {boolean} [free_text]
 * @property {Question[]} [questions]
 * @property {{name: string, key: string, exchange: string}[]} [computers]
 * @property {string} [fieldName] Only in Skald's requests, like the next one.
 * @property {boolean} [sensitive]
 *
 * @typedef {object} Context What a card offers to its controls.
 * @property {(response: Response) => unknown} send
 * @property {HTMLElement} more The button "Read on". Controls that include it stay in view, and their yes waits until all is read.
 * @property {HTMLElement} skip The button that leads to the end of a long text. It goes with `more`.
 * @property {() => void} moved Says that the controls have moved.
 *
 * @typedef {object} CardType
 * @property {string} name
 * @property {Record<string, Shape>} [members] Beside those of every card. A type without them never arrives as a card.
 * @property {(body: Body, context: Context) => HTMLElement[]} controls
 */

const option = object({ id: string, label: string, detail: string }, "label");
const question = object({ header: string, text: string, options: list(option), multiple: boolean, free_text: boolean }, "text");
/** @type {Shape} */
const key = (value) => string(value) && /^[0-9a-f]{64}$/.test(value);
const computer = object({ name: string, key, exchange: key }, "name", "key", "exchange");
const line = object({ op: (op) => string(op) && Object.hasOwn(OPS, op), parts: list(string) }, "op", "parts");
const pictureMembers = object({ type: string, data: string, width: integer, height: integer, original_width: integer, original_height: integer });
/** @type {Shape} */
const picture = (value) => pictureMembers(value) && isPicture(value);

/** @type {Record<string, CardType>} */
export const CARDS = {
  approval: { name: "Approval", members: { yes: string, no: string, options: list(option), approvals: integer, verify: boolean }, controls: controls.approval },
  question: { name: "Question", members: { choices: list(string), free_text: boolean }, controls: controls.question },
  form: { name: "Question", members: { yes: string, no: string, questions: list(question) }, controls: controls.form },
  passkey: { name: "Passkey", members: {}, controls: controls.passkey },
  introduction: { name: "Pairing", members: { computers: list(computer) }, controls: controls.introduction },
  confirmation: { name: "Confirmation", controls: controls.confirmation },
  input: { name: "Input", controls: controls.input },
  unknown: { name: "Request", controls: controls.refusal },
};

/** @type {Record<string, {members: Record<string, Shape>, draw: (block: Block) => HTMLElement}>} */
export const BLOCKS = {
  text: { members: { text: string }, draw: drawProse },
  code: { members: { text: string }, draw: drawCode },
  markdown: { members: { text: string }, draw: drawMarkdown },
  diff: { members: { lines: list(line), computed: boolean }, draw: drawDiff },
  picture: { members: { picture }, draw: drawPicture },
};

/** The features that a phone names for these types, and for the members that not every release knows. */
export const FEATURES = [
  ...Object.keys(CARDS).filter((type) => CARDS[type].members).map((type) => `card.${type}`),
  ...Object.keys(BLOCKS).map((type) => `block.${type}`),
  "approvals",
  "verify",
];

/** @type {(table: Record<string, {members?: Record<string, Shape>}>, common: Record<string, Shape>, ...required: string[]) => Shape} */
const oneOf = (table, common, ...required) => (value) => {
  const members = string(value?.type) && Object.hasOwn(table, value.type) && table[value.type].members;
  return Boolean(members) && object({ type: string, ...common, ...members }, ...required)(value);
};

const isCard = oneOf(CARDS, { title: string, source: string, tool: string, cut: boolean, blocks: list(oneOf(BLOCKS, { label: string })) }, "title");

/**
 * @param {Request & {card?: any}} request
 * @returns {Body} Of the type "unknown" if any part of the card could not be drawn.
 */
export function bodyOf(request) {
  const { card, type, title, source, fields, cut, choices = [], choicesOnly, fieldName, sensitive } = request;
  if (card !== undefined) return isCard(card) ? card : { type: "unknown", title: string(card?.title) ? card.title : "" };
  const blocks = fields.map(({ label, text, code }) => (code ? { type: "code", label, text } : { type: "text", text }));
  return { type, title, source, blocks, cut, choices, free_text: !choicesOnly || choices.length === 0, fieldName, sensitive };
}

/**
 * @param {Body} body
 * @returns {boolean} Whether its title is a tool's name and the beginning of its command.
 */
export function hasCommandTitle({ title, tool, blocks: [first] = [] }) {
  const start = `${tool}: `;
  const isCommand = first?.type === "code" && first.label === "command";
  if (!tool || !isCommand || !title.startsWith(start)) return false;
  return first.text?.startsWith(title.slice(start.length).replace(/…$/, "")) === true;
}

/**
 * A title such as "Bash: make te…" serves notifications and the history. On the card it would
 * repeat the command.
 * @param {Body} body
 * @returns {string}
 */
export const headingOf = (body) => (hasCommandTitle(body) ? `Run with ${body.tool}` : body.title);

/**
 * The title of a tool's call has its command or its path.
 * @param {{tool?: string}} [body]
 * @returns {import("../text/characters.js").Mode}
 */
export const titleMode = (body) => (body?.tool && body.tool !== "ask" ? "strict" : "prose");
