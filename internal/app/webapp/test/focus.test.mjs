// What a visible window announces while another one has the focus.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Attention } from "../page/app/notifications/attention.js";
import { listed, request } from "./fake-computer.mjs";
import { replaceGlobals } from "./fakes.mjs";

/** Opens the app without the focus. `announced` updates it, and returns what it has announced since the last call. */
async function openOn(t, userAgent) {
  replaceGlobals(t, { navigator: { userAgent }, document: Object.assign(new EventTarget(), { hasFocus: () => false }) });
  const s = await listed(t, { record: { muted: ["cron"] } });
  const notices = [];
  const attention = new Attention({ announce: ({ body, silent }) => notices.push(silent ? `${body} (silent)` : body), closeEnded() {} });
  attention.opened();
  const announced = () => {
    attention.update([s.computer]);
    return notices.splice(0);
  };
  return { s, announced };
}

test("on a desktop, only what arrives without the focus rings, and only once", async (t) => {
  const { s, announced } = await openOn(t, "Linux");
  await s.pass(4);
  document.hasFocus = () => true;
  await s.send("notification", { body: "Before" });
  assert.deepEqual(announced(), []);
  document.hasFocus = () => false;
  assert.deepEqual(announced(), []);

  await s.send("notifications", { notes: [{ body: "Urgent", priority: "high" }, { body: "Low", priority: "low" }, { body: "Muted", source: "cron" }] });
  await s.send("inbox_new", { requests: [request("Deploy?").inline] });
  assert.deepEqual(announced(), ["Deploy?", "Urgent", "Low (silent)"]);
  await s.deliver(s.sealAlarm({ v: 1, kind: "alarm", id: "a", ts: Date.now(), within_ms: 1, title: "Silent: nas" }));
  assert.match(announced().join(), /^laptop: Last heard/);
  await s.pass(5);
  assert.deepEqual([announced(), s.computer.status], [[], "online"]);
  document.hidden = true;
  assert.deepEqual(announced(), ["Before"]);
});

test("a window that is uncovered without the focus rings for news, but not for its backlog", async (t) => {
  const { s, announced } = await openOn(t, "Linux");
  await s.pass(1);
  await s.send("notification", { body: "Pushed", priority: "high", created_at: Date.now() - 60000 });
  await s.send("inbox_new", { requests: [request("Pushed?").inline] });
  await s.send("notification", { body: "New" });
  assert.deepEqual(announced(), ["New"]);
});

for (const phone of ["Android", "iPhone"]) {
  test(`a visible app on an ${phone} does not ring without the focus`, async (t) => {
    const { s, announced } = await openOn(t, phone);
    await s.send("notification", { body: "Urgent", priority: "high" });
    assert.deepEqual(announced(), []);
  });
}
