// The inbox: the open requests as rows, and what needs attention. It has no button that answers.

/// <reference lib="es2024.collection" />

import { bodyOf, CARDS } from "../cards/index.js";
import { isTrial } from "../computer/pairing-link.js";
import { $, button, follow, foreignText, h, icon, part, setText, spoken } from "../platform/dom.js";
import { awaitsDigits, describeAnswer, hasNewEnding } from "../record/outcomes.js";
import { fateOf } from "../record/record.js";
import { excerpt, visible } from "../text/characters.js";
import { countdown, SOON } from "../text/times.js";
import { banner, quoted } from "./banners.js";
import { joinNames } from "./origins.js";
import { termsElement } from "./requirements.js";
import { titleOf } from "./titles.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Open } from "../computer/open-requests.js" */
/** @import { Verdict } from "../computer/verdicts.js" */
/** @import { Entry } from "../record/record.js" */
/** @import { Origins } from "./origins.js" */

/** @typedef {{computer: Computer, open: Open}} Waiting An open request. */
/** @typedef {{computer: Computer, origin: string, entry: Entry}} Answered An answer, with the name that its row gives the computer. */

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

/** @type {(digits: string) => HTMLElement} */
export const digitsElement = (digits) => h("p", { className: "digits" }, ...digits.split(" ").flatMap((group) => [h("span", {}, group), " "]));

/** @type {(computer: Computer) => boolean} Of a pairing that is unfinished or has ended. */
const showsDigits = ({ status, state }) => status !== "out" && !state.introduced;

/**
 * @param {Computer} computer
 * @param {(computer: Computer) => void} unpair
 */
