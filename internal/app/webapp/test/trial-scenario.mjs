// The quick start's trial without a phone: a relay on localhost, with its self-signed certificate. screens.mjs runs it.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { computer, work } from "./app-rig.mjs";
import { binary, startProgram } from "./rig.mjs";
import { phonesOf } from "./worker-rig.mjs";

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

/** Starts a relay with plain HTTP on loopback, and returns a function that makes a computer for it. */
async function startTrial(t) {
  const relay = startProgram(binary, t, "serve", "--listen", "127.0.0.1:0", "--try", "--try-listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", mkdtempSync(`${work}/`));
  const { origin } = new URL(await relay.says(/"try":"([^"]+)"/));
  return (name) => {
    const own = computer(t, origin, name);
    const invite = async () => {
      const pairing = own.run("pair", "--relay", origin, "--computer", name);
      return { ...pairing, link: await pairing.says(/^(http:\S+#pair=\S+)\n/m) };
    };
    const removePhone = async () => assert.equal(await own.run("phones", "remove", (await phonesOf(own))[0].name).status(), 0);
    return { ...own, invite, removePhone };
  };
}

export async function trialAfterRemoval(t, { phone }) {
  const laptop = (await startTrial(t))("laptop");
  const first = await laptop.invite();
  const tab = await phone.open(first.link);
  await tab.pair(first);
  const ended = laptop.run("ask", "Before the removal?");
  await tab.shows(".waiting", "Before the removal?");
  await laptop.removePhone();
  assert.notEqual(await ended.status(), 0);
  await tab.shows(".ended h2", "has ended");

  const second = await laptop.invite();
  await tab.page.goto(second.link);
  await tab.press("#pair");
  await tab.shows(".pending .digits", await second.says(/\d{5}(?: \d{5}){5}/));
  assert.deepEqual(await tab.texts(".waiting"), []);
  second.type("y");
  assert.equal(await second.status(), 0, second.output());
  await tab.shows("#idle", "Nothing is waiting");
  await tab.openHistory();
  await tab.shows(".missed", "Before the removal?");

  // Pairing again keeps a request that is still open, and what was typed for it.
  const open = laptop.run("ask", "--text", "After the removal?");
  await tab.openRequest("After the removal?");
  await tab.page.type(".request input", "A draft");
  const third = await laptop.invite();
  await tab.page.goto(third.link);
  await tab.press("#pair");
  assert.equal(await third.status(), 0, third.output());
  await tab.openRequest("After the removal?");
  assert.equal(await tab.page.$eval(".request input", ({ value }) => value), "A draft");
  await tab.press(".send");
  assert.equal(await open.status(), 0);
  await tab.page.goto(third.link);
  await tab.press("#pair");
  await tab.shows("#warning", "For a new one, run the trial's pair command");
  await tab.close();
}

export async function removalInTrial(t, { phone }) {
  const computers = ["laptop", "desk"].map(await startTrial(t));
  let tab;
  for (const each of computers) {
    const pairing = await each.invite();
    await tab?.close();
    tab = await phone.open(pairing.link);
    await tab.pair(pairing);
  }
  await computers[1].removePhone();
  await tab.shows(".ended, .earlier", "desk");
  await tab.inspect("trial-removal");
  assert.match((await tab.texts(".ended, .earlier")).join(), /^The pairing with desk has endedThe computer has removed this phone/);
  await tab.close();
}
