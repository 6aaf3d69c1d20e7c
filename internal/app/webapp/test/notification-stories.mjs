// What rings, what is kept and what is counted as lost. worker.mjs runs these.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { certFile, startRelay, tls, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { root, startProgram, until } from "./rig.mjs";
import { scriptedAgent } from "./scripted-agent.mjs";
import { notify, pairedWith, range } from "./worker-rig.mjs";

async function pairedWithScript(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host, "--messages-per-minute", "0", "--mailbox-cap", "0");
  const agent = await scriptedAgent(t, relay.url, tls.cert);
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(`${relay.app}#pair=${Buffer.from(agent.code).toString("base64url")}&name=server`);
  await tab.press("#pair");
  await tab.pushIsOn();
  await tab.home();
  return { app: relay.app, agent, tab };
}

export async function flood(t, stage) {
  const { phone } = stage;
  const { app, agent, tab } = await pairedWithScript(t, stage);
  await phone.lock(tab);
  await until(() => tab.page.$eval("#connection", (e) => e.textContent), (words) => words === "Not connected");
  const sentAt = Date.now() - 3600e3;
  for (const i of range(1, 200)) {
    agent.send("notification", { title: "", body: `Job ${i}`, source: `source ${i % 40}`, created_at: sentAt, ...(i % 10 === 0 && { priority: "high" }) });
  }
  await until(async () => (await phone.notifications(app)).length, (count) => count >= 200);
  agent.send("inbox_update", { approvals: [{ request_id: "1", summary: "Behind the flood?", created_at: sentAt }] });
  await phone.notified(app, "server asks: Behind the flood?");
  await pause(2500); // Chromium must not list a notification that it has only just shown
  const shown = await tab.page.evaluate(async () => (await (await navigator.serviceWorker.ready).getNotifications())
    .map(({ body, silent, timestamp, data }) => ({ body, silent, timestamp, count: data.count })));
  assert.ok(shown.length <= 20, `${shown.length} are up`);
  assert.equal(shown.reduce((sum, { count }) => sum + count, 0), 201, "they stand for all messages");
  assert.ok(!shown.find(({ body }) => body === "Behind the flood?").silent);
  assert.deepEqual([...new Set(shown.map(({ timestamp }) => timestamp))], [sentAt]);
  await tab.close();
}

export async function urgentStays(t, stage) {
  const { agent, tab } = await pairedWithScript(t, stage);
  const note = (number) => ({ title: "", body: `Job ${number}`, source: "cron", note_id: `${number}`, series: "s", number });
  agent.send("notification", { ...note(1), body: "The disk is failing", source: "smartd", priority: "high" });
  agent.send("notification", { ...note(2), body: "On battery", source: "ups" });
  for (const number of range(3, 201)) agent.send("notification", note(number));
  await tab.shows("#unread", "201");
  // 31 are missing, and then come more than the history holds.
  for (const first of [233, 433, 633, 833, 1033]) agent.send("notifications", { notes: range(first, first + 199).map(note) });
  await tab.shows("#losses", "201 unread notifications were deleted");
  await tab.page.reload();
  await tab.shows("#losses", "31 earlier notifications were lost");
  await tab.openSource("smartd");
  await tab.shows("#activity", "The disk is failing");
  await tab.openHistory();
  await tab.page.type("#search", "battery");
  assert.deepEqual(await tab.texts(".notification .text"), ["On battery"]);
  await tab.close();
}

/** Firefox only: in Chromium the subscription is a fake that the worker cannot reach. */
export async function lostStorage(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const wipe = async (tab) => {
    await tab.page.goto(`${relay.app}icon.svg`);
    await tab.page.evaluate(() => new Promise((resolve) => (indexedDB.deleteDatabase("blindpost-app:/app/").onsuccess = resolve)));
    await tab.page.close();
  };
  const stopsCounting = (laptop) => until(async () => {
    await notify(laptop, "Refused by the push service");
    const status = laptop.run("status", "--json");
    return [await status.status(), status.output()];
  }, ([status, output]) => status === 1 && output.includes("subscription_gone"));

  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop");
  await wipe(tab);
  await notify(laptop, "Unreadable");
  await until(() => phone.notifications(relay.app), (shown) => shown.join().includes("This phone has lost its pairings"));
  await stopsCounting(laptop);

  // The person opens the app before a push comes, and pairs another computer.
  const second = await pairedWith(t, phone, relay, "desk");
  await wipe(second.tab);
  const third = await pairedWith(t, phone, relay, "server");
  await third.tab.close();
  await stopsCounting(second.laptop);
  await notify(third.laptop, "Rings");
  await phone.notified(relay.app, "server: Rings");
}

