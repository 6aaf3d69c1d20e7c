// Whether the app doubts an alarm when the count of lost notifications falls, or its record cannot be written.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { mayBeOver } from "../page/app/record/alarms.js";
import { listed } from "./fake-computer.mjs";

const DAY = 86400e3;

const ring = (s) => s.deliver(s.sealAlarm({ v: 1, kind: "alarm", id: randomUUID(), ts: Date.now() - DAY, within_ms: DAY, alarm: "nas" }));
const notify = (s, number) => s.send("notification", { body: "Done", note_id: randomUUID(), series: "a", number });
const isDoubted = (s) => mayBeOver(s.record.alarms[0], s.record, Date.now());

test("an alarm is current again when a notification that was overtaken arrives", async (t) => {
  const s = await listed(t);
  await ring(s);
  await notify(s, 2);
  await s.pass(1);
  assert.equal(isDoubted(s), true);
  await notify(s, 1);
  assert.equal(isDoubted(s), false);
});

for (const edit of ["dismissLosses", "clearHistory"]) {
  test(`${edit} keeps a doubt`, async (t) => {
    const s = await listed(t);
    await ring(s);
    await notify(s, 2);
    await s.computer.edits[edit]();
    await s.pass(1);
    assert.equal(isDoubted(s), true);
  });

  test(`a new loss counts after ${edit} in an app that was offline`, async (t) => {
    const s = await listed(t);
    await notify(s, 3);
    await ring(s);
    await s.computer.sleep();
    await s.computer.edits[edit]();
    assert.equal(isDoubted(s), false);
    await s.connect();
    await notify(s, 5);
    assert.equal(isDoubted(s), true);
  });
}

test("an app that stays open keeps its alarm current after a write has failed", async (t) => {
  const s = await listed(t);
  await ring(s);
  const { now } = Date;
  let days = 1;
  t.mock.method(Date, "now", () => now() + days * DAY);
  const save = t.mock.method(s.vault, "save", () => Promise.reject(new Error("The disk is full.")));
  await s.pass(5);
  const attempts = save.mock.calls.filter(({ arguments: [{ alarms }] }) => alarms[0].current !== s.record.alarms[0].current);
  assert.equal(attempts.length, 1, "it does not try again at each redraw");
  save.mock.restore();
  for (days of [5, 10]) await s.pass(1);
  assert.equal(isDoubted(s), false);
});
