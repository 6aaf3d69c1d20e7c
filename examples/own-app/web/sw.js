// The service worker shows a question while the page is closed.
import { decryptPush, indexedDBStore } from "./node_modules/blindpost-client/client/index.js";

/** @type {any} TypeScript cannot load the types of a worker beside those of a page. */
const worker = globalThis;

/** @param {unknown} data */
async function show(data) {
  // Browsers end the subscription of a worker that shows nothing for a push.
  const payload = await decryptPush(indexedDBStore("own-app"), data).catch(() => undefined);
  await worker.registration.showNotification("Own app", { body: payload?.text ?? "A question is waiting." });
}

worker.addEventListener("push", (/** @type {any} */ event) => event.waitUntil(show(event.data.json())));
worker.addEventListener("notificationclick", (/** @type {any} */ event) => {
  event.notification.close();
  event.waitUntil(worker.clients.openWindow("./"));
});
