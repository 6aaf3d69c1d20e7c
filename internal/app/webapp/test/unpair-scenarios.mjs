// Pairings that end, or are never finished. pairing.test.mjs runs these in Chromium.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { computer, pairScripted, relayAt, startPhone, startRelay, startRelayOf, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { binary, start, storedRecords, until } from "./rig.mjs";
import { notify, pairedWith, phonesOf, statusOf } from "./worker-rig.mjs";

const DIGITS = /\d{5}(?: \d{5}){5}/;
const LIST_PAUSE = 2500; // milliseconds; Chromium must not list a notification that it has only just shown

/** A relay that can be stopped, and started again at its address. */
async function restartableRelay(t, service) {
  const flags = ["--web-push-hosts", service.host, "--data-dir", mkdtempSync(`${work}/`)];
  let relay = await startRelayOf(binary, t, ...flags);
  return {
    ...relayAt(relay.host),
    stop: () => relay.kill(),
    start: async () => (relay = await startRelayOf(binary, t, ...flags, "--listen", relay.host)),
  };
}

/** An app that comes back to the screen goes to its inbox, and may do so between the two steps. */
export const openDialog = (tab, name) => until(async () => {
  await tab.openComputer(name);
  return tab.page.$eval("#computer-unpair", (button) => button.checkVisibility() && (button.click(), true));
}, Boolean);

const buttonPlace = (tab) => tab.page.$eval("#unpair-yes", (button) => button.getBoundingClientRect().toJSON());

const subscriptionOf = (tab) => tab.page.evaluate(() => localStorage.getItem("subscription"));

const shown = (tab) => tab.page.evaluate(async () =>
  (await (await navigator.serviceWorker.ready).getNotifications()).map(({ body, silent }) => ({ body, silent })));

