// The web app's service worker. It shows a notification for every push, because browsers end the
// subscription of one that does not. It caches nothing: the app is of no use without the network.
//
// app.go points the imports to the release's folder, so this script changes whenever one of them does.

import { GENERIC, noticeFor } from "./app/notice.js";
import { Store } from "./app/store.js";

/** @import { Notice } from "./app/notice.js" */

/**
 * The parts of ServiceWorkerGlobalScope that are used here. TypeScript cannot load its own types for
 * a worker beside those for a page.
 * @typedef {{waitUntil(work: Promise<unknown>): void, data?: {json(): unknown}, notification: Notification}} WorkerEvent
 * @typedef {object} WorkerScope
 * @property {ServiceWorkerRegistration} registration
 * @property {{matchAll(options: object): Promise<{url: string, focus(): Promise<unknown>}[]>, openWindow(url: string): Promise<unknown>}} clients
 * @property {() => Promise<void>} skipWaiting
 * @property {(type: string, listener: (event: WorkerEvent) => void) => void} addEventListener
 */
const worker = /** @type {WorkerScope} */ (/** @type {unknown} */ (globalThis));

/** @type {(notice: Notice) => Promise<void>} */
function show({ title, ...options }) {
  const always = { icon: "icon.svg", renotify: true };
  return worker.registration.showNotification(title, { ...options, ...always });
}

/** @param {WorkerEvent} event */
async function read(event) {
  const store = await Store.open();
  try {
    return await noticeFor(event.data?.json(), await store.all(), Date.now());
  } finally {
    store.close();
  }
}

async function openApp() {
  const { scope } = worker.registration;
  const windows = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
  const app = windows.find(({ url }) => [scope, `${scope}index.html`].includes(url.split(/[?#]/)[0]));
  return app ? app.focus() : worker.clients.openWindow(scope);
}

worker.addEventListener("install", (event) => event.waitUntil(worker.skipWaiting()));
worker.addEventListener("push", (event) => event.waitUntil(read(event).catch(() => GENERIC).then(show)));
worker.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(openApp());
});
// Only the app can tell the relay of a new subscription.
worker.addEventListener("pushsubscriptionchange", (event) => {
  event.waitUntil(show({ title: "Blindpost", body: "Open the app once to keep getting notifications.", tag: "lapsed" }));
});
