// A phone, a computer and a relay for the tests of the web app.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { navigation } from "./navigation.mjs";
import { binary, inspect, launch, startProgram, until } from "./rig.mjs";
import { scriptedAgent } from "./scripted-agent.mjs";

/** @import { TestContext } from "node:test" */

const PATIENCE = 120000; // milliseconds; it only keeps a broken test from hanging

/** A name under which Chromium reaches 127.0.0.1, for what an IP address cannot do. */
export const HOST_NAME = "relay.blindpost.test";

export const work = mkdtempSync(`${tmpdir()}/bp-`);
process.on("exit", () => rmSync(work, { recursive: true, force: true }));

// One certificate serves the relay, the push service and the static host.
export const { APP_TEST_CERT: certFile = `${work}/cert.pem`, APP_TEST_KEY: keyFile = `${work}/key.pem` } = process.env;
if (!process.env.APP_TEST_CERT) {
  execFileSync("openssl", ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1", "-subj", "/CN=test",
    "-addext", "subjectAltName=IP:127.0.0.1", "-out", certFile, "-keyout", keyFile], { stdio: "pipe" });
}
export const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
process.env.SSL_CERT_FILE = certFile; // for the relay's posts to the push service
// Chromium caches nothing from a server whose certificate error it merely ignores, so it is given the key to trust.
const keyHash = createHash("sha256").update(new X509Certificate(tls.cert).publicKey.export({ type: "spki", format: "der" })).digest("base64");

/** Scenarios share a browser, so one whose relay got the port of an earlier one would find that one's storage. */
const usedHosts = new Set();

/**
 * @param {TestContext} t
 * @param {string[]} flags
 */
export const startRelay = (t, ...flags) => startRelayOf(binary, t, ...flags);

/**
 * @param {string} program
 * @param {TestContext} t
 * @param {string[]} flags
 */
export async function startRelayOf(program, t, ...flags) {
  const relay = startProgram(program, t, "serve", "--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", mkdtempSync(`${work}/`), "--tls-cert", certFile,
    "--tls-key", keyFile, "--log-level", "debug", "--connections-per-ip", "0", "--admission", "open", ...flags);
  const host = await relay.says(/"address":"([^"]+)"/);
  if (usedHosts.has(host) && !flags.includes("--listen")) {
    await relay.kill();
    return startRelayOf(program, t, ...flags);
  }
  usedHosts.add(host);
  return { ...relayAt(host), output: relay.output, kill: relay.kill };
}

/** @param {string} host */
export const relayAt = (host) => ({ host, url: `wss://${host}/v1/ws`, app: `https://${host}/app/` });

/**
 * The commands of one computer, with a state file of its own.
 * @param {TestContext} t
 * @param {string} relay
 * @param {string} name
 * @param {string} [program]
 */
