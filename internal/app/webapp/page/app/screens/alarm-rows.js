// The top of the inbox: one row for each alarm that has rung and is not over.

import { $, follow, h, icon, part, plainText, setText } from "../platform/dom.js";
import { mayBeOver } from "../record/alarms.js";
import { excerpt, visible } from "../text/characters.js";
import { duration } from "../text/times.js";
import { joinNames } from "./origins.js";
import { labelRow } from "./urgent-bar.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Alarm } from "../record/alarms.js" */
/** @import { Origins } from "./origins.js" */

/** @typedef {{computer: Computer, alarm: Alarm}} Rung */

/** @type {(rung: Rung, now: number) => string} */
function silenceWords({ computer, alarm }, now) {
  const time = duration(now - alarm.heard);
  return mayBeOver(alarm, computer.state, now) ? `May be over; began ${time} ago` : `For ${time}`;
}

/**
 * @param {Rung} rung
 * @param {string} origin The name of its computer, or "".
 * @param {(rung: Rung) => void} show
 */
function alarmRow(rung, origin, show) {
  const { computer, alarm } = rung;
  const namesComputer = ` ${alarm.title} `.toLowerCase().includes(` ${origin} `.toLowerCase());
  const from = namesComputer ? "" : origin;
  const lines = h("span", { className: "lines" },
    h("span", { className: "title clamped" }, plainText(excerpt(alarm.title))),
    h("span", { className: "note clamped" }, h("b", { className: "silence" }), Boolean(from) && " · ", ...joinNames([from]),
      Boolean(alarm.text) && " · ", plainText(excerpt(alarm.text))));
  const dismiss = h("button", { type: "button", className: "symbol dismiss", ariaLabel: `Dismiss ${visible(alarm.title)}` }, icon("no"));
  dismiss.onclick = () => computer.edits.dismissAlarm(alarm.name);
  const row = h("li", { className: "alarm" }, h("button", { type: "button", className: "entry", onclick: () => show(rung) }, lines), dismiss);
  labelRow(row, computer, `note:${alarm.noteId}`);
  return row;
}

/**
 * @param {Computer[]} computers
 * @param {Origins} origins
 * @param {(rung: Rung) => void} show
 */
export function drawAlarms(computers, origins, show) {
  const all = computers.flatMap((computer) => (computer.state.alarms ?? []).map((alarm) => ({ computer, alarm })));
  all.sort((a, b) => b.alarm.heard - a.alarm.heard);
  follow($("alarms"), all, ({ computer, alarm }) => [computer.agent, alarm.noteId, origins.namesOf(computer)].join(" "),
    (rung) => alarmRow(rung, origins.namesOf(rung.computer)[0], show),
    (row, rung) => setText(part(row, ".silence"), silenceWords(rung, Date.now())));
}
