// Pairs, unpairs and pairs again, with a locked screen or a slow link at each step in turn. pairing.test.mjs runs it in Chromium.

import assert from "node:assert/strict";
import { computer, startRelay } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { until } from "./rig.mjs";
import { countClosedSockets, openDialog } from "./unpair-scenarios.mjs";
import { phonesOf, ringsWhenLocked } from "./worker-rig.mjs";

const ROUND_TRIP = 1200; // milliseconds

/**
 * @typedef {object} Stage
 * @property {any} phone
 * @property {any} tab
 * @property {ReturnType<typeof computer>} laptop
 * @property {Awaited<ReturnType<typeof network>>} net Only the phone uses it.
 * @property {(name: string, tap: () => Promise<unknown>, result: () => Promise<unknown>) => Promise<void>} step
 */

/** Each runs one step. The tap is what the user does on the phone, and the result is what has to follow. */
const INTERRUPTIONS = {
  "a locked screen": async ({ phone, tab }, tap, result) => {
    await tap();
    await phone.lock(tab);
    await result();
  },
  "a slow link": async ({ net }, tap, result) => {
    net.delay(ROUND_TRIP);
    await tap();
    await result();
    net.delay(0);
  },
};

/** @param {Stage} stage */
async function pair(stage, round) {
  const { tab, laptop, net, step } = stage;
  const pairing = await laptop.invite("--public-url", net.url);
  await tab.page.goto(pairing.link);
  await step(`the ${round} tap on Pair`, () => tab.press("#pair"), () => pairing.says(/y or n/));
  const digits = await pairing.says(/\d{5}(?: \d{5}){5}/);
  await step(`the ${round} yes`, () => tab.shows(".pending .digits", digits), async () => {
    pairing.type("y");
    assert.equal(await pairing.status(), 0, pairing.output());
    await tab.lacks(".pending");
    await until(() => phonesOf(laptop), ([{ push }]) => push === "ok");
  });
  await ringsWhenLocked(stage, net.app, `After the ${round} pairing`);
}

/** @param {Stage} stage */
async function unpair({ tab, laptop, step }) {
  await tab.page.bringToFront();
  await until(() => phonesOf(laptop), ([{ online }]) => online);
  await step("the dialog", () => openDialog(tab, "laptop"), async () => {
    await tab.page.bringToFront();
    await tab.ready("#unpair-yes");
    assert.deepEqual(await tab.texts("#unpair-offline"), []);
  });
  await step("the tap on Unpair", async () => {
    await tab.page.evaluate(countClosedSockets);
    await tab.press("#unpair-yes");
  }, async () => {
    await until(() => phonesOf(laptop), (phones) => phones.length === 0);
    await until(() => tab.page.evaluate(() => globalThis.closedSockets), (count) => count > 0); // it has withdrawn the subscription
    assert.deepEqual(await tab.texts("#warning"), []);
  });
}

/** Each run has a relay of its own, so the app begins without a record and without a subscription. */
async function run(t, { phone, service }, interrupt, interruptedStep) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const net = await network(t, relay);
  await phone.permit(net.app, "granted");
  const tab = await phone.open(net.app);
  t.after(() => tab.close());
  const interrupted = [];
  /** @type {Stage} */
  const stage = {
    phone, tab, net,
    laptop: computer(t, relay.url, "laptop"),
    async step(name, tap, result) {
      await tab.page.bringToFront();
      if (name === interruptedStep) {
        interrupted.push(name);
        await interrupt(stage, tap, result);
      } else {
        await tap();
        await result();
      }
    },
  };
  await pair(stage, "first");
  await unpair(stage);
  await pair(stage, "second");
  assert.deepEqual(interrupted, [interruptedStep]);
}

const STEPS = ["the first tap on Pair", "the first yes", "the dialog", "the tap on Unpair", "the second tap on Pair", "the second yes"];

export const INTERRUPTED = Object.fromEntries(Object.entries(INTERRUPTIONS).map(([name, interrupt]) => [
  `pairing, unpairing and pairing again, with ${name}`,
  async (t, rig) => {
    for (const step of STEPS) await t.test(`at ${step}`, (each) => run(each, rig, interrupt, step));
  },
]));
