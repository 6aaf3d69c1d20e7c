// Installs the npm package outside the checkout, and runs it with the computer of examples/own-app: in Node and in
// Chromium, against the binary and against the local stack. `make test-npm` builds what it needs.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { startPhone, startRelay, tls, work } from "./app-rig.mjs";
import { inBrowser } from "./client-rig.mjs";
import { memoryStore } from "./fakes.mjs";
import { api, importInstalled, run, startLocalStack, tarball, TrustingSocket, web } from "./npm-rig.mjs";
import { pushService } from "./push-service.mjs";
import { binary, require, root, startProgram, until } from "./rig.mjs";

const RELAYS = [
  { name: "serve", takesLargeFrames: true, start: (t, pushHost) => startRelay(t, "--web-push-hosts", pushHost) },
  { name: "the local stack", takesLargeFrames: false, start: startLocalStack },
];

async function setUp(t, start) {
  const service = await pushService(tls);
  t.after(service.close);
  const relay = await start(t, service.host);
  const computer = startProgram(`${root}bin/own-app`, t, "-relay", relay.url, "-listen", "127.0.0.1:0");
  const link = await computer.says(/Open (\S+)\n/);
  return { service, relay, computer, link, code: decodeURIComponent(link.split("#")[1]) };
}

test("the package exports what it declares, and depends on nothing", async () => {
  const read = (name) => readFileSync(`${web}/node_modules/blindpost-client/${name}`, "utf8");
  const manifest = JSON.parse(read("package.json"));
  const declared = [...read(manifest.types).matchAll(/^export (?:class|function) (\w+)/gm)].map(([, name]) => name);
  assert.deepEqual(Object.keys(api), declared.sort());
  assert.equal(manifest.dependencies, undefined);
  await assert.rejects(importInstalled("blindpost-client/page/phone.js"), { code: "ERR_PACKAGE_PATH_NOT_EXPORTED" });
});

test("packing again gives the same bytes", () => {
  assert.deepEqual(readFileSync(run(`${root}packaging/npm/pack`, "again").trim()), readFileSync(tarball));
});

