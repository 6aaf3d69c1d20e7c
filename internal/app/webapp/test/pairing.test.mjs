// Pairing as a person does it: ZBar reads the code from a picture of xterm, and Chromium is the phone.

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { certFile, computer, startPhone, startRelay, tls, work } from "./app-rig.mjs";
import { INTERRUPTED } from "./interrupted-pairing.mjs";
import { PERMISSION } from "./permission-scenarios.mjs";
import { pushService } from "./push-service.mjs";
import { REPLACING } from "./replace-scenarios.mjs";
import { binary, root, until } from "./rig.mjs";
import { UNPAIRING } from "./unpair-scenarios.mjs";

const decode = (picture) => spawnSync("zbarimg", ["--quiet", "--raw", "--nodbus", "-Sdisable", "-Sqrcode.enable", picture], { encoding: "utf8" }).stdout.trim();

/** Runs `blindpost pair` in an xterm of this size, on a screen of its own. */
async function pairInTerminal(t, relay, geometry, name) {
  const folder = mkdtempSync(`${work}/`), state = ["--state", `${folder}/state`];
  const screen = spawn("Xvfb", ["-displayfd", "1", "-nolisten", "tcp", "-screen", "0", "1000x700x24"], { stdio: ["ignore", "pipe", "ignore"] });
  t.after(() => screen.kill());
  const env = { ...process.env, DISPLAY: `:${String((await once(screen.stdout, "data"))[0]).trim()}`, LC_ALL: "C.UTF-8", TMPDIR: folder };
  const xterm = spawn("xterm", ["-geometry", `${geometry}+0+0`, "-fa", "Monospace", "-fs", "11", "-bg", "black", "-fg", "white", "-e",
    binary, "pair", ...state, "--relay", relay.url, "--ca", certFile, "--yes", "--computer", name], { env, stdio: "ignore" });
  t.after(() => {
    xterm.kill();
    execFileSync(binary, ["daemon", "stop", ...state], { stdio: "pipe" });
  });
  mkdirSync(`${root}bin/screenshots`, { recursive: true });
  const picture = `${root}bin/screenshots/terminal-${geometry}.png`;
  return {
    scan: () => until(() => (execFileSync("sh", ["-c", 'xwd -root -silent | xwdtopnm | pnmdepth 255 | pnmtopng >"$0"', picture], { env, stdio: "pipe" }), decode(picture)), Boolean),
    pictures: () => readdirSync(folder).filter((file) => file.endsWith(".png")).map((file) => `${folder}/${file}`),
    async hasPaired() {
      await until(() => xterm.exitCode, (code) => code !== null);
      assert.equal(JSON.parse(execFileSync(binary, ["phones", "--json", ...state])).length, 1);
    },
  };
}

async function smallTerminal(t, phone) {
  const relay = await startRelay(t), terminal = await pairInTerminal(t, relay, "80x24", "büro.example.org");
  const link = await terminal.scan();
  assert.match(link, /\/app\/#p=\d+$/);
  const tab = await phone.open(relay.app);
  const offer = async (text, words) => {
    await tab.fill("#link", text);
    await tab.press("#paste button");
    await tab.shows("#warning", words);
  };
  await tab.ready("#paste button");
  await offer(link.slice(0, -40), "cut or damaged");
  await offer(link.replace("/app/", "/other/app/"), "is for the app at");
  await tab.close();

  const scanned = await phone.open(link);
  await scanned.ready("#pair");
  assert.deepEqual(await scanned.page.evaluate(() => [location.href, document.getElementById("name").value]), [relay.app, "büro.example.org"]);
  await scanned.press("#pair");
  await terminal.hasPaired();
  await scanned.close();
}

async function tinyTerminal(t, phone) {
  const terminal = await pairInTerminal(t, await startRelay(t), "40x12", "desk");
  const tab = await phone.open(await until(() => terminal.pictures().map(decode).join(""), Boolean));
  await tab.press("#pair");
  await terminal.hasPaired();
  assert.deepEqual(terminal.pictures(), []);
  await tab.close();
}

const IPHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_4 like Mac OS X) AppleWebKit/605.1.15 Mobile/15E148";
const ANDROID = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 Chrome/156.0.0.0 Mobile Safari/537.36";

