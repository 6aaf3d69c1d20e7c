// Stories in which a request could fail to ring, or to be shown.
// They run in Chromium. APP_TEST_ONLY is a regular expression that selects them by their titles.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { proxy } from "./app-proxy.mjs";
import { computer, paired, startPhone, startRelay, startRelayOf, tls, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { pushService } from "./push-service.mjs";
import {
  resumeAfterWithdrawal, resumeAtRequest, resumeOnAndroid, resumeWithSecret, resumeWithoutRelay, returnOnIPhone, ringWithoutLog, typingOnIPhone, urgentAtRequest,
} from "./resume-scenarios.mjs";
import { root, storedRecords, until } from "./rig.mjs";
import { endedRequests, lateAnswers, latePushes, seenBeforeItsPush } from "./sound-scenarios.mjs";
import { pairedWith, setFocus, shownTitles } from "./worker-rig.mjs";

/** The binary of v0.2.0, the first release with the app. `make test-rings` builds it from the history. */
const RELEASED = `${root}bin/old/5df036dc`;

const notify = async (laptop, ...args) => assert.equal(await laptop.run("notify", ...args).status(), 0);

async function approve(tab, ask) {
  await tab.press(".yes");
  assert.equal(await ask.status(), 0, ask.output());
}

async function deadSubscription(t, stage) {
  const { phone, service } = stage, { app, laptop, tab } = await paired(t, stage);
  await tab.close();
  service.forget(); // the browser still has the subscription
  await until(async () => {
    const lost = laptop.run("notify", "Into the void", "--json");
    await lost.status();
    return lost.output();
  }, (output) => output.includes("subscription_gone"));
  const again = await phone.open(app);
  await again.pushIsOn();
  await again.close();
  await notify(laptop, "Rings again");
  await phone.notified(app, "laptop: Rings again");
}

/** Runs in the page. */
function countSockets() {
  globalThis.sockets = [];
  globalThis.WebSocket = class extends WebSocket {
    constructor(url) {
      super(url);
      globalThis.sockets.push(this);
    }
  };
}

async function hiddenPage(t, stage) {
  const { phone } = stage, { app, laptop, tab } = await paired(t, stage, countSockets);
  const openSockets = () => tab.page.evaluate(() => globalThis.sockets.filter(({ readyState }) => readyState < 2).length);
  await phone.lock(tab);
  await pause(500);
  let ask = laptop.run("ask", "Just after locking?");
  await phone.notified(app, "laptop asks: Just after locking?");
  await until(openSockets, (count) => count === 0);
  await tab.page.bringToFront();
  await approve(tab, ask);

  // The page has acknowledged these, so no push comes for them.
  const touched = laptop.run("ask", "Seen?");
  await tab.openRequest("Seen?");
  await tab.ready(".yes");
  await tab.page.keyboard.press("Shift");
  ask = laptop.run("ask", "Just before locking?");
  await tab.shows("#count", "2 waiting");
  await phone.lock(tab);
  await phone.notified(app, "laptop asks: Just before locking?");
  for (const each of [touched, ask]) each.interrupt();

  await tab.page.reload();
  ask = laptop.run("ask", "Loaded hidden?");
  await phone.notified(app, "laptop asks: Loaded hidden?");
  // The worker has shown this push after all that the page had announced.
  assert.ok(!(await phone.notifications(app)).includes("laptop asks: Seen?"));
  assert.equal(await tab.page.evaluate(() => globalThis.sockets.length), 0);
  await tab.page.bringToFront();
  await tab.openRequest("Loaded hidden?");
  await tab.shows("#count", "1 waiting");
  await approve(tab, ask);
  await tab.close();
}

async function unfocusedWindow(t, stage) {
  const { phone } = stage;
  const { app, laptop, tab } = await paired(t, stage);
  await notify(laptop, "With the focus");
  await tab.shows(".entry", "With the focus");
  await tab.page.evaluate(setFocus, false);
  await notify(laptop, "--priority", "high", "Smoke");
  laptop.run("ask", "Deploy?");
  await phone.notified(app, "laptop asks: Deploy?");
  await tab.shows("#count", "1");
  await pause(2500); // Chromium must not list a notification that it has only just shown
  assert.deepEqual((await phone.notifications(app)).sort(), ["laptop asks: Deploy?", "laptop: Smoke"]);
  await tab.page.evaluate(setFocus, true);
  await until(() => shownTitles(tab), (titles) => titles.join() === "laptop");
  await tab.close();
}

async function staleNotification(t, stage) {
  const { phone } = stage, { app, laptop, tab } = await paired(t, stage);
  await phone.lock(tab);
  const ask = laptop.run("ask", "Soon stale?", "--timeout", "10s");
  await phone.notified(app, "laptop asks: Soon stale?");
  await ask.status();
  await until(async () => {
    await notify(laptop, "Any later push");
    await pause(2500); // the worker does not tidy within a burst
    return tab.page.evaluate(async () => (await (await navigator.serviceWorker.ready).getNotifications()).map(({ body }) => body));
  }, (bodies) => bodies.length > 0 && !bodies.includes("Soon stale?"));
  await tab.page.bringToFront();
  await tab.openHistory();
  await tab.shows(".missed", "Soon stale?");
  await tab.close();
}

async function tappedCard(t, stage) {
  const { phone } = stage, { app, laptop, tab } = await paired(t, stage), asks = {};
  await phone.lock(tab);
  for (const title of ["Oldest?", "Older?", "Withdrawn?", "Newest?"]) {
    asks[title] = laptop.run("ask", title);
    await phone.notified(app, `laptop asks: ${title}`);
  }
  const taps = await phone.taps(app), titles = (on) => on.texts(".request h2");
  asks["Withdrawn?"].interrupt();
  await asks["Withdrawn?"].status();
  await taps.tap("Older?");
  await tab.page.bringToFront();
  await until(() => titles(tab), (all) => all.join() === "Older?");
  await approve(tab, asks["Older?"]);
  await taps.tap("Withdrawn?");
  await tab.shows("#outcome-note", "no longer open");
  await tab.lacks(".request");
  await tab.close();

  const opened = await phone.open(await until(() => taps.tap("Oldest?"), Boolean));
  await until(() => titles(opened), (all) => all.join() === "Oldest?");
  await approve(opened, asks["Oldest?"]);
  await opened.close();
}

async function tapWithoutRelay(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab: first } = await pairedWith(t, phone, net, "laptop");
  await until(() => first.page.evaluate(async () => Boolean(await caches.match(location.pathname))), Boolean);
  await first.close();
  await notify(laptop, "--title", "Routine", "Power is out");
  await notify(laptop, "--title", "Tapped", "--priority", "high", "Smoke");
  await notify(laptop, "--title", "Unseen", "--source", "cellar", "--priority", "high", "Water");
  laptop.run("ask", "Shut down?");
  await until(() => phone.notifications(net.app), (all) => all.length === 4);
  await pause(2500); // Chromium must not list a notification that it has only just shown
  net.set("refusing");
  const taps = await phone.taps(net.app);
  const tab = await phone.open(await taps.tap("laptop: Power is out"));
  await tab.shows("#unreachable", "cannot be reached");
  for (const body of ["Shut down?", "laptop: Smoke"]) await taps.tap(body);
  await until(() => tab.texts("#muting-origin, #title"), (all) => all.join() === "History");
  assert.deepEqual(await shownTitles(tab), ["Routine", "Tapped", "Unseen", "laptop asks"]);

  net.set("up");
  await tab.page.evaluate(() => dispatchEvent(new Event("online")));
  await tab.shows("#activity", "Power is out");
  await until(() => shownTitles(tab), (titles) => titles.join() === "Unseen");

  // A tap on a notification above the visible app causes no visibilitychange.
  await tab.page.evaluate(setFocus, false);
  await notify(laptop, "Power is back");
  await phone.notified(net.app, "laptop: Power is back");
  await pause(2500);
  await tab.page.evaluate(() => void (document.hasFocus = () => true));
  await (await phone.taps(net.app)).tap("Power is back");
  await until(() => shownTitles(tab), (titles) => !titles.includes("laptop"));
  await tab.close();
}

