// Counts the notifications that have not arrived, by the gaps in their numbers. docs/spec/cards.md specifies these.

/** @import { State } from "./record.js" */

/**
 * @typedef {object} Series The numbers of one sender.
 * @property {string} name
 * @property {number} last The highest number so far.
 * @property {[number, number][]} gaps The first and last number of each run that counts as lost.
 */

const MAX_NAME = 64;
const MAX_GAPS = 64;
const MAX_SERIES = 32;
/** This many series are kept for being recent, and the others for being long. */
const RECENT_SERIES = 8;

/**
 * Each job with an exported secret begins a series. These must not displace the computer's own, whose next
 * number would then count all earlier ones as lost.
 * @param {Series[]} all The most recently used one is last.
 */
function withinBound(all) {
  if (all.length <= MAX_SERIES) return all;
  const shortest = all.slice(0, -RECENT_SERIES).reduce((a, b) => (b.last < a.last ? b : a));
  return all.filter((series) => series !== shortest);
}

/**
 * @param {[number, number][]} gaps
 * @param {number} number
 * @returns {[number, number][]}
 */
function without(gaps, number) {
  /** @type {(gap: [number, number]) => [number, number][]} */
  const split = ([first, last]) => [[first, Math.min(last, number - 1)], [Math.max(first, number + 1), last]];
  return gaps.flatMap(split).filter(([first, last]) => first <= last);
}

/**
 * @param {State} state
 * @param {any} numbered A notification, or the member `numbered` of an inbox_state.
 * @param {boolean} hasArrived Whether the notification with that number is here.
 * @returns {Partial<State>}
 */
export function counted({ series = [], missing = 0 }, numbered, hasArrived) {
  const { series: name, number } = numbered ?? {};
  if (typeof name !== "string" || name.length > MAX_NAME) return {};
  if (!Number.isSafeInteger(number) || number < 1) return {};

  const known = series.find((other) => other.name === name) ?? { name, last: 0, gaps: [] };
  let { gaps } = known;
  if (number > known.last) {
    gaps = [...gaps, [known.last + 1, number]];
    missing += number - known.last;
  }
  if (hasArrived && gaps.some(([first, last]) => first <= number && number <= last)) {
    gaps = without(gaps, number);
    missing--;
  }
  const updated = { name, last: Math.max(known.last, number), gaps: gaps.slice(-MAX_GAPS) };
  return { series: withinBound([...series.filter((other) => other !== known), updated]), missing };
}

/** @type {(state: State) => number} */
export const lostCount = ({ missing = 0, dropped = 0 }) => missing + dropped;

/** @type {(state: State) => Partial<State>} */
export const withoutLosses = ({ series = [] }) => ({ missing: 0, dropped: 0, series: series.map((each) => ({ ...each, gaps: [] })) });

/**
 * @param {State} state
 * @returns {string} "" if nothing was lost.
 */
export function lossWords({ missing = 0, dropped = 0 }) {
  const sentences = [];
  if (missing > 0) sentences.push(missing === 1 ? "1 earlier notification was lost." : `${missing} earlier notifications were lost.`);
  if (dropped > 0) sentences.push(`The history was full, so ${dropped} unread ${dropped === 1 ? "notification was" : "notifications were"} deleted.`);
  return sentences.join(" ");
}
