// The phone's side of an alarm in Node, against a relay that may repeat or change it.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { mayBeOver } from "../page/app/record/alarms.js";
import { duration } from "../page/app/text/times.js";
import { listed } from "./fake-computer.mjs";

const DAY = 86400e3;

const alarm = (more) => ({ v: 1, kind: "alarm", id: randomUUID(), ts: Date.now() - 31 * DAY, within_ms: 30 * DAY, title: "Silent: nas", body: "Is it on?", ...more });

test("an alarm rings whatever its age, says when the computer was heard, and moves no counter", async (t) => {
  const s = await listed(t, { record: { muted: [""] } });
  await s.send("notification", { body: "A later message" });
  const { seen } = s.record;
  const sealed = s.sealAlarm(alarm());
  const heard = new Date(Date.now() - 31 * DAY).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  const notice = await s.noticeOf(sealed);
  assert.deepEqual([notice.title, notice.body, notice.rank, notice.silent], ["Silent: nas", `laptop: Is it on?\nLast heard ${heard}.`, "urgent", undefined]);
  await s.deliver(sealed);
  const entry = s.record.log.at(-1);
  assert.deepEqual([entry.title, entry.text, entry.priority, entry.unread], ["Silent: nas", `Is it on?\nLast heard ${heard}.`, "high", true]);
  assert.deepEqual([s.record.seen, s.warnings, s.computer.lost], [seen, [], 0]);
});

test("a repeated alarm is not shown again, also after the history was cleared", async (t) => {
  const s = await listed(t);
  const sealed = s.sealAlarm(alarm());
  await s.deliver(sealed);
  await s.deliver(sealed);
  assert.equal(s.record.log.length, 1);
  await s.computer.edits.dismissAlarm("nas");
  await s.computer.edits.clearHistory();
  await s.deliver(sealed);
  assert.deepEqual(s.record.log, []);
  assert.equal((await s.noticeOf(sealed)).silent, true);
});

test("Clear keeps the notification to which an alarm's row leads", async (t) => {
  const s = await listed(t);
  await s.deliver(s.sealAlarm(alarm()));
  await s.send("notification", { body: "A routine one" });
  await s.computer.edits.clearHistory();
  assert.deepEqual(s.record.log.map(({ tag, unread }) => [tag, unread]), [[`note:${s.record.alarms[0].noteId}`, false]]);
});

test("an alarm with repeats rings with each push until the app has it, and is stored once", async (t) => {
  const s = await listed(t);
  assert.equal((await s.noticeOf(s.sealAlarm(alarm()))).isReminder, false);
  const sealed = s.sealAlarm(alarm({ remind: true }));
  const { isReminder, silent } = await s.noticeOf(sealed);
  assert.deepEqual([isReminder, silent], [true, undefined]);
  await s.deliver(sealed);
  await s.deliver(sealed);
  assert.deepEqual([s.record.log.length, s.record.alarms.length], [1, 1]);
  assert.equal((await s.noticeOf(sealed)).isReminder, false);
  await s.computer.edits.markNoticed(s.record.log);
  assert.equal((await s.noticeOf(sealed)).silent, true);
});

test("the key of alarms opens nothing else, and no other key opens an alarm", async (t) => {
  const s = await listed(t);
  const ordinary = s.seal("alarm", alarm());
  ordinary.nonce[0] = 0xa1;
  for (const sealed of [ordinary, s.sealAlarm(alarm({ kind: "notification" })), s.sealAlarm(alarm({ id: undefined }))]) {
    await assert.rejects(s.noticeOf(sealed));
    await s.deliver(sealed);
  }
  assert.deepEqual([s.record.log, s.warnings.length], [[], 3]);
});

test("a will and its end leave no entry and no warning, but their pushes say what has happened", async (t) => {
  const s = await listed(t);
  const will = s.sealAlarm({ v: 1, kind: "will", id: randomUUID(), ts: Date.now() - 400 * DAY, title: "For another app" });
  const end = s.seal("will_end", { id: randomUUID(), offline_since: Date.now() - DAY });
  const notices = [await s.noticeOf(will), await s.noticeOf(end)];
  assert.deepEqual(notices.map(({ title, body, tag, silent }) => [title, body, tag, silent]), [
    ["laptop", "The computer has lost its connection to the relay.", "will:ab", undefined],
    ["laptop", "The computer is connected to the relay again.", "will:ab", undefined],
  ]);
  await s.deliver(will);
  await s.deliver(end);
  assert.deepEqual([s.record.log, s.record.alarms, s.warnings, s.computer.lost], [[], undefined, [], 0]);
  assert.equal((await s.noticeOf(end)).silent, true);
});

const rows = (s) => (s.record.alarms ?? []).map(({ name }) => name);
const unread = (s) => s.record.log.filter((entry) => entry.unread).map(({ title }) => title);
const end = (name, how) => ({ title: `${how}: ${name}`, body: "", note_id: randomUUID(), alarm: name, alarm_end: how });

