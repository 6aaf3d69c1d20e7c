// What the app has in addition at /try/: a pairing with the relay's demo agent, and the pairing that
// the page of earlier releases has stored there.

import { hex, text, unhex } from "../../bytes.js";
import { session } from "../../seal.js";

/** @import { Store } from "../platform/store.js" */

const OLD_DATABASE = "blindpost", OLD_STORE = "phone", OLD_RECORD = "state", OLD_ARRIVED = "blindpost-arrived:";
export const DEMO_NAME = "Demo agent";

/**
 * @param {string} relay Behind a proxy the agent does not know this address.
 * @returns {Promise<string>} A pairing code.
 */
export async function demoCode(relay) {
  const answer = await fetch("pairing", { method: "POST" }).catch(() => null);
  if (!answer?.ok) throw new Error(answer ? await answer.text() : "The relay does not answer. Is it still running?");
  return JSON.stringify({ ...await answer.json(), relay_url: relay });
}

/** @type {<T>(request: IDBRequest<T>) => Promise<T>} */
const result = (request) => new Promise((resolve, reject) => {
  request.onsuccess = () => resolve(request.result);
  request.onerror = () => reject(request.error);
});

/**
 * Moves the old page's record, which is sealed with a key beside it, into the app's store.
 * @param {Store} store
 * @param {string} relay
 */
export async function adoptOldRecord(store, relay) {
  if (!(await indexedDB.databases()).some(({ name }) => name === OLD_DATABASE)) return;
  // A tab with the old page holds this lock, and two pages with one record could use a nonce twice.
  await navigator.locks.request("phone", { ifAvailable: true }, async (lock) => {
    if (!lock) throw new Error("An older version of this page is open in another tab. Close it, and load this one again.");
    const db = await result(indexedDB.open(OLD_DATABASE));
    const record = db.objectStoreNames.contains(OLD_STORE) && await result(db.transaction(OLD_STORE).objectStore(OLD_STORE).get(OLD_RECORD));
    db.close();
    if (!record) return;
    const old = JSON.parse(text(await crypto.subtle.decrypt({ name: "AES-GCM", iv: record.iv }, record.key, record.sealed)));
    const { namespace } = await session(unhex(old.seed), unhex(old.agent), unhex(old.exchange)), vault = store.vault(old.agent);
    const log = old.log.map((/** @type {{mine?: boolean}} */ entry) => (entry.mine ? { ...entry, title: "You" } : entry));
    if (!(await vault.load())) await vault.save({ ...old, log, name: old.demo ? DEMO_NAME : "Agent", namespace: hex(namespace), relay });
    for (const name of Object.keys(localStorage).filter((key) => key.startsWith(OLD_ARRIVED))) {
      vault.hold(unhex(name.slice(OLD_ARRIVED.length)), unhex(localStorage.getItem(name) ?? ""));
      localStorage.removeItem(name);
    }
    await result(indexedDB.deleteDatabase(OLD_DATABASE));
  });
}
