// The words for what has become of an answer, or of a request that got none.

import { fateOf, saidYes } from "./record.js";

/** @import { Entry } from "./record.js" */

/** @typedef {{label: string, note?: string, tone?: "good" | "bad" | "warn"}} Badge */

/** In milliseconds: how long the inbox says how a yes that waited has ended. */
const ENDING_TIME = 86400000;

/** @type {Map<string, Badge>} */
const ENDS = new Map([
  ["expired", { label: "Missed", tone: "warn" }],
  ["withdrawn", { label: "Withdrawn" }],
  ["answered", { label: "Answered on another phone" }],
  ["terminal", { label: "Answered at the computer" }],
]);

/** @type {Map<unknown, Badge>} How a request has ended after this phone's yes, which was not enough alone. */
const OUTLIVED = new Map([
  ["overruled", { label: "Rejected", note: "A no has ended the request.", tone: "warn" }],
  ["lapsed", { label: "Not approved", note: "The request ended before enough phones had said yes.", tone: "warn" }],
]);

/** @type {Map<string, Badge>} The fates that mean something else for a new passkey. */
const ENROLMENTS = new Map([
  ["sent", { label: "Compare the digits", note: "If the computer shows the same digits, say yes there." }],
  ["late", { label: "Passkey not added", note: "The computer has not confirmed it. You can delete it from your password manager.", tone: "warn" }],
  ["passed", { label: "Not confirmed", note: "The computer has not said whether it has added the passkey.", tone: "warn" }],
]);

/** @type {Badge} */
export const UNKNOWN = { label: "Outcome unknown", note: "The computer has not said whether your answer counted." };

/** @type {(why: string) => Badge} */
export const describeEnd = (why) => ENDS.get(why) ?? { label: "Ended" };

/** @param {string} [refusal] */
function whyNotSent(refusal) {
  if (!refusal) return "The app was closed before the relay confirmed it.";
  if (refusal.startsWith("payload_too_large")) return "The answer is too long for this relay. Shorten it, and send it again.";
  return `The relay refused it (${refusal}).`;
}

/**
 * @param {Entry} entry
 * @returns {Badge}
 */
export function describeAnswer(entry) {
  const { verdict = "", refusal } = entry;
  const enrolment = entry.digits && ENROLMENTS.get(fateOf(entry));
  if (enrolment) return enrolment;
  switch (fateOf(entry)) {
    case "settled":
      return { label: verdict, tone: saidYes(entry) ? "good" : "bad" };
    case "waiting":
      return { label: "Waiting for another phone", note: "It counts, and the request needs more approvals." };
    case "outlived":
      return OUTLIVED.get(entry.outcome) ?? { label: "Ended", note: "The computer has not said whether enough phones did.", tone: "warn" };
    case "passed":
      return { label: "Delivered", note: "The program that asked has your answer. An answer at the computer may have come first." };
    case "late":
      return { label: "Too late", note: "The request was no longer open. Your answer had no effect.", tone: "warn" };
    case "refused":
      return { label: "Not counted", note: "The computer has refused this answer: it does not fit the request, its passkey is not accepted, or this phone was not asked.", tone: "warn" };
    case "failed":
      // A relay's result can be lost, so the answer may have arrived before the end.
      if (entry.status === "abandoned") return { ...UNKNOWN, note: "The pairing ended before the relay confirmed your answer.", tone: "warn" };
      return { label: "Not sent", note: whyNotSent(refusal), tone: "warn" };
    case "sending":
      return { label: "Sending…", note: "Keep the app open until the relay has your answer." };
    default:
      if (entry.outcome === "unknown") return { label: "Sent", note: "The computer cannot tell whether your answer counted." };
      return { label: "Sent", note: "The computer has not confirmed your answer." };
  }
}

/**
 * @param {Entry[]} answers This phone's to one request, oldest first.
 * @returns {Badge | undefined} For a no that came too late to take back a yes, which must not read as if nothing had happened.
 */
export function describeLateNo(answers) {
  const last = answers.at(-1);
  if (!last || saidYes(last) || fateOf(last) !== "late") return undefined;
  if (!answers.some((entry) => saidYes(entry) && fateOf(entry) === "settled")) return undefined;
  return { label: "Approved before your no", note: "It came too late. The request was approved with your earlier yes.", tone: "warn" };
}

/**
 * @param {Entry[]} log
 * @param {Entry} entry
 * @returns {boolean} Whether it is a yes that waited for other phones, and whose end the person may not know.
 */
export function hasNewEnding(log, { endedAt, request }) {
  if (endedAt === undefined || Date.now() - endedAt > ENDING_TIME) return false;
  return !log.some((other) => other.request === request && !saidYes(other) && fateOf(other) === "settled");
}

/** @type {(entry: Entry) => boolean} Whether the person still has to compare the digits of a new passkey. */
export const awaitsDigits = (entry) => Boolean(entry.digits) && fateOf(entry) === "sent";

/**
 * The badge of an answer that has decided says this already, and the other badges do not.
 * @param {Entry} entry
 * @returns {string}
 */
export function decisionOf(entry) {
  if (fateOf(entry) === "settled" || entry.digits) return "";
  if (!saidYes(entry)) return "You said no.";
  return entry.verdict === "Answered" ? "You answered." : "You said yes.";
}
