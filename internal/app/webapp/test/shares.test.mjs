// In the history, a source that loops gives way to the others.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { MAX_PICTURE_CHARACTERS } from "../page/app/record/pictures.js";
import { MAX_CHARACTERS, MAX_MISSED, MAX_NOTIFICATIONS, bounded } from "../page/app/record/retention.js";
import { sourceOf } from "../page/app/record/shares.js";
import { listed, request } from "./fake-computer.mjs";

const many = (count, more) => Array.from({ length: count }, (_, i) => ({ text: `${i}`, unread: true, ...more(i) }));
const loop = (count, more) => many(count, (i) => ({ source: "run", title: `Failed: sync ${i}`, priority: "high", ...more }));
const countOf = (log, name) => log.filter(({ source }) => source === name).length;

const OTHERS = [
  { text: "read", source: "door", unread: false },
  { text: "low", source: "ups", unread: true, priority: "low" },
  { text: "another job", source: "run", title: "Failed: backup", unread: true },
];

test("a source is what it is on the computer", () => {
  const cases = JSON.parse(readFileSync(new URL("../../inbox/testdata/sources.json", import.meta.url), "utf8"));
  assert.ok(cases.length > 0);
  for (const { a, b, same } of cases) assert.equal(sourceOf(a) === sourceOf(b), same, JSON.stringify([a, b]));
});

for (const [limit, flood, lost] of [
  ["count", loop(MAX_NOTIFICATIONS), 3],
  ["size", loop(100, { rest: "x".repeat(MAX_CHARACTERS / 50) }), 51],
]) {
  test(`at the limit by ${limit}, an urgent loop loses its oldest, and no other source loses any`, () => {
    assert.deepEqual(bounded({}, [...OTHERS, ...flood]), { log: [...OTHERS, ...flood.slice(lost)], dropped: lost });
  });
}

test("a loop's pictures give way to those of other sources", () => {
  const picture = { data: "A".repeat(MAX_PICTURE_CHARACTERS / 100) };
  const { log, dropped } = bounded({}, [...OTHERS, ...loop(100)].map((entry) => ({ ...entry, picture })));
  assert.deepEqual([log.filter((entry) => !entry.picture).map(({ text }) => text), dropped], [["0", "1", "2"], 0]);
});

test("a source loses its lowest priority first, and then its oldest", () => {
  const first = ["high", "", "low"].map((priority) => ({ text: `priority ${priority}`, source: "log", unread: true, priority }));
  const after = (count) => bounded({}, [...first, ...many(count, () => ({ source: "log" }))]).log.slice(0, 2).map(({ text }) => text);
  assert.deepEqual(after(MAX_NOTIFICATIONS - 2), ["priority high", "priority "]);
  assert.deepEqual(after(MAX_NOTIFICATIONS), ["priority high", "1"]);
});

test("of two sources beyond their shares, the one that holds the most gives way", () => {
  const { log } = bounded({}, [...many(300, () => ({ source: "busy" })), ...loop(MAX_NOTIFICATIONS)]);
  assert.deepEqual([countOf(log, "busy"), countOf(log, "run")], [300, 700]);
});

test("a burst is kept whole in a history that is full of what was read, and a loop gets half of it", () => {
  const read = many(MAX_NOTIFICATIONS, (i) => ({ source: `job ${i % 20}`, unread: false }));
  const burst = loop(300);
  assert.deepEqual(bounded({}, [...read, ...burst]), { log: [...read.slice(300), ...burst], dropped: 0 });
  assert.equal(countOf(bounded({}, [...read, ...loop(2000)]).log, "run"), MAX_NOTIFICATIONS / 2);
});

test("a request that is missed again and again pushes out no other missed request", async (t) => {
  const s = await listed(t);
  for (const title of ["Renew the domain?", ...many(MAX_MISSED, () => {}).map(({ text }) => `Retry ${text}?`)]) {
    await s.send("inbox_new", { requests: [request(title).inline] });
    await s.send("inbox_state", { open: [] });
  }
  assert.deepEqual([s.record.missed.length, ...s.record.missed.slice(0, 2).map(({ text }) => text)], [MAX_MISSED, "Renew the domain?", "Retry 1?"]);
});
