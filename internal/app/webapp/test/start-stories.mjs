// How the app starts: without a network, after an upgrade, and in how many round trips. worker.mjs runs these.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { proxy } from "./app-proxy.mjs";
import { computer, startRelay, startRelayOf, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { binary, inApp, root, until } from "./rig.mjs";
import { notify, pairedWith } from "./worker-rig.mjs";

/** Runs in the page. */
const isCached = async () => Boolean(await caches.match(location.pathname));

/** With only loopback Chromium calls itself offline, unless it emulates a network that has some latency. */
const setOnline = (tab, isOnline) => tab.page.emulateNetworkConditions({ offline: !isOnline, latency: 1, download: -1, upload: -1 });

export async function offline(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab: first } = await pairedWith(t, phone, net, "laptop");
  await notify(laptop, "Kept on the phone");
  await first.shows("#sources", "Kept on the phone");
  await until(() => first.page.evaluate(isCached), Boolean);
  if (!phone.isFirefox) await (await first.page.createCDPSession()).send("Network.clearBrowserCache");
  await first.close();

  // A VPN that is off drops the packets, and a relay that is down refuses them.
  let tab;
  for (const mode of ["silent", "refusing"]) {
    await tab?.page.close(); // Firefox reports each failed connection as an error
    net.set(mode);
    tab = await phone.open(net.app);
    if (!phone.isFirefox) await setOnline(tab, true);
    await tab.shows("#unreachable", `The relay at ${net.host} cannot be reached. Check the network`);
    await tab.openHistory();
    await tab.shows("#activity", "Kept on the phone");
  }
  if (!phone.isFirefox) {
    await setOnline(tab, false);
    await tab.shows("#unreachable", "This phone has no network");
    await setOnline(tab, true);
  }
  net.set("up");
  await until(() => tab.texts("#unreachable"), (all) => all.join() === "");
  await tab.page.close();
}

/** A new AWS account may run only five functions at a time, and refuses a request for which none is free. */
export async function fiveAtOnce(t, { phone }) {
  const refused = [];
  let running = 0;
  const { host } = await proxy(t, await startRelay(t), undefined, async (path) => {
    if (running === 5) {
      refused.push(path);
      return false;
    }
    running++;
    await pause(1000); // a cold start
    running--;
    return true;
  });
  const tab = await phone.open(`https://${host}/relay/app/`);
  assert.deepEqual(refused, []);
  await tab.ready("#paste button");
  const { hasLogo, marksDiff } = await tab.page.evaluate(() => {
    const diff = document.body.appendChild(Object.assign(document.createElement("div"), { className: "diff" }));
    return { hasLogo: document.getElementById("logo").naturalWidth > 0, marksDiff: getComputedStyle(diff).getPropertyValue("--added") !== "" };
  });
  assert.deepEqual({ hasLogo, marksDiff }, { hasLogo: true, marksDiff: true });
  await until(() => tab.page.evaluate(isCached), Boolean);
  assert.deepEqual(refused, []);
  await tab.close();
}

/** Runs in the page. */
async function loadRecords({ Store }) {
  const store = await Store.open();
  return JSON.parse(JSON.stringify(await Promise.all((await store.all()).map(({ agent }) => store.vault(agent).load()))));
}

export const readRecords = (page) => inApp(page, loadRecords);

/** Runs in any page of the app's folder. Relays up to v0.18.0 serve single modules, and up to v0.5.0 this one is at the second address. */
function importOldStore() {
  const fromBundle = async () => {
    const [, address] = (await (await fetch("./")).text()).match(/<link rel="modulepreload" href="([^"]+)"/);
    const modules = await import(new URL(address, location.href));
    return Object.assign({}, ...Object.values(modules));
  };
  return import("./app/platform/store.js").catch(() => import("./app/store.js")).catch(fromBundle);
}

export const readOldRecords = async (page) => page.evaluate(loadRecords, await page.evaluateHandle(importOldStore));

