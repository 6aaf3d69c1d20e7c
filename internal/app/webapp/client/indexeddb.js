// The store for browsers. IndexedDB runs the write transactions of all tabs one after another, which makes
// the comparison and the write atomic.

/** @import { Store } from "./index.js" */

const DATABASE = "blindpost-client";
const PAIRINGS = "pairings";

/**
 * @param {string} name
 * @returns {Store}
 */
export function indexedDBStore(name) {
  if (typeof name !== "string") throw new TypeError("The store's name must be a string.");
  return {
    get: () => transact("readonly", (pairings) => pairings.get(name)),
    async compareAndSet(expected, next) {
      const found = await transact("readwrite", (pairings) => {
        const read = pairings.get(name);
        read.onsuccess = () => {
          if (read.result !== expected) return;
          if (next === undefined) pairings.delete(name);
          else pairings.put(next, name);
        };
        return read;
      });
      return found === expected;
    },
  };
}

/** @returns {Promise<IDBDatabase>} */
function openDatabase() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE, 1);
    request.onupgradeneeded = () => request.result.createObjectStore(PAIRINGS);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/**
 * Opens the database for each transaction, because a browser can drop the connection of a page in the background.
 * @param {IDBTransactionMode} mode
 * @param {(pairings: IDBObjectStore) => IDBRequest<string | undefined>} work
 * @returns {Promise<string | undefined>} The request's result, once the transaction is durable.
 */
async function transact(mode, work) {
  const database = await openDatabase();
  try {
    return await new Promise((resolve, reject) => {
      const transaction = database.transaction(PAIRINGS, mode, { durability: "strict" });
      const request = work(transaction.objectStore(PAIRINGS));
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => reject(transaction.error ?? new Error("IndexedDB has aborted the transaction."));
    });
  } finally {
    database.close();
  }
}
