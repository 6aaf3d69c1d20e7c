// The turns in which many computers connect.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Turns } from "../page/app/computer/connection-limit.js";

test("30 computers stay within the relay's limit however often the app opens, and each gets its turn", (t) => {
  let now = 1.8e12;
  t.mock.method(Date, "now", () => now);
  const stored = new Map();
  globalThis.localStorage = { getItem: (key) => stored.get(key), setItem: (key, value) => stored.set(key, value) };
  const computers = Array.from({ length: 30 }, (_, i) => ({ agent: String(i).padEnd(64, "x") }));
  const connected = [];
  for (let start = 0; start < 12; start++, now += 10000) {
    const turns = Object.assign(new Turns(), { computers: computers.length });
    assert.equal(turns.take("tapped", true), 0);
    connected.push({ at: now });
    for (const { agent } of turns.inOrder(computers)) {
      const delay = turns.take(agent, false);
      assert.ok(delay <= 60000);
      if (delay === 0) connected.push({ at: now, agent });
    }
    assert.ok(connected.filter(({ at }) => now - at < 60000).length < 30);
  }
  assert.ok(computers.every(({ agent }) => connected.some((each) => each.agent === agent)));
});

test("a few computers never wait", () => {
  const turns = Object.assign(new Turns(), { computers: 4 });
  for (let i = 0; i < 100; i++) assert.equal(turns.take("laptop", false), 0);
});
