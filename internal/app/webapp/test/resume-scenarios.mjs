// The app returns to the screen without a reported tap, which on an iPhone does not mean that there was none. rings.mjs runs these.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { computer, paired, pairScripted, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { storedRecords, until } from "./rig.mjs";
import { notify, shownTitles } from "./worker-rig.mjs";

const PRODUCTION = "Deploy to production?";
const PAGES = Array.from({ length: 300 }, (_, i) => `step ${i + 1}`).join("\n");

const installedOn = (userAgent) => `Object.defineProperty(navigator, "userAgent", { value: "${userAgent}" }); navigator.standalone = true;`;
const IPHONE = installedOn("Mozilla/5.0 (iPhone; CPU iPhone OS 18_4 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148");
const ANDROID = installedOn("Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36");

/** Runs in the page. iOS may not deliver the worker's messages to a suspended page. */
function dropWorkerMessages() {
  navigator.serviceWorker?.addEventListener("message", (event) => event.stopImmediatePropagation());
}

const SUSPENDED_IPHONE = `${IPHONE} (${dropWorkerMessages})();`;

/** Runs in the page. */
function keepPressingYes() {
  globalThis.pressing = setInterval(() => document.hidden || document.querySelector(".yes")?.click(), 20);
}

async function lock(phone, tab) {
  await phone.lock(tab);
  await tab.shows("#connection", "Not connected");
}

/** Opens a request and touches its screen, so that it does not ring when the phone is locked. */
async function read(tab, title) {
  await tab.openRequest(title);
  await tab.ready(".request .no");
  await tab.page.keyboard.press("Shift");
}

/** Only the phone is behind the network that the test controls. */
async function behindNetwork(t, { phone, service }, prepare) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const net = await network(t, relay);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite("--public-url", net.url);
  await phone.permit(net.app, "granted");
  const tab = await phone.open(pairing.link, prepare);
  await tab.pair(pairing);
  await tab.pushIsOn();
  return { net, laptop, tab };
}

const placeOf = (tab) => tab.page.evaluate(() => ({ view: document.body.dataset.view, top: Math.round(scrollY) }));
const valueOf = (tab, selector) => tab.page.$eval(selector, ({ value }) => value);

/** Opens two requests, and reads four pages of one. */
async function readFourPages({ laptop, tab }) {
  laptop.run("ask", PRODUCTION, "--detail", PAGES);
  laptop.run("ask", "Deploy to staging?");
  await tab.shows("#count", "2 waiting");
  await read(tab, PRODUCTION);
  for (let page = 0; page < 4; page++) await tab.press(".more");
  const place = await placeOf(tab);
  assert.ok(place.top > 1000, `four pages end at ${place.top}`);
  return place;
}

export async function resumeOnAndroid(t, stage) {
  const { laptop, tab } = await paired(t, stage, ANDROID);
  const place = await readFourPages({ laptop, tab });
  await lock(stage.phone, tab);
  await notify(laptop, "--priority", "low", "--replace", "copy", "40 % copied");
  laptop.run("ask", "A third one?");
  await tab.page.bringToFront();
  await tab.shows("#count", "3 waiting");
  assert.deepEqual(await placeOf(tab), place);
  await tab.close();
}

export async function returnOnIPhone(t, stage) {
  const { laptop, tab } = await paired(t, stage, IPHONE);
  const interrupt = async (text) => {
    await lock(stage.phone, tab);
    await notify(laptop, text);
    await tab.page.bringToFront();
    await tab.shows(".entry", text);
  };
  const place = await readFourPages({ laptop, tab });
  await interrupt("First news");
  await tab.approve("Deploy to staging?");
  await tab.shows("#outcome-label", "Approved");
  await read(tab, PRODUCTION);
  assert.deepEqual([await placeOf(tab), await tab.texts(".more"), await tab.texts(".yes")], [place, ["Read on ↓"], []]);

  await notify(laptop, PAGES);
  await tab.openHistory();
  await tab.shows("#activity", "step 80");
  await tab.page.type("#search", "step");
  await tab.page.evaluate(() => scrollTo(0, 700));
  const topOfText = () => tab.page.$eval("#activity li:last-child", (item) => item.getBoundingClientRect().top);
  const top = await topOfText();
  await interrupt("One more step");
  await tab.openSource("laptop");
  assert.equal(await valueOf(tab, "#search"), "");
  await tab.openHistory();
  assert.equal(await valueOf(tab, "#search"), "step");
  assert.ok(Math.abs(await topOfText() - top) <= 1, "the text is where it was, below the new entry");

  await tab.openSource("laptop");
  await tab.page.evaluate(() => scrollTo(0, 700));
  await interrupt("News of this source");
  await tab.openSource("laptop");
  assert.deepEqual(await placeOf(tab), { view: "history", top: 0 });
  await tab.close();
}

