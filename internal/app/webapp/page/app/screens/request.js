// The screen of one request: its card while it is open, and afterwards what has become of it, with
// the next request on offer. No other card ever takes its place without a tap.

import { bodyOf } from "../cards/index.js";
import { identityOf } from "../computer/computer.js";
import { $, follow, foreignText, h, icon, savePosition, setText } from "../platform/dom.js";
import { awaitsDigits, decisionOf, describeAnswer, describeEnd, describeLateNo } from "../record/outcomes.js";
import { answeredKeys, fateOf, saidYes } from "../record/record.js";
import { excerpt } from "../text/characters.js";
import { digitsElement } from "./inbox.js";
import { joinNames, Origins } from "./origins.js";
import { Card, SETTLE_TIME } from "./request-card.js";
import { termsElement } from "./requirements.js";
import { SeenVerdict } from "./seen-verdict.js";
import { titleOf } from "./titles.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Open } from "../computer/open-requests.js" */
/** @import { Badge } from "../record/outcomes.js" */
/** @import { Waiting } from "./inbox.js" */

/** @typedef {Badge & {title?: string, reply?: string, symbol: string, digits?: string, isPending?: boolean}} Outcome */

/** In milliseconds: a final outcome that has been on the screen for this long counts as seen. */
const READING_TIME = 3000;
/** In code points: how much of an answer the outcome repeats. */
const MAX_REPLY = 300;

/** @type {(words: string) => string} It has no mark of a cut, because all was sent. */
function abridged(words) {
  const start = [...words].slice(0, MAX_REPLY).join("");
  return start === words ? words : `${start}…`;
}

/**
 * @param {Computer} computer
 * @param {Open} open
 * @returns {string} Why a request has no card.
 */
function obstacle({ status }, { progress = 0, damaged }) {
  if (status === "alone") return "The computer is offline, so the request cannot be loaded. It may no longer be waiting.";
  if (status !== "online") return "It will be loaded when the app is connected.";
  return damaged ? "The request has arrived damaged. Loading it again…" : `Loading the request… ${Math.floor(progress * 100)}%`;
}

/** @type {(computer: Computer, key: string) => import("../record/record.js").Entry | undefined} */
export const answerTo = (computer, key) => computer.state.log.findLast((entry) => answeredKeys(entry).includes(key));

/**
 * @param {Computer} computer
 * @param {string} key
 * @param {Open} [open]
 * @returns {Outcome} What the screen says while it has no card.
 */
export function outcomeOf(computer, key, open) {
  if (open) return { label: "Not loaded yet", title: open.title, note: obstacle(computer, open), symbol: "clock", isPending: true };
  const answer = answerTo(computer, key);
  if (answer) {
    const fate = describeLateNo(computer.state.log.filter((entry) => entry.request === key)) ?? describeAnswer(answer);
    const note = [decisionOf(answer), fate.note].join(" ").trim();
    const said = saidYes(answer) ? "yes" : "no";
    const digits = awaitsDigits(answer) ? answer.digits : undefined;
    const waitsForPerson = fateOf(answer) === "waiting" || Boolean(digits);
    const symbol = waitsForPerson || fateOf(answer) === "sending" ? "clock" : said;
    const isPending = waitsForPerson || computer.unconfirmed().includes(answer);
    const title = answer.digits ? "" : answer.text;
    // The record has no words of a sensitive answer.
    return { ...fate, title, reply: answer.answer, note, digits, isPending, symbol: fate.tone === "warn" ? "warning" : symbol };
  }
  const gone = "This request is no longer open.";
  const missed = computer.state.missed?.find((other) => other.key === key);
  if (missed) return { ...describeEnd(missed.why), title: missed.text, note: gone, symbol: "clock" };
  if (computer.isUpToDate || computer.status === "out") return { label: "Ended", note: gone, symbol: "clock" };
  return { label: "Looking for the request…", symbol: "clock", isPending: true };
}

/** @type {(computer: Computer, key: string, open?: Open) => string} It changes when the screen needs other content. */
const contentOf = ({ agent }, key, open) => [agent, key, open?.request ? identityOf(open.request) : Boolean(open)].join(" ");

export class RequestScreen {
  /** @type {Card | undefined} */
  card;
  /** @type {Waiting | undefined} The request that is on offer. */
  next;
  /** What the screen shows, so that a change can be told from a redraw. */
  #showing = "";
  #shownAt = 0;
  /** Whether the screen shows an outcome that is not expected to change. */
  isFinal = false;
  /** Since when that outcome has been visible. */
  #finalSince = Infinity;
  /** @type {Map<string, {card: Card, restorePosition: () => void}>} Cards whose reading was interrupted, by what they show. */
  #suspended = new Map();
  #seenVerdict = new SeenVerdict();
  #redraw;
  #answering;

  /**
   * @param {() => void} redraw
   * @param {() => void} answering Is called before each attempt to send an answer.
   */
  constructor(redraw, answering) {
    this.#redraw = redraw;
    this.#answering = answering;
  }

