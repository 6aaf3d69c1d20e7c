// The quick start's trial without a phone: a relay on localhost, with its self-signed certificate. screens.mjs runs it.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { computer, work } from "./app-rig.mjs";
import { binary, startProgram } from "./rig.mjs";

export async function calmTrial(t, { phone }) {
  const data = mkdtempSync(`${work}/`);
  const relay = startProgram(binary, t, "serve", "--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", data);
  const port = await relay.says(/"address":"[^"]+:(\d+)"/);
  const laptop = computer(t, `wss://localhost:${port}/v1/ws`, "laptop");
  const pairing = await laptop.invite("--ca", `${data}/tls/localhost.crt`);
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  assert.match(pairing.output(), /Open this link in a browser here/);
  assert.doesNotMatch(pairing.output(), /cannot\s+ring/);

  const ask = laptop.run("ask", "Ready?");
  await tab.approve("Ready?");
  assert.equal(await ask.status(), 0);
  await tab.home();
  await tab.shows("#idle", "Nothing is waiting");
  assert.deepEqual(await tab.texts("#hint"), []);
  await tab.openSettings();
  await tab.shows("#push-heading", "Notifications are off");
  await tab.close();
}

export async function trialCommand(t, { phone }) {
  const data = mkdtempSync(`${work}/a b `); // the command has to quote this
  const relay = startProgram(binary, t, "serve", "--listen", "127.0.0.1:0", "--try", "--try-listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", data);
  const tab = await phone.open(await relay.says(/"try":"([^"]+)"/));
  await tab.shows(".intro", "Run this command there");
  const command = await tab.page.$eval("meta[name=pair-command]", ({ content }) => content);
  assert.match(command, / pair .*--state /);
  await tab.inspect("trial-command");
  const selected = await tab.page.$eval("#pair-command", (block) => {
    getSelection().selectAllChildren(block);
    return getSelection().toString().trim();
  });
  assert.equal(selected, command);

  await tab.page.evaluate(() => {
    navigator.clipboard.writeText = () => Promise.reject(new Error("refused"));
  });
  await tab.press("#copy-command");
  await tab.shows("#copy-command", "Copying has failed");
  await tab.page.evaluate(() => {
    navigator.clipboard.writeText = async (text) => void (globalThis.copied = text);
  });
  await tab.press("#copy-command");
  await tab.shows("#copy-command", "Copied");
  assert.equal(await tab.page.evaluate(() => globalThis.copied), command);
  await tab.close();
}
