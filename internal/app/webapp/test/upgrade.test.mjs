// When a page looks for a new release, and when it switches to it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { AppCache } from "../page/app/platform/cache.js";
import { APP_URL } from "../page/app/platform/store.js";
import { Upgrade } from "../page/app/platform/upgrade.js";
import { replaceGlobals } from "./fakes.mjs";

async function runningPage(t, { view = "home", isOutdated = false } = {}) {
  let now = 1.8e12;
  t.mock.method(Date, "now", () => now);
  const page = { looks: 0, reloads: 0, isOutdated };
  const stored = new Map();
  const active = {
    postMessage({ refresh }, [port]) {
      page.looks += Number(refresh);
      queueMicrotask(() => port.onmessage({ data: page.isOutdated }));
    },
  };
  replaceGlobals(t, {
    navigator: { serviceWorker: { controller: active, getRegistration: async () => ({ active }) } },
    document: { querySelector: () => null, body: { dataset: { view } } },
    location: { reload: () => page.reloads++ },
    sessionStorage: { getItem: (name) => stored.get(name) ?? null, setItem: (name, value) => stored.set(name, value) },
    addEventListener: (_, listener) => (page.touch = listener),
    MessageChannel: class {
      port1 = { close() {} };
      port2 = this.port1;
    },
  });
  const upgrade = new Upgrade();
  await upgrade.start();
  const after = async (seconds, canReload = true) => {
    now += seconds * 1000;
    upgrade.advance(canReload);
    await turn();
  };
  return Object.assign(page, { upgrade, after });
}

for (const [view, isOutdated, reloads] of [["starting", true, 1], ["home", true, 1], ["request", true, 0], ["request", "login", 1]]) {
  test(`a page that starts on ${view} reloads ${reloads ? "at once" : "later"} for a ${isOutdated === true ? "release" : "login"}`, async (t) => {
    const page = await runningPage(t, { view, isOutdated });
    await page.after(60, false);
    assert.equal(page.reloads, reloads);
    await page.after(1);
    assert.equal(page.reloads, 1);
  });
}

test("the page looks at most once an hour, and switches when it is free and untouched", async (t) => {
  const page = await runningPage(t);
  for (let minutes = 0; minutes < 150; minutes += 10) await page.after(600);
  assert.deepEqual([page.looks, page.reloads], [2, 0]);
  page.isOutdated = true;
  await page.after(86400);
  await page.after(60, false);
  page.touch();
  await page.after(2);
  assert.deepEqual([page.looks, page.reloads], [3, 0]);
  await page.after(1);
  assert.equal(page.reloads, 1);
});

test("a computer that needs more makes it look at once, but not with each list", async (t) => {
  const page = await runningPage(t);
  for (let seconds = 0; seconds < 90; seconds += 5) {
    page.upgrade.urge();
    await page.after(5);
  }
  assert.equal(page.looks, 2);
});

test("the worker fetches four files of a release at a time, and stores the page last", async (t) => {
  const files = Array.from({ length: 9 }, (_, i) => `${APP_URL}${i}.js`);
  const html = files.map((url) => `<meta name="boot" content="${url.slice(APP_URL.length)}">`).join("");
  const stored = [];
  const running = { now: 0, most: 0 };
  replaceGlobals(t, {
    caches: { match: async () => undefined, open: async () => ({ put: async (url) => stored.push(url), keys: async () => [] }) },
    async fetch() {
      running.most = Math.max(running.most, ++running.now);
      await turn();
      running.now--;
      return new Response("");
    },
  });
  await new AppCache().refresh(Promise.resolve(new Response(html)));
  assert.deepEqual([running.most, stored], [4, [...files, APP_URL]]);
});
