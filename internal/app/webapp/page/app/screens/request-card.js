// The card of one request. What it shows is what an answer refers to:
//
// - A card never changes. A request that changes gets a new card.
// - All text is in the page, with no inner scrolling. A yes is possible only after its start, which
//   is the computer's name and the whole title, and then its end have been on the screen.
// - No answer but a no is possible before its picture has loaded and been on the screen.
// - Its title is on the screen whenever one of its buttons is.
// - No yes is sent without the text that has been typed.
// - A card that has just appeared or moved ignores taps, which were aimed at something else.

import { BLOCKS, bodyOf, CARDS, headingOf, titleMode } from "../cards/index.js";
import { closePicture } from "../cards/picture.js";
import { button, contentTop, foreignText, h, part, setText } from "../platform/dom.js";
import { passkeyObstacle, usesPasskey, withPasskey } from "../platform/passkeys.js";
import { RESTART } from "../platform/timeouts.js";
import { excerpt } from "../text/characters.js";
import { countdown, SOON } from "../text/times.js";
import { keepDraft } from "./drafts.js";
import { PictureProgress } from "./picture-progress.js";
import { termsElement } from "./requirements.js";
import { tapRun } from "./tap-guard.js";
import { titleText } from "./titles.js";

/** @import { Body, Response } from "../cards/index.js" */
/** @import { Computer } from "../computer/computer.js" */
/** @import { Answer, Request } from "../record/requests.js" */

export const SETTLE_TIME = 700; // milliseconds
const LONG_TITLE = 160; // characters; a longer title is set like prose
/** In characters. A longer title is a document, as from `ask -`, and only this much of it belongs to the start. */
const MAX_START = 1000;
/** Buttons that take more of the screen's height than this follow the text, instead of covering it. */
const MAX_FOOTER_SHARE = 0.5;
/** The same while the field for a reason is open. A keyboard then leaves little height, and the page would jump to its end. */
const MAX_FOOTER_SHARE_WITH_REASON = 0.8;
/** How much of the visible text "Read on" moves away, so that no line is skipped. */
const PAGE_SHARE = 0.9;

/**
 * @param {Request} request
 * @param {Body} body
 * @param {HTMLElement[]} parts Where its text is drawn.
 * @returns {string[]}
 */
function cautions(request, body, parts) {
  /** @type {(selector: string) => number} */
  const count = (selector) => parts.flatMap((each) => [...each.querySelectorAll(selector)]).filter((mark) => mark.textContent !== "TAB").length;
  const hidden = count("mark.hidden");
  return [
    body.type === "unknown" && `This version of the app cannot show all of this request. Answer at the computer, or update the app: ${RESTART}.`,
    body.cut && "Cut: the computer did not send all of this request.",
    hidden > 0 && `${hidden} invisible ${hidden === 1 ? "character is" : "characters are"} shown by name.`,
    count("mark.foreign") > 0 && "Characters on yellow are not ASCII.",
    request.rounded && "A very large number is not shown exactly.",
  ].filter((words) => typeof words === "string");
}

/** @type {(body: Body) => string} What a yes takes beyond a tap. */
const termsOf = ({ verify, approvals }) =>
  [verify && "A yes needs your passkey.", approvals && `${approvals} phones must say yes. One no ends it.`].filter(Boolean).join(" ");

/**
 * @param {string} name Of the computer.
 * @param {Body} body
 * @param {HTMLElement} clock
 * @returns {HTMLElement} All that the request says.
 */
function drawBody(name, body, clock) {
  const heading = headingOf(body);
  const tool = body.tool !== "ask" && body.tool && !heading.includes(body.tool) ? body.tool : "";
  const origin = [body.source, tool].flatMap((each) => (each ? [" · ", foreignText(each, "strict")] : []));
  const element = h("div", { className: "body" },
    h("div", { className: "head" }, h("p", { className: "kind" }, h("span", { className: "from" }, foreignText(name)), ...origin), clock),
    h("h2", { className: heading.length > LONG_TITLE ? "long" : "", tabIndex: -1 }, heading ? foreignText(heading, titleMode(body)) : "(no text)"),
    termsElement(body));
  // An introduction's title is free text, so its heading names the computers that a yes really pairs with.
  if (body.computers) {
    const names = body.computers.flatMap((each, i) => [i > 0 ? ", " : "", h("b", {}, foreignText(each.name, "strict"))]);
    part(element, "h2").replaceChildren(h("span", { className: "computers" }, "Pair this phone with ", ...names, "?"));
  }
  for (const block of body.blocks ?? []) element.append(BLOCKS[block.type].draw(block));
  return element;
}

