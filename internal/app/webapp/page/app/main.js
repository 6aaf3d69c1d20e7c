// Starts the app, and connects the screens with the computers and with the life cycle of the page.

import { Computer } from "./computer/computer.js";
import { turns } from "./computer/connection-limit.js";
import { adoptOldRecord } from "./computer/demo.js";
import { homeRelay, uniqueName } from "./computer/pairing-link.js";
import { connectAfterTap, reconnect, startComputers } from "./computer/startup.js";
import { Attention } from "./notifications/attention.js";
import { tappedFragment, tappedTag } from "./notifications/content.js";
import { obstacle, prepareAdvice } from "./platform/browser-check.js";
import { isDesktop, lacksFocus } from "./platform/device.js";
import { $, setText } from "./platform/dom.js";
import { Push } from "./platform/push.js";
import { canScan } from "./platform/qr-scanner.js";
import { STORE_NAME, Store } from "./platform/store.js";
import { RESTART } from "./platform/timeouts.js";
import { upgrade } from "./platform/upgrade.js";
import { Screens } from "./screens/screens.js";

/** @import { Introductions } from "./introduction.js" */

const push = new Push(changed);
const attention = new Attention(push);
/** @type {Store} */
let store;
/** @type {import("./screens/screens.js").App} */
const app = {
  computers: [],
  get store() {
    return store;
  },
  push,
  attention,
  relay: homeRelay(document.querySelector("meta[name=relay]")?.getAttribute("content") ?? "", location.href),
  isDemo: document.querySelector("meta[name=demo]") !== null,
  screen: { draw: changed, warn: (words) => screens.warn(words), outdated: () => upgrade.urge(), introductions },
};
const screens = new Screens(app);

const isActive = () => screens.view !== "elsewhere";
/** Whether the page is hidden, or has yet to begin connecting after its return. */
let isAway = false;

/** @type {Promise<Introductions | undefined> | undefined} */
let loaded;

/** Few starts need this part. It is handed what it shares with the page, which it cannot import. */
function introductions() {
  const isInUse = () => isActive() && !document.hidden;
  /** @type {(text: string) => void} */
  const report = (text) => setText($("introducing"), text);
  loaded ??= import("./introduction.js")
    .then((module) => new module.Introductions(app, { Computer, turns, uniqueName, isInUse, report }))
    .catch(() => void screens.warn(`A part of the app has not loaded. Check the network, and ${RESTART}.`));
  return loaded;
}

function changed() {
  app.computers = app.computers.filter((computer) => computer.state);
  const count = app.computers.reduce((sum, { state }) => sum + 1 + (state.introduction?.tokens?.filter(Boolean).length ?? 0), 0);
  if (count > 0) turns.computers = count; // the list is still empty while the computers start
  // A refused pairing looks like one that waits. Three at the full pace would use up the relay's limit for this address.
  const attempts = app.computers.filter(({ state, status }) => !state.admitted && !state.introduced && status !== "out");
  attempts.forEach((computer) => computer.setSuperseded(computer !== attempts.at(-1)));
  if (isActive()) {
    push.pollPermission();
    if (app.computers.some(({ state }) => state.introduction?.tokens)) void introductions().then((part) => part?.advance());
    app.computers.forEach((computer) => computer.advance());
    attention.update(app.computers);
  }
  screens.draw();
}

/**
 * Takes the fragment out of the address bar and the tab's history.
 * @returns {string} The address, if it is a pairing link.
 */
function takeLink() {
  const { href, hash } = location;
  if (!hash) return "";
  history.replaceState(null, "", location.pathname + location.search);
  return !tappedTag(hash) && /pair=|^#p=/.test(hash) ? href : "";
}

/** @param {string} link */
const offer = (link) => screens.handler(() => screens.pairing.offer(link))();

function yieldToOtherWindow() {
  screens.yield();
  app.computers.forEach((computer) => computer.sleep());
}