test("an alarm keeps one row until it is back, whatever is read or cleared", async (t) => {
  const s = await listed(t);
  const first = s.sealAlarm(alarm({ alarm: "nas" }));
  await s.deliver(first);
  assert.equal(duration(Date.now() - s.record.alarms[0].heard), "31 days");
  await s.computer.edits.markRead(s.record.log);
  await s.computer.edits.clearHistory();
  await s.send("notification", { title: "Back: nas", body: "A caller has chosen this title.", note_id: "ABCDEFGHIJKLMNOP" });
  assert.deepEqual(rows(s), ["nas"]);
  await s.computer.edits.clearHistory();
  await s.deliver(s.sealAlarm(alarm({ alarm: "nas" })));
  await s.deliver(s.sealAlarm(alarm({ alarm: "router", title: "Silent: the router" })));
  assert.deepEqual(rows(s), ["nas", "router"]);

  const back = end("nas", "back");
  assert.equal((await s.notice("notification", back, 100)).tag, (await s.noticeOf(s.sealAlarm(alarm({ alarm: "nas" })))).tag);
  await s.send("notification", back);
  await s.deliver(first);
  assert.deepEqual([rows(s), unread(s), s.record.log.length], [["router"], ["Silent: the router", "back: nas"], 4]);
  await s.deliver(s.sealAlarm(alarm({ alarm: "nas" })));
  await s.send("notification", back);
  assert.deepEqual(rows(s), ["router", "nas"], "a copy does not end the next silence");
});

test("the alarm of a computer of v0.4.0 gets a row, and comes back", async (t) => {
  const s = await listed(t);
  await s.deliver(s.sealAlarm(alarm()));
  assert.deepEqual(rows(s), ["nas"]);
  await s.send("notification", { title: "Back: nas", body: "It was silent for 20m.", note_id: "0123456789abcdef01234567" });
  assert.deepEqual([rows(s), unread(s)], [[], ["Back: nas"]]);
});

test("a dismissal or a cancellation removes the row, and a phone that has not rung lists no cancellation", async (t) => {
  const s = await listed(t);
  for (const name of ["one", "two"]) await s.deliver(s.sealAlarm(alarm({ alarm: name })));
  await s.computer.edits.dismissAlarm("one");
  const notes = [end("two", "cancelled"), end("elsewhere", "cancelled")].map((note, i) => ({ ...note, series: "a", number: i + 1 }));
  await s.send("notifications", { notes });
  assert.deepEqual([rows(s), unread(s), s.record.log.slice(2).map(({ title }) => title), s.computer.lost], [[], [], ["cancelled: two"], 0]);
});

const doubted = (s) => s.record.alarms.filter((each) => mayBeOver(each, s.record, Date.now())).map(({ name }) => name);

/** Moves the phone's clock without running the page, as while the app is closed. */
function stayClosed(t, time) {
  const now = Date.now;
  t.mock.method(Date, "now", () => now() + time);
}

test("an alarm stays current while the app connects each week, although its computer is offline", async (t) => {
  const s = await listed(t);
  await s.deliver(s.sealAlarm(alarm()));
  s.online = false;
  await s.computer.sleep();
  await s.connect();
  await s.pass(1);
  assert.equal(s.computer.status, "alone");
  for (let week = 0; week < 5; week++) {
    stayClosed(t, 6 * DAY);
    await s.pass(1);
    assert.deepEqual(doubted(s), [], `in week ${week}`);
  }
});

test("after a week without a connection an alarm may be over, until it rings again", async (t) => {
  const s = await listed(t);
  await s.deliver(s.sealAlarm(alarm()));
  stayClosed(t, 7 * DAY + 1);
  assert.deepEqual(doubted(s), ["nas"]);
  await s.pass(1);
  assert.deepEqual(doubted(s), ["nas"], "a connection does not bring back an end that has expired");
  await s.deliver(s.sealAlarm(alarm()));
  assert.deepEqual(doubted(s), []);
});

test("an alarm may be over once a later notification is lost, also after the loss is dismissed", async (t) => {
  const s = await listed(t);
  const numbered = (number) => s.send("notification", { body: "Done", note_id: randomUUID(), series: "a", number });
  await numbered(3);
  await s.deliver(s.sealAlarm(alarm()));
  await s.computer.edits.dismissLosses();
  await numbered(4);
  assert.deepEqual(doubted(s), [], "the earlier losses cannot have been its end");
  await numbered(6);
  await s.computer.edits.dismissLosses();
  assert.deepEqual(doubted(s), ["nas"]);
});

test("an alarm may be over if a relay with a longer message-ttl delivers its end too late to be read", async (t) => {
  const s = await listed(t);
  await s.deliver(s.sealAlarm(alarm({ alarm: "nas" })));
  await s.deliver(s.seal("notification", { ...end("nas", "back"), ts: Date.now() - 8 * DAY }));
  assert.deepEqual(doubted(s), ["nas"]);
});