/** Like a stolen computer, the scripted agent ignores the logout. */
async function stolenComputer(t, { phone, service }) {
  const relay = await restartableRelay(t, service);
  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop");
  await relay.stop();
  await relay.start();
  await tab.openSettings();
  await tab.press("#to-add");
  const stolen = await pairScripted(t, tab, relay.url, "stolen");
  await tab.pushIsOn();
  await phone.lock(tab);
  await until(async () => {
    stolen.send("notification", { body: "Still paired" });
    await pause(LIST_PAUSE); // the app may take the first one before it hangs up
    return service.plaintexts.length;
  }, (count) => count > 0);

  await tab.page.bringToFront();
  await openDialog(tab, "stolen");
  await tab.ready("#unpair-yes");
  await tab.lacks("#unpair-offline");
  await tab.page.evaluate(countClosedSockets);
  await tab.press("#unpair-yes");
  await stolen.next("logout");
  await until(() => tab.page.evaluate(() => globalThis.closedSockets), (count) => count > 0);
  await phone.lock(tab);
  const before = service.plaintexts.length;
  stolen.send("notification", { body: "Unpaired" });
  await pause(LIST_PAUSE);
  await notify(laptop, "Still rings");
  await phone.notified(relay.app, "laptop: Still rings");
  assert.equal(service.plaintexts.length, before + 1);
  assert.deepEqual(await tab.texts("#warning"), []);

  await tab.page.bringToFront();
  await openDialog(tab, "laptop");
  await tab.press("#unpair-yes");
  await tab.ready("#paste button");
  const pairing = await laptop.invite();
  await tab.page.goto(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.close();
  await notify(laptop, "Paired again");
  await until(() => phone.notifications(relay.app), (all) => all.join().includes("Paired again"));
}

/** Runs in the page. It counts the sockets that are opened from now on, and have closed. */
export function countClosedSockets() {
  globalThis.closedSockets = 0;
  globalThis.WebSocket = class extends globalThis.WebSocket {
    constructor(url) {
      super(url);
      this.addEventListener("close", () => globalThis.closedSockets++);
    }
  };
}

async function unpairedOffline(t, { phone, service }) {
  const relay = await restartableRelay(t, service);
  const stolen = await pairedWith(t, phone, relay, "stolen");
  await stolen.tab.close();
  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop");
  await tab.openComputer("stolen");
  await tab.shows("#computer-status", "Online");
  // The network dies without closing the socket.
  await tab.page.evaluate(() => (globalThis.WebSocket.prototype.send = () => {}));
  await openDialog(tab, "stolen");
  await tab.shows("#unpair-checking", "Checking the connection");
  const place = await buttonPlace(tab);
  await tab.inspect("unpair-checking");
  await tab.ready("#unpair-yes");
  assert.match((await tab.texts("#unpair-offline")).join(), /will not be told.*wait until the phone is online/);
  assert.deepEqual(await buttonPlace(tab), place);
  await tab.inspect("unpair-offline");
  await tab.press("#unpair-yes");
  await tab.shows("#warning", "“stolen” may go on sending");
  await tab.inspect("unpaired-offline");
  await tab.page.reload();
  await tab.shows("#idle", "Paired with laptop");
  await phone.lock(tab);

  await notify(stolen.laptop, "Unreadable");
  await until(() => phone.notifications(relay.app), (all) => all.join().includes("no longer paired"));
  await notify(laptop, "Still rings");
  await phone.notified(relay.app, "laptop: Still rings");
  await pause(LIST_PAUSE);
  assert.deepEqual((await shown(tab)).filter(({ silent }) => !silent).map(({ body }) => body), ["Still rings"]);

  // Without a computer the subscription ends. The rig's push service goes on delivering, like one that was not reached.
  await relay.stop();
  await tab.page.bringToFront();
  await openDialog(tab, "laptop");
  await tab.shows("#unpair-offline", "will not be told");
  await tab.press("#unpair-yes");
  await until(() => subscriptionOf(tab), (stored) => stored === null);
  await tab.shows("#warning", "“laptop” may go on sending");
  await phone.lock(tab);
  await relay.start();
  const count = (await phone.notifications(relay.app)).length;
  await notify(laptop, "Unreadable");
  const all = await until(() => phone.notifications(relay.app), (texts) => texts.length > count);
  assert.match(all.at(-1), /no longer paired/);

  const pairing = await computer(t, relay.url, "new").invite();
  await tab.page.bringToFront();
  await tab.page.goto(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.close();
}

/** The person may close the app at once, so the end of the subscription must not wait for the relay. */
async function lastComputer(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { tab } = await pairedWith(t, phone, net, "stolen");
  net.set("silent");
  await openDialog(tab, "stolen");
  await tab.shows("#unpair-offline", "will not be told");
  await tab.press("#unpair-yes");
  await until(() => subscriptionOf(tab), (stored) => stored === null);
  assert.deepEqual(await tab.texts("#warning"), [], "the subscription has outlasted the attempts to reach the relay");
  await tab.close();
}

/** The pairing has named a subscription, which no other computer needs. */
async function cancelledPairing(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { tab } = await pairedWith(t, phone, relay, "laptop");
  await openDialog(tab, "laptop");
  await tab.press("#unpair-yes");
  await tab.ready("#paste button");
  const pairing = await computer(t, relay.url, "stranger").invite();
  await tab.page.goto(pairing.link);
  await until(() => subscriptionOf(tab), Boolean);
  await untilDigits(tab, pairing);
  await tab.press(".pending button");
  await tab.press("#unpair-yes");
  await until(() => subscriptionOf(tab), (stored) => stored === null);
  await tab.close();
}

/** The phone's other computer keeps the subscription alive, so only the relay can stop the pushes. */
const cancelledAround = (isYesFirst) => async (t, { phone, service }) => {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { tab } = await pairedWith(t, phone, relay, "laptop");
  const desk = computer(t, relay.url, "desk");
  const pairing = await desk.invite();
  await tab.page.goto(pairing.link);
  await untilDigits(tab, pairing);
  await pause(9000); // the phone's attempts are now five seconds apart
  await tab.press(".pending button");
  const dialog = (await tab.texts("#unpair h2, #unpair p")).join(" ");
  await tab.inspect("cancel-pairing");
  if (isYesFirst) {
    pairing.type("y");
    await pause(300);
  }
  await tab.press("#unpair-yes");
  await tab.lacks(".pending");
  if (!isYesFirst) {
    await pause(1000); // the phone withdraws its subscription
    pairing.type("y");
  }
  assert.equal(await pairing.status(), 1, pairing.output());
  assert.match(pairing.output(), /cancelled on the phone/);
  assert.deepEqual(await phonesOf(desk), []);
  assert.match(await statusOf(desk), /Nothing would ring/);
  assert.match(dialog, /^Cancel the pairing with desk\? .*answer n there/);
  assert.deepEqual(await tab.texts("#warning"), []);
  await tab.close();
};

/** A closed app cannot tell the computer of the cancel. */
async function cancelledAndClosed(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite();
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(pairing.link);
  await untilDigits(tab, pairing);
  await tab.press(".pending button");
  await tab.press("#unpair-yes");
  await tab.lacks(".pending");
  await tab.close();
  pairing.type("y");
  assert.equal(await pairing.status(), 0, pairing.output());

  const [{ name }] = await phonesOf(laptop);
  const advice = new RegExp(`${name} .*has never confirmed the pairing.*open the app.* phones --state \\S+ remove ${name}`);
  for (const args of [["phones"], ["status"], ["ask", "--timeout", "5s", "Anybody?"]]) {
    const command = laptop.run(...args);
    await command.status();
    assert.match(command.output(), advice);
    assert.doesNotMatch(command.output(), /allow notifications/);
  }
}

/** The old phone is another browser, because the app refuses the link of a computer that it has. */
async function cancelledReplacement(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab: old } = await pairedWith(t, phone, relay, "laptop");
  const identities = async () => (await phonesOf(laptop)).map(({ name, key }) => ({ name, key }));
  const [before] = await identities();
  const other = await startPhone(t, "chromium", service);
  const first = await laptop.invite("--replace", before.name);
  const tab = await other.open(first.link);
  await untilDigits(tab, first);
  await tab.press(".pending button");
  await tab.press("#unpair-yes");
  await tab.lacks(".pending");
  first.type("y");
  assert.equal(await first.status(), 1, first.output());
  assert.deepEqual(await identities(), [before]);
  await phone.lock(old);
  await until(() => phonesOf(laptop), ([{ online }]) => !online);
  await notify(laptop, "Still rings");
  await phone.notified(relay.app, "laptop: Still rings");

  // A dialog that is dismissed lets the phone confirm.
  const second = await laptop.invite("--replace", before.name);
  await tab.page.goto(second.link);
  await untilDigits(tab, second);
  await tab.press(".pending button");
  second.type("y");
  await second.says(/Waiting for the phone/);
  await tab.press("#unpair-no");
  assert.equal(await second.status(), 0, second.output());
  assert.deepEqual((await identities()).map(({ name }) => name), [before.name]);
  await answers(tab, laptop);
  await tab.close();
}

/** The app's next attempt then comes after its longest pause, 6.25 s. */
async function yesAfterAnAttempt(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite();
  const tab = await phone.open(pairing.link, () => (Math.random = () => 0.99));
  await untilDigits(tab, pairing);
  await pause(10000); // the first attempts are quicker
  await tab.page.evaluate(countClosedSockets);
  await until(() => tab.page.evaluate(() => globalThis.closedSockets), (count) => count > 0);
  pairing.type("y");
  assert.equal(await pairing.status(), 0);
  await answers(tab, laptop);
  const [{ name }] = await phonesOf(laptop);
  assert.ok(pairing.output().includes(`Paired with ${name}.`), `phones lists ${name}, but pair has said: ${pairing.stdout().slice(-80)}`);
  await tab.close();
}

/** A paired phone, and `admin`, which runs a command of the operator for its computer. */
async function administered(t, { phone, service }, prepare) {
  const dataDir = ["--data-dir", mkdtempSync(`${work}/`)];
  const relay = await startRelay(t, "--web-push-hosts", service.host, ...dataDir);
  const { laptop, tab } = await pairedWith(t, phone, relay, "laptop", prepare);
  const id = await laptop.run("pair", "--print-id").says(/skald\/[0-9a-f]{64}/);
  const admin = async (command) => assert.equal(await start(t, "admin", command, id, ...dataDir).status(), 0);
  return { relay, laptop, tab, admin };
}

async function suspension(t, stage) {
  const { laptop, tab, admin } = await administered(t, stage);
  await admin("suspend");
  await tab.page.reload();
  await tab.shows("#unreachable", "The relay's operator has suspended “laptop”");
  await tab.inspect("suspended");
  await tab.openComputer("laptop");
  await tab.shows("#computer-status", "Suspended");
  await admin("resume");
  await tab.lacks("#unreachable");
  await tab.home();
  await answers(tab, laptop);
  await tab.close();
}

/** Runs in the page. Once the test sets `isWaitLong`, the app's pauses between two attempts to connect outlast the test. */
function prolongPauses() {
  const real = setTimeout;
  globalThis.setTimeout = (run, ms, ...args) => {
    const isPause = globalThis.isWaitLong && new Error().stack.includes("Pause.start");
    globalThis.isPaused ||= isPause;
    return real(run, isPause ? 3600e3 : ms, ...args);
  };
}

/** Ends a suspension while the app, which has stayed on the screen, is in a long pause. */
async function resumeDuringPause(tab, admin) {
  await tab.page.evaluate(() => (globalThis.isWaitLong = true));
  await until(() => tab.page.evaluate(() => globalThis.isPaused), Boolean);
  await admin("resume");
}

async function tapAfterSuspension(t, stage) {
  const { relay, laptop, tab, admin } = await administered(t, stage, prolongPauses);
  await admin("suspend");
  await tab.shows("#unreachable", "has suspended");
  await resumeDuringPause(tab, admin);
  const ask = laptop.run("ask", "Deploy?");
  await stage.phone.notified(relay.app, "laptop asks: Deploy?");
  await pause(LIST_PAUSE);
  await (await stage.phone.taps(relay.app)).tap("Deploy?");
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await tab.close();
}

async function settingsAfterSuspension(t, stage) {
  const { tab, admin } = await administered(t, stage, prolongPauses);
  await admin("suspend");
  await tab.openSettings();
  await tab.shows("#computers .status", "Suspended");
  await tab.press("#test");
  await tab.shows("#test-result", "has suspended");
  await tab.home();
  await resumeDuringPause(tab, admin);
  await tab.openSettings();
  await until(() => tab.page.evaluate(() => document.body.innerText), (text) => !/suspen/i.test(text));
  await tab.close();
}

async function suspendedSettings(t, stage) {
  const { tab, admin } = await administered(t, stage);
  await admin("suspend");
  await tab.openSettings();
  await tab.shows("#computers .status", "Suspended");
  await tab.press("#test");
  assert.deepEqual(await tab.texts("#test-result"), ["The test cannot be sent. The relay's operator has suspended “laptop”."]);
  await tab.page.reload();
  await tab.openSettings();
  await tab.shows("#push-words", "has suspended “laptop”");

  await openDialog(tab, "laptop");
  await tab.ready("#unpair-yes");
  assert.match((await tab.texts("#unpair .caution")).join(), /^The relay's operator has suspended this computer/);
  await tab.inspect("unpair-suspended");
  await tab.press("#unpair-yes");
  await tab.shows("#warning", "“laptop” is suspended, so it was not told");
  await tab.close();
}

/** The relay does not tell the phone of a no. By default it allows an address 30 new connections a minute. */
async function refusedPairings(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const tab = await phone.open(relay.app);
  for (const name of ["one", "two", "three"]) {
    const pairing = await computer(t, relay.url, name).invite();
    await tab.page.goto(pairing.link);
    await untilDigits(tab, pairing);
    pairing.type("n");
    assert.equal(await pairing.status(), 1);
  }
  await pause(10000); // the first attempts are quicker
  await tab.page.evaluate(countClosedSockets);
  await pause(30000);
  const attempts = await tab.page.evaluate(() => globalThis.closedSockets);
  assert.ok(attempts <= 9, `${attempts} attempts in half a minute leave too few of the 15 for another pairing`);
  const pairing = await computer(t, relay.url, "four").invite();
  await tab.page.goto(pairing.link);
  await untilDigits(tab, pairing);
  pairing.type("y");
  assert.equal(await pairing.status(), 0);
  await until(() => tab.texts(".pending"), (cards) => cards.length === 3);
  await tab.close();
}

async function pairingAfterRemoval(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab: first } = await pairedWith(t, phone, relay, "laptop");
  await notify(laptop, "word ".repeat(400));
  await first.shows("#unread", "1 new");
  await first.close();
  const [{ name }] = await phonesOf(laptop);
  assert.equal(await laptop.run("phones", "remove", name).status(), 0);

  // The link starts the app, which has yet to hear of the removal.
  const pairing = await laptop.invite();
  const tab = await phone.open(pairing.link);
  await tab.shows("#ended", "deletes its messages");
  await tab.inspect("pair-after-removal");
  await tab.pair(pairing);
  await answers(tab, laptop);
  await tab.openSettings();
  assert.deepEqual(await tab.texts("#computers .title"), ["laptop"]);
  await tab.openHistory();
  await tab.lacks(".notification");
  await tab.close();
}

/** While the network is down, the relay cannot say a second time that the pairing has ended. */
async function retryAfterRemoval(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const [{ name }] = await phonesOf(laptop);
  assert.equal(await laptop.run("phones", "remove", name).status(), 0);
  const pairing = await laptop.invite();
  await tab.shows(".ended h2", "has ended");
  await tab.page.goto(pairing.link);
  await tab.shows("#ended", "deletes its messages");
  net.set("refusing");
  for (const attempt of ["first", "second"]) {
    await tab.press("#pair");
    const [warning] = await until(() => tab.texts("#warning"), ([words]) => Boolean(words));
    assert.match(warning, /The pairing failed/, `the ${attempt} attempt says: ${warning}`);
    await tab.press("#dismiss");
  }
  net.set("up");
  await tab.pair(pairing);
  await answers(tab, laptop);
  await tab.close();
}

async function hangingNetwork(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const pairing = await computer(t, net.url, "laptop").invite();
  const tab = await phone.open(pairing.link);
  await tab.ready("#pair");
  net.set("silent");
  await tab.press("#pair");
  await tab.shows("#presenting", "Connecting to the relay");
  await tab.inspect("pair-hanging");
  net.set("refusing");
  await tab.shows("#warning", "limiting new connections");
  await tab.lacks("#presenting");
  await tab.close();
}

async function knownLinkOffline(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const { link } = await laptop.invite();
  net.set("silent");
  await tab.page.goto(link);
  await tab.shows("#checking", "still paired");
  await tab.shows("#warning", "already paired");
  await tab.lacks("#checking");
  await tab.close();
}

async function crampedDialog(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { tab } = await pairedWith(t, phone, net, "laptop");
  const measure = async () => {
    const places = [];
    for (const [width, height, fontSize] of [[667, 300, "100%"], [375, 553, "200%"], [780, 340, "200%"], [1280, 800, "100%"]]) {
      await tab.page.setViewport({ width, height });
      await tab.page.$eval("html", ({ style }, size) => (style.fontSize = size), fontSize);
      assert.ok(await tab.inReach("#unpair-no"), `Keep is out of view at ${width} × ${height}`);
      const place = await buttonPlace(tab);
      const warningTop = await tab.page.$eval("#unpair-offline", (warning) => warning.getBoundingClientRect().top);
      assert.ok(warningTop >= 0 && warningTop + place.height < place.top, `the warning is out of view at ${width} × ${height}`);
      places.push(Math.round(place.top));
    }
    return places;
  };
  await openDialog(tab, "laptop");
  await tab.ready("#unpair-yes");
  const places = await measure();
  net.set("refusing");
  await tab.shows("#unpair-offline", "will not be told");
  assert.deepEqual(await measure(), places);
  await tab.close();
}

async function slowUnpairing(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  await tab.openComputer("laptop");
  await tab.shows("#computer-status", "Online");
  net.delay(1200);
  await openDialog(tab, "laptop");
  const place = await buttonPlace(tab);
  await tab.ready("#unpair-yes");
  assert.deepEqual([await tab.texts("#unpair-offline"), await buttonPlace(tab)], [[], place]);
  await tab.press("#unpair-yes");
  await until(() => phonesOf(laptop), (phones) => phones.length === 0);
  await tab.close();
}

/** iOS freezes an app as soon as the screen locks, so the app cannot connect after the yes. */
async function frozenBeforeYes(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "laptop");
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(relay.app);
  const devtools = await tab.page.createCDPSession();
  const pairAndNotify = async (text, beforeTap) => {
    const pairing = await laptop.invite();
    await tab.page.goto(pairing.link);
    await beforeTap?.();
    await untilDigits(tab, pairing);
    await phone.lock(tab);
    await devtools.send("Page.setWebLifecycleState", { state: "frozen" });
    pairing.type("y");
    assert.equal(await pairing.status(), 0);
    assert.match(pairing.output(), /has not confirmed[^]*Open the app/);
    const notifying = laptop.run("notify", text);
    assert.equal(await notifying.status(), 0);
    return notifying;
  };

  // Only a phone that is let in learns the key with which it can subscribe.
  await (await pairAndNotify("First")).says(/cannot ring.*open the app/);
  await devtools.send("Page.setWebLifecycleState", { state: "active" });
  await tab.page.bringToFront();
  await tab.lacks(".pending"); // by then the app has gone back to its inbox
  await tab.pushIsOn();
  await openDialog(tab, "laptop");
  await tab.press("#unpair-yes");
  await tab.ready("#paste button");
  await until(() => phonesOf(laptop), (phones) => phones.length === 0);
  await pairAndNotify("Second", () => until(() => subscriptionOf(tab), Boolean));
  await phone.notified(relay.app, "laptop: Second");
}

