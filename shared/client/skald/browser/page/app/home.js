// The first screen: open requests, then pairings that wait, then what has happened.

import { Card } from "./card.js";
import { fateOf } from "./computer.js";
import { $, button, follow, foreignText, h } from "./dom.js";

/** @import { Computer, Entry } from "./computer.js" */

const MAX_ACTIVITY = 100;

/** @type {WeakMap<Element, Card>} */
const cardOf = new WeakMap();

/** @returns {Card[]} */
export const cards = () => [...$("requests").children].flatMap((element) => cardOf.get(element) ?? []);

/**
 * @param {Entry} entry
 * @returns {{label: string, note: string, tone: string}}
 */
function describe(entry) {
  switch (fateOf(entry)) {
    case "settled":
      return { label: entry.verdict ?? "", note: "", tone: ["Rejected", "Declined"].includes(entry.verdict ?? "") ? "bad" : "good" };
    case "late":
      return { label: "Too late", note: "The request was no longer open. Your answer had no effect.", tone: "warn" };
    case "failed":
      return { label: "Not sent", note: entry.refusal ? `The relay refused it (${entry.refusal}).` : "The app was closed before the relay confirmed it.", tone: "warn" };
    case "sending":
      return { label: "Sending…", note: "Keep the app open until the relay has your answer.", tone: "" };
    default:
      return { label: "Sent", note: "The computer has not confirmed your answer.", tone: "" };
  }
}

/** @param {number} at */
function when(at) {
  const date = new Date(at), today = date.toDateString() === new Date().toDateString();
  return date.toLocaleString([], { hour: "numeric", minute: "2-digit", ...(!today && { month: "short", day: "numeric" }) });
}

/** @param {{computer: Computer, entry: Entry}} item */
function activityElement({ computer: { state }, entry }) {
  const fate = entry.ref ? describe(entry) : undefined;
  return h("li", {},
    h("p", { className: "meta" },
      h("span", {}, foreignText(state.name), ` · ${when(entry.at)}`),
      fate && h("span", { className: `badge ${fate.tone}` }, fate.label)),
    entry.title && entry.title !== state.name ? h("p", { className: "title" }, foreignText(entry.title)) : undefined,
    h("p", { className: "text" }, foreignText(entry.text)),
    entry.answer ? h("p", { className: "reply" }, foreignText(entry.answer)) : undefined,
    fate?.note ? h("p", { className: "note" }, fate.note) : undefined);
}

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
 * @param {Computer[]} computers
 * @param {(computer: Computer) => void} unpair
 * @returns {number} How many requests are open.
 */
export function drawHome(computers, unpair) {
  const now = Date.now();
  const open = computers.flatMap((computer) => computer.open(now).map((request) => ({ computer, request })))
    .sort((a, b) => b.request.created - a.request.created);
  follow($("requests"), open, ({ computer, request }) => computer.agent + JSON.stringify(request), ({ computer, request }) => {
    const card = new Card(computer, request);
    cardOf.set(card.element, card);
    return card.element;
  });

  const unusable = computers.filter(({ state, status }) => !state.admitted || status === "out");
  follow($("pairings"), unusable, ({ agent, status }) => agent + (status === "out"), (computer) => pairingElement(computer, unpair));

  const activity = computers.flatMap((computer) => computer.state.log.map((entry) => ({ computer, entry })).reverse())
    .sort((a, b) => b.entry.at - a.entry.at).slice(0, MAX_ACTIVITY);
  follow($("activity"), activity, ({ computer, entry }) => [computer.agent, entry.n, fateOf(entry), when(entry.at)].join(), activityElement);
  $("history").hidden = activity.length === 0;
  // Without a connection the app does not know that nothing is waiting.
  const usable = computers.filter((computer) => !unusable.includes(computer));
  $("idle").hidden = open.length > 0 || unusable.length > 0 || !usable.every((computer) => computer.isConnected);
  return open.length;
}