/** Runs in the page. */
function wrongClock() {
  const { now } = Date;
  globalThis.skew = 90e3;
  Date.now = () => now() + globalThis.skew;
}

async function clocks(t, stage) {
  const { phone } = stage, { app, laptop, tab } = await paired(t, stage, wrongClock);
  await phone.lock(tab);
  const ask = laptop.run("ask", "In time?", "--timeout", "85s");
  await phone.notified(app, "laptop asks: In time?");
  await tab.page.bringToFront();
  await approve(tab, ask);
  await tab.page.evaluate(() => void (globalThis.skew = 8 * 86400e3));
  await notify(laptop, "Too far away");
  await tab.shows("#warning", "this phone's clock says");
  await tab.close();
}

/** Runs in the page. */
function watchStart() {
  const { put } = IDBObjectStore.prototype, { send } = WebSocket.prototype, seen = (globalThis.seen = { writes: 0, idle: false });
  IDBObjectStore.prototype.put = function (...args) {
    seen.writes++;
    return put.apply(this, args);
  };
  WebSocket.prototype.send = function (data) {
    seen.connected ??= performance.now();
    send.call(this, data);
  };
  new MutationObserver(() => {
    if (document.querySelector(".request")) seen.card ??= performance.now();
    if (!seen.card) seen.idle ||= document.getElementById("idle")?.checkVisibility() === true;
  }).observe(document, { subtree: true, childList: true, attributes: true });
  navigator.setAppBadge = async (count) => void (seen.badge = count);
}

