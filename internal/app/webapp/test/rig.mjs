// Browsers and the binary, for the tests of the phone in the browser. `.ci/node` installs the packages.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createRequire } from "node:module";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { navigation } from "./navigation.mjs";

export const root = fileURLToPath(new URL("../../../../", import.meta.url));
export const binary = process.env.APP_TEST_BINARY ?? `${root}bin/blindpost`;
export const require = createRequire(`${root}.tools/node/`);

// PATIENCE only keeps a broken test from hanging.
const PATIENCE = Number(process.env.APP_TEST_PATIENCE ?? 120000);

export function launch(name, { args = [], ...options } = {}) {
  const firefox = name.startsWith("firefox");
  return require("puppeteer-core").launch({
    browser: firefox ? "firefox" : "chrome",
    executablePath: execFileSync("which", [name], { encoding: "utf8" }).trim(),
    args: firefox ? [] : ["--disable-gpu", "--disable-component-update", ...args, ...(process.getuid?.() === 0 ? ["--no-sandbox"] : [])],
    acceptInsecureCerts: true,
    defaultViewport: { width: 375, height: 812 },
    timeout: PATIENCE,
    ...options,
  });
}

// until asks again until the answer fits, and returns it.
export async function until(ask, fits) {
  for (const end = Date.now() + PATIENCE; ; await pause(50)) {
    const answer = await ask();
    if (fits(answer)) return answer;
    assert.ok(Date.now() < end, `${JSON.stringify(answer)} does not fit ${fits}`);
  }
}

// start runs a command of the binary until the test ends.
export const start = (t, ...args) => startProgram(binary, t, ...args);

export function startProgram(program, t, ...args) {
  const child = spawn(program, args), ended = once(child, "exit");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  let stdout = "";
  child.stdout.on("data", (data) => (stdout += data));
  const kill = () => (child.kill("SIGKILL"), ended);
  t.after(kill);
  return {
    kill,
    interrupt: () => child.kill("SIGINT"),
    status: () => until(() => child.exitCode, (code) => code !== null),
    output: () => output,
    stdout: () => stdout,
    says: async (pattern) => (await until(() => output, (all) => pattern.test(all))).match(pattern).at(-1),
    input: (all) => child.stdin.end(all),
    type: (line) => child.stdin.write(`${line}\n`),
  };
}

// open opens a tab, and waits until the page has started.
export async function open(browser, url) {
  const page = await browser.newPage(), errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  await page.goto(url, { timeout: PATIENCE });
  const texts = (selector) => page.evaluate((s) => Array.from(document.querySelectorAll(s), (e) => e.textContent), selector);
  await until(() => page.evaluate(() => document.body.dataset.view), (view) => view !== "starting");
  return {
    ...navigation((...args) => page.evaluate(...args), until),
    page,
    texts,
    shows: (selector, words) => until(() => texts(`${selector}, #warning`), (all) => all.some((text) => text.includes(words))),
    notifications: async () => (await texts("#activity .notification .text")).reverse(),
    fill: (selector, value) => page.$eval(selector, (e, v) => void (e.value = v), value),
    // A click by position could miss, because a message that arrives moves the buttons.
    press: (selector) => until(() => page.evaluate((s) => {
      const button = document.querySelector(`${s}:enabled:not([aria-disabled=true])`);
      return button?.checkVisibility() ? (button.click(), "pressed") : `no ${s}`;
    }, selector), (result) => result === "pressed"),
    close: () => (assert.deepEqual(errors, []), page.close()),
  };
}

// inApp runs a function in a page of the app. The function gets what the modules export that the page shares with its
// service worker, such as Store, and then the other arguments.
export async function inApp(page, run, ...args) {
  const exported = await page.evaluateHandle(async () => {
    const modules = await import(document.querySelector("link[rel=modulepreload]").href);
    return Object.assign({}, ...Object.values(modules));
  });
  return page.evaluate(run, exported, ...args);
}

// storedRecords returns the app's records as they are stored, without the parts that are kept beside them.
export const storedRecords = (page) => inApp(page, async ({ Store }) => JSON.parse(JSON.stringify(await (await Store.open()).all())));

// inspect has axe judge a page in both themes, and leaves pictures in bin/screenshots.
export async function inspect(page, name) {
  mkdirSync(`${root}bin/screenshots`, { recursive: true });
  if (await page.evaluate(() => !globalThis.axe)) await page.evaluate(`${require("axe-core").source};0`);
  for (const theme of ["light", "dark"]) {
    const faults = await page.evaluate(async (scheme) => {
      const html = document.documentElement;
      html.style.colorScheme = scheme;
      const found = (await axe.run()).violations.map((v) => `${v.id}: ${v.nodes[0].html}`);
      return html.scrollWidth > html.clientWidth ? [...found, "the page is wider than the screen"] : found;
    }, theme);
    await page.screenshot({ path: `${root}bin/screenshots/${name}-${theme}.png` });
    assert.deepEqual(faults, []);
  }
}
