// The card of one request. What it shows is what an answer refers to:
//
// - A card never changes. A request that changes gets a new card.
// - All text is in the page, with no inner scrolling. A yes is possible only after its start, and
//   then its end, have been on the screen.
// - A card that has just appeared or moved ignores taps, which were aimed at something else.

import { button, foreignText, h, setText } from "./dom.js";

/** @import { Computer } from "./computer.js" */
/** @import { Answer, Field, Request } from "./requests.js" */

const SETTLE_TIME = 700; // milliseconds
const TYPES = { approval: "Approval", question: "Question", confirmation: "Confirmation", input: "Input" };

/** @param {Field} field */
function fieldElement({ label, text, code }) {
  if (!code) return h("p", { className: "prose" }, foreignText(text));
  // Numbers tell a line break from a line that only wraps.
  const lines = text.split("\n"), numbered = lines.length > 1;
  const block = h("div", { className: numbered ? "code numbered" : "code" });
  for (const line of lines) block.append(h("div", {}, foreignText(line, true)));
  return h("div", { className: "field" }, h("p", { className: "label" }, foreignText(label, true), numbered && ` · ${lines.length} lines`), block);
}

/**
 * @param {Request} request
 * @param {HTMLElement[]} parts Where its text is drawn.
 * @returns {string[]}
 */
function cautions(request, parts) {
  /** @type {(selector: string) => number} */
  const count = (selector) => parts.flatMap((part) => [...part.querySelectorAll(selector)]).filter((mark) => mark.textContent !== "TAB").length;
  const hidden = count("mark.hidden");
  return [
    request.cut && "Cut: the computer did not send all of this request.",
    hidden > 0 && `${hidden} invisible ${hidden === 1 ? "character is" : "characters are"} shown by name.`,
    count("mark.foreign") > 0 && "Underlined characters are not ASCII.",
    request.rounded && "A very large number is not shown exactly.",
  ].filter((words) => typeof words === "string");
}

/** @param {number} milliseconds */
function timeLeft(milliseconds) {
  const seconds = Math.ceil(milliseconds / 1000), minutes = Math.floor(seconds / 60);
  if (minutes >= 120) return `${Math.floor(minutes / 60)} h left`;
  return minutes >= 2 ? `${minutes} min left` : `${seconds} s left`;
}

