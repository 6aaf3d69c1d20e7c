// The web app's service worker. It shows a notification for every push, because browsers end the
// subscription of one that does not. It also starts the page from a cache.
//
// app.go links the imports into this script, or into a file of the release that it shares with the page. So it
// changes whenever one of them does.

import { GENERIC, LAST_REMOVED, UNPAIRED, noticeFor, tappedFragment, withLastPushWarning } from "./app/notifications/content.js";
import { hasEnded } from "./app/notifications/endings.js";
import { logRing } from "./app/notifications/ring-log.js";
import { slotOf } from "./app/notifications/slot.js";
import { SoundLog } from "./app/notifications/sound-log.js";
import { Tray } from "./app/notifications/tray.js";
import { AppCache, isPage } from "./app/platform/cache.js";
import { Store } from "./app/platform/store.js";
import { within } from "./app/platform/timeouts.js";

/** @import { Notice } from "./app/notifications/content.js" */
/** @import { Report } from "./app/notifications/endings.js" */

/**
 * The parts of ServiceWorkerGlobalScope that are used here. TypeScript cannot load its own types for
 * a worker beside those for a page.
 * @typedef {object} WorkerEvent Each type of event has some of these.
 * @property {(work: Promise<unknown>) => void} waitUntil
 * @property {any} [data]
 * @property {MessagePort[]} ports
 * @property {Notification} notification
 * @property {Request} request
 * @property {(response: Promise<Response>) => void} respondWith
 *
 * @typedef {{url: string, focus(): Promise<unknown>, postMessage(message: unknown): void}} WindowClient
 * @typedef {object} WorkerScope
 * @property {ServiceWorkerRegistration} registration
 * @property {{matchAll(options: object): Promise<WindowClient[]>, openWindow(url: string): Promise<unknown>}} clients
 * @property {() => Promise<void>} skipWaiting
 * @property {(type: string, listener: (event: WorkerEvent) => void) => void} addEventListener
 */
const worker = /** @type {WorkerScope} */ (/** @type {unknown} */ (globalThis));

// app.go puts data URLs here. Chrome shows nothing until it has fetched the icon, or tried for 30 s.
const ICON = "{{icon}}", BADGE = "{{badge}}";
// In milliseconds.
const READ_PATIENCE = 3000;
const SHOW_PATIENCE = 4500;
const TELL_PATIENCE = 500;
const FILL_PATIENCE = 10000;
const CLOSE_PAUSE = 1000;

const MAX_CLOSE_ROUNDS = 30;

const tray = new Tray(worker.registration, { icon: ICON, badge: BADGE }, navigator.userAgent);
const sounds = new SoundLog();
const cache = new AppCache();
/** @type {Promise<unknown>} */
let turn = Promise.resolve();
/** @type {Report} What a page has last said about its requests. */
let report = { open: [], ended: [], listedAt: {} };

async function appWindows() {
  const windows = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
  return windows.filter(({ url }) => isPage(url));
}

/**
 * Tells a hidden page what has rung, because it may not learn which notification brings it back.
 * @param {Notice} notice
 */
async function tellWindows({ tag, target = tag }) {
  for (const app of await appWindows()) app.postMessage({ rang: target });
}

/**
 * Runs a change of the notifications after all earlier ones.
 * @template T
 * @param {() => Promise<T>} change
 * @returns {Promise<T>}
 */
function inTurn(change) {
  const done = turn.then(change);
  turn = turn.then(() => within(READ_PATIENCE + SHOW_PATIENCE, done, undefined));
  return done;
}

// Firefox queues the fourth notification that stays on the screen, and does not list it. It appears soon after another
// one is closed, and its own request may have ended meanwhile. So this looks again until there is nothing to close.
async function closeEnded() {
  for (let round = 0; round < MAX_CLOSE_ROUNDS; round++) {
    const hasClosed = await inTurn(() => tray.close((slot) => hasEnded(slot, report)));
    if (!hasClosed) return;
    await new Promise((resolve) => setTimeout(resolve, CLOSE_PAUSE));
  }
}