export async function typingOnIPhone(t, stage) {
  const { phone } = stage;
  const { net, laptop, tab } = await behindNetwork(t, stage, SUSPENDED_IPHONE);
  laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  await lock(phone, tab);
  net.set("silent");
  await tab.page.bringToFront();
  await tab.press(".explain");
  await tab.page.type(".reason", "not today");
  laptop.run("ask", "Deploy to staging?");
  net.set("up");
  await tab.page.evaluate(() => dispatchEvent(new Event("online")));
  await tab.shows("#count", "2 waiting");
  assert.equal((await placeOf(tab)).view, "request");

  await lock(phone, tab);
  // A keyboard may commit its last word after the app has been hidden.
  await tab.page.$eval(".reason", (field) => field.dispatchEvent(new InputEvent("input", { bubbles: true })));
  await tab.page.bringToFront();
  await tab.shows(".waiting", "Deploy to staging?");
  await read(tab, PRODUCTION);
  assert.equal(await valueOf(tab, ".reason"), "not today");
  await tab.close();
}

export async function resumeAtRequest(t, stage) {
  const { phone } = stage;
  const { net, laptop, tab } = await behindNetwork(t, stage, SUSPENDED_IPHONE);
  const production = laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  net.throttle(24); // the news arrives after the card has stopped ignoring taps

  for (const [command, text, shown] of [["notify", "Done", "laptop: Done"], ["ask", "Deploy to staging?", "laptop asks: Deploy to staging?"]]) {
    await lock(phone, tab);
    laptop.run(command, text);
    await phone.notified(net.app, shown);
    await tab.page.evaluate(keepPressingYes);
    await tab.page.bringToFront();
    await tab.shows(".entry", text);
    await tab.page.evaluate(() => clearInterval(globalThis.pressing));
    await read(tab, PRODUCTION);
  }
  // The reason is typed last, because text would disable the yes that the loop above must be able to hit.
  await tab.press(".explain");
  await tab.page.type(".reason", "not today");
  await tab.press(".request .no");
  assert.equal(await production.status(), 1);
  assert.match(production.output(), /not today/);

  // The inbox also replaces a request that has ended meanwhile.
  const withdrawn = laptop.run("ask", "Soon withdrawn?");
  await tab.approve("Deploy to staging?");
  await tab.shows("#outcome-label", "Approved");
  await read(tab, "Soon withdrawn?");
  await lock(phone, tab);
  withdrawn.interrupt();
  await withdrawn.status();
  await notify(laptop, "Afterwards");
  await tab.page.bringToFront();
  await tab.shows(".entry", "Afterwards");
  await tab.close();
}

export async function resumeWithoutRelay(t, stage) {
  const { phone } = stage;
  const { net, laptop, tab } = await behindNetwork(t, stage, IPHONE);
  laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  await lock(phone, tab);
  net.set("silent");
  await tab.page.bringToFront();
  await tab.ready(".yes");

  await phone.lock(tab);
  laptop.run("ask", "Deploy to staging?");
  await phone.notified(net.app, "laptop asks: Deploy to staging?");
  await tab.page.bringToFront();
  await tab.shows(".waiting", PRODUCTION);
  await tab.close();
}

export async function resumeAfterWithdrawal(t, stage) {
  const { phone } = stage;
  const { net, laptop, tab } = await behindNetwork(t, stage, SUSPENDED_IPHONE);
  const production = laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  const meanwhile = {
    "Suspended?": () => {},
    "Reloaded?": () => tab.page.reload(),
    "Offline?": () => net.set("silent"),
  };
  for (const [title, happen] of Object.entries(meanwhile)) {
    await lock(phone, tab);
    const withdrawn = laptop.run("ask", title);
    await phone.notified(net.app, `laptop asks: ${title}`);
    withdrawn.interrupt();
    await withdrawn.status();
    await happen();
    await tab.page.evaluate(keepPressingYes);
    await tab.page.bringToFront();
    await tab.shows(".waiting", PRODUCTION);
    await tab.page.evaluate(() => clearInterval(globalThis.pressing));
    await read(tab, PRODUCTION);
  }

  // The last request is still in the mailbox, and passes for an open one until the computer's list has followed it.
  const [{ seen }] = await storedRecords(tab.page);
  net.throttle(24); // so that the two arrive apart
  net.set("up");
  await tab.page.evaluate(() => dispatchEvent(new Event("online")));
  await until(() => storedRecords(tab.page), ([record]) => record.seen !== seen && record.announced.length === 1);
  await tab.shows("#count", "1 waiting");
  net.throttle(Infinity);

  // These rings do not count again.
  await lock(phone, tab);
  await tab.page.bringToFront();
  await tab.ready(".yes");
  await tab.page.reload();
  await tab.press(".yes");
  assert.equal(await production.status(), 0);
  await tab.close();
}