function pairingElement(computer, unpair) {
  const name = foreignText(computer.state.name);
  if (computer.status === "out") {
    return h("section", { className: "card ended" },
      h("h2", {}, "The pairing with ", name, " has ended"),
      h("p", {}, "The computer has removed this phone, or the relay has forgotten the computer. Pair again, or remove it here."),
      button("Remove…", "", () => unpair(computer)));
  }
  if (computer.state.introduced) {
    return h("section", { className: "card pending" },
      h("h2", {}, "Pairing with ", name),
      h("p", { className: "note" }, "Waiting for the computer…"),
      button("Cancel pairing…", "", () => unpair(computer)));
  }
  return h("section", { className: "card pending" },
    h("h2", {}, "Compare the digits"),
    h("p", {}, "If ", h("b", {}, name), " shows the same digits, say yes there."),
    digitsElement(computer.digits),
    h("p", { className: "note" }, "Waiting for the computer… If it has stopped asking, run its command again."),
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
  const body = request && bodyOf(request);
  const kind = body ? CARDS[body.type].name : "Not loaded yet";
  const note = h("span", { className: "note" }, body?.type !== "approval" && h("span", { className: "type" }, kind), termsElement(body), clock);
  return h("li", {}, h("button", { type: "button", className: "entry waiting", onclick: () => show(item.computer, item.open.key) },
    h("span", { className: "dot" }, spoken("New: ")), h("span", { className: "lines" }, titleOf(item.open), note), icon("forward")));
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

/** @type {(answer: Answered) => boolean} Whether it waits for another phone, or for a confirmation at the computer. */
function isUndecided({ computer, entry }) {
  if (awaitsDigits(entry)) return Date.now() - entry.at < ENROLMENT_TIME;
  return fateOf(entry) === "waiting" && entry === computer.waitingYes(entry.request ?? "");
}

/**
 * @param {Answered} answer
 * @param {(computer: Computer, key: string) => void} show
 */
function undecidedElement({ computer, origin, entry }, show) {
  const words = entry.digits ? ["Compare the digits of the new passkey."] : ["You said yes to ", ...quoted(entry), ". It waits for another phone."];
  return banner("undecided", origin, words, button("Show", "quiet", () => show(computer, entry.request ?? "")));
}

/** @type {(answer: Answered & {verdict: Verdict}) => HTMLElement} */
function verdictElement({ computer, origin, entry, verdict }) {
  if (verdict.kind === "unsent") return banner("unsent", origin, ["Your answer to ", ...quoted(entry), " has not been sent yet. Keep the app open until it is."]);
  const words = [h("b", {}, verdict.label), ": ", ...quoted(entry), `. ${verdict.note}`];
  return banner("verdict", origin, words, button("Dismiss", "quiet", () => computer.verdicts.dismiss(entry, verdict)));
}

/** @type {(answer: Answered) => HTMLElement} */
function endingElement({ computer, origin, entry }) {
  const { label, tone, note = "Enough phones have said yes." } = describeAnswer(entry);
  const words = [h("b", {}, label), ": ", ...quoted(entry), `. ${note}`];
  return banner(`ending ${tone}`, origin, words, button("Dismiss", "quiet", () => computer.edits.dismissEnding(entry)));
}

/**
 * @param {Waiting[]} waiting
 * @param {Origins} origins
 * @param {(computer: Computer, key: string) => void} show
 */
function drawRequests(waiting, origins, show) {
  const groups = [...Map.groupBy(waiting, groupOf)].map(([key, items]) => ({ key, items, names: origins.namesOf(items[0].computer, items[0].open.source) }));
  follow($("requests"), groups, ({ key, names }) => [key, ...names].join(" "),
    ({ names }) => h("section", {}, names.some(Boolean) && h("h3", { className: "origin" }, ...joinNames(names)), h("ul", { className: "rows" })),
    (section, { items }) => follow(part(section, "ul"), items,
      ({ open }) => [open.key, Boolean(open.request), excerpt(open.title)].join(" "), (item) => requestRow(item, show), updateRow));
  $("waiting").hidden = waiting.length === 0;
}

/** @type {(computer: Computer) => boolean} Whether it has a red row. */
const isAlarming = ({ state }) => Boolean(state.alarms?.length) || state.log.some(({ unread, priority }) => unread && priority === "high");

/**
 * @param {Computer[]} computers
 * @param {Waiting[]} waiting
 * @param {Origins} origins
 * @param {{showRequest: (computer: Computer, key: string) => void, unpair: (computer: Computer) => void}} actions
 */
export function drawHome(computers, waiting, origins, { showRequest, unpair }) {
  drawRequests(waiting, origins, showRequest);
  /** @type {(computer: Computer) => string} */
  const originOf = (computer) => origins.namesOf(computer)[0];
  /** @type {(answer: Answered) => string} */
  const keyOf = ({ origin, entry }) => [entry.ref, entry.outcome, origin].join(" ");
  const answers = computers.flatMap((computer) => computer.state.log.filter(({ ref }) => ref).map((entry) => ({ computer, entry, origin: originOf(computer) })));
  const verdicts = answers.flatMap((answer) => {
    const verdict = answer.computer.verdicts.of(answer.entry);
    return verdict ? [{ ...answer, verdict }] : [];
  });
  follow($("unsent"), verdicts, (answer) => `${keyOf(answer)} ${answer.verdict.label}`, verdictElement);
  const undecided = answers.filter(isUndecided);
  follow($("undecided"), undecided, keyOf, (answer) => undecidedElement(answer, showRequest));
  follow($("endings"), answers.filter(({ computer, entry }) => hasNewEnding(computer.state.log, entry)), keyOf, endingElement);

  const current = computers.filter(({ hasEnded }) => !hasEnded);
  // The end of a trial is expected, and needs no attention once the next one has begun.
  const earlier = computers.filter(({ state, hasEnded, isRemoved }) => hasEnded && !isRemoved && current.length > 0 && isTrial(state.relay));
  follow($("earlier-trials"), earlier, ({ agent, state }) => agent + state.name,
    (computer) => banner("earlier", "", ["The earlier trial with ", foreignText(computer.state.name), " has ended."], button("Remove…", "quiet", () => unpair(computer))));
  const unusable = computers.filter(({ state, status }) => !state.admitted || status === "out").filter((computer) => !earlier.includes(computer));
  // The person at the computer needs the digits at once, so those of the latest attempt are above everything else.
  const places = { comparisons: unusable.filter(showsDigits).reverse(), pairings: unusable.filter((computer) => !showsDigits(computer)) };
  for (const [id, own] of Object.entries(places)) {
    follow($(id), own, ({ digits, status, state }) => [digits, status === "out", state.name].join(" "), (computer) => pairingElement(computer, unpair));
  }
  follow($("losses"), computers.filter(({ lost }) => lost > 0), (computer) => computer.agent + originOf(computer) + computer.lossWords,
    (computer) => banner("loss", originOf(computer), [computer.lossWords], button("Dismiss", "quiet", () => computer.edits.dismissLosses())));
  const needsAttention = waiting.length + undecided.length + unusable.length > 0 || computers.some(isAlarming);
  $("idle").hidden = needsAttention || current.length === 0 || !current.every((computer) => computer.isUpToDate);
  $("idle").classList.toggle("first-use", current.every(({ state }) => state.log.length === 0));
  setText($("paired-with"), current.length === 1 ? `Paired with ${visible(current[0].state.name)}.` : "");
}
