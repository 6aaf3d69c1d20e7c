// What the inbox says about an answer that was given while the relay or the computer was away. screens.mjs runs these.

import assert from "node:assert/strict";
import { computer, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { storedRecords, until } from "./rig.mjs";
import { pairedWith } from "./worker-rig.mjs";

const TOO_LATE = "Too late: “Deploy?”. The request was no longer open. Your answer had no effect.";

const reconnect = (tab) => tab.page.evaluate(() => dispatchEvent(new Event("online")));

export async function unsentAnswer(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const ask = laptop.run("ask", "Before the outage?");
  await tab.openRequest("Before the outage?");
  await until(() => tab.page.evaluate(async () => Boolean(await caches.match(location.pathname))), Boolean);
  net.set("refusing");
  await tab.shows("#unreachable", "cannot be reached");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sending…");
  assert.ok(await tab.page.$("#outcome-symbol .icon-clock"), "an answer that has not left has no tick");
  await tab.inspect("sending");
  await tab.close();

  const restarted = await phone.open(net.app);
  await restarted.shows("#unsent", "Before the outage?");
  await restarted.inspect("unsent");
  net.set("up");
  await reconnect(restarted);
  assert.equal(await ask.status(), 0);
  await restarted.lacks("#unsent > *");
  await restarted.close();
}

export async function lateAnswer(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const ask = laptop.run("ask", "--timeout", "12s", "Deploy?");
  await tab.openRequest("Deploy?");
  net.set("refusing");
  await tab.shows("#connection", "Connecting");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sending…");
  await tab.home();
  await tab.shows("#unsent", "“Deploy?”");
  assert.notEqual(await ask.status(), 0);
  await tab.shows("#unsent", "Outcome unknown: “Deploy?”");
  await tab.inspect("unknown-outcome");

  net.set("up");
  await reconnect(tab);
  await tab.shows("#unsent", TOO_LATE);
  await tab.openSettings();
  await tab.home();
  await tab.inspect("too-late");
  await tab.press("#unsent button");
  await tab.lacks("#unsent > *");
  await tab.close();
}

/** Only the phone has no network. The job that has asked ends meanwhile, so nobody is left to give a verdict. */
export async function answerToEndedJob(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const net = await network(t, relay);
  const job = computer(t, relay.url, "job");
  const pairing = await job.invite("--public-url", net.url);
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  const ask = job.run("ask", "Deploy?");
  await tab.openRequest("Deploy?");
  net.set("refusing");
  await tab.shows("#connection", "Connecting");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sending…");
  await tab.home();
  await tab.shows("#unsent", "has not been sent yet");
  ask.interrupt();
  assert.notEqual(await ask.status(), 0);
  assert.equal(await job.run("daemon", "stop").status(), 0);

  net.set("up");
  await reconnect(tab);
  await tab.shows("#unsent", "Sent: “Deploy?”. The computer has not confirmed your answer.");
  await tab.inspect("unconfirmed-answer");
  await tab.close();
}

/** Says yes to a request that expires while the relay is away. The inbox is not drawn from then on. */
async function yesInOutage(t, { phone, service }, ...others) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const asks = others.map((title) => laptop.run("ask", title));
  for (const title of others) await tab.shows(".waiting", title);
  const expiring = laptop.run("ask", "--timeout", "25s", "Deploy?");
  await tab.openRequest("Deploy?");
  net.set("refusing");
  await tab.shows("#connection", "Connecting");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sending…");
  const endOutage = async () => {
    assert.notEqual(await expiring.status(), 0);
    net.set("up");
  };
  return { app: net.app, tab, asks, endOutage };
}

const storedOutcomes = (tab, outcomes) => until(() => storedRecords(tab.page), ([{ log }]) => log.map(({ outcome }) => outcome).join() === outcomes);

export async function lateAnswerBeforeAnother(t, stage) {
  const { tab, asks, endOutage } = await yesInOutage(t, stage, "Restart?");
  await tab.press("#next");
  await tab.press(".yes");
  await tab.shows("#outcome-title", "Restart?");
  await endOutage();
  await reconnect(tab);
  assert.equal(await asks[0].status(), 0);
  await storedOutcomes(tab, "late,taken");
  await tab.home();
  assert.deepEqual(await tab.texts("#unsent p"), [TOO_LATE]);
  await tab.close();
}

export async function lateAnswerOfClosedApp(t, stage) {
  const { app, tab, endOutage } = await yesInOutage(t, stage);
  await tab.close();
  await endOutage();
  // The first start gets the verdict, and the second one has to remember it.
  const restarted = await stage.phone.open(app);
  await storedOutcomes(restarted, "late");
  await restarted.page.reload();
  await restarted.ready("#to-settings");
  assert.deepEqual(await restarted.texts("#unsent p"), [TOO_LATE]);
  await restarted.press("#unsent button");
  await until(() => storedRecords(restarted.page), ([{ log }]) => log[0].dismissed);
  await restarted.page.reload();
  await restarted.ready("#to-settings");
  assert.deepEqual(await restarted.texts("#unsent p"), []);
  await restarted.close();
}

export async function lateAnswerToAbsentComputer(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const net = await network(t, relay);
  const laptop = computer(t, net.url, "laptop");
  const pairing = await laptop.invite("--public-url", relay.url);
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  const ask = laptop.run("ask", "--timeout", "25s", "Deploy?");
  await tab.openRequest("Deploy?");
  net.set("refusing");
  await tab.shows(".actions .note", "The computer is offline");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sent");
  await tab.home();
  assert.notEqual(await ask.status(), 0);

  net.set("up");
  laptop.run("notify", "Back");
  await until(() => storedRecords(tab.page), ([{ log }]) => log[0].outcome === "late");
  await tab.shows("#sources", "Back");
  assert.deepEqual(await tab.texts("#unsent p"), [TOO_LATE]);
  await tab.close();
}

export async function lateAnswerSeenOnItsScreen(t, stage) {
  const { tab, endOutage } = await yesInOutage(t, stage);
  await endOutage();
  await reconnect(tab);
  await tab.shows("#outcome-label", "Too late");
  const banners = await tab.page.evaluate(async () => {
    await new Promise((resolve) => setTimeout(resolve, 1000)); // a quicker tap was not meant for the verdict
    document.getElementById("done").click();
    return [document.body.dataset.view, document.getElementById("unsent").textContent];
  });
  assert.deepEqual(banners, ["home", ""]);
  await until(() => storedRecords(tab.page), ([{ log }]) => log[0].dismissed);
  await tab.close();
}
