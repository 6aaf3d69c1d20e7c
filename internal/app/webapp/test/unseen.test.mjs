// Which of the system's notifications stay when the app opens, and what counts as news after it was hidden.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Absence } from "../page/app/notifications/absence.js";
import { slotFragment } from "../page/app/notifications/slot.js";
import { notificationsToKeep } from "../page/app/notifications/urgent.js";
import { listed, request } from "./fake-computer.mjs";

/** A notification as an iPhone lists it. */
const shownAs = ({ tag, id, count }) => ({ tag, data: null, navigate: slotFragment({ target: tag, ids: [id], count }) });
const keptTags = (s, shown, tapped) => notificationsToKeep(shown, [s.computer], ({ target }) => target === tapped).map(({ tag }) => tag);

test("an alarm's notification stays until the alarm has arrived and has been seen", async (t) => {
  const s = await listed(t);
  const sealed = s.sealAlarm({ v: 1, kind: "alarm", id: "a", ts: Date.now(), within_ms: 1, title: "Silent: nas" });
  const shown = [shownAs(await s.noticeOf(sealed)), { tag: "request:ab:1" }, { tag: "source:ab:cron" }];
  assert.deepEqual(keptTags(s, shown), ["alarm:ab:nas"]);
  await s.deliver(sealed);
  shown.push({ tag: "waiting" }); // a push that the worker could not read may have been the alarm's
  assert.deepEqual(keptTags(s, shown), ["alarm:ab:nas", "waiting"]);
  await s.computer.edits.markNoticed(s.record.log);
  assert.deepEqual(keptTags(s, shown), []);
});

test("the notification of a batch stays until all its urgent entries have been read", async (t) => {
  const s = await listed(t);
  const notes = ["a", "b"].map((id) => ({ body: id, note_id: id, priority: "high" }));
  const shown = [shownAs(await s.notice("notifications", { notes }))];
  await s.send("notifications", { notes });
  await s.computer.edits.markRead([s.record.log[1]]);
  assert.deepEqual(keptTags(s, shown), ["entry:ab:note:b"]);
  await s.computer.edits.markRead([s.record.log[0]]);
  assert.deepEqual(keptTags(s, shown), []);
});

test("without the relay, a notification stays unless the app has its message", async (t) => {
  const s = await listed(t);
  const [stored, missing] = ["stored", "missing"].map((id) => ({ body: id, source: id, note_id: id }));
  const shown = [shownAs(await s.notice("notification", stored)), shownAs(await s.notice("notification", missing)), { tag: "request:ab:1" }];
  await s.send("notification", stored);
  await s.connect();
  assert.deepEqual(keptTags(s, shown), ["source:ab:missing", "request:ab:1"]);
  await s.send("inbox_state", { open: [] });
  assert.deepEqual(keptTags(s, shown), [], "the app has caught up");
});

test('"More requests" waits only for the computers that it names', async (t) => {
  const s = await listed(t);
  const unreachable = { state: { namespace: "cd", log: [] }, status: "connecting", isUpToDate: false };
  const stays = (...requests) => notificationsToKeep([{ tag: "more:request", data: { requests } }], [s.computer, unreachable], () => false).length > 0;
  assert.deepEqual([stays("request:ab:1"), stays("request:ab:1", "request:cd:2"), stays()], [false, true, true]);
});

for (const priority of [undefined, "high"]) {
  test(`a tapped notification of ${priority ?? "normal"} priority stays until its message has arrived, and no longer`, async (t) => {
    const s = await listed(t);
    const note = { body: "Power is out", note_id: "a", priority };
    const shown = [shownAs(await s.notice("notification", note))];
    const [{ tag }] = shown;
    assert.deepEqual(keptTags(s, shown, tag), [tag]);
    await s.send("notification", note);
    assert.deepEqual(keptTags(s, shown, tag), []);
  });
}

test("a tap closes the notification of a computer that has been unpaired, also without the relay", () => {
  const unreachable = { state: { namespace: "cd", log: [] }, status: "connecting", isUpToDate: false };
  for (const computers of [[], [unreachable]]) {
    for (const tag of ["alarm:ab:backup", "entry:ab:note:a", "source:ab:cron", "computer:ab", "request:ab:1"]) {
      assert.deepEqual(notificationsToKeep([shownAs({ tag, id: "a" })], computers, () => true), [], tag);
    }
  }
  const ofAnyComputer = ["waiting", "more:routine", "more:urgent", "more:request"].map((tag) => shownAs({ tag, id: "a" }));
  assert.deepEqual(notificationsToKeep(ofAnyComputer, [unreachable], () => true), ofAnyComputer);
});

test("a notification that names no computer does not wait for an unfinished pairing", async (t) => {
  const s = await listed(t);
  const unfinished = { state: { namespace: "cd", log: [] }, status: "pending", isUpToDate: false };
  const shown = ["waiting", "removed", "lapsed", "more:routine", "more:request"].map((tag) => shownAs({ tag, id: "" }));
  for (const isTapped of [true, false]) assert.deepEqual(notificationsToKeep(shown, [s.computer, unfinished], () => isTapped), []);
});

test("after an absence only a new connection ends the check, and old or muted notifications are no news", async (t) => {
  const s = await listed(t, { record: { muted: ["cron"] } });
  const computers = [s.computer];
  const one = request("One");
  const own = `request:ab:${one.item.id}`;
  await s.send("notification", { body: "Old" });
  const absence = new Absence(computers);
  const state = () => {
    absence.update(computers);
    return { isChecking: absence.isChecking, hasNews: absence.hasNews(computers, own) };
  };
  await s.pass(60);
  assert.deepEqual(state(), { isChecking: true, hasNews: false });
  await s.connect();
  absence.reconnected();
  absence.rang(own);
  await s.send("notification", { body: "Muted", source: "cron" });
  assert.deepEqual(state(), { isChecking: true, hasNews: false });
  await s.send("inbox_state", { open: [one.item] });
  assert.deepEqual(state(), { isChecking: false, hasNews: false });
  await s.send("notification", { body: "Late" });
  assert.deepEqual([state().hasNews, absence.isOver], [true, false]);
  await s.pass(4);
  assert.equal(absence.isOver, true);
});