/** Taps Pair, and returns the digits once both sides show them. */
async function untilDigits(tab, pairing) {
  await tab.press("#pair");
  const digits = await pairing.says(DIGITS);
  await tab.shows(".pending .digits", digits);
  await pairing.says(/y or n/);
  return digits;
}

async function secondAttempt(t, { phone, service }) {
  const relay = await restartableRelay(t, service);
  const laptop = computer(t, relay.url, "laptop");
  const first = await laptop.invite();
  let tab = await phone.open(first.link);
  const firstDigits = await untilDigits(tab, first);
  await tab.inspect("pending");

  // A camera opens the same link in a new tab.
  await tab.close();
  tab = await phone.open(first.link);
  await tab.shows(".pending .digits", firstDigits);
  assert.deepEqual(await tab.texts("#warning"), []);
  first.interrupt();
  await first.status();

  const second = await laptop.invite();
  await tab.page.goto(second.link);
  await tab.shows("#unfinished", "new digits");
  await tab.inspect("second-attempt");
  const secondDigits = await untilDigits(tab, second);
  assert.notEqual(secondDigits, firstDigits);

  // A used code replaces nothing.
  await tab.page.goto(first.link);
  await tab.press("#pair");
  await tab.shows("#warning", "used up or has expired. For a new one, run “blindpost pair” on the computer.");
  await tab.page.goto(second.link);
  await tab.shows(".pending .digits", secondDigits);
  second.type("n");
  assert.equal(await second.status(), 1);
  await tab.close();

  const third = await laptop.invite();
  tab = await phone.open(third.link);
  await tab.pair(third);
  assert.doesNotMatch(second.output() + third.output(), /Careful/);
  await tab.openSettings();
  assert.deepEqual(await tab.texts("#computers .title"), ["laptop"]);
  await tab.close();

  tab = await phone.open(relay.app);
  await answers(tab, laptop);
  await tab.close();
}