for (const { name, takesLargeFrames, start } of RELAYS) {
  test(`a client in Node pairs, sends, is pushed to, is replaced and logs out: ${name}`, async (t) => {
    const { service, computer, code } = await setUp(t, start);
    const store = memoryStore();
    const received = [];
    const errors = [];
    const newClient = (options) => {
      const client = new api.Client({ store, WebSocket: TrustingSocket, onMessage: ({ text }) => received.push(text), onError: (error) => errors.push(error), ...options });
      t.after(() => client.close());
      return client;
    };
    const client = newClient();
    assert.equal(await client.pair(code), await computer.says(/show ([\d ]+)\?/));
    assert.equal(client.status, "pending");
    await assert.rejects(newClient({ store: memoryStore() }).pair(code), { code: "pairing_failed", message: /used up/ });
    computer.type("y");
    await until(() => client.isComputerOnline, Boolean);

    const large = client.send("answer", { text: "x".repeat(30000) });
    await (takesLargeFrames ? large : assert.rejects(large, { code: "refused", message: /too large/ }));
    await client.send("answer", { text: "y".repeat(24000) });
    await client.send("answer", { text: "short" });
    await computer.says(/"short"/);
    const lengths = [...computer.stdout().matchAll(/Answer: "(\w+)"/g)].map(([, text]) => text.length);
    assert.deepEqual(lengths, takesLargeFrames ? [30000, 24000, 5] : [24000, 5]);

    await client.setPushSubscription(service.subscribe(Buffer.from(client.pushKey), () => {}));
    await client.close();
    computer.type("Tea?");
    const [push] = await until(() => service.plaintexts, (all) => all.length > 0);
    assert.equal((await api.decryptPush(store, JSON.parse(push))).text, "Tea?");
    service.forget();
    computer.type("Milk?");
    await computer.says(/Push: token_gone/);
    await client.connect();
    await until(() => received, (all) => all.length === 2);
    assert.deepEqual([received, errors.map((error) => error.code)], [["Tea?", "Milk?"], ["push_gone"]]);

    // With a store of its own, only the relay can tell the first client that it was replaced.
    const successor = newClient({ store: memoryStore(await store.get()) });
    await successor.connect();
    await until(() => client.status, (status) => status === "replaced");
    assert.equal(await successor.unpair(), true);
    await computer.says(/logged out, and is revoked/);
  });

  test(`the example's page pairs, rings while hidden or closed, answers and is revoked: ${name}`, async (t) => {
    const { service, computer, link } = await setUp(t, start);
    const [page] = link.split("#");
    const phone = await startPhone(t, "chromium", service);
    await phone.permit(page, "granted");
    const first = await phone.open(link);
    await first.shows("#digits", await computer.says(/show ([\d ]+)\?/));
    computer.type("y");
    await first.shows("#status", "The computer is online");
    await first.press("#push");
    await first.shows("#note", "Notifications are on");
    assert.deepEqual(await first.page.evaluate(raceOnIndexedDB), { winners: 1, keepsWinner: true, isEmptied: true });

    computer.type("Ready?");
    await first.shows("#question", "Ready?");
    await first.fill("input", "x".repeat(70000));
    await first.press("#answer");
    await first.shows("#note", "ClientError");
    await first.shows("#question", "Ready?"); // a refused answer leaves its question open
    await first.fill("input", "yes");
    await first.page.evaluate(answerWhenHidden);
    await phone.lock(first);
    await computer.says(/Answer: "yes"/);
    await first.shows("#status", "connecting");
    computer.type("Hungry?");
    await phone.notified(page, "Own app: Hungry?");
    await first.page.bringToFront();
    await first.shows("#question", "Hungry?");
    await first.fill("input", "no");
    await phone.lock(first);
    await first.shows("#status", "connecting");
    await first.page.bringToFront();
    await first.press("#answer");
    await computer.says(/Answer: "no"/);
    await phone.lock(first);
    await first.shows("#status", "connecting");
    const end = await first.page.evaluate(() => new Date(1.8e12).toLocaleString());
    await first.close();

    computer.type("Tea or coffee?");
    await phone.notified(page, "Own app: Tea or coffee?");
    // The rig's subscription exists only in the page. So the worker finds none, as after Firefox's last push.
    await phone.push(page, JSON.stringify({ ns: "ab", wake: true, expiring: true }));
    await phone.notified(page, "Own app: Notifications have stopped. Open the app, and turn them on again.");
    await phone.push(page, JSON.stringify({ ns: "ab", wake: true, closed_until: 1.8e12 }));
    await phone.notified(page, `Own app: The relay has spent its daily allowance. No question arrives until ${end}.`);
    const second = await phone.open(page);
    await second.shows("#question", "Tea or coffee?");
    const third = await phone.open(page);
    await third.shows("#question", "Tea or coffee?");
    await third.fill("input", "tea");
    await third.press("#answer");
    await computer.says(/Answer: "tea"/);
    // A tab that is shown again does not offer the question that another has answered meanwhile.
    await until(() => third.page.evaluate(storedText), (stored) => !stored.includes("Tea or coffee?"));
    await second.page.bringToFront();
    await second.shows("#status", "The computer is online");
    await second.lacks("#question");
    await third.page.bringToFront();
    computer.type("Sugar?");
    await third.shows("#question", "Sugar?");
    await third.close();
    await second.page.bringToFront();
    await second.shows("#question", "Sugar?");
    await second.shows("#status", "The computer is online");

    computer.input("");
    assert.equal(await computer.status(), 0, computer.output());
    await second.shows("#status", "revoked");
    await second.press("#unpair");
    await second.shows("#status", "unpaired");
    await second.close();
  });

  test(`a hidden page's send arrives, and each message rings once: ${name}`, async (t) => {
    const browser = inBrowser(t);
    const sockets = [];
    const Socket = class extends TrustingSocket {
      constructor(url) {
        super(url);
        sockets.push(this);
      }
    };
    const { service, computer, client, store } = await pairInNode(t, start, Socket);
    await client.setPushSubscription(service.subscribe(Buffer.from(client.pushKey), () => {}));
    const now = Date.now;
    t.mock.method(Date, "now", () => now() + 15000); // each message has waited for that long when the page sends
    document.hidden = true;
    browser.visibilitychange();
    for (const [i, text] of ["Tea?", "Milk?", "Sugar?"].entries()) {
      computer.type(text);
      await until(() => service.plaintexts, (all) => all.length > i);
      await client.send("answer", { text: `after ${text}` });
      await computer.says(new RegExp(`after ${text}`));
      await until(() => sockets.at(-1).readyState, (state) => state === Socket.CLOSED);
    }
    const pushed = await Promise.all(service.plaintexts.map((push) => api.decryptPush(store, JSON.parse(push))));
    assert.deepEqual(pushed.map(({ text }) => text), ["Tea?", "Milk?", "Sugar?"]);
  });

  test(`a live message reaches a connected computer, and its sender learns of an absent one: ${name}`, async (t) => {
    const { computer, client } = await pairInNode(t, start);
    await client.sendLive("answer", { text: "now" });
    await computer.says(/Answer: "now"/);
    await computer.kill();
    await until(() => client.isComputerOnline, (isOnline) => !isOnline);
    await assert.rejects(client.sendLive("answer"), { code: "offline", message: /computer is offline/ });
  });

  test(`the computer reports the message of a restored store with a slow clock: ${name}`, async (t) => {
    const { computer, client, store } = await pairInNode(t, start);
    await client.send("answer");
    const backup = await store.get();
    const later = Date.now() + 3600000;
    const clock = t.mock.method(Date, "now", () => later);
    await client.send("answer");
    clock.mock.restore();
    await client.close();
    await store.compareAndSet(await store.get(), backup);
    await client.connect();
    await client.send("answer");
    await computer.says(/dropped a message: counter was seen before/);
  });
}