export async function ringWithoutLog(t, stage) {
  const { app, laptop, tab } = await paired(t, stage, IPHONE);
  await lock(stage.phone, tab);
  const target = await tab.page.browser().waitForTarget((each) => each.url() === `${app}sw.js`);
  const worker = await target.worker();
  for (const [text, result] of [["Full", "Promise.reject(new Error())"], ["Stuck", "new Promise(() => {})"]]) {
    await worker.evaluate(`void (Cache.prototype.put = () => ${result})`);
    await notify(laptop, "--priority", "high", text);
    await stage.phone.notified(app, `laptop: ${text}`);
  }
  await tab.close();
}

export async function resumeWithSecret(t, { phone }) {
  const relay = await startRelay(t);
  const tab = await phone.open(relay.app, IPHONE);
  const agent = await pairScripted(t, tab, relay.url, "nas");
  agent.send("inbox_update", { elicitations: [{ request_id: "1", message: "Unlock?", field_name: "Password", sensitive: true }] });
  await read(tab, "Unlock?");
  await tab.page.type(".request input", "swordfish");
  await lock(phone, tab);
  agent.send("notification", { body: "Meanwhile" });
  await tab.page.bringToFront();
  await tab.shows(".entry", "Meanwhile");
  await read(tab, "Unlock?");

  await lock(phone, tab);
  agent.hangUp();
  await tab.page.bringToFront();
  await tab.shows(".request .note", "The computer is offline");
  await tab.ready(".send");
  assert.equal(await tab.page.$eval(".request input", ({ value }) => value), "swordfish");
  assert.doesNotMatch(await tab.page.evaluate(() => JSON.stringify(localStorage)), /swordfish/);
  await tab.press(".send");
  await tab.shows("#outcome-note", "You answered.");
  assert.doesNotMatch(await tab.page.evaluate(() => document.body.textContent), /swordfish/);
  await tab.close();
}

export async function urgentAtRequest(t, stage) {
  const { phone } = stage;
  const { app, laptop, tab } = await paired(t, stage);
  const placeOfYes = () => tab.page.$eval(".yes", (button) => button.getBoundingClientRect().toJSON());
  const ask = laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  const place = await placeOfYes();
  await notify(laptop, "--priority", "high", "--title", "The pool is degraded", "Disk 3 of tank has failed, and no spare is left.");
  await tab.shows("#urgent", "The pool is degraded");
  assert.deepEqual([await placeOfYes(), await tab.inReach(".yes"), await tab.inReach("#urgent")], [place, true, true]);
  await tab.inspect("urgent-request");
  await tab.press("#urgent");
  await tab.shows("#activity", "no spare is left");
  await tab.lacks("#urgent");

  await lock(phone, tab);
  for (const title of ["Water", "Smoke"]) {
    await notify(laptop, "--priority", "high", "--title", title, "In the cellar");
    await phone.notified(app, `${title}: laptop: In the cellar`);
  }
  await pause(2500); // Chromium must not list a notification that it has only just shown
  await tab.page.bringToFront();
  await tab.shows("#urgent", "Smoke");
  await tab.home();
  await tab.shows(".urgent", "Smoke");
  await tab.page.setViewport({ width: 320, height: 553 });
  await tab.page.keyboard.press("Shift");
  await tab.inspect("urgent-inbox");
  assert.deepEqual(await tab.texts("#urgent-title, #urgent-details"), ["Smoke", "laptop · 1 more · In the cellar"]);
  await tab.openSettings();
  await tab.shows("#urgent", "Smoke");
  await tab.approve(PRODUCTION);
  assert.equal(await ask.status(), 0);
  assert.deepEqual(await shownTitles(tab), ["Smoke", "Water"]);
  await tab.press("#urgent");
  await until(() => shownTitles(tab), (titles) => titles.length === 0);

  // A source's only urgent notification is seen in its row.
  await tab.home();
  await notify(laptop, "--priority", "high", "Frost");
  await tab.shows(".urgent", "Frost");
  await tab.page.keyboard.press("Shift");
  await tab.openSettings();
  await tab.lacks("#urgent");
  await tab.close();
}
