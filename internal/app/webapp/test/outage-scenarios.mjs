// What the inbox says about an answer that was given while the relay was away. screens.mjs runs these.

import assert from "node:assert/strict";
import { computer, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { until } from "./rig.mjs";
import { pairedWith } from "./worker-rig.mjs";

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
  await tab.shows("#unsent", "Too late: “Deploy?”. The request was no longer open. Your answer had no effect.");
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
