// What a person hears, counted in the app's real service worker, and which notifications stay on a desktop.
// rings.mjs runs those for Chromium, and worker.mjs the one for Firefox.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { computer, paired, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { until } from "./rig.mjs";
import { scriptedAgent } from "./scripted-agent.mjs";
import { notify, range, setFocus } from "./worker-rig.mjs";

/** In milliseconds. Chromium must not list a notification that it has only just shown. */
const DISPLAY_TIME = 2500;
/** In milliseconds: longer than the time after opening in which the app leaves its backlog to the pushes. */
const BACKLOG_TIME = 3500;

/** Runs in the worker. */
function recordNotifications() {
  const { registration } = globalThis;
  const show = registration.showNotification.bind(registration);
  globalThis.recorded = [];
  registration.showNotification = async (title, options) => {
    await show(title, options);
    globalThis.recorded.push({ body: options.body, silent: options.silent === true });
  };
}

/** Chromium only. The function that it returns waits for a number of notifications, and gives the texts of those with a sound. */
async function listen(tab, app) {
  const worker = await (await tab.page.browser().waitForTarget((target) => target.url() === `${app}sw.js`)).worker();
  await worker.evaluate(recordNotifications);
  return async (count) => {
    const shown = await until(() => worker.evaluate(() => globalThis.recorded), (all) => all.length >= count);
    return shown.filter(({ silent }) => !silent).map(({ body }) => body).sort();
  };
}

const shownBodies = (tab) => tab.page.evaluate(async () => (await (await navigator.serviceWorker.ready).getNotifications()).map(({ body }) => body).sort());

/** A phone whose network can fail while that of its computer works. */
async function pairedBehindNetwork(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host, "--messages-per-minute", "0");
  const net = await network(t, relay);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite("--public-url", net.url);
  await phone.permit(net.app, "granted");
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.home();
  await pause(BACKLOG_TIME);
  const reconnect = async () => {
    net.set("up");
    await tab.page.evaluate(() => dispatchEvent(new Event("online")));
  };
  return { app: net.app, laptop, tab, disconnect: () => net.set("refusing"), reconnect };
}

/** Runs a command, and waits until the push service has its push. */
async function pushed(service, laptop, ...args) {
  const before = service.bodies.length;
  const command = laptop.run(...args);
  await until(() => service.bodies.length, (count) => count > before);
  return command;
}

// The relay's first two attempts follow each other at once. The others take hours, so they are replayed: one more with
// content, and seven of the wake. internal/test/skald/scenarios checks that the relay sends those.
export async function lateAnswers(t, { phone, service }) {
  const { app, laptop, relay, tab } = await paired(t, { phone, service });
  const agent = await scriptedAgent(t, relay.url);
  await tab.page.goto(`${app}#pair=${Buffer.from(agent.code).toString("base64url")}&name=server`);
  await tab.press("#pair");
  await agent.next("inbox_request");
  await tab.pushIsOn();
  const sounds = await listen(tab, app);
  await tab.close();
  service.stopAnswering(t);

  let shown = 0;
  const attempts = async (count, send) => {
    const first = service.plaintexts.length;
    send();
    await until(() => service.plaintexts.length, (length) => length >= first + 2);
    for (let i = 2; i < count; i++) await phone.push(app, service.plaintexts[first]);
    shown += count;
    return sounds(shown);
  };
  assert.deepEqual(await attempts(3, () => laptop.run("notify", "Done")), ["Done"]);
  assert.deepEqual(await attempts(3, () => laptop.run("ask", "Deploy?")), ["Deploy?", "Done"]);
  const afterWake = await attempts(7, () => agent.send("notification", { body: "x".repeat(5000) }));
  assert.deepEqual(afterWake, ["Deploy?", "Done", "Something is waiting for you. Open the app to see it."]);

  const wake = JSON.parse(service.plaintexts.findLast((text) => text.includes('"wake"')));
  await phone.push(app, JSON.stringify({ ...wake, id: "another" }));
  await phone.push(app, JSON.stringify({ ...wake, id: undefined })); // as from an earlier relay
  assert.equal((await sounds(shown + 2)).length, 5, "another wake sounds, and so does one without an id");
}