/** A script that makes the page look like another device. */
const device = (userAgent, script = "") => `
  Object.defineProperty(navigator, "userAgent", { value: ${JSON.stringify(userAgent)} });
  navigator.clipboard.writeText = async (text) => localStorage.setItem("clipboard", text);
  navigator.clipboard.readText = async () => localStorage.getItem("clipboard");
  ${script}`;

async function unfitBrowsers(t, phone) {
  const relay = await startRelay(t), pairing = await computer(t, relay.url, "laptop").invite();
  for (const [lack, words] of [
    [`const generate = crypto.subtle.generateKey.bind(crypto.subtle);
      crypto.subtle.generateKey = async (curve, ...rest) => generate(curve === "X25519" ? "unknown" : curve, ...rest);`, "iOS 18.4"],
    ['Object.defineProperty(globalThis, "indexedDB", { value: undefined });', "Lockdown Mode"],
  ]) {
    const tab = await phone.open(pairing.link, device(`${IPHONE} Safari/604.1`, lack));
    await tab.shows("#starting", words);
    assert.equal(await tab.page.evaluate(() => location.href), pairing.link, "the link is kept for the next attempt");
    await tab.close();
  }

  let tab = await phone.open(pairing.link, device(IPHONE));
  await tab.shows("#to-safari", "Safari");
  await tab.close();

  tab = await phone.open(pairing.link, device(ANDROID, "delete globalThis.PushManager;"));
  await tab.shows("#no-push", "cannot ring");
  await tab.shows("#pair", "without notifications");
  await tab.inspect("no-push");
  await tab.press("#copy-out");
  await tab.shows("#copy-out", "Copied");
  assert.equal(await tab.page.evaluate(() => navigator.clipboard.readText()), pairing.link);
  await tab.close();

  tab = await phone.open(pairing.link, device(ANDROID));
  await tab.shows("#install-advice", "Install app");
  await tab.inspect("install-advice");
  assert.deepEqual(await tab.texts("#no-push"), []);
  await tab.pair(pairing); // none of the others has spent the code
  await tab.close();
}

async function twoComputersOnAnIPhone(t, phone) {
  const relay = await startRelay(t);
  for (const name of ["laptop", "desk"]) {
    const pairing = await computer(t, relay.url, name).invite();
    const safari = await phone.open(pairing.link, device(`${IPHONE} Safari/604.1`));
    await safari.shows("[data-view=install] li", "If the app has a computer already");
    assert.deepEqual(await safari.texts("#to-safari"), []);
    await safari.press("#copy");
    await safari.shows("#copy", "Copied");
    await safari.close();

    const app = await phone.open(relay.app, device(IPHONE, "navigator.standalone = true;"));
    if (name === "desk") {
      await app.openSettings();
      await app.press("#to-add");
    }
    await app.press("#from-clipboard");
    await app.pair(pairing);
    await app.openSettings();
    for (const paired of new Set(["laptop", name])) await app.shows("#computers", paired);
    await app.close();
  }
}

await test("pairing", async (t) => {
  const service = await pushService(tls, 0);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  await t.test("the code is whole in 80 × 24, and pairs", (each) => smallTerminal(each, phone));
  await t.test("a smaller window offers a picture", (each) => tinyTerminal(each, phone));
  await t.test("a browser that cannot work says so, and spends no code", (each) => unfitBrowsers(each, phone));
  await t.test("an installed iPhone app adds a second computer", (each) => twoComputersOnAnIPhone(each, phone));
});

// The scenarios mostly wait, so three run at a time, each in a browser of its own.
// APP_TEST_ONLY is a regular expression that selects them by their titles.
await test("scenarios", { concurrency: 3 }, async (all) => {
  const chosen = Object.entries({ ...INTERRUPTED, ...UNPAIRING, ...REPLACING, ...PERMISSION }).filter(([title]) => title.match(process.env.APP_TEST_ONLY));
  await Promise.all(chosen.map(([title, scenario]) => all.test(title, { concurrency: 1 }, async (t) => {
    const service = await pushService(tls, 0);
    t.after(service.close);
    await scenario(t, { phone: await startPhone(t, "chromium", service), service });
  })));
});
