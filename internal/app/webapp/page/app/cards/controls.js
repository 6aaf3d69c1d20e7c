// The controls with which each type of card is answered. Class "answer" marks those that send.

import { button, foreignText, h, setText } from "../platform/dom.js";
import { codeText } from "./code.js";

/** @import { Body, Context, Option, Question } from "./index.js" */

/** Safari ends a composition before the keydown of its Enter, which then differs only by this keyCode. */
const INPUT_METHOD_KEY = 229;
/** Stands for a line break in a password field. Unicode reserves this noncharacter for a program's own use. */
const LINE_BREAK = "\uFDD0";
const CHOICE_DROPS_TEXT = "A choice would drop your text. Delete it to pick.";

/** @type {(...children: HTMLElement[]) => HTMLElement} */
const row = (...children) => h("div", { className: "row" }, ...children);

/** @type {(label: string, className: string, onclick: () => unknown) => HTMLElement} */
const answerButton = (label, className, onclick) => h("button", { type: "button", className: `answer ${className}`, onclick }, foreignText(label));

/** @type {(submit: () => void, ...children: HTMLElement[]) => HTMLElement} */
const formOf = (submit, ...children) => h("form", {
  onsubmit: (event) => {
    event.preventDefault();
    submit();
  },
}, ...children);

/**
 * A phone's keyboard adds a space after a word. In a block of several lines, the first one keeps its indentation.
 * @param {string} text
 * @returns {string}
 */
const trimmed = (text) => (text.trim().includes("\n") ? text.trimEnd().replace(/^\s*\n/, "") : text.trim());

/** @type {(text: string) => string} Nothing but spaces stays, because that is the only way to answer with a blank. */
const withoutSpaces = (text) => trimmed(text) || text;

/**
 * Disables the buttons that would drop a field's text, for as long as it has any.
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @param {Element[]} buttons
 * @param {string} words Why they are disabled.
 * @returns {HTMLElement} The line with those words. While it is empty, the style sheet keeps its room, so no button moves.
 */
function disableWhileTyped(field, buttons, words) {
  const line = h("p", { className: "typed", role: "status" });
  line.dataset.words = words;
  field.addEventListener("input", () => {
    const hasText = field.value.trim() !== "";
    for (const each of buttons) each.toggleAttribute("disabled", hasText);
    setText(line, hasText ? words : "");
  });
  return line;
}

/**
 * A field of one line drops line breaks, so it leaves a text of several lines to the caller.
 * @param {HTMLInputElement} field
 * @param {(text: string, start: number, end: number) => void} insert It gets the text and the range that it replaces.
 */
function onLines(field, insert) {
  /** @type {(event: Event, text: string) => void} */
  const take = (event, text) => {
    if (!/[\r\n]/.test(text.trim())) return;
    event.preventDefault();
    insert(text, field.selectionStart ?? 0, field.selectionEnd ?? 0);
  };
  field.onpaste = (event) => take(event, event.clipboardData?.getData("text/plain") ?? "");
  // A keyboard with a clipboard of its own inserts the text without a paste event.
  field.onbeforeinput = (event) => take(event, event.data ?? "");
}

/**
 * A text area takes the field's place when several lines are inserted.
 * @param {HTMLInputElement} field It keeps a copy of the text, for its listeners.
 * @returns {{area: HTMLTextAreaElement, answer: () => string}} The area is hidden until then.
 */
function areaForLines(field) {
  const area = h("textarea", { rows: 5, ariaLabel: "Your answer", autocomplete: "off", hidden: true });
  area.oninput = () => {
    area.hidden = false;
    area.required = true;
    field.hidden = true;
    field.required = false;
    field.value = area.value;
    field.dispatchEvent(new Event("input"));
  };
  onLines(field, (text, start, end) => {
    area.value = field.value;
    area.setRangeText(text, start, end, "end");
    area.dispatchEvent(new InputEvent("input", { bubbles: true }));
    area.focus();
  });
  return { area, answer: () => withoutSpaces((area.hidden ? field : area).value) };
}

/**
 * A secret stays in its password field, because keyboards learn the text of an area, and screen readers read it out.
 * @param {HTMLInputElement} field
 * @returns {{area: false, answer: () => string}}
 */
function secretWithLines(field) {
  onLines(field, (text, start, end) => {
    field.setRangeText(text.replace(/\r\n?|\n/g, LINE_BREAK), start, end, "end");
    field.dispatchEvent(new InputEvent("input", { bubbles: true }));
  });
  return { area: false, answer: () => field.value.replaceAll(LINE_BREAK, "\n") };
}

