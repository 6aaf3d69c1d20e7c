// Replacements in which the browser is both the old phone and the new one. pairing.test.mjs runs these in Chromium.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { computer, startRelay, work } from "./app-rig.mjs";
import { binary, startProgram, until } from "./rig.mjs";
import { answers, openDialog } from "./unpair-scenarios.mjs";
import { phonesOf } from "./worker-rig.mjs";

async function succeeds(command) {
  assert.equal(await command.status(), 0, command.output());
  return command.stdout();
}

const setAlarm = (laptop, name) => succeeds(laptop.run("expect", "nas", "--within", "1h", "--phone", name));

/** Checks that one phone is left, that it has the name and the alarm, and that it is this tab. */
async function hasTakenOver(tab, laptop, name) {
  assert.deepEqual((await phonesOf(laptop)).map((each) => each.name), [name]);
  const alarms = async () => JSON.parse(await succeeds(laptop.run("expect", "--list", "--json"))).alarms;
  await until(alarms, ([{ phones }]) => phones?.join() === name);
  await answers(tab, laptop);
}

/** Only in a trial does the app pair again with its old keys. */
async function sameBrowserInTrial(t, { phone }) {
  const data = mkdtempSync(`${work}/`);
  const relay = startProgram(binary, t, "serve", "--listen", "127.0.0.1:0", "--try", "--try-listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", data);
  const url = await relay.says(/"command":"[^"]*--relay (http:[^\s"]+)/);
  const laptop = computer(t, url, "laptop");
  const link = /^(http\S+#pair=\S+)\n/m;
  const first = laptop.run("pair", "--relay", url, "--name", "Browser");
  const tab = await phone.open(await first.says(link));
  await tab.pair(first);
  await setAlarm(laptop, "Browser");

  const second = laptop.run("pair", "--replace", "Browser");
  await tab.page.goto(await second.says(link));
  await tab.press("#pair");
  assert.match(await succeeds(second), /^Paired with Browser\.$/m);
  await hasTakenOver(tab, laptop, "Browser");
  await tab.close();
}

async function unpairedMeanwhile(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "laptop");
  const first = await laptop.invite("--name", "Pixel");
  const tab = await phone.open(first.link);
  await tab.pair(first);
  await setAlarm(laptop, "Pixel");

  const second = await laptop.invite("--replace", "Pixel");
  await openDialog(tab, "laptop");
  await tab.press("#unpair-yes");
  await until(() => phonesOf(laptop), (phones) => phones.length === 0);
  await tab.ready("#paste button");
  await tab.page.goto(second.link);
  await tab.pair(second);
  assert.match(await succeeds(second), /^Paired with Pixel\.$/m);
  await hasTakenOver(tab, laptop, "Pixel");
  await tab.close();
}

export const REPLACING = {
  "pair --replace succeeds with the same browser in a trial": sameBrowserInTrial,
  "pair --replace passes on the name and the alarm of a phone that unpairs meanwhile": unpairedMeanwhile,
};