export class Card {
  #computer;
  #request;
  #body;
  #footer = h("div", { className: "actions" });
  #clock = h("span", { className: "clock" });
  #note = h("p", { className: "note" });
  #more = button("Read on ↓", "primary more", () => this.#readOn());
  #sawStart = false;
  #read = false;
  #busy = false;
  #settledAt = Infinity;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {Computer} computer
   * @param {Request} request
   */
  constructor(computer, request) {
    this.#computer = computer;
    this.#request = request;
    const head = h("div", { className: "head" }, h("span", { className: "from" }, foreignText(computer.state.name)), this.#clock);
    this.#body = h("div", { className: "body" },
      h("p", { className: "kind" }, TYPES[request.type], request.source && " · ", request.source && foreignText(request.source)),
      h("h2", {}, request.title ? foreignText(request.title) : "(no text)"),
      ...request.fields.map(fieldElement));
    const controls = this.#controls();
    const warnings = cautions(request, [head, this.#body, ...controls]);
    this.#footer.append(...(warnings.length > 0 ? [h("p", { className: "caution" }, warnings.join(" "))] : []), this.#note, ...controls);
    // Buttons stay in view. Fields and lists of choices could cover the text, so they follow it.
    this.#footer.classList.toggle("sticky", request.type === "approval" || request.type === "confirmation");
    this.element = h("article", { className: `card request ${request.type}` }, head, this.#body, this.#footer);
    this.unsettle();
  }

  /** Where the buttons are on the screen. */
  get position() {
    return this.#footer.getBoundingClientRect().bottom;
  }

  /** Ignores taps for a moment. */
  unsettle() {
    this.#settledAt = performance.now() + SETTLE_TIME;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#settledAt = 0;
      this.refresh();
    }, SETTLE_TIME);
  }

  refresh() {
    const { expires } = this.#request, left = expires - Date.now(), { status } = this.#computer;
    setText(this.#clock, expires ? timeLeft(Math.max(left, 0)) : "");
    this.#clock.classList.toggle("soon", left < 30000);
    setText(this.#note, status === "alone" ? "The computer is offline. It may no longer be waiting." : "");

    // A card can appear while the page is scrolled past its start.
    const body = this.#body.getBoundingClientRect(), isShown = body.height > 0 && !document.hidden;
    this.#sawStart ||= isShown && body.top >= 0 && body.top < innerHeight;
    if (!this.#read && this.#sawStart && isShown && body.bottom <= this.#visibleEnd() + 1) {
      this.#read = true;
      // Approve takes the place of "Read on", which a finger may still be tapping.
      if (this.#more.isConnected) this.unsettle();
    }
    this.element.classList.toggle("unread", !this.#read);
    setText(this.#more, this.#sawStart || body.top > 0 ? "Read on ↓" : "Read it all ↑");
    for (const control of this.#footer.querySelectorAll(".answer")) control.ariaDisabled = String(!this.#isReady());
  }

  #isReady() {
    return !this.#busy && performance.now() >= this.#settledAt;
  }

  #visibleEnd() {
    return Math.min(this.#footer.getBoundingClientRect().top, innerHeight);
  }

  /** Scrolls by less than a screen, so that no line is skipped. */
  #readOn() {
    const end = this.#visibleEnd(), rest = this.#body.getBoundingClientRect().bottom - end;
    if (this.#sawStart) scrollBy({ top: Math.min(rest + 2, Math.max(end * 0.8, 40)) });
    else this.element.scrollIntoView();
    this.refresh();
  }

  /** @param {Answer} answer */
  async #send(answer) {
    const needsReading = answer.yes && this.#more.isConnected;
    if (!this.#isReady() || (needsReading && !this.#read)) return;
    this.#busy = true;
    this.refresh();
    await this.#computer.answer(this.#request, answer);
    this.#busy = false;
  }

  /** @returns {HTMLElement[]} */
  #controls() {
    const { type, choices = [], choicesOnly, fieldName = "", sensitive } = this.#request;
    /** @type {(...children: HTMLElement[]) => HTMLElement} */
    const row = (...children) => h("div", { className: "row" }, ...children);
    /** @type {(label: string, text?: () => string) => HTMLElement} */
    const no = (label, text) => button(label, "answer no", () => this.#send({ yes: false, text: text?.() }));
    /** @type {(label: string) => HTMLElement} */
    const yes = (label) => button(label, "answer yes primary", () => this.#send({ yes: true }));

    if (type === "confirmation") return [row(no("Decline"), yes("Confirm"), this.#more)];
    if (type === "approval") {
      const reason = h("input", { className: "reason", ariaLabel: "Reason for rejecting", placeholder: "Reason for rejecting", maxLength: 1000, hidden: true });
      const explain = button("Reject with a reason…", "quiet explain", () => {
        explain.hidden = true;
        reason.hidden = false;
        reason.focus();
        this.unsettle();
        this.refresh();
      });
      return [reason, row(no("Reject", () => reason.value.trim()), yes("Approve"), this.#more), explain];
    }

    const input = h("input", { type: sensitive ? "password" : "text", required: true, maxLength: 8000, autocomplete: "off", spellcheck: !sensitive });
    const send = h("button", { className: "answer send primary" }, "Send");
    const label = type === "input" ? foreignText(fieldName) : choices.length > 0 ? "Or write an answer" : "Your answer";
    const form = h("form", {
      onsubmit: (event) => {
        event.preventDefault();
        void this.#send({ yes: true, text: input.value });
      },
    }, h("label", {}, label, input), type === "input" ? row(no("Decline"), send) : send);
    const offered = choices.map((text) => h("button", { type: "button", className: "answer choice", onclick: () => this.#send({ yes: true, text }) }, foreignText(text)));
    return choicesOnly && choices.length > 0 ? offered : [...offered, form];
  }
}
