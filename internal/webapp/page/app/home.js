// The inbox: the open requests as rows, and what needs attention. It has no button that answers.

/// <reference lib="es2024.collection" />

import { bodyOf, CARDS, titleMode } from "./cards/index.js";
import { $, button, follow, foreignText, h, icon, part, setText, spoken } from "./dom.js";
import { awaitsDigits } from "./fates.js";
import { fateOf } from "./record.js";
import { excerpt } from "./text.js";
import { countdown, SOON } from "./times.js";

/** @import { Computer, Open } from "./computer.js" */
/** @import { Entry } from "./record.js" */

/** @typedef {{computer: Computer, open: Open}} Waiting An open request. */

/** In milliseconds: how long a computer waits for the confirmation of a passkey. */
const ENROLMENT_TIME = 600000;

/** @type {(item: Waiting) => string} */
const groupOf = ({ computer, open }) => `${computer.agent} ${open.source}`;

/**
 * @param {Computer[]} computers
 * @returns {Waiting[]} In the order of the inbox: by source, and the newest first.
 */
export function waitingOn(computers) {
  const now = Date.now();
  const all = computers.flatMap((computer) => computer.open(now).map((open) => ({ computer, open })));
  all.sort((a, b) => b.open.created - a.open.created);
  return [...Map.groupBy(all, groupOf).values()].flat();
}

/** @type {(computer: Computer, source?: string) => (HTMLElement | string)[]} */
export const originOf = ({ state }, source) => [foreignText(state.name), ...(source ? [" · ", foreignText(excerpt(source))] : [])];

/** @type {(open: Open) => HTMLElement} */
export const titleOf = ({ title, request }) =>
  h("span", { className: "title clamped" }, title ? foreignText(excerpt(title), titleMode(request?.card)) : "A request");

/** @type {(digits: string) => HTMLElement} */
export const digitsElement = (digits) => h("p", { className: "digits" }, ...digits.split(" ").flatMap((group) => [h("span", {}, group), " "]));

/**
 * @param {Computer} computer
 * @param {(computer: Computer) => void} unpair
 */
function pairingElement(computer, unpair) {
  const name = foreignText(computer.state.name);
  if (computer.status === "out") {
    return h("section", { className: "card ended" },
      h("h2", {}, "The pairing with ", name, " has ended"),
      h("p", {}, "The computer has removed this phone, or the relay has forgotten the computer. Remove it here, and pair again."),
      button("Remove…", "", () => unpair(computer)));
  }
  return h("section", { className: "card pending" },
    h("h2", {}, "Compare the digits"),
    h("p", {}, "If ", h("b", {}, name), " shows the same digits, say yes there."),
    digitsElement(computer.digits),
    h("p", { className: "note" }, "Waiting for the computer…"),
    button("Cancel pairing…", "", () => unpair(computer)));
}

/**
 * @param {Waiting} item
 * @param {(computer: Computer, key: string) => void} show
 */
function requestRow(item, show) {
  const { request } = item.open;
  // A screen reader would read the row again with each second of the countdown.
  const clock = h("span", { className: "clock", ariaHidden: "true" });
  const kind = h("span", { className: "note" }, request ? CARDS[bodyOf(request).type].name : "Not loaded yet", clock);
  return h("li", {}, h("button", { type: "button", className: "entry waiting", onclick: () => show(item.computer, item.open.key) },
    h("span", { className: "dot" }, spoken("New: ")), h("span", { className: "lines" }, titleOf(item.open), kind), icon("forward")));
}

/**
 * @param {HTMLElement} row
 * @param {Waiting} item
 */
function updateRow(row, { computer, open }) {
  const left = computer.timeLeft(open);
  const clock = part(row, ".clock");
  setText(clock, countdown(left));
  clock.classList.toggle("soon", left < SOON);
  row.classList.toggle("seen", open.seen);
}

/** @param {Computer} computer */
const lossElement = (computer) => h("div", { className: "banner loss" },
  h("p", {}, h("b", {}, foreignText(computer.state.name)), `: ${computer.lossWords}`),
  button("Dismiss", "quiet", () => computer.dismissLosses()));

/** @param {{computer: Computer, entry: Entry}} answer */
const unsentElement = ({ computer, entry }) => h("div", { className: "banner unsent" },
  h("p", {}, h("b", {}, foreignText(computer.state.name)), ": Your answer to “", foreignText(excerpt(entry.text)),
    "” has not been sent yet. Keep the app open until it is."));

/**
 * @param {Computer} computer
 * @param {Entry} entry
 * @returns {boolean} Whether it is an answer that waits for another phone, or for a confirmation at the computer.
 */
function isUndecided(computer, entry) {
  if (awaitsDigits(entry)) return Date.now() - entry.at < ENROLMENT_TIME;
  return fateOf(entry) === "waiting" && entry === computer.waitingYes(entry.request ?? "");
}

/**
 * @param {{computer: Computer, entry: Entry}} answer
 * @param {(computer: Computer, key: string) => void} show
 */
function undecidedElement({ computer, entry }, show) {
  const words = entry.digits ? ["Compare the digits of the new passkey."] : ["You said yes to “", foreignText(excerpt(entry.text)), "”. It waits for another phone."];
  return h("div", { className: "banner undecided" },
    h("p", {}, h("b", {}, foreignText(computer.state.name)), ": ", ...words),
    button("Show", "quiet", () => show(computer, entry.request ?? "")));
}

/**
 * @param {Computer[]} computers
 * @param {Waiting[]} waiting
 * @param {{showRequest: (computer: Computer, key: string) => void, unpair: (computer: Computer) => void}} actions
 */
export function drawHome(computers, waiting, { showRequest, unpair }) {
  follow($("requests"), [...Map.groupBy(waiting, groupOf)], ([group]) => group,
    ([, [{ computer, open }]]) => h("section", {}, h("h3", { className: "origin" }, ...originOf(computer, open.source)), h("ul", { className: "rows" })),
    (section, [, items]) => follow(part(section, "ul"), items,
      ({ open }) => [open.key, Boolean(open.request), excerpt(open.title)].join(" "), (item) => requestRow(item, showRequest), updateRow));
  $("waiting").hidden = waiting.length === 0;

  const unsent = computers.filter(({ status }) => status !== "out")
    .flatMap((computer) => computer.state.log.filter((entry) => entry.ref && fateOf(entry) === "sending").map((entry) => ({ computer, entry })));
  follow($("unsent"), unsent, ({ entry }) => entry.ref ?? "", unsentElement);
  const undecided = computers.flatMap((computer) => computer.state.log.filter((entry) => isUndecided(computer, entry)).map((entry) => ({ computer, entry })));
  follow($("undecided"), undecided, ({ entry }) => entry.ref ?? "", (answer) => undecidedElement(answer, showRequest));

  const unusable = computers.filter(({ state, status }) => !state.admitted || status === "out");
  follow($("pairings"), unusable, ({ agent, status }) => agent + (status === "out"), (computer) => pairingElement(computer, unpair));
  follow($("losses"), computers.filter(({ lost }) => lost > 0), ({ agent, lossWords }) => agent + lossWords, lossElement);
  $("idle").hidden = waiting.length + undecided.length + unusable.length > 0 || !computers.every((computer) => computer.isUpToDate);
  $("idle").classList.toggle("first-use", computers.every(({ state }) => state.log.length === 0));
}