/** An old app may write until it has closed, so a page that is not the app reads what it has left. */
export async function recordsAtRest(phone, app) {
  const reader = await phone.open(`${app}icon.svg`);
  const records = await readOldRecords(reader.page);
  await reader.close();
  return records;
}

/** Runs in the page. The app's connections fail until the test calls `connect`. */
export function holdConnections() {
  let isHeld = true;
  globalThis.WebSocket = new Proxy(WebSocket, { construct: (Real, [url]) => new Real(isHeld ? `${url}/nothing` : url) });
  globalThis.connect = () => {
    isHeld = false;
    dispatchEvent(new Event("online"));
  };
}

export const upgradeFrom = (release) => async (t, { phone, service }) => {
  const flags = ["--web-push-hosts", service.host, "--data-dir", mkdtempSync(`${work}/`)];
  const old = await startRelayOf(`${root}bin/old/${release}`, t, ...flags);
  const upstream = { host: old.host };
  const net = await network(t, upstream);
  const laptop = computer(t, net.url, "laptop");
  const pairing = await laptop.invite();
  await phone.permit(net.app, "granted");
  let tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  for (const [title, button, badge] of [["Said yes?", ".yes", "Approved"], ["Said no?", ".request .no", "Rejected"]]) {
    const ask = laptop.run("ask", title);
    await tab.shows(".request h2", title);
    await tab.press(button);
    await ask.status();
    await tab.shows(".badge", badge);
  }
  await notify(laptop, `Long: ${"word ".repeat(1000)}end`, "--priority", "high", "--url", "https://ci.example/7");
  const across = laptop.run("ask", "Across the upgrade?");
  await tab.shows(".request h2", "Across the upgrade?");
  await tab.close();
  const [before] = await recordsAtRest(phone, net.app);

  await old.kill();
  upstream.host = (await startRelay(t, ...flags)).host;
  tab = await phone.open(net.app, holdConnections);
  await tab.shows("#to-history", "");
  const [after] = await readRecords(tab.page);
  for (const member of ["seed", "agent", "exchange", "name", "namespace", "relay", "stream"]) assert.equal(after[member], before[member], member);
  // The computer may have added the outcome of an answer.
  assert.deepEqual(after.log, [0, 1, 2].map((i) => ({ ...after.log[i], ...before.log[i] })));
  assert.equal(before.log.length, 3);
  await tab.openHistory();
  for (const words of ["Said yes?", "Approved", "Said no?", "Rejected", "Long: word"]) await tab.shows("#activity", words);
  // The request stays on its screen when the computer lists it in the form that this app understands.
  await tab.openRequest("Across the upgrade?");
  await tab.page.evaluate(() => globalThis.connect());
  await until(() => readRecords(tab.page), ([{ announced }]) => announced?.length === 1);
  await tab.press(".yes");
  assert.equal(await across.status(), 0);
  await tab.close();
};

/** Runs in the page. It makes the cache hold another release than the relay serves. */
async function cacheOtherRelease() {
  const rename = (text) => text.replaceAll(/release-[0-9a-f]{24}/g, `release-${"0".repeat(24)}`);
  const cache = await caches.open("blindpost-app:/app/");
  for (const request of await cache.keys()) {
    const response = await cache.match(request);
    // Without the page's opener policy, Chromium would keep the reloaded page, and bring it back on Back.
    const copy = new Response(rename(await response.text()), { headers: response.headers });
    await cache.delete(request);
    await cache.put(rename(request.url), copy);
  }
}

/** Runs in the page. */
const hasCard = (title) => document.querySelector(".request .body")?.textContent.includes(title) === true;