/** @type {(body: Body, context: Context) => HTMLElement[]} */
export function approval({ yes = "Approve", no = "Reject", options = [] }, { send, more, skip, moved }) {
  const words = no === "Reject" ? ["Reject with a reason…", "Reason for rejecting"] : ["Add a comment…", `Comment for “${no}”`];
  const reason = h("input", { className: "reason", ariaLabel: words[1], placeholder: words[1], enterKeyHint: "send", hidden: true });
  const showReason = () => {
    explain.hidden = true;
    reason.hidden = false;
  };
  const explain = button(words[0], "quiet explain", () => {
    showReason();
    reason.focus();
    moved();
  });
  reason.oninput = showReason; // a draft has been restored
  const reject = () => send({ yes: false, text: reason.value.trim() });
  reason.onkeydown = (event) => {
    const isComposing = event.isComposing || event.keyCode === INPUT_METHOD_KEY;
    // The Enter that has opened this field may still be held down.
    if (event.key === "Enter" && !isComposing && !event.repeat) reject();
  };
  // An option grants more than this one request, so it takes a second tap, with its terms in view.
  const offers = h("div", { className: "offers", hidden: true, tabIndex: -1 }, ...options.map(({ id, label, detail = "" }) =>
    h("button", { type: "button", className: "answer choice option", onclick: () => send({ yes: true, option: id }) },
      foreignText(label), ...detail.split("\n").map((line) => h("small", {}, codeText(line))))));
  const reveal = h("button", {
    type: "button",
    className: "quiet reveal",
    onclick: () => {
      reveal.hidden = true;
      offers.hidden = false;
      moved();
      offers.scrollIntoView({ block: "nearest" });
      offers.focus({ preventScroll: true });
    },
  }, options.length === 1 ? foreignText(options[0].label) : "More options", "…");
  const approve = answerButton(yes, "yes primary", () => send({ yes: true }));
  return [
    reason,
    disableWhileTyped(reason, [approve, ...offers.children], "A yes would drop your text. Delete it to say yes."),
    row(answerButton(no, "no", reject), approve, more),
    h("div", { className: "links" }, explain, options.length > 0 && reveal, skip),
    offers,
  ];
}

/** @type {(yes: string) => (body: Body, context: Context) => HTMLElement[]} */
const yesOrDecline = (yes) => (_, { send, more, skip }) => [
  row(answerButton("Decline", "no", () => send({ yes: false })), answerButton(yes, "yes primary", () => send({ yes: true })), more),
  h("div", { className: "links" }, skip),
];

export const confirmation = yesOrDecline("Confirm");
export const passkey = yesOrDecline("Add passkey");
export const introduction = yesOrDecline("Pair");

/** @type {(body: Body, context: Context) => HTMLElement[]} */
export const refusal = (_, { send }) => [answerButton("Reject", "no", () => send({ yes: false }))];

/** @type {(body: Body, context: Context) => HTMLElement[]} */
export function question({ choices = [], free_text: freeText }, { send }) {
  const offered = choices.map((text) => answerButton(text, "choice", () => send({ yes: true, text })));
  if (!freeText) return offered;
  const field = h("input", { type: "text", required: true, autocomplete: "off" });
  const { area, answer } = areaForLines(field);
  const explanation = choices.length > 0 ? [disableWhileTyped(field, offered, CHOICE_DROPS_TEXT)] : [];
  return [...offered, ...explanation, formOf(() => send({ yes: true, text: answer() }),
    h("label", {}, choices.length > 0 ? "Or write an answer" : "Your answer", field, area), h("button", { className: "answer send primary" }, "Send"))];
}

/** @type {(body: Body, context: Context) => HTMLElement[]} */
export function input({ fieldName = "", sensitive }, { send }) {
  const field = h("input", { type: sensitive ? "password" : "text", required: true, autocomplete: "off", spellcheck: !sensitive });
  const { area, answer } = sensitive ? secretWithLines(field) : areaForLines(field);
  return [formOf(() => send({ yes: true, text: answer() }), h("label", {}, foreignText(fieldName), field, area),
    row(answerButton("Decline", "no", () => send({ yes: false })), h("button", { className: "answer send primary" }, "Send")))];
}

/**
 * @param {Question} question
 * @param {number} index
 * @param {string} title The card's. A question that it already states is not repeated.
 * @returns {{element: HTMLElement, answers: () => string[]}}
 */
function formQuestion({ header, text, options = [], multiple, free_text: freeText }, index, title) {
  const own = h("textarea", { rows: options.length > 0 ? 1 : 3, ariaLabel: "Your own answer", placeholder: options.length > 0 ? "Or write an answer" : "" });
  const boxes = options.map(() => h("input", { type: multiple ? "checkbox" : "radio", name: `question-${index}` }));
  const isEitherOr = freeText && !multiple && options.length > 0;
  if (isEitherOr) own.oninput = () => own.value.trim() && boxes.forEach((box) => (box.checked = false));
  /** @type {(option: Option, i: number) => HTMLElement} */
  const pick = ({ label, detail }, i) => h("label", { className: "pick" }, boxes[i], h("span", {}, foreignText(label), detail ? h("small", {}, foreignText(detail)) : false));
  const legend = h("legend", {}, header ? h("small", {}, foreignText(header)) : false, text !== title && foreignText(text), multiple && h("small", {}, "Choose one or more."));
  return {
    element: h("fieldset", {}, legend, ...options.map(pick), freeText && own, isEitherOr && disableWhileTyped(own, boxes, CHOICE_DROPS_TEXT)),
    answers() {
      const picked = options.filter((_, i) => boxes[i].checked).map(({ label }) => label), written = trimmed(own.value);
      return written ? [...(multiple ? picked : []), written] : picked;
    },
  };
}

/** @type {(body: Body, context: Context) => HTMLElement[]} */
export function form({ title, questions = [], yes = "Send", no = "Decline" }, { send }) {
  const parts = questions.map((each, i) => formQuestion(each, i, questions.length === 1 ? title : ""));
  for (const { element, answers } of parts) {
    element.oninput = () => answers().length > 0 && element.classList.remove("missing");
  }
  const submit = () => {
    const answers = parts.map((part) => part.answers()), missing = answers.findIndex((each) => each.length === 0);
    parts.forEach(({ element }, i) => element.classList.toggle("missing", answers[i].length === 0));
    if (missing < 0) send({ yes: true, answers });
    else parts[missing].element.scrollIntoView({ block: "nearest" });
  };
  return [formOf(submit, ...parts.map(({ element }) => element),
    row(answerButton(no, "no", () => send({ yes: false })), h("button", { className: "answer send primary" }, foreignText(yes))))];
}