/** @param {"reconnects" | "reconnects later" | "is uncovered" | "has the focus"} window */
export const latePushes = (window) => async (t, stage) => {
  const { phone, service } = stage;
  const { app, laptop, tab, disconnect, reconnect } = await pairedBehindNetwork(t, stage);
  const sounds = await listen(tab, app);
  await tab.page.evaluate(setFocus, window === "has the focus");
  const release = service.hold();
  if (window === "is uncovered") await phone.lock(tab);
  else disconnect();
  await pushed(service, laptop, "notify", "Routine");
  await pushed(service, laptop, "notify", "--priority", "high", "High");
  await pushed(service, laptop, "notify", "--priority", "low", "--source", "cron", "Low");
  await pushed(service, laptop, "ask", "Deploy?");

  if (window === "reconnects later") await release().then(() => sounds(4));
  if (window === "is uncovered") await tab.page.bringToFront();
  else await reconnect();
  await tab.shows("body", "Deploy?");
  await tab.shows("body", "High");
  const announced = window.startsWith("reconnects") ? 4 : 0;
  if (window !== "reconnects later") await sounds(announced).then(release);
  assert.deepEqual(await sounds(announced + 4), ["Deploy?", "High", "Routine"]);

  // A page that is hidden announces what nobody has touched.
  await phone.lock(tab);
  await pushed(service, laptop, "notify", "--priority", "high", "Last");
  assert.deepEqual(await until(() => sounds(0), (all) => all.includes("Last")), ["Deploy?", "High", "Last", "Routine"]);
  await tab.close();
};

export async function seenBeforeItsPush(t, stage) {
  const { service } = stage;
  const { app, laptop, tab, disconnect, reconnect } = await pairedBehindNetwork(t, stage);
  const sounds = await listen(tab, app);
  const release = service.hold();
  disconnect();
  await pushed(service, laptop, "notify", "Routine");
  const answered = await pushed(service, laptop, "ask", "Answered?");
  const withdrawn = await pushed(service, laptop, "ask", "Withdrawn?");
  withdrawn.interrupt();
  await withdrawn.status();
  await reconnect();
  await tab.approve("Answered?");
  assert.equal(await answered.status(), 0);
  await tab.home();
  await tab.shows("#sources", "Routine");
  await tab.page.keyboard.press("Shift");
  await pause(500); // the page tells the worker of the touch
  await release();
  assert.deepEqual(await sounds(3), []);
  await tab.close();
}

export async function endedRequests(t, stage) {
  const { service } = stage;
  const { app, laptop, tab, disconnect, reconnect } = await pairedBehindNetwork(t, stage);
  const sounds = await listen(tab, app);
  const staysWith = async (...bodies) => {
    await pause(DISPLAY_TIME);
    await until(() => shownBodies(tab), (all) => all.join() === bodies.join());
  };
  await tab.page.evaluate(setFocus, false);
  disconnect();
  const whileAway = await pushed(service, laptop, "ask", "While away?");
  await sounds(1);
  whileAway.interrupt();
  await whileAway.status();
  await reconnect();
  await staysWith();

  const pushes = service.bodies.length;
  await notify(laptop, "--priority", "high", "Smoke");
  const first = laptop.run("ask", "First?");
  const second = laptop.run("ask", "Second?");
  await until(() => sounds(0), (all) => all.length === 4);
  await staysWith("First?", "Second?", "Smoke");
  first.interrupt();
  await staysWith("Second?", "Smoke");
  await tab.approve("Second?");
  assert.equal(await second.status(), 0);
  await staysWith("Smoke");
  assert.equal(service.bodies.length, pushes, "no push was sent");
  await tab.close();
}

/** Firefox shows three notifications at a time that stay on the screen, and lists only those. */
export async function afterTwentyRequests(t, stage) {
  const { app, laptop, tab } = await paired(t, stage);
  await pause(BACKLOG_TIME);
  await tab.page.evaluate(setFocus, false);
  const asks = range(1, 20).map((i) => laptop.run("ask", `Request ${i}?`));
  await until(() => shownBodies(tab), (all) => all.length === 3);
  for (const [i, ask] of asks.entries()) {
    await tab.openRequest(`Request ${i + 1}?`);
    await tab.press(".request .no");
    assert.equal(await ask.status(), 1);
  }
  await tab.close();
  laptop.run("ask", "The next?");
  await until(() => stage.phone.notifications(app), (all) => all.join() === "laptop asks: The next?");
}
