// The lower part of the inbox: one row for each source of notifications, with its unread count.

import { imageOf } from "../cards/picture.js";
import { $, follow, h, icon, part, plainText, setText, spoken } from "../platform/dom.js";
import { excerpt } from "../text/characters.js";
import { withoutMarkers } from "../text/markdown-parser.js";
import { briefly } from "../text/times.js";
import { joinNames } from "./origins.js";
import { labelRow } from "./urgent-bar.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Entry } from "../record/record.js" */
/** @import { Origins } from "./origins.js" */

/**
 * @typedef {object} Source
 * @property {Computer} computer
 * @property {string} name "" for the notifications that name no source.
 * @property {Entry} [preview] The newest unread urgent notification, or else the newest.
 * @property {number} at The time of the newest.
 * @property {number} unread
 * @property {number} urgent How many of the unread ones have high priority.
 * @property {boolean} isMuted
 */

/** Each session of a coding agent is a source, so the inbox lists only this many of those that have nothing new. */
const MAX_READ_SOURCES = 4;

/** @type {(entry: Entry) => boolean} */
export const isNotification = (entry) => !entry.ref && !entry.request;

/**
 * @param {Computer} computer
 * @returns {Source[]}
 */
function sourcesOf(computer) {
  // An alarm has a row of its own.
  const notifications = computer.state.log.filter((entry) => isNotification(entry) && (!entry.alarm || entry.alarmEnd));
  const groups = Map.groupBy(notifications, (entry) => entry.source ?? "");
  // A muted source stays in the list without any notification, or it could not be unmuted.
  for (const name of computer.state.muted ?? []) groups.set(name, groups.get(name) ?? []);
  return [...groups].map(([name, entries]) => {
    entries.sort((a, b) => a.at - b.at);
    const unread = entries.filter((entry) => entry.unread);
    const urgent = unread.filter(({ priority }) => priority === "high");
    const newest = entries.at(-1);
    return { computer, name, preview: urgent.at(-1) ?? newest, at: newest?.at ?? 0, unread: unread.length, urgent: urgent.length, isMuted: computer.isMuted(name) };
  });
}

/**
 * @param {Source} source
 * @returns {number} Lower ranks come first.
 */
function rank({ urgent, unread }) {
  if (urgent > 0) return 0;
  return unread > 0 ? 1 : 2;
}

/**
 * @param {Computer} computer
 * @param {Entry} entry
 */
function previewOf({ state }, { title, text, format }) {
  const words = format === "markdown" ? withoutMarkers(text) : text;
  const lines = words.split(/\r?\n/).filter((line) => line.trim()).slice(0, 2).map(excerpt);
  if (!title?.trim() || title === state.name) return plainText(lines.join("\n"));
  return h("span", {}, h("span", { className: "title" }, plainText(excerpt(title))), h("br", {}), plainText(lines[0] ?? ""));
}

/**
 * @param {Computer} computer
 * @param {[string, string]} names Of the computer and the source.
 */
function sourceRow(computer, [origin, name]) {
  const names = h("span", { className: "name" }, ...joinNames(name ? [origin, name] : [computer.state.name]));
  const bell = h("span", { className: "mute" }, icon("muted"), spoken(" muted "));
  const lines = h("span", { className: "lines" },
    h("span", { className: "line" }, names, bell, h("span", { className: "note when" })),
    h("span", { className: "line" }, h("span", { className: "preview clamped" }), h("span", { className: "tally" })));
  return h("li", { className: "source" }, h("button", { type: "button", className: "entry" }, lines, h("span", { className: "thumbnail" })));
}

/**
 * Urgent notifications are counted apart from the others, as in "1 urgent" and "+3".
 * @param {Source} source
 * @returns {{className: string, label: string, words: string}[]} The words follow the label for a screen reader.
 */
function countsOf({ unread, urgent }) {
  const others = unread - urgent;
  const counts = [];
  if (urgent > 0) counts.push({ className: "high", label: `${urgent} urgent`, words: " unread " });
  if (others > 0) counts.push({ className: "", label: urgent > 0 ? `+${others}` : String(others), words: " unread" });
  return counts;
}

/**
 * @param {HTMLElement} row
 * @param {Source} source
 * @param {(source: Source) => void} show
 */
function updateSource(row, source, show) {
  const { computer, preview, urgent, isMuted } = source;
  part(row, ".entry").onclick = () => show(source);
  labelRow(row, computer, preview?.tag);
  row.classList.toggle("urgent", urgent > 0);
  row.classList.toggle("muted", isMuted);
  part(row, ".mute").hidden = !isMuted;
  setText(part(row, ".when"), preview ? briefly(preview.at) : "");
  follow(part(row, ".preview"), [preview], (entry) => `${entry?.n} ${entry?.at}`, (entry) => (entry ? previewOf(computer, entry) : plainText("No notifications")));
  follow(part(row, ".thumbnail"), preview?.picture ? [preview.picture] : [], () => String(preview?.pictureKey), (picture) => imageOf(picture, "With a picture"));
  follow(part(row, ".tally"), countsOf(source), ({ label }) => label, ({ className, label, words }) => h("span", { className }, label, spoken(words)));
}

/**
 * @param {Computer[]} computers
 * @param {boolean} showsAll
 * @returns {{all: Source[], shown: Source[]}} In the order of the inbox.
 */
export function listSources(computers, showsAll) {
  const all = computers.flatMap(sourcesOf).sort((a, b) => rank(a) - rank(b) || b.at - a.at);
  const withNews = all.filter(({ unread }) => unread > 0).length;
  return { all, shown: showsAll ? all : all.slice(0, withNews + MAX_READ_SOURCES) };
}

/**
 * @param {{all: Source[], shown: Source[]}} sources
 * @param {Origins} origins
 * @param {(source: Source) => void} show
 */
export function drawSources({ all, shown }, origins, show) {
  follow($("sources"), shown, ({ computer, name }) => [computer.agent, computer.state.name, name, ...origins.namesOf(computer, name)].join(" "),
    ({ computer, name }) => sourceRow(computer, origins.namesOf(computer, name)), (row, source) => updateSource(row, source, show));
  const unread = all.reduce((sum, source) => sum + source.unread, 0);
  setText($("unread"), unread > 0 ? `${unread} new` : "");
  $("read-all").hidden = unread === 0;
  $("notifications").hidden = all.length === 0;
  $("all-sources").hidden = shown.length === all.length;
  setText($("all-sources"), `Show all ${all.length} sources`);
}