  /**
   * @param {number} [touchedAt] The time of the event, which can be long ago if a large card has just been drawn.
   * @returns {boolean} Whether a touch can have been meant for what the screen shows.
   */
  isSettled(touchedAt = performance.now()) {
    return touchedAt - this.#shownAt >= SETTLE_TIME;
  }

  get isOutcomeSeen() {
    return Date.now() - this.#finalSince >= READING_TIME;
  }

  /** Keeps the card, with its opened folds and its position, until its request is opened again. */
  suspend() {
    const { card } = this;
    if (card) this.#suspended.set(this.#showing, { card, restorePosition: savePosition(card.element) });
  }

  /**
   * Drops the suspended cards of requests that have ended or changed.
   * @param {Waiting[]} waiting
   */
  sweep(waiting) {
    for (const content of this.#suspended.keys()) {
      if (!waiting.some(({ computer, open }) => contentOf(computer, open.key, open) === content)) this.#suspended.delete(content);
    }
  }

  /** Removes the card, so that its buttons exist on no other screen. */
  close() {
    this.#seenVerdict.leave();
    this.#showing = "";
    this.card?.close();
    this.card = undefined;
    $("card").replaceChildren();
  }

  /**
   * @param {Computer} computer
   * @param {string} key
   * @param {Waiting[]} waiting All open requests.
   * @param {Computer[]} computers
   */
  draw(computer, key, waiting, computers) {
    const own = waiting.find((item) => item.computer === computer && item.open.key === key);
    const request = own?.open.request;
    const showing = contentOf(computer, key, own?.open);
    const suspended = this.#suspended.get(showing);
    this.#suspended.delete(showing);
    const isNew = showing !== this.#showing;
    if (isNew) {
      this.#seenVerdict.leave();
      this.#showing = showing;
      this.#shownAt = performance.now();
      this.card?.close();
      this.card = suspended?.card ?? (request && new Card(computer, request, this.#answering));
      suspended?.card.unsettle();
      $("card").replaceChildren(this.card?.element ?? "");
      setTimeout(this.#redraw, SETTLE_TIME + 20);
    }
    $("card").hidden = !request;
    $("outcome").hidden = Boolean(request);

    // An open request that has an answer is one whose answer did not count.
    const answer = answerTo(computer, key);
    const fate = own && answer && describeAnswer(answer);
    this.#seenVerdict.update(computer, answer);
    setText($("returned"), fate ? `${fate.label}. ${fate.note}` : "");
    const outcome = outcomeOf(computer, key, own?.open);
    this.isFinal = !outcome.isPending;
    const isBeingRead = this.isFinal && !isNew && !document.hidden;
    this.#finalSince = isBeingRead ? Math.min(this.#finalSince, Date.now()) : Infinity;
    if (!request) {
      follow($("outcome-origin"), [computer.state.name], String, foreignText);
      this.#drawOutcome(outcome);
      this.#drawNext(own ? [] : waiting, computers);
    }
    $("reject-instead").hidden = !computer.waitingYes(key);
    if (!isNew) return;
    scrollTo(0, 0);
    suspended?.restorePosition();
    (this.card?.element.querySelector("h2") ?? $("outcome-label")).focus({ preventScroll: true });
  }

  /** @param {Outcome} outcome */
  #drawOutcome({ label, title = "", reply = "", note = "", tone, symbol, digits }) {
    $("outcome").dataset.tone = tone ?? "";
    follow($("outcome-symbol"), [symbol], String, icon);
    setText($("outcome-label"), label);
    follow($("outcome-title"), [title], String, (text) => foreignText(excerpt(text)));
    follow($("outcome-answer"), [reply], String, (text) => foreignText(abridged(text)));
    $("outcome-answer").hidden = !reply;
    follow($("outcome-digits"), digits ? [digits] : [], String, digitsElement);
    $("outcome-digits").hidden = !digits;
    setText($("outcome-note"), note);
  }

  /**
   * @param {Waiting[]} others
   * @param {Computer[]} computers
   */
  #drawNext(others, computers) {
    const origins = new Origins(computers, others.map(({ computer, open }) => ({ computer, source: open.source })));
    /** @type {(item: Waiting) => string[]} */
    const namesOf = ({ computer, open }) => origins.namesOf(computer, open.source);
    this.next = others[0];
    $("up-next").hidden = !this.next;
    follow($("next-request"), others.slice(0, 1), (item) => [item.computer.agent, item.open.key, Boolean(item.open.request), ...namesOf(item)].join(" "),
      (item) => h("div", {}, h("p", { className: "note" }, ...joinNames(namesOf(item))), titleOf(item.open), termsElement(item.open.request && bodyOf(item.open.request))));
    setText($("next-heading"), others.length > 1 ? `Next of ${others.length}` : "Next");
    $("done").classList.toggle("primary", !this.next);
    // These buttons appear where Approve has just been.
    for (const id of ["next", "done", "reject-instead"]) $(id).ariaDisabled = String(!this.isSettled());
  }
}