for (const [service, token, formsOf] of [
  ["apns", "ab".repeat(32), (body) => [{ aps: body.aps, d: body.d }]],
  ["fcm", "instance:APA91b-_x", ({ fcmV1Message: { message } }) => [message, message.data]],
]) {
  test(`a token of ${service} gets pushes through SNS, which decryptPush reads`, async (t) => {
    const { relay, computer, client, store } = await pairInNode(t, startLocalStack);
    await client.setPushToken("fcm", "outdated");
    await client.setPushToken(service, token);
    await client.close();
    computer.type("Tea?");
    await computer.says(/Push: /);
    computer.type("x".repeat(5000)); // this one becomes a wake
    await computer.says(/Push: [^]*Push: /);
    relay.type("pushes");
    await relay.says(/^done$/m);
    const pushes = [...relay.stdout().matchAll(/^SNS (\S+) (\{.*)$/gm)];
    assert.deepEqual(pushes.map(([, to]) => to), [token, token]);
    const [question, wake] = pushes.map(([, , body]) => formsOf(JSON.parse(body)));
    for (const data of question) assert.equal((await api.decryptPush(store, data)).text, "Tea?");
    for (const data of wake) assert.equal(await api.decryptPush(store, data), undefined);
  });
}

test("pair names a certificate that Node does not trust", async (t) => {
  const { code } = await setUp(t, RELAYS[0].start);
  const client = new api.Client({ store: memoryStore(), WebSocket: require("ws"), onMessage() {} });
  await assert.rejects(client.pair(code), { code: "pairing_failed", message: /self-signed certificate/ });
});

test("a client learns that its computer is suspended", async (t) => {
  const dataDir = ["--data-dir", mkdtempSync(`${work}/`)];
  const { computer, code } = await setUp(t, () => startRelay(t, ...dataDir));
  const refusals = [];
  const client = new api.Client({ store: memoryStore(), WebSocket: TrustingSocket, onMessage() {}, onError: ({ refusal }) => refusals.push(refusal) });
  t.after(() => client.close());
  await client.pair(code);
  computer.type("y");
  await until(() => client.isComputerOnline, Boolean);
  run(binary, "admin", "suspend", `skald/${JSON.parse(code).namespace_id}`, ...dataDir);
  await until(() => refusals.length, Boolean);
  assert.equal(refusals[0].code, "rate_limited");
  assert.match(refusals[0].text, /suspended/);
});

test("the manual's React component pairs and receives under StrictMode, also after a reload", async (t) => {
  const { service, computer, link, code } = await setUp(t, startLocalStack);
  const [, component] = readFileSync(`${root}docs/relay/npm-package.md`, "utf8").match(/```jsx\n([^]*?)```/);
  const contents = `${component}
    import { StrictMode } from "react";
    import { createRoot } from "react-dom/client";
    createRoot(document.querySelector("main")).render(<StrictMode><Phone code={${JSON.stringify(code)}} /></StrictMode>);`;
  const modules = `${root}.tools/react/node_modules`;
  require(`${modules}/esbuild`).buildSync({
    stdin: { contents, loader: "jsx", resolveDir: web },
    bundle: true,
    jsx: "automatic",
    define: { "process.env.NODE_ENV": '"development"' },
    nodePaths: [modules],
    outfile: `${web}/react.js`,
  });
  writeFileSync(`${web}/react.html`, '<!doctype html><meta charset="utf-8"><main></main><script src="react.js"></script>');

  const phone = await startPhone(t, "chromium", service);
  const tab = await phone.open(new URL("react.html", link).href);
  await tab.shows("p", await computer.says(/show ([\d ]+)\?/));
  computer.type("y");
  computer.type("Tea?");
  await tab.shows("p", "Tea?");
  await tab.page.reload();
  computer.type("Milk?");
  await tab.shows("p", "Milk?");
  await tab.close();
});

async function pairInNode(t, start, Socket = TrustingSocket) {
  const { service, relay, computer, code } = await setUp(t, start);
  const store = memoryStore();
  const client = new api.Client({ store, WebSocket: Socket, onMessage() {} });
  t.after(() => client.close());
  await client.pair(code);
  computer.type("y");
  await until(() => client.isComputerOnline, Boolean);
  return { service, relay, computer, client, store };
}

/** Runs in the page: it reads what the example has saved to show. */
async function storedText() {
  const { indexedDBStore } = await import("./node_modules/blindpost-client/client/index.js");
  return indexedDBStore("own-app-board").get();
}

/** Runs in the page: it taps Answer at the last moment before the example learns that it is hidden. */
function answerWhenHidden() {
  addEventListener("visibilitychange", () => document.querySelector("#answer").click(), { capture: true, once: true });
}

/** Runs in the page: ten connections to the database try the same compare-and-set at once. */
async function raceOnIndexedDB() {
  const { indexedDBStore } = await import("/node_modules/blindpost-client/client/index.js");
  const won = await Promise.all(Array.from({ length: 10 }, (_, i) => indexedDBStore("race").compareAndSet(undefined, String(i))));
  const store = indexedDBStore("race");
  const keepsWinner = await store.compareAndSet(String(won.indexOf(true)), undefined);
  return { winners: won.filter(Boolean).length, keepsWinner, isEmptied: (await store.get()) === undefined };
}