/** Runs in the page: this is how the app recognises Declarative Web Push. */
function claimDeclarativePush() {
  globalThis.pushManager = {};
}

export async function declarative(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop", claimDeclarativePush);
  await tab.close();
  laptop.run("ask", "Declared?");
  await phone.notified(relay.app, "laptop asks: Declared?");
  const { web_push: marker, mutable, notification } = JSON.parse(service.plaintexts.at(-1));
  assert.deepEqual([marker, mutable, notification.mutable, notification.navigate], [8030, true, true, relay.app]);
}

export async function queuedBurst(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host, "--mailbox-cap", "8"));
  const { laptop, tab: first } = await pairedWith(t, phone, net, "laptop");
  await notify(laptop, "An open app confirms", "--require-push", "--timeout", "9s");
  await first.openSource("laptop");
  await first.shows("#activity", "An open app confirms");
  await first.close();

  net.set("refusing");
  for (const i of range(1, 12)) await notify(laptop, `Queued ${i}: ${"x".repeat(200)}`, "--queue");
  net.set("up");
  await until(() => phone.notifications(net.app), (shown) => shown.some((text) => text.startsWith("laptop (12 new): Queued 12")));
  let tab = await phone.open(net.app);
  await tab.shows("#unread", "12 new");
  assert.deepEqual((await tab.texts("#losses")).join(""), "");
  await tab.close();

  await notify(laptop, "The urgent one", "--priority", "high");
  for (const i of range(1, 10)) await notify(laptop, `Routine ${i}`);
  tab = await phone.open(net.app);
  await tab.shows("#losses", "3 earlier notifications were lost");
  await tab.shows("#sources", "The urgent one");
  await tab.close();
}

export async function muteAndRepeat(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop");
  await notify(laptop, "Noise");
  await tab.openSource("laptop");
  await tab.press("#mute");
  // The computer takes the phone's messages in order, so it has the mute once it has this answer.
  const ask = laptop.run("ask", "Muted too?");
  await tab.approve("Muted too?");
  assert.equal(await ask.status(), 0);
  await tab.close();

  await notify(laptop, "Muted");
  await notify(laptop, "Wake up", "--priority", "high", "--repeat", "10s");
  const rings = async () => (await phone.notifications(relay.app)).filter((text) => text === "laptop: Wake up").length;
  await until(rings, (count) => count >= 2);
  assert.ok(!(await phone.notifications(relay.app)).join().includes("laptop: Muted"));

  await pause(2500); // Chromium must not list a notification that it has only just shown
  const opened = await phone.open(await (await phone.taps(relay.app)).tap("Wake up"));
  await opened.shows("#activity", "Wake up");
  await opened.shows("#activity", "Muted");
  assert.equal((await opened.texts("#activity")).join().match(/Wake up/g).length, 1);
  const flush = laptop.run("ask", "Read?");
  await opened.approve("Read?");
  assert.equal(await flush.status(), 0);
  await opened.close();
  // Another ring of the first notification would be due before the second ring of this later one.
  const before = (await phone.notifications(relay.app)).length;
  await notify(laptop, "Later", "--priority", "high", "--repeat", "10s");
  const since = await until(async () => (await phone.notifications(relay.app)).slice(before), (all) => all.length >= 2);
  assert.deepEqual(new Set(since), new Set(["laptop: Later"]), "it has stopped ringing");
}

export async function releasedComputer(t, { phone, service }) {
  const [, newest] = readFileSync(`${root}CHANGELOG.md`, "utf8").match(/^This is commit (\w+)/m);
  const program = `${root}bin/old/${newest}`;
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const state = ["--state", `${mkdtempSync(`${work}/`)}/state`];
  const run = (command, ...args) => startProgram(program, t, command, ...state, ...args);
  t.after(() => execFileSync(program, ["daemon", "stop", ...state], { stdio: "pipe" }));
  const pairing = run("pair", "--relay", relay.url, "--ca", certFile, "--computer", "old");
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(await pairing.says(/^(https:\S+#pair=\S+)\n/m));
  await tab.pair(pairing);
  await tab.pushIsOn();
  await notify({ run }, "From the old release");
  await tab.openSource("old");
  const ask = run("ask", "Still understood?", "--detail", "x".repeat(2000));
  await tab.openRequest("Still understood?");
  await tab.press(".request .no");
  assert.equal(await ask.status(), 1);
  await tab.close();
  await notify({ run }, "It still rings");
  await phone.notified(relay.app, "old: It still rings");
}