export async function roundTrips(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const computers = {};
  let tab;
  for (const name of ["one", "two", "three"]) {
    await tab?.close();
    ({ laptop: computers[name], tab } = await pairedWith(t, phone, net, name));
  }
  const records = await readRecords(tab.page);
  await tab.close();
  // The store's order is the one in which the computers would otherwise connect.
  const { name } = records.at(-1);
  // With an empty HTTP cache the count varies by up to 8 kB, because some downloads that the card does not need may come before it.
  // internal/app/webapp/README.md has the figures. The limits leave no room for fetching boot.js or common.js twice.
  const starts = [
    { start: "warm", maxRounds: 5, maxBytes: 15e3 },
    { start: "cold", maxRounds: 11, maxBytes: 145e3, prepare: async () => void await caches.delete("blindpost-app:/app/") },
    { start: "after an upgrade", maxRounds: 5, maxBytes: 135e3, prepare: cacheOtherRelease },
  ];
  let serial = 0;

  async function measure({ prepare }) {
    const tab = await phone.open(`${net.app}icon.svg`);
    await until(() => tab.page.evaluate(async () => Boolean(await caches.match("./"))), Boolean);
    if (prepare) await tab.page.evaluate(prepare);
    await tab.page.goto("about:blank");
    net.set("up"); // the browser must not find an open connection
    const title = `Start ${++serial}?`;
    // This body does not fit into the announcement, and has to be fetched.
    const ask = computers[name].run("ask", title, "--detail", "x".repeat(3000));
    await phone.notified(net.app, `${name} asks: ${title}`);
    for (const other of Object.values(computers)) await other.run("status").status(); // each has its connection before the counting
    await pause(2500); // Chromium must not list a notification that it has only just shown
    const address = await (await phone.taps(net.app)).tap(title);
    // Opening the tab has scheduled an update check of the worker, which fills the HTTP cache. So that is emptied last.
    if (prepare) await (await tab.page.createCDPSession()).send("Network.clearBrowserCache");
    const open = () => void tab.page.goto(address).catch(() => {});
    const result = await net.count(open, () => Promise.race([tab.page.evaluate(hasCard, title).catch(() => false), pause(300, false)]));
    await until(() => tab.page.evaluate(hasCard, title).catch(() => false), Boolean);
    const hasReloaded = !await tab.page.evaluate(declinesUpdate).catch(() => false);
    ask.interrupt();
    await until(() => tab.page.evaluate(isCached).catch(() => false), Boolean);
    await tab.close();
    return { ...result, hasReloaded };
  }

  for (const each of starts) {
    let result;
    // A round that ends too early can only add to the count.
    for (let attempts = 0; attempts < 3; attempts++) {
      result = await measure(each);
      if (result.rounds <= each.maxRounds) break;
    }
    t.diagnostic(`${each.start}: ${result.rounds} round trips, ${Math.round(result.bytes / 1000)} kB`);
    assert.ok(result.rounds <= each.maxRounds && result.bytes <= each.maxBytes, `${each.start}: ${JSON.stringify(result)}`);
    assert.ok(!result.hasReloaded, `${each.start}: the page has reloaded under the card`);
  }
}

export async function cachedUpgrade(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  let { tab } = await pairedWith(t, phone, net, "laptop");
  await until(() => tab.page.evaluate(isCached), Boolean);
  await tab.page.evaluate(cacheOtherRelease);
  await tab.close();
  const releases = () => tab.page.evaluate(() => [...new Set(performance.getEntriesByType("resource").flatMap(({ name }) => name.match(/release-\w+/) ?? []))]);

  net.set("refusing");
  tab = await phone.open(net.app);
  await tab.shows("#unreachable", "cannot be reached");
  assert.deepEqual(await releases(), [`release-${"0".repeat(24)}`]);
  await tab.close();

  // The pairing link outlives the reload.
  net.set("up");
  const pairing = await computer(t, net.url, "desk").invite();
  tab = await phone.open(pairing.link);
  await until(() => releases().catch(() => []), (all) => all.length === 1 && !all[0].endsWith("0".repeat(24)));
  await tab.pair(pairing);
  await tab.close();
}

