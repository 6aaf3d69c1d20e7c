// Times and dates, as the screens word them.

const TIME = new Intl.DateTimeFormat([], { hour: "numeric", minute: "2-digit" });
const DATE = new Intl.DateTimeFormat([], { month: "short", day: "numeric" });
const DAY = new Intl.DateTimeFormat([], { weekday: "long", month: "long", day: "numeric" });

/** In milliseconds. A countdown below this is drawn as urgent. */
export const SOON = 30000;

/**
 * @param {number} at
 * @returns {string} "" for any other day than these two.
 */
function recentDay(at) {
  const day = new Date(at).toDateString();
  const other = new Date();
  if (day === other.toDateString()) return "Today";
  other.setDate(other.getDate() - 1);
  return day === other.toDateString() ? "Yesterday" : "";
}

/** @type {(at: number) => string} */
export const timeOf = (at) => TIME.format(at);

/** @type {(at: number) => string} */
export const dayOf = (at) => recentDay(at) || DAY.format(at);

/**
 * @param {number} at
 * @returns {string} The time of today, and otherwise the day.
 */
export function briefly(at) {
  const day = recentDay(at);
  return day === "Today" ? timeOf(at) : day || DATE.format(at);
}

/**
 * @param {number} milliseconds
 * @returns {string} In whole minutes, hours or days.
 */
export function duration(milliseconds) {
  const minutes = Math.max(Math.floor(milliseconds / 60000), 1);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`;
}

/**
 * @param {number} milliseconds
 * @returns {string} "" without a deadline.
 */
export function countdown(milliseconds) {
  if (milliseconds === Infinity) return "";
  const seconds = Math.ceil(milliseconds / 1000);
  const minutes = Math.floor(seconds / 60);
  if (minutes >= 120) return `${Math.round(minutes / 60)} h left`;
  return minutes >= 2 ? `${minutes} min left` : `${seconds} s left`;
}
