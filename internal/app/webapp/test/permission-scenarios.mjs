// The permission for notifications changes while the app is open. pairing.test.mjs runs these in Chromium.

import assert from "node:assert/strict";
import { computer, startRelay } from "./app-rig.mjs";
import { until } from "./rig.mjs";
import { ringsWhenLocked, statusOf } from "./worker-rig.mjs";

async function pairedWithout(t, { phone, service }, permission, prepare) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite();
  await phone.permit(relay.app, permission);
  const tab = await phone.open(pairing.link, prepare);
  await tab.pair(pairing);
  return { app: relay.app, phone, laptop, tab };
}

/** @param {string} [prepare] Runs in the page before the app. */
const siteSettings = (prepare) => async (t, rig) => {
  const stage = await pairedWithout(t, rig, "denied", prepare);
  const { app, phone, tab } = stage;
  await tab.shows("#hint-words", "blocked");
  await phone.permit(app, "granted");
  await tab.pushIsOn();

  // A browser ends the subscription with the permission.
  await phone.permit(app, "denied");
  await tab.page.evaluate(() => localStorage.removeItem("subscription"));
  await tab.shows("#push-words", "blocked");
  await phone.permit(app, "granted");
  await tab.pushIsOn();
  assert.ok(await tab.page.evaluate(() => localStorage.getItem("subscription")), "notifications are on without a subscription");
  await ringsWhenLocked(stage, app, "Allowed");
  await tab.close();
};

async function slowSubscription(t, rig) {
  const stage = await pairedWithout(t, rig, "prompt");
  const { app, phone, tab } = stage;
  await tab.page.evaluate(() => {
    const { subscribe } = globalThis;
    globalThis.subscribe = (key) => new Promise((resolve) => (globalThis.finish = () => resolve(subscribe(key))));
  });
  await phone.permit(app, "granted");
  await until(() => tab.page.evaluate(() => Boolean(globalThis.finish)), Boolean);
  await phone.lock(tab);
  await tab.shows("#connection", "Not connected");
  await tab.page.evaluate(() => globalThis.finish());
  await ringsWhenLocked(stage, app, "Subscribed late");
  await tab.close();
}

/** The browser keeps the subscription, and the push service goes on taking pushes for it. */
async function blockedLater(t, rig) {
  const stage = await pairedWithout(t, rig, "granted");
  const { app, phone, laptop } = stage;
  await stage.tab.pushIsOn();
  await stage.tab.close();
  await phone.permit(app, "denied");
  const tab = await phone.open(app);
  await tab.shows("#hint-words", "blocked");
  await until(() => statusOf(laptop), (status) => status.includes("only while the app stays open"));
  await phone.lock(tab);
  await until(() => statusOf(laptop), (status) => status.includes("Nothing would ring"));

  await phone.permit(app, "granted");
  await tab.page.bringToFront();
  await tab.pushIsOn();
  await ringsWhenLocked({ ...stage, tab }, app, "Allowed again");
  await tab.close();
}

async function brokenTest(t, rig) {
  const { tab } = await pairedWithout(t, rig, "granted");
  await tab.pushIsOn();
  const answerAgain = rig.service.stopAnswering(t);
  await tab.press("#test");
  await tab.shows("#test-result", "The test failed");
  assert.deepEqual(await tab.texts("#push-heading, #push-remedy, #renew"), ["Notifications are on", "Renew the subscription"]);
  answerAgain();
  await tab.press("#test");
  await tab.shows("#test-result", "has taken the test");
  await tab.lacks("#renew");
  await tab.close();
}

async function failedTest(t, rig) {
  const stage = await pairedWithout(t, rig, "granted");
  const { app, tab } = stage;
  await tab.pushIsOn();
  rig.service.forget();
  await tab.press("#test");
  await tab.shows("#push-heading", "Notifications are off");
  await tab.shows("#push-words", "The test failed");
  await tab.lacks("#renew");
  await tab.inspect("test-failed");
  await tab.press("#push-remedy");
  await tab.pushIsOn();
  await ringsWhenLocked(stage, app, "Renewed");
  await tab.close();
}

export const PERMISSION = {
  "status says that nothing rings once the app has found notifications blocked": blockedLater,
  "a test whose connection breaks leaves the heading on": brokenTest,
  "a test that finds the subscription gone turns the heading off, until it is renewed": failedTest,
  "the app follows the site settings": siteSettings(),
  "the app follows the site settings without the Permissions API": siteSettings("delete Navigator.prototype.permissions"),
  "the app follows the site settings if the browser rejects the query": siteSettings("navigator.permissions.query = () => Promise.reject(new TypeError())"),
  "a subscription that comes after the phone was locked reaches the relay": slowSubscription,
};