/** @param {Notice} notice */
async function display(notice) {
  await tray.show(await sounds.withoutRepeat(notice));
  await sounds.add(notice.sounds ?? []);
  if (tray.count > 0) void navigator.setAppBadge?.(tray.count).catch(() => {});
}

/**
 * @param {Promise<Notice> | Notice} pending
 * @param {(notice: Notice) => boolean} [isNeedless] It is asked when the notice has its turn.
 */
async function show(pending, isNeedless = () => false) {
  // The log is written beside the notification, so that it is ready for a tap and its failure suppresses nothing.
  const logged = Promise.resolve(pending).then(({ tag, target = tag }) => logRing(target));
  await inTurn(async () => {
    if (!isNeedless(await pending)) await display(await pending);
  });
  const notice = await pending;
  await within(TELL_PATIENCE, Promise.all([tellWindows(notice), logged, sounds.saved()]), undefined);
  if (hasEnded(notice, report)) await closeEnded();
}

/** @param {WorkerEvent} event */
async function read(event) {
  const store = await Store.open();
  try {
    // A declarative push has no `data` of its own, and a browser that does not know that form passes it on whole.
    const json = event.data?.json() ?? event;
    const notice = await noticeFor(json.notification?.data ?? json, await store.all(), Date.now());
    if (notice === UNPAIRED && await store.wasClaimed()) return LAST_REMOVED;
    return await withLastPushWarning(notice, worker.registration.pushManager);
  } finally {
    store.close();
  }
}

/** @param {WorkerEvent} event */
async function pushed(event) {
  const notice = within(READ_PATIENCE, read(event), GENERIC);
  await show(notice);
  // Without keys the phone cannot tell the relay. The push service does, when it refuses the next push.
  if ([UNPAIRED, LAST_REMOVED].includes(await notice)) await (await worker.registration.pushManager.getSubscription())?.unsubscribe();
}

/** @param {string} tapped The tag of the notification. */
async function openApp(tapped) {
  const { scope } = worker.registration;
  const [app] = await appWindows();
  if (!app) return worker.clients.openWindow(scope + tappedFragment(tapped));
  app.postMessage({ tapped });
  return app.focus();
}

/** @param {WorkerEvent} event */
function fetched(event) {
  const { method, mode, url } = event.request;
  if (method !== "GET") return;
  if (mode === "navigate" && isPage(url)) {
    const { page, refreshed } = cache.start(event.request);
    event.respondWith(page);
    event.waitUntil(refreshed);
  } else if (mode !== "navigate" && url.startsWith(worker.registration.scope)) {
    event.respondWith(cache.file(event.request));
  }
}

/** @param {WorkerEvent} event From a page. */
async function received({ data, ports }) {
  // A page that is hidden may be frozen before it could show anything itself.
  if (data?.notice) await show(data.notice, (notice) => hasEnded(notice, report));
  if (data?.seen) await sounds.add(data.seen).then(() => sounds.saved());
  if (data?.requests) {
    report = data.requests;
    await closeEnded();
  }
  if (data?.refresh) void cache.refresh();
  if (data?.boot) ports[0].postMessage(await cache.isOutdated(data.boot));
}

// A cache that cannot be filled does not keep the worker from its pushes. The next start tries again.
worker.addEventListener("install", (event) => event.waitUntil(Promise.all([worker.skipWaiting(), within(FILL_PATIENCE, cache.refresh(), undefined)])));
worker.addEventListener("fetch", fetched);
worker.addEventListener("push", (event) => event.waitUntil(pushed(event)));
worker.addEventListener("message", (event) => event.waitUntil(received(event)));
worker.addEventListener("notificationclick", (event) => {
  // Without the relay, a notification is the only copy of its words. So the page closes it once its message has arrived.
  if (event.notification.tag === "test") event.notification.close();
  event.waitUntil(openApp(slotOf(event.notification).target));
});
// Only the app can tell the relay of a new subscription.
worker.addEventListener("pushsubscriptionchange", (event) => {
  event.waitUntil(show({ title: "Blindpost", body: "Open the app once to keep getting notifications.", tag: "lapsed" }));
});
