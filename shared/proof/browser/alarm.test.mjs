// The phone's side of an alarm in Node, against a relay that may repeat or change it.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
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
  assert.deepEqual([notice.body, notice.rank, notice.silent], [`Silent: nas\nIs it on?\nLast heard ${heard}.`, "urgent", undefined]);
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
  await s.computer.clearHistory();
  await s.deliver(sealed);
  assert.deepEqual(s.record.log, []);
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
