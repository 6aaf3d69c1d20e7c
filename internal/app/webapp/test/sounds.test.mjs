// Which notices sound, and which notifications have ended. sound-scenarios.mjs has the same in the real worker.

import assert from "node:assert/strict";
import { test } from "node:test";
import { entryNotice, noticeFor, requestNotice, requestTag } from "../page/app/notifications/content.js";
import { Endings, boundedRequests, hasEnded } from "../page/app/notifications/endings.js";
import { slotFragment, slotOf } from "../page/app/notifications/slot.js";
import { SoundLog } from "../page/app/notifications/sound-log.js";
import { Tray } from "../page/app/notifications/tray.js";
import { listed, request } from "./fake-computer.mjs";
import { replaceGlobals } from "./fakes.mjs";

/** Returns a function that tells whether a notice sounds. Each call is a new worker. */
function listener(t) {
  const stored = new Map();
  const cache = { put: async (address, response) => void stored.set(address, await response.text()) };
  const match = async (address) => (stored.has(address) ? new Response(stored.get(address)) : undefined);
  replaceGlobals(t, { caches: { open: async () => cache, match } });
  return async (pending) => {
    const notice = await pending;
    const log = new SoundLog();
    const { silent } = await log.withoutRepeat(notice);
    await log.add(notice.sounds);
    await log.saved();
    return !silent;
  };
}

/** A tray, and the options of the notifications on its screen by their tags. */
function fakeTray() {
  const shown = new Map();
  const tray = new Tray({
    getNotifications: async () => [...shown.values()],
    showNotification: async (_, options) => void shown.set(options.tag, { ...options, close: () => shown.delete(options.tag) }),
  }, {}, "Firefox");
  return { tray, shown };
}

test("a reminder sounds again and its copy does not, whether or not the page has stored it", async (t) => {
  const s = await listed(t);
  const sounds = listener(t);
  const asked = { requests: [request("Deploy?", { remind: true }).inline] };
  const note = { body: "Wake up", note_id: "a", remind: true };
  for (const isStored of [false, true, false]) {
    for (const [kind, body] of [["inbox_new", asked], ["notification", note]]) {
      const sealed = s.seal(kind, body);
      if (isStored) await s.deliver(sealed);
      assert.deepEqual([await sounds(s.noticeOf(sealed)), await sounds(s.noticeOf(sealed))], [true, false], `${kind}, stored: ${isStored}`);
    }
    await s.pass(10);
  }
});

test("an alarm sounds with each repeat until the page has it, and once if only the page had it", async (t) => {
  const s = await listed(t);
  const sounds = listener(t);
  const alarm = (id) => s.sealAlarm({ v: 1, kind: "alarm", id, ts: Date.now(), within_ms: 1, title: `Silent: ${id}`, remind: true });
  const [first, second] = [alarm("a"), alarm("b")];
  const heard = [];
  for (const sealed of [first, first, first, second, second]) {
    if (heard.length >= 2) await s.deliver(sealed);
    heard.push(await sounds(s.noticeOf(sealed)));
    await s.pass(6);
  }
  assert.deepEqual(heard, [true, true, false, true, false]);
});

test("an alarm repeats after the clock was set back", async (t) => {
  const s = await listed(t);
  const sounds = listener(t);
  const start = Date.now();
  const { nonce, ciphertext } = s.sealAlarm({ v: 1, kind: "alarm", id: "a", ts: start, within_ms: 1, title: "Silent: a", remind: true });
  const push = { ns: "ab", n: Buffer.from(nonce).toString("hex"), c: Buffer.from(ciphertext).toString("base64") };
  const heard = [];
  for (const seconds of [3600, 60, 61, 120]) {
    Date.now.mock.mockImplementation(() => start + seconds * 1000);
    heard.push(await sounds(noticeFor(push, [s.record], Date.now())));
  }
  assert.deepEqual(heard, [true, true, false, true]);
});

test("Skald's list sounds once, and not after the page has announced its request", async (t) => {
  const s = await listed(t);
  const sounds = listener(t);
  const list = (...ids) => s.seal("inbox_update", { approvals: ids.map((id) => ({ request_id: id, summary: id, created_at: 1 })) });
  const first = list("a");
  assert.deepEqual([await sounds(s.noticeOf(first)), await sounds(s.noticeOf(first))], [true, false]);
  await s.pass(6);
  const second = list("a", "b");
  await s.deliver(second);
  const announced = [];
  for (const open of s.open()) announced.push(await sounds(requestNotice(s.record, open, Infinity)));
  assert.deepEqual([announced, await sounds(s.noticeOf(second))], [[false, true], false]);
});

test("a new pairing sounds, although a published agent counts from 1 again", async (t) => {
  const sounds = listener(t);
  for (const skew of [60000, 0]) {
    await t.test(`sent ${skew} ms ago`, async (t) => {
      const s = await listed(t, { skew });
      const [note, other] = [s.seal("notification", { body: "Done" }), s.seal("needs_unlock", {})];
      assert.deepEqual([await sounds(s.noticeOf(note)), await sounds(s.noticeOf(other)), await sounds(s.noticeOf(other))], [true, true, false]);
      await s.deliver(note);
      assert.equal(await sounds(entryNotice(s.record, s.record.log[0])), false, "the page knows it as the one that was pushed");
    });
  }
});

