// How the app pairs with an introduced computer, without a browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Introductions } from "../page/app/introduction.js";

const HOST = { name: "web1", key: "11".repeat(32), exchange: "22".repeat(32), seed: "33".repeat(32) };

/**
 * Makes an app that has the token for HOST.
 * @param {object[]} others Its computers besides the introducer.
 * @param {number} failures How many attempts to pair fail.
 */
function introducedApp(others, failures) {
  const seen = { warning: "", name: "" };
  const screen = { draw() {}, warn: (words) => (seen.warning = words) };
  const introduction = { ref: "answer", hosts: [HOST], tokens: ["44".repeat(32)], openedAt: Date.now() };
  const introducer = { state: { introduction }, setIntroduction: () => true };
  let attempts = 0;
  class Computer {
    hurry() {}

    pair(_invitation, name) {
      attempts++;
      if (attempts <= failures) screen.warn("The pairing failed.");
      else seen.name = name;
      return attempts > failures;
    }
  }
  const page = { Computer, turns: { take: () => 0 }, uniqueName: (name) => name, isInUse: () => true, report() {} };
  return { seen, introductions: new Introductions({ computers: [introducer, ...others], screen }, page) };
}

test("a computer inherits the name of an ended pairing only if both keys match", async () => {
  for (const [exchange, name] of [[HOST.exchange, "my bank"], ["55".repeat(32), "web1"]]) {
    const ended = { agent: HOST.key, status: "out", state: { name: "my bank", exchange }, unpair: () => true };
    const { seen, introductions } = introducedApp([ended], 0);
    await introductions.advance();
    assert.equal(seen.name, name);
  }
});

test("the warning of a failed attempt is gone when the next one has worked", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const { seen, introductions } = introducedApp([], 1);
  await introductions.advance();
  assert.deepEqual(seen, { warning: "The pairing failed.", name: "" });
  now += 60000;
  await introductions.advance();
  assert.deepEqual(seen, { warning: "", name: "web1" });
});