async function backlog(t, { phone }) {
  const { app, url } = await startRelay(t, "--web-push=false", "--messages-per-minute", "0");
  const laptop = computer(t, url, "laptop"), pairing = await laptop.invite(), first = await phone.open(pairing.link);
  await first.pair(pairing);
  await first.shows("#idle", "Nothing is waiting");
  await first.close();
  for (let i = 1; i <= 198; i += 6) await Promise.all([0, 1, 2, 3, 4, 5].map((j) => notify(laptop, `Job ${i + j} done`)));
  await notify(laptop, "Job 199 done");
  const behind = laptop.run("ask", "Behind them all?");
  await behind.says(/\S/); // the warning that the phone cannot ring
  const tab = await phone.open(app, watchStart);
  await tab.shows(".request h2", "Behind them all?");
  const seen = await until(() => tab.page.evaluate(() => globalThis.seen), ({ badge }) => badge === 200);
  t.diagnostic(`the card came ${Math.round(seen.card - seen.connected)} ms after Auth, and the record was written ${seen.writes} times`);
  assert.equal(seen.idle, false, "it has not said that nothing is waiting");
  await approve(tab, behind);

  await tab.home();
  await tab.shows("#unread", "199 new");
  await tab.openSource("laptop");
  await tab.openHistory();
  await tab.page.type("#search", "JOB 42");
  await until(() => tab.texts("#activity .text"), (all) => all.toSorted().join() === "Job 142 done,Job 42 done");
  await until(() => tab.page.evaluate(() => globalThis.seen.badge), (badge) => badge === 0);
  await tab.press("#clear");
  await tab.press("#clear-yes");
  await until(() => tab.texts("#activity .text"), (all) => !all.join().includes("Job"));
  await tab.close();
}

async function longTexts(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const lines = (size) => `${Array.from({ length: size / 20 }, (_, i) => `line ${i}: nothing to see here`).join("\n").slice(0, size - 9)}\nrm -rf ~`;
  for (const size of [27000, 256 << 10]) {
    const ask = laptop.run("ask", "-");
    ask.input(lines(size));
    await tab.openRequest("line 0");
    await tab.shows(".request", "rm -rf ~");
    assert.ok((await tab.texts(".request h2"))[0] === lines(size), "the text is whole");
    assert.deepEqual([await tab.texts(".caution"), await tab.texts(".yes")], [[], []]);
    await tab.shows(".more", "Read on");
    await until(() => tab.page.$eval(".skip", (skip) => !skip.disabled || document.querySelector(".more").click()), Boolean);
    await tab.press(".skip");
    await approve(tab, ask);
    await tab.lacks(".request");
  }

  const long = laptop.run("notify", "-", "--url", "https://ci.example/run/7", "--priority", "high");
  long.input(lines(55000));
  assert.equal(await long.status(), 0);
  await tab.openHistory();
  await tab.shows(".link", "Open ci.example");
  await tab.inspect("notification");
  await tab.page.reload();
  await tab.press(".all");
  assert.ok((await tab.texts("#activity .text")).includes(lines(55000)), "the notification is whole");
  assert.ok(JSON.stringify(await storedRecords(tab.page)).length < 10000);
  await tab.close();
}

async function failedWorker(t, { phone, service }) {
  let failures = 0;
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { host, requested } = await proxy(t, relay, (path, body) => (path.endsWith("/sw.js") && failures++ === 0 ? "throw 0" : body));
  const app = `https://${host}/relay/app/`, pairing = await computer(t, `wss://${host}/relay/v1/ws`, "desk").invite();
  await phone.permit(app, "granted");
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  assert.ok(failures > 1);
  await tab.page.close();
  requested.length = 0;
  await phone.push(app, "{}");
  await phone.notified(app, "Blindpost: Something is waiting for you. Open the app to see it.");
  assert.deepEqual(requested.filter((path) => /\.(png|svg)$/.test(path)), [], "a notification waits for no icon");
}