/** @param {string} tag Of a notification. */
function tapped(tag) {
  const wasIdle = screens.isIdle;
  attention.tap(tag);
  if (isActive() && !isAway) connectAfterTap(app.computers, tag);
  screens.tapped(tag);
  closeNotifications(); // a page that was visible already gets no other event
  // Somebody who locks the phone right after each answer leaves no other moment for an update.
  if (wasIdle) upgrade.reloadIfOutdated(tappedFragment(tag));
}

/** @param {MessageEvent} message */
function workerSaid({ data }) {
  if (typeof data?.tapped === "string") tapped(data.tapped);
  if (typeof data?.rang === "string") screens.rang(data.rang);
  if (data?.rang === "lapsed") void push.sync();
}

// On iOS, a tap on a notification leads a running app to a new fragment.
function fragmentChanged() {
  if (!isActive()) return location.reload();
  const tag = tappedTag(location.hash);
  const link = takeLink();
  if (tag) tapped(tag);
  else if (link) void offer(link);
}

// A hidden page hangs up; see attention.js. One that comes back distrusts the socket that it has.
async function visibilityChanged() {
  if (document.hidden) {
    isAway = true;
    if (isActive()) attention.left();
    screens.left();
    return changed();
  }
  attention.opened();
  screens.unsettle();
  if (!(await store.isOwner().catch(() => false))) {
    if (attention.tapped) history.replaceState(null, "", tappedFragment(attention.tapped));
    return location.reload();
  }
  if (document.hidden) return;
  isAway = false;
  void reconnect(app.computers, push, attention.tapped).finally(() => screens.reconnected());
  screens.resumed();
  upgrade.advance(false); // the tap on a notification may still be on its way
  closeNotifications();
}

/** Without the focus nobody may be looking, as when the app reloads for an update behind another window. */
function closeNotifications() {
  if (!document.hidden && !lacksFocus()) void attention.adoptNotifications().then(changed);
}

function tick() {
  if (document.hidden) return;
  changed();
  if (isActive()) upgrade.advance(screens.canReload);
}

function listen() {
  addEventListener("hashchange", fragmentChanged);
  addEventListener("online", () => isActive() && !document.hidden && reconnect(app.computers, push, attention.tapped));
  document.addEventListener("visibilitychange", visibilityChanged);
  if (isDesktop()) addEventListener("focus", closeNotifications);
  setInterval(tick, 1000);
}

async function start() {
  // A static host may send no frame-ancestors, and a page that frames this one could steer a tap.
  if (top !== self) throw new Error("it does not run inside another page");
  attention.tap(tappedTag(location.hash));
  if (navigator.serviceWorker) navigator.serviceWorker.onmessage = workerSaid;
  prepareAdvice();
  // The link stays in the address bar until here, for a reload or for another browser.
  const unfit = await obstacle();
  if (unfit) return setText($("starting"), unfit);
  const link = takeLink();
  // A tab that loads hidden would take messages that nobody sees, and take over from the window in use.
  while (document.hidden) await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  store = await Store.open();
  await store.claim();
  // Chromium runs this handler even in a frozen tab. A transaction begun there would never end, and
  // block the new window for a minute, so the handler compares times and does not ask the store.
  const windows = new BroadcastChannel(STORE_NAME);
  const claimedAt = Date.now();
  windows.onmessage = ({ data }) => data >= claimedAt && yieldToOtherWindow();
  windows.postMessage(claimedAt);

  if (app.isDemo) await adoptOldRecord(store, app.relay).catch((error) => screens.warn(error.message));
  app.computers = await startComputers(store, push, app.screen, attention.tapped);
  attention.restore(app.computers);
  attention.opened();
  if (!isActive()) yieldToOtherWindow();
  listen();
  screens.start();
  changed();
  if (link) await offer(link);
  if (location.hash) fragmentChanged(); // it has come during the start
  closeNotifications();
  $("scan").hidden = !(await canScan());
}

start().catch((error) => {
  const needs = "It needs HTTPS, a window of its own, and a browser with Ed25519, X25519 and IndexedDB.";
  const advice = error.name === "TimeoutError" ? `Its storage is stuck, so ${RESTART}.` : needs;
  setText($("starting"), `The app cannot start: ${error.message}. ${advice}`);
});