export function computer(t, relay, name, program = binary) {
  const state = ["--state", `${mkdtempSync(`${work}/`)}/state`];
  t.after(() => execFileSync(program, ["daemon", "stop", ...state], { stdio: "pipe" }));
  const run = (command, ...args) => startProgram(program, t, command, ...state, ...args);
  return {
    run,
    state,
    async invite(...flags) {
      const pairing = run("pair", "--relay", relay, "--ca", certFile, "--computer", name, ...flags);
      return { ...pairing, link: await pairing.says(/^(https:\S+#pair=\S+)\n/m) };
    },
  };
}

/** Pairs with a scripted agent by its bare code. */
export async function pairScripted(t, tab, url, name) {
  const agent = await scriptedAgent(t, url, tls.cert);
  await tab.ready("#paste button");
  await tab.fill("#link", agent.code);
  await tab.press("#paste button");
  await tab.ready("#pair");
  await tab.fill("#name", name);
  await tab.press("#pair");
  await agent.next("inbox_request");
  return agent;
}

/**
 * A phone whose app is open, paired with a computer of its own, and with notifications on.
 * @param {TestContext} t
 * @param {() => void} [prepare] Runs in the page before the app.
 */
export async function paired(t, { phone, service }, prepare) {
  const relay = await startRelay(t, "--web-push-hosts", service.host, "--messages-per-minute", "0");
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite();
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(pairing.link, prepare);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.home();
  return { app: relay.app, relay, laptop, tab };
}

/** Runs in the page: Chromium's own subscribe would dial Google. */
function replacePushManager() {
  const wrap = (stored) => stored && {
    options: { applicationServerKey: Uint8Array.from(stored.key).buffer },
    toJSON: () => stored.subscription,
    unsubscribe: async () => localStorage.removeItem("subscription"),
  };
  if (!globalThis.PushManager) return;
  PushManager.prototype.getSubscription = async () => wrap(JSON.parse(localStorage.getItem("subscription")));
  PushManager.prototype.subscribe = async ({ applicationServerKey }) => {
    const key = [...new Uint8Array(applicationServerKey)], stored = { key, subscription: await globalThis.subscribe(key) };
    localStorage.setItem("subscription", JSON.stringify(stored));
    return wrap(stored);
  };
}

/**
 * A browser at the size of a small phone, whose only push service is ours.
 * @param {TestContext} t
 * @param {string} name
 * @param {Awaited<ReturnType<import("./push-service.mjs").pushService>>} service
 * @param {{checksCertificates?: boolean}} [options] By default the browser ignores certificate errors. It always trusts the rig's own.
 */
export async function startPhone(t, name, service, { checksCertificates = false } = {}) {
  const trust = `--ignore-certificate-errors-spki-list=${keyHash}`;
  const isFirefox = name.startsWith("firefox");
  const browser = await launch(name, {
    defaultViewport: { width: 375, height: 553 },
    extraPrefsFirefox: service.firefoxPreferences,
    acceptInsecureCerts: !checksCertificates,
    args: [trust, `--host-resolver-rules=MAP ${HOST_NAME} 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1`],
  });
  t.after(() => browser.close());

  // A tab that is not the app. It reads notifications, and hands pushes to Chromium.
  const observer = await browser.newPage(), registrations = new Map();
  const devtools = isFirefox ? undefined : await observer.createCDPSession();
  devtools?.on("ServiceWorker.workerRegistrationUpdated", (event) => event.registrations.forEach((r) => registrations.set(r.scopeURL, r.registrationId)));
  await devtools?.send("ServiceWorker.enable");
  const push = (app, data) => devtools.send("ServiceWorker.deliverPushMessage", { origin: new URL(app).origin, registrationId: registrations.get(app), data });
  // Chromium's getNotifications can drop one that is just being shown, so its own record is read.
  const displayed = [];
  devtools?.on("BackgroundService.backgroundServiceEventReceived", ({ backgroundServiceEvent: { origin, eventName, eventMetadata } }) => {
    const { Title, Body } = Object.fromEntries(eventMetadata.map(({ key, value }) => [key, value]));
    if (eventName === "Notification displayed") displayed.push({ origin: new URL(origin).origin, text: `${Title}: ${Body}` });
  });
  await devtools?.send("BackgroundService.setRecording", { service: "notifications", shouldRecord: true });
  await devtools?.send("BackgroundService.startObserving", { service: "notifications" });
  const notifications = async (app) => {
    if (!isFirefox) return displayed.filter(({ origin }) => origin === new URL(app).origin).map(({ text }) => text);
    if (observer.url() !== `${app}icon.svg`) await observer.goto(`${app}icon.svg`, { timeout: PATIENCE });
    return observer.evaluate(async () => (await (await navigator.serviceWorker.ready).getNotifications()).map(({ title, body }) => `${title}: ${body}`));
  };

  return {
    isFirefox,
    push,
    notifications,
    /** Hides a tab, as the lock screen does. */
    async lock(tab) {
      await observer.bringToFront();
      await until(() => tab.page.evaluate(() => document.hidden), Boolean);
    },
    /** Chromium only. Its headless mode has no notification to click, so the worker is handed the event. */
    async taps(app) {
      const worker = await (await browser.waitForTarget((target) => target.url() === `${app}sw.js`, { timeout: PATIENCE })).worker();
      await worker.evaluate(async () => void (globalThis.shown = await globalThis.registration.getNotifications()));
      return {
        /** @returns {Promise<string>} The address of the window that the worker wants to open, if any. */
        tap: (body) => worker.evaluate((words) => new Promise((resolve) => {
          const event = new globalThis.NotificationEvent("notificationclick", { notification: globalThis.shown.find((each) => each.body === words) });
          globalThis.clients.openWindow = async (url) => resolve(url);
          event.waitUntil = (work) => work.catch(() => {}).then(() => resolve("")); // focus needs a real click
          globalThis.dispatchEvent(event);
        }), body),
      };
    },
    notified: (app, words) => until(async () => ({ shown: await notifications(app), faults: service.faults }), ({ shown }) => shown.includes(words)),
    /** Firefox has the permission from its preferences. */
    permit: (app, state) => isFirefox || browser.defaultBrowserContext().setPermission(new URL(app).origin, { permission: { name: "notifications" }, state }),
    /**
     * @param {string} url
     * @param {() => void} [prepare] Runs in the page before the app.
     */
    async open(url, prepare) {
      const page = await browser.newPage(), errors = [];
      page.on("pageerror", (error) => errors.push(error.message));
      if (!isFirefox) {
        page.on("console", (message) => /Content Security Policy|Trusted/.test(message.text()) && errors.push(message.text()));
        await page.exposeFunction("subscribe", (key) => service.subscribe(Buffer.from(key), (data) => push(url.split("#")[0], data)));
        await page.evaluateOnNewDocument(replacePushManager);
      }
      if (prepare) await page.evaluateOnNewDocument(prepare);
      await page.goto(url, { timeout: PATIENCE });
      return tabOf(page, errors, isFirefox ? undefined : "app");
    },
  };
}

/**
 * @param {any} page
 * @param {string[]} errors
 * @param {string | undefined} pictures The prefix of screenshots. One browser's are enough.
 */
function tabOf(page, errors, pictures) {
  // Only what a person can see counts.
  const texts = (selector) => page.evaluate((s) => [...document.querySelectorAll(s)].filter((e) => e.checkVisibility()).map((e) => e.textContent), selector);
  const tab = {
    ...navigation((...args) => page.evaluate(...args), until),
    page,
    errors,
    texts,
    shows: (selector, words) => until(async () => ({ found: await texts(selector), warning: await texts("#warning") }), ({ found }) => found.some((text) => text.includes(words))),
    lacks: (selector) => until(() => texts(selector), (all) => all.length === 0),
    ready: (selector) => until(() => texts(`${selector}:enabled:not([aria-disabled=true])`), (all) => all.length > 0),
    fill: (selector, value) => page.$eval(selector, (e, v) => void (e.value = v), value),
    // A click by position could miss, because a message that arrives moves the buttons.
    press: (selector) => until(() => page.evaluate((s) => {
      const button = document.querySelector(s);
      if (!button?.checkVisibility() || button.matches(":disabled, [aria-disabled=true]")) return `no ${s} in: ${document.body.innerText.slice(0, 300)}`;
      return button.click(), "pressed";
    }, selector), (result) => result === "pressed"),
    /** Whether a finger reaches the element without scrolling. */
    inReach: (selector) => page.$eval(selector, (e) => {
      const box = e.getBoundingClientRect();
      return box.top >= 0 && box.bottom <= innerHeight && e.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
    }),
    inspect: (screen) => pictures && inspect(page, `${pictures}-${screen}`),
    /** Opens a request, and says yes. */
    async approve(title) {
      await tab.openRequest(title);
      await tab.press(".yes");
    },
    /** Taps Pair, and says yes at the computer if the digits match. */
    async pair(pairing) {
      await tab.press("#pair");
      await tab.shows(".pending .digits", await pairing.says(/\d{5}(?: \d{5}){5}/));
      await tab.inspect("digits");
      await pairing.says(/y or n/);
      pairing.type("y");
      assert.equal(await pairing.status(), 0, pairing.output());
      await tab.lacks(".pending");
    },
    /** Gives Chromium an authenticator with a screen lock, and returns a function that sends it a command. */
    async addAuthenticator() {
      const devtools = await page.createCDPSession();
      await devtools.send("WebAuthn.enable");
      const options = { protocol: "ctap2", transport: "internal", hasResidentKey: true, hasUserVerification: true, isUserVerified: true };
      const { authenticatorId } = await devtools.send("WebAuthn.addVirtualAuthenticator", { options });
      return (method, more) => devtools.send(`WebAuthn.${method}`, { authenticatorId, ...more });
    },
    async pushIsOn() {
      await tab.openSettings();
      await tab.shows("#push-heading", "Notifications are on");
    },
    close: () => (assert.deepEqual(errors, []), page.close()),
  };
  return tab;
}