export class Card {
  #computer;
  #request;
  #answering;
  #content;
  #body;
  #pictures;
  #footer = h("div", { className: "actions", tabIndex: -1 });
  // A screen reader does not announce the changes of a timer.
  #clock = h("span", { className: "clock", role: "timer" });
  #note = h("p", { className: "note" });
  #problem = h("p", { className: "caution problem", role: "alert" });
  /** Why the last use of a passkey has failed. */
  #failure = "";
  /** @type {AbortController | undefined} Ends the passkey's prompt. No button waits for that, because it may never settle. */
  #prompt;
  #more = button("Read on ↓", "primary more", () => this.#readOn());
  #skip = button("Skip to the end", "quiet skip", () => this.#skipToEnd());
  #sawStart = false;
  /** How far the start has been shown without a gap, in pixels from the title's top, and the title's height at that time. */
  #progress = { shown: -Infinity, height: 0 };
  #read = false;
  #busy = false;
  #isYesHeld = false;
  #settledAt = Infinity;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {Computer} computer
   * @param {Request} request
   * @param {() => void} answering Is called before each attempt to send an answer.
   */
  constructor(computer, request, answering) {
    this.#computer = computer;
    this.#request = request;
    this.#answering = answering;
    const body = bodyOf(request);
    this.#content = body;
    const moved = () => {
      this.unsettle();
      this.refresh();
    };
    const controls = CARDS[body.type].controls(body, { send: (response) => this.#send(response), more: this.#more, skip: this.#skip, moved });
    this.#body = drawBody(computer.state.name, body, this.#clock);
    this.#pictures = new PictureProgress(this.#body, () => this.refresh());
    const warnings = cautions(request, body, [this.#body, ...controls]);
    this.#footer.append(h("p", { className: "subject" }, h("span", { className: "clamped" }, ...titleText(excerpt(body.title) || "(no text)", body))));
    if (warnings.length > 0) this.#footer.append(h("p", { className: "caution" }, warnings.join(" ")));
    if (termsOf(body)) this.#footer.append(h("p", { className: "note terms" }, termsOf(body)));
    if (usesPasskey(body) || !this.#pictures.isComplete) this.#footer.append(this.#problem);
    this.#footer.append(this.#note, ...controls);
    keepDraft(computer, request, this.#footer);
    // A passkey's prompt can stay open while the user types a reason. Its yes would then be sent without that text.
    this.#footer.addEventListener("input", () => this.#prompt?.abort());
    this.name = CARDS[body.type].name;
    this.element = h("article", { className: `request unread ${body.type}` }, this.#body, this.#footer);
    // An opened fold and a new text size change the layout without any event.
    new ResizeObserver(() => this.refresh()).observe(this.#body);
    this.unsettle();
  }

  /** Where the buttons are on the screen. */
  get position() {
    return this.#footer.getBoundingClientRect().bottom;
  }

  /** Whether a passkey's prompt is open, or an answer is being stored. */
  get isAnswering() {
    return this.#busy || this.#prompt?.signal.aborted === false;
  }

  /** @param {boolean} isHeld Whether the card accepts only a no, because the user may have come for another request. */
  holdYes(isHeld) {
    this.#isYesHeld = isHeld;
  }

  get #allowsYes() {
    return this.#pictures.isComplete && !this.#isYesHeld;
  }

  /** The card has left the screen. A prompt that stayed open would make the browser refuse the next one. */
  close() {
    closePicture();
    this.#prompt?.abort();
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
    if (!this.element.isConnected) return;
    const left = this.#computer.timeLeft(this.#request);
    setText(this.#clock, countdown(left));
    this.#clock.classList.toggle("soon", left < SOON);
    setText(this.#note, this.#computer.status === "alone" ? "The computer is offline. It may no longer be waiting." : "");
    const obstacle = passkeyObstacle(this.#computer.state ?? {}, this.#content);
    setText(this.#problem, obstacle || this.#pictures.obstacle || this.#failure);
    this.#arrange();
    this.#trackReading();
    for (const control of this.#footer.querySelectorAll(".answer")) {
      const isUnderFinger = tapRun.covers(control.getBoundingClientRect(), performance.now());
      const isImpossible = obstacle !== "" && control.matches(".yes");
      const mustWait = !this.#allowsYes && !control.matches(".no");
      control.ariaDisabled = String(!this.#isReady() || isUnderFinger || isImpossible || mustWait);
    }
  }

  #arrange() {
    // The keyboard of a phone shrinks only the visual viewport.
    const height = visualViewport ? Math.min(visualViewport.height * visualViewport.scale, innerHeight) : innerHeight;
    // On a page that can scroll, the title is repeated beside the buttons.
    if (document.documentElement.scrollHeight > height + 1) this.element.classList.add("tall");
    // Buttons stay in view. Fields and lists of choices could cover the text, so they follow it.
    const hasOnlyButtons = this.#more.isConnected && !this.#footer.querySelector(".offers:not([hidden])");
    const share = this.#footer.querySelector(".reason:not([hidden])") ? MAX_FOOTER_SHARE_WITH_REASON : MAX_FOOTER_SHARE;
    const isSticky = hasOnlyButtons && this.#footer.offsetHeight <= innerHeight * share;
    if (isSticky !== this.#footer.classList.contains("sticky")) this.unsettle();
    this.#footer.classList.toggle("sticky", isSticky);
    // To make room for its keyboard, iOS pushes the top of the page, with the bar, off the screen.
    const pushedOff = visualViewport?.scale === 1 ? visualViewport.offsetTop : 0;
    const headingTop = part(this.#body, "h2").getBoundingClientRect().top;
    this.#footer.style.setProperty("--pushed-off", `${pushedOff}px`);
    this.element.classList.toggle("at-start", headingTop >= Math.max(contentTop(), pushedOff));
  }

  #trackReading() {
    const { height } = this.#body.getBoundingClientRect();
    const isShown = height > 0 && !document.hidden;
    const rest = this.#rest();
    if (isShown && !this.#sawStart) this.#trackStart();
    if (isShown) this.#pictures.track(this.#visibleEnd());
    const maySkip = this.#sawStart && this.#pictures.isComplete;
    const hasReachedEnd = maySkip && isShown && rest <= 1;
    if (hasReachedEnd && !this.#read) {
      this.#read = true;
      // Approve takes the place of "Read on", which a finger may still be tapping. For the same reason it does not get the focus.
      if (this.#more.isConnected) this.unsettle();
      if (this.#more.matches(":focus") || this.#skip.matches(":focus")) this.#footer.focus({ preventScroll: true });
      this.element.classList.remove("unread");
    }
    setText(this.#more, this.#hasSkippedStart() ? "Read it all ↑" : "Read on ↓");
    this.#skip.hidden = this.#read || height < 3 * this.#pageHeight();
    this.#skip.disabled = !maySkip;
    this.#footer.style.setProperty("--read", String(Math.min(1 - rest / (height || 1), 1)));
  }

  /** The start may take several pages, and counts only as far as none of it was left out. */
  #trackStart() {
    const title = part(this.#body, "h2");
    const { top, height } = title.getBoundingClientRect();
    // After a change of the text size or the width, other words are at the same offset.
    if (Math.abs(height - this.#progress.height) > 1) this.#progress = { shown: -Infinity, height };
    if (this.#hasSkippedStart() || this.#visibleEnd() <= this.#unseenTop()) return;
    this.#progress.shown = this.#visibleEnd() - top;
    const share = Math.min(MAX_START / (title.textContent ?? "").length, 1);
    this.#sawStart = this.#progress.shown >= height * share - 1;
  }

  /** @returns {number} Where on the screen the part of the start or of the picture begins that has not been shown. */
  #unseenTop() {
    if (this.#sawStart) return this.#pictures.unseenTop;
    const topOf = (/** @type {string} */ selector) => part(this.#body, selector).getBoundingClientRect().top;
    return Math.max(topOf(".head"), topOf("h2") + this.#progress.shown);
  }

  #isReady() {
    return !this.#busy && performance.now() >= this.#settledAt;
  }

  /** A page that is still gliding can carry a new card past its start or its picture. */
  #hasSkippedStart() {
    return this.#unseenTop() < contentTop() - 1;
  }

  #visibleEnd() {
    return Math.min(this.#footer.getBoundingClientRect().top, innerHeight);
  }

  /** @returns {number} How much of the text lies below the visible part, in pixels. */
  #rest() {
    return this.#body.getBoundingClientRect().bottom - this.#visibleEnd();
  }

  #pageHeight() {
    return Math.max((this.#visibleEnd() - contentTop()) * PAGE_SHARE, 40);
  }

  #readOn() {
    if (this.#hasSkippedStart()) scrollBy(0, this.#unseenTop() - contentTop() - this.#pageHeight() * (1 - PAGE_SHARE));
    else scrollBy(0, Math.min(this.#rest() + 2, this.#pageHeight()));
    this.refresh();
  }

  #skipToEnd() {
    scrollBy(0, this.#rest() + 2);
    this.refresh();
  }

  /** @param {Response} answer */
  async #send(answer) {
    const needsReading = answer.yes && this.#more.isConnected;
    if (!this.#isReady() || (needsReading && !this.#read)) return;
    if (answer.yes && !this.#allowsYes) return;
    const needsPasskey = answer.yes && usesPasskey(this.#content);
    if (needsPasskey && passkeyObstacle(this.#computer.state, this.#content)) return;
    this.#prompt?.abort();
    this.#failure = "";
    const complete = needsPasskey ? await this.#prove(answer) : answer;
    if (!complete) return;
    this.#busy = true;
    this.#answering();
    this.refresh();
    const isStored = await this.#computer.answer(this.#request, complete);
    this.#busy = false;
    if (!isStored) scrollTo(0, 0); // the warning that says why is above the card
  }

  /**
   * @param {Response} answer
   * @returns {Promise<Answer | undefined>} Nothing if the prompt was aborted, or has failed. The card says why it has failed.
   */
  async #prove(answer) {
    this.#prompt = new AbortController();
    const { signal } = this.#prompt;
    // A second tap that comes before the prompt has appeared is no new attempt.
    this.unsettle();
    this.refresh();
    try {
      const proven = await withPasskey(this.#computer.state, this.#request, answer, signal);
      return signal.aborted ? undefined : proven;
    } catch (error) {
      if (signal.aborted) return undefined;
      this.#failure = /** @type {Error} */ (error).message;
      this.unsettle();
      this.refresh();
      return undefined;
    } finally {
      if (this.#prompt?.signal === signal) this.#prompt = undefined;
    }
  }
}