test("a batch sounds for a new notification, although the one that it shows is a copy", async (t) => {
  const s = await listed(t);
  const { tray, shown } = fakeTray();
  const urgent = { body: "Smoke", priority: "high", note_id: "a" };
  const first = s.seal("notification", urgent);
  await tray.show(await s.noticeOf(first));
  await s.deliver(first);
  const batch = await s.notice("notifications", { notes: [urgent, { body: "Done", note_id: "b" }] });
  const heard = [];
  for (const notice of [batch, batch]) {
    await tray.show(notice);
    heard.push(!shown.get(notice.tag).silent);
  }
  assert.deepEqual(heard, [true, false]);
});

test("without its log the worker still sounds, and remembers while it runs", async (t) => {
  replaceGlobals(t, { caches: { open: () => Promise.reject(new Error()), match: () => Promise.reject(new Error()) } });
  const log = new SoundLog();
  const notice = { sounds: [["a", 0]] };
  assert.equal((await log.withoutRepeat(notice)).silent, undefined);
  await log.add(notice.sounds);
  await log.saved();
  assert.equal((await log.withoutRepeat(notice)).silent, true);
});

test("a notification ends with the last of its requests, named or not", async (t) => {
  const s = await listed(t);
  const [unnamed, older, newest, later] = [1, 2, 3, 4].map((at) => request(`${at}?`, { created_at: at }));
  const notice = await s.notice("inbox_new", { requests: [older.inline, newest.inline], more: 1 });
  const slot = slotOf({ tag: notice.tag, data: null, navigate: slotFragment({ ...notice, target: notice.tag, ids: [], shownAt: Date.now() }) });
  const endings = new Endings();
  let report = endings.update([s.computer]);
  const ended = [hasEnded(slot, report)];
  for (const open of [[unnamed, older, newest], [unnamed, older], [unnamed, later], [later]]) {
    await s.send("inbox_state", { open: open.map(({ item }) => item) });
    report = endings.update([s.computer]) ?? report;
    ended.push(hasEnded(slot, report));
  }
  assert.deepEqual(ended, [false, false, false, false, true]);
  assert.equal(endings.update([s.computer]), undefined, "nothing is reported twice");
  assert.equal(hasEnded(slotOf({ tag: notice.tag, data: { count: 1 } }), report), false, "that of an earlier release stays");
});

test("a request that the page has never known has ended only if a later connection does not list it", async (t) => {
  const s = await listed(t);
  const endings = new Endings();
  const report = endings.update([s.computer]);
  await s.pass(1);
  const slot = { requests: [requestTag(s.record, "pushed")], shownAt: Date.now() };
  assert.equal(hasEnded(slot, report), false);
  await s.pass(1);
  await s.connect();
  assert.equal(endings.update([s.computer]), undefined);
  await s.pass(10);
  assert.equal(endings.update([s.computer]), undefined, "the list is slow");
  await s.send("inbox_update", {});
  assert.equal(endings.update([s.computer]), undefined, "a stored list may be older than the push");
  await s.send("inbox_state", { open: [] });
  assert.equal(hasEnded(slot, endings.update([s.computer])), true);
});

test("a request of Skald's list has not ended when the computer lists it as a card", async (t) => {
  const s = await listed(t);
  const { item } = request("Deploy?");
  const list = s.seal("inbox_update", { approvals: [{ request_id: item.id, summary: "Deploy?", created_at: 1 }] });
  const slot = { ...await s.noticeOf(list), shownAt: Date.now() };
  await s.deliver(list);
  const endings = new Endings();
  endings.update([s.computer]);
  const ended = [];
  for (const open of [[item], []]) {
    await s.send("inbox_state", { open });
    ended.push(hasEnded(slot, endings.update([s.computer])));
  }
  assert.deepEqual(ended, [false, true]);
});

test('"More requests" closes with the last of those in it', async () => {
  const { tray, shown } = fakeTray();
  const state = { name: "laptop", namespace: "ab" };
  const keys = Array.from({ length: 20 }, (_, i) => String(i));
  for (const key of keys) await tray.show(requestNotice(state, { key, title: key, source: "", created: 1 }, Infinity));
  const leftAfter = async (ended) => {
    await tray.close((slot) => hasEnded(slot, { open: [], ended: ended.map((key) => requestTag(state, key)), listedAt: {} }));
    return [...shown.keys()];
  };
  assert.deepEqual(await leftAfter(keys.filter((key) => key !== "0" && key !== "18")), ["request:ab:0", "more:request"]);
  assert.deepEqual(await leftAfter(keys.slice(1)), ["request:ab:0"]);
});

test("a list of very many requests is bounded, and does not end before them", () => {
  const tags = Array.from({ length: 1000 }, (_, i) => `request:ab:${i}`);
  const requests = boundedRequests(tags);
  const withOpen = (open) => hasEnded({ requests }, { open, ended: tags.slice(0, -1), listedAt: {} });
  assert.deepEqual([requests.length, withOpen([{ tag: tags.at(-1), created: 1 }]), withOpen([])], [201, false, true]);
});