/** A new release arrives while the request of a command is on the screen. */
async function outdatedAtRequest(t, { phone, service }, title, ...command) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  let isOld = true;
  const { host } = await proxy(t, relay, (path, body) => (path === "/app/" && isOld ? body.replace('content="./release', 'content="././release') : body));
  const { laptop, tab } = await pairedWith(t, phone, { url: `wss://${host}/relay/v1/ws`, app: `https://${host}/relay/app/` }, "laptop");
  const runsOld = () => tab.page.evaluate(() => document.querySelector("meta[name=boot]").content.startsWith("././")).catch(() => true);
  const cachesOld = () => tab.page.evaluate(async () => (await (await caches.match("./"))?.text())?.includes("././"));
  await until(cachesOld, Boolean);
  const asking = laptop.run(...command);
  await tab.openRequest(title);
  await phone.lock(tab);
  isOld = false;
  await tab.page.evaluate(() => {
    const { now } = Date;
    Date.now = () => now() + 3600e3;
  });
  await tab.page.bringToFront();
  await until(cachesOld, (isCached) => isCached === false);
  return { asking, laptop, tab, runsOld };
}

/** Runs in the page. It gives the app every chance to update, and returns whether the app has declined. */
async function declinesUpdate() {
  // The worker answers in order, so the app has its own answer before this one.
  const { port1, port2 } = new MessageChannel();
  (await navigator.serviceWorker.ready).active.postMessage({ boot: "any" }, [port2]);
  await new Promise((resolve) => (port1.onmessage = resolve));
  for (let ticks = 0; ticks < 2; ticks++) {
    const { now } = Date;
    Date.now = () => now() + 5000; // longer than the app waits after a touch or an outcome
    // Timers fire in order, so the app's tick of one second has run before this one, however busy the machine is.
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  return sessionStorage.getItem("blindpost-upgraded-at") === null;
}

export async function upgradeInMemory(t, context) {
  const title = "Still on the screen?";
  const { asking, tab, runsOld } = await outdatedAtRequest(t, context, title, "ask", title);
  assert.ok(await tab.page.evaluate(declinesUpdate));
  await tab.press(".yes");
  assert.equal(await asking.status(), 0);
  await until(runsOld, (old) => !old);
  await tab.shows("#outcome-label", "Approved");
  await tab.close();
}

export async function upgradeAtTap(t, context) {
  const { phone } = context;
  const { asking, laptop, tab, runsOld } = await outdatedAtRequest(t, context, "First?", "ask", "First?");
  const app = tab.page.url();
  // Touches keep the app from updating on the outcome, however long the locking takes.
  await tab.page.evaluate(() => setInterval(() => dispatchEvent(new Event("wheel")), 500));
  await tab.press(".yes");
  assert.equal(await asking.status(), 0);
  await tab.shows("#outcome-label", "Approved");
  await phone.lock(tab);
  const second = laptop.run("ask", "Second?");
  await phone.notified(app, "laptop asks: Second?");
  await pause(2500); // Chromium must not list a notification that it has only just shown
  assert.equal(await runsOld(), true);
  await (await phone.taps(app)).tap("Second?");
  await tab.page.bringToFront();
  await until(runsOld, (old) => !old);
  await tab.shows(".request h2", "Second?");
  await tab.press(".yes");
  assert.equal(await second.status(), 0);
  await tab.close();
}

/** Runs in the page. The connections of an introduction send nothing until resumeSending is called. */
function holdPairing() {
  const resumed = new Promise((resolve) => (globalThis.resumeSending = resolve));
  globalThis.WebSocket = class extends WebSocket {
    #ready = document.getElementById("introducing").textContent ? resumed : Promise.resolve();

    send(frame) {
      void this.#ready.then(() => super.send(frame));
    }
  };
}

export async function upgradeAfterIntroduction(t, context) {
  const host = `'${binary}' pair ${computer(t, "", "nas").state.join(" ")} --computer nas`;
  const { asking, tab, runsOld } = await outdatedAtRequest(t, context, "laptop wants to pair", "pair", "--via", host);
  await tab.page.evaluate(holdPairing);
  await tab.press(".yes");
  await tab.shows("#introducing", "Pairing with nas");
  await tab.press("#done");
  assert.ok(await tab.page.evaluate(declinesUpdate));
  await tab.page.evaluate(() => globalThis.resumeSending());
  assert.equal(await asking.status(), 0, asking.output());
  await until(runsOld, (old) => !old);
  await tab.close();
}