async function firstApp(t, { phone, service }) {
  const flags = ["--try", "--web-push-hosts", service.host, "--data-dir", mkdtempSync(`${work}/`)];
  const old = await startRelayOf(RELEASED, t, ...flags), upstream = { host: old.host }, { host } = await proxy(t, upstream);
  const app = `https://${host}/relay/app/`, laptop = computer(t, `wss://${host}/relay/v1/ws`, "laptop"), pairing = await laptop.invite();
  const demo = await phone.open(`https://${host}/relay/try/`);
  await demo.press("#demo");
  await demo.shows("#log p", "We are paired");
  const [digits] = await demo.texts("#digits");
  await demo.page.close();

  await phone.permit(app, "granted");
  let tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.press("#back");
  await approve(tab, laptop.run("ask", "With the old app?"));
  await tab.shows(".badge", "Approved");
  await notify(laptop, "Kept");
  await tab.shows("#activity .text", "Kept");
  await tab.close();
  const across = laptop.run("ask", "Across the upgrade?");
  await phone.notified(app, "laptop asks: Across the upgrade?");
  tab = await phone.open(app);
  await tab.shows(".request h2", "Across the upgrade?");
  await tab.close();

  await old.kill();
  upstream.host = (await startRelay(t, ...flags)).host;
  tab = await phone.open(app);
  await tab.openHistory();
  assert.deepEqual([await tab.texts("#activity .text"), await tab.texts(".badge")], [["Kept", "With the old app?"], ["Approved"]]);
  // The old app got Skald's form of the request. The computer replaces it with a card once it knows the new app.
  await until(() => storedRecords(tab.page), ([{ announced }]) => announced?.length);
  await tab.openRequest("Across the upgrade?");
  await approve(tab, across);
  await until(() => tab.page.evaluate(async () => {
    const registration = await (await navigator.serviceWorker.ready).update();
    return !registration.installing && !registration.waiting;
  }), Boolean);
  await tab.close();
  laptop.run("ask", "With the new worker?");
  await phone.notified(app, "laptop asks: With the new worker?");

  tab = await phone.open(`https://${host}/relay/try/`);
  await tab.openHistory();
  await tab.shows("#activity .text", `My digits are ${digits}`);
  await tab.openComputer();
  await tab.shows("#computer-digits", digits);
  await tab.close();
}

const STORIES = {
  "a subscription that the push service has ended is replaced": deadSubscription,
  "a hidden page rings": hiddenPage,
  "a desktop window without the focus rings": unfocusedWindow,
  "sounds: a push service that delivers without answering causes two at most": lateAnswers,
  "sounds: three for four messages, if an unfocused window reconnects before their pushes": latePushes("reconnects"),
  "sounds: three for four messages, if an unfocused window reconnects after their pushes": latePushes("reconnects later"),
  "sounds: three for four messages, if a window is uncovered before their pushes": latePushes("is uncovered"),
  "sounds: three for four messages, if a window with the focus reconnects before their pushes": latePushes("has the focus"),
  "sounds: none for what was seen or has ended before its push": seenBeforeItsPush,
  "a notification closes when all its requests have ended, and no other does": endedRequests,
  "an expired request loses its notification, and is listed as missed": staleNotification,
  "a tap opens the card that was tapped": tappedCard,
  "a tapped notification stays until its message has arrived": tapWithoutRelay,
  "a resumed app on Android stays where it was": resumeOnAndroid,
  "a resumed app on an iPhone shows the inbox, and keeps the position and the search": returnOnIPhone,
  "a resumed app on an iPhone stays after typing, until it is next hidden": typingOnIPhone,
  "a resumed app offers no yes for the old request when something else has rung": resumeAtRequest,
  "a resumed app knows of a withdrawn request without the worker's message": resumeAfterWithdrawal,
  "a worker that cannot store what has rung still rings": ringWithoutLog,
  "a resumed app needs no relay to offer a yes, or to know that something has rung": resumeWithoutRelay,
  "a resumed app keeps a sensitive value, and does not wait for an offline computer": resumeWithSecret,
  "an urgent notification is on every screen, moves no button, and stays until it is seen": urgentAtRequest,
  "no clock hides a card": clocks,
  "a request behind 199 notifications": backlog,
  "long texts are shown whole": longTexts,
  "a worker that has failed to install is tried again": failedWorker,
  "the app of 5df036dc gives way to this one, and its records open": firstApp,
};

await test("chromium", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  for (const [title, story] of Object.entries(STORIES)) {
    if (new RegExp(process.env.APP_TEST_ONLY ?? "").test(title)) await t.test(title, (t) => story(t, { phone, service }));
  }
});
