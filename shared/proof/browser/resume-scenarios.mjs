// The app returns to the screen without learning which notification was tapped, as on an iPhone. rings.mjs runs these.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { computer, paired, pairScripted, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { until } from "./rig.mjs";
import { notify, shownTitles } from "./worker-rig.mjs";

const PRODUCTION = "Deploy to production?";

/** Runs in the page. iOS may not deliver the worker's messages to a suspended page. */
function dropWorkerMessages() {
  navigator.serviceWorker?.addEventListener("message", (event) => event.stopImmediatePropagation());
}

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

export async function resumeAtRequest(t, stage) {
  const { phone } = stage;
  const { net, laptop, tab } = await behindNetwork(t, stage, dropWorkerMessages);
  const production = laptop.run("ask", PRODUCTION);
  await read(tab, PRODUCTION);
  await tab.press(".explain");
  await tab.page.type(".reason", "not today");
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
  const { net, laptop, tab } = await behindNetwork(t, stage);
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

export async function resumeWithSecret(t, { phone }) {
  const relay = await startRelay(t);
  const tab = await phone.open(relay.app);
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
  // The source's row shows the newer one, so the bar shows the older one.
  await tab.shows(".urgent", "Smoke");
  await tab.shows("#urgent", "Water");
  assert.deepEqual(await shownTitles(tab), ["Smoke", "Water"]);
  await tab.page.setViewport({ width: 320, height: 553 });
  await tab.inspect("urgent-inbox");
  await tab.page.keyboard.press("Shift");
  await tab.openSettings();
  await tab.shows("#urgent", "Water");
  await tab.approve(PRODUCTION);
  assert.equal(await ask.status(), 0);
  await until(() => shownTitles(tab), (titles) => titles.join() === "Water");
  await tab.press("#urgent");
  await until(() => shownTitles(tab), (titles) => titles.length === 0);
  await tab.close();
}