export async function answers(tab, laptop) {
  const ask = laptop.run("ask", "Paired?");
  await tab.approve("Paired?");
  assert.equal(await ask.status(), 0);
}

async function lateYes(t, { phone, service }) {
  const relay = await restartableRelay(t, service);
  const laptop = computer(t, relay.url, "laptop");
  const first = await laptop.invite("--name", "Pixel");
  const before = await phone.open(first.link);
  await untilDigits(before, first);
  await before.close();
  first.type("y");
  assert.equal(await first.status(), 0);

  // The app reads the link before it has heard of the yes.
  const second = await laptop.invite();
  await relay.stop();
  const tab = await phone.open(second.link);
  await tab.shows("#unfinished", "new digits");
  await relay.start();
  await until(() => storedRecords(tab.page), ([{ admitted }]) => admitted);
  await tab.press("#pair");
  await tab.shows("#warning", "already paired");
  await answers(tab, laptop);
  await tab.close();
}

export const UNPAIRING = {
  "a stolen computer that is unpaired stops ringing": stolenComputer,
  "unpairing without a connection warns first, and later pushes are silent": unpairedOffline,
  "the last unpairing ends the subscription without waiting for the relay": lastComputer,
  "cancelling the only pairing at its digits ends the subscription": cancelledPairing,
  "pair fails and leaves no phone if the pairing was cancelled before the yes": cancelledAround(false),
  "pair fails and leaves no phone if the pairing was cancelled just after the yes": cancelledAround(true),
  "the commands name a phone that has cancelled and closed before the yes": cancelledAndClosed,
  "a replacement that is cancelled leaves the old phone ringing": cancelledReplacement,
  "pair prints the phone's name also if the yes comes just after an attempt to connect": yesAfterAnAttempt,
  "the app names a suspension, until it is lifted": suspension,
  "a tapped request opens at once after a suspension": tapAfterSuspension,
  "the settings forget a suspension that is lifted": settingsAfterSuspension,
  "the test notification and Unpair name a suspension": suspendedSettings,
  "refused pairings leave room for the next one": refusedPairings,
  "a new link pairs again after phones remove": pairingAfterRemoval,
  "after phones remove, Pair can be tried again if the network has failed": retryAfterRemoval,
  "Pair says that it waits for a hanging network": hangingNetwork,
  "the link of a paired computer says that it waits for a hanging network": knownLinkOffline,
  "the dialog keeps its buttons in place and its warning in view, also on its side and with large text": crampedDialog,
  "unpairing on a slow link reaches the computer": slowUnpairing,
  "an app that is frozen before the yes rings if it has a subscription, and otherwise notify warns": frozenBeforeYes,
  "the same link leads back to its digits, and pair works again after Ctrl-C or n": secondAttempt,
  "a link does not replace a pairing whose yes has come late": lateYes,
};
