// One computer introduces others to the web app in Chromium: make test-pairing

import assert from "node:assert/strict";
import { test } from "node:test";
import { computer, startPhone, startRelay, tls } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { binary, until } from "./rig.mjs";

/** Runs in the page, before the app. It keeps what each connection has sent first, which names the namespace. */
function watchSockets() {
  globalThis.sockets = [];
  globalThis.WebSocket = class extends WebSocket {
    auth = "";

    constructor(url) {
      super(url);
      globalThis.sockets.push(this);
    }

    send(frame) {
      this.auth ||= Array.from(frame, (byte) => byte.toString(16).padStart(2, "0")).join("");
      super.send(frame);
    }
  };
}

/** Runs in the page. It copies a record for computers that are switched off. */
async function addComputers(count) {
  const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
  const db = await result(indexedDB.open("blindpost-app:/app/"));
  const store = db.transaction("pairings", "readwrite").objectStore("pairings");
  const [record] = await result(store.getAll());
  for (let i = 0; i < count; i++) {
    const agent = i.toString(16).padStart(8, "0").padEnd(64, "0"); // they come first in the store
    await result(store.put({ ...record, agent, namespace: agent, name: `host ${i}`, log: [], held: [], announced: [] }, agent));
  }
  await new Promise((resolve) => (store.transaction.oncomplete = resolve));
  db.close();
}

const via = (host, name) => ["--via", `'${binary}' pair ${host.state.join(" ")} --computer ${name}`];
const hasLoadedPart = () => performance.getEntriesByType("resource").some(({ name }) => name.endsWith("/introduction.js"));

async function pairedLaptop(t, ...flags) {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  const relay = await startRelay(t, "--web-push-hosts", service.host, ...flags);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite("--name", "Pixel");
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.home();
  return { phone, relay, laptop, tab };
}

test("one tap pairs two new computers, and matches one that was paired by its code", async (t) => {
  const { relay, laptop, tab } = await pairedLaptop(t);
  const hosts = Object.fromEntries(["nas", "pi", "web1"].map((name) => [name, computer(t, relay.url, name)]));
  const scanned = await hosts.pi.invite();
  await tab.page.evaluate((link) => void (location.href = link), scanned.link);
  await tab.pair(scanned);

  const pair = laptop.run("pair", ...Object.entries(hosts).flatMap(([name, host]) => via(host, name)));
  await tab.openRequest("laptop wants to pair this phone with nas, pi and web1");
  assert.deepEqual(await tab.texts(".computers b"), ["nas", "pi", "web1"]);
  assert.deepEqual(await tab.texts(".request h2"), ["Pair this phone with nas, pi, web1?"]);
  await tab.inspect("introduction");
  assert.equal(await tab.page.evaluate(hasLoadedPart), false);
  await tab.press(".yes");
  assert.equal(await pair.status(), 0, pair.output());
  assert.equal(await tab.page.evaluate(hasLoadedPart), true);

  for (const [name, host] of Object.entries(hosts)) {
    const ask = host.run("ask", `From ${name}?`);
    await tab.approve(`From ${name}?`);
    assert.equal(await ask.status(), 0, ask.output());
    const phones = host.run("phones", "--json");
    assert.equal(JSON.parse(await phones.says(/^\[.*\]$/m)).length, 1);
  }
  await tab.close();
});

test("with 30 computers a tapped request has the first connection, start after start, and the relay's limit is not reached", async (t) => {
  // The default is 30. The first pairing and the laptop come from the same address, and take up to 10 more.
  const { phone, relay, laptop, tab: first } = await pairedLaptop(t, "--connections-per-ip", "40");
  await first.page.goto(`${relay.app}icon.svg`);
  await first.page.evaluate(addComputers, 29);
  let sockets = 0;
  const began = Date.now();
  for (const title of ["One?", "Two?", "Three?"]) {
    const ask = laptop.run("ask", title);
    await phone.notified(relay.app, `laptop asks: ${title}`);
    const address = await until(async () => (await phone.taps(relay.app)).tap(title).catch(() => ""), Boolean);
    const tab = await phone.open(address, watchSockets);
    await tab.shows(".request", title);
    await tab.press(".yes");
    assert.equal(await ask.status(), 0, ask.output());
    const auths = await tab.page.evaluate(() => globalThis.sockets.map(({ auth }) => auth));
    assert.ok(auths[0].includes(new URLSearchParams(new URL(address).hash.slice(1)).get("tapped").split(":")[1]), "the first connection was refused, or was another computer's");
    sockets += auths.length;
    await tab.close();
  }
  const minutes = Math.ceil((Date.now() - began) / 60000);
  t.diagnostic(`${sockets} connections in ${minutes} minutes`);
  assert.ok(sockets <= 20 * minutes + 6, `${sockets} connections`);
});
