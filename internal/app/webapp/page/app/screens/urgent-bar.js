// Shows an unseen alarm or urgent notification in the bar of every screen, in place of the screen's title.
// Only in the inbox can it make the bar higher, so this neither moves nor covers an answer button.

import { unseenUrgent } from "../notifications/urgent.js";
import { $, contentTop, setText } from "../platform/dom.js";
import { excerpt, plain } from "../text/characters.js";
import { withoutMarkers } from "../text/markdown-parser.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Urgent } from "../notifications/urgent.js" */

/**
 * Records which notification a row of the inbox shows.
 * @param {HTMLElement} row
 * @param {Computer} computer
 * @param {string} [tag]
 */
export function labelRow(row, { agent }, tag) {
  row.dataset.shows = `${agent}:${tag}`;
}

/** @type {(urgent: Urgent) => unknown} An alarm has a row of its own, and notifications share that of their source. */
const rowOf = ({ computer, entry }) => (entry.alarm && !entry.alarmEnd ? entry : `${computer.agent} ${entry.source ?? ""}`);

/**
 * @param {Urgent[]} unseen
 * @returns {Urgent[]} Those whose row of the inbox is entirely on the screen. A source's row shows only one notification,
 *   so it does not count while the source has several unseen ones, and the bar then shows the newest.
 */
function withRowInView(unseen) {
  if (unseen.length === 0) return [];
  const rows = [...document.querySelectorAll("[data-shows]")].filter((row) => {
    const { top, bottom } = row.getBoundingClientRect();
    return top >= contentTop() && bottom <= innerHeight;
  });
  const labels = rows.map((row) => row.getAttribute("data-shows"));
  const alone = [...Map.groupBy(unseen, rowOf).values()].filter((group) => group.length === 1).flat();
  return alone.filter(({ computer, entry }) => labels.includes(`${computer.agent}:${entry.tag}`));
}

/**
 * The user has touched the inbox, and so has seen the rows that are on the screen.
 * @param {Computer[]} computers
 */
export function noticeRows(computers) {
  for (const computer of computers) {
    const entries = withRowInView(unseenUrgent([computer])).map(({ entry }) => entry);
    if (entries.length > 0) void computer.edits.markNoticed(entries);
  }
}

/**
 * @param {Computer[]} computers
 * @param {(urgent: Urgent) => void} show
 */
export function drawUrgent(computers, show) {
  const unseen = unseenUrgent(computers);
  const inView = withRowInView(unseen);
  const [newest, ...others] = unseen.filter((each) => !inView.includes(each));
  $("urgent").hidden = !newest;
  $("bar").classList.toggle("has-urgent", Boolean(newest));
  if (!newest) return;
  const { name } = newest.computer.state;
  const { title, text, format } = newest.entry;
  const hasTitle = Boolean(title?.trim()) && title !== name;
  const words = format === "markdown" ? withoutMarkers(text) : text;
  const details = [name, others.length > 0 && `${others.length} more`, hasTitle && words];
  setText($("urgent-title"), plain(excerpt(hasTitle ? String(title) : words)));
  setText($("urgent-details"), plain(excerpt(details.filter(Boolean).join(" · "))));
  $("urgent").onclick = () => show(newest);
}
