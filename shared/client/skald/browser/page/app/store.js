// The app's pairings in IndexedDB, one record for each computer.
//
// Two windows that sent from one record could use a nonce twice. A lock would not do, because a
// frozen tab keeps it. So the newest window writes a fencing token, and every write checks that
// token in its own transaction. A counter is stored before it is used, so an older window is mute.

/** @import { State } from "./computer.js" */

const PAIRINGS = "pairings", META = "meta", OWNER = "owner";

/** The folder of index.html and sw.js. It leaves out the release's folder, so that keys outlive an upgrade. */
export const APP_URL = new URL("..", import.meta.url).href.replace(/\/release-[0-9a-f]{24}\/$/, "/");

/** One origin may serve several relays under different paths. */
export const STORE_NAME = `blindpost-app:${new URL(APP_URL).pathname}`;

export class Store {
  #db;
  #token = crypto.randomUUID();

  /** @param {IDBDatabase} db */
  constructor(db) {
    this.#db = db;
  }

  /** @returns {Promise<Store>} */
  static open() {
    return new Promise((resolve, reject) => {
      const request = indexedDB.open(STORE_NAME, 1);
      request.onupgradeneeded = () => [PAIRINGS, META].forEach((name) => request.result.createObjectStore(name));
      request.onsuccess = () => resolve(new Store(request.result));
      request.onerror = () => reject(request.error);
    });
  }

  close() {
    this.#db.close();
  }

  /** @returns {Promise<State[]>} */
  all() {
    return this.#transact("readonly", (t) => t.objectStore(PAIRINGS).getAll());
  }

  /** Makes this window the only one that can write. */
  claim() {
    return this.#transact("readwrite", (t) => t.objectStore(META).put(this.#token, OWNER));
  }

  async isOwner() {
    return (await this.#transact("readonly", (t) => t.objectStore(META).get(OWNER))) === this.#token;
  }

  /**
   * What phone.js needs to keep one pairing.
   * @param {string} agent
   */
  vault(agent) {
    return {
      load: () => this.#transact("readonly", (t) => t.objectStore(PAIRINGS).get(agent)),
      save: (/** @type {State} */ state) => this.#write((pairings) => pairings.put(state, agent)),
      clear: () => this.#write((pairings) => pairings.delete(agent)),
      // With acknowledgements the relay keeps a message until it is stored, so none is put aside.
      hold() {},
      release() {},
      held: () => [],
    };
  }

  /** @param {(pairings: IDBObjectStore) => void} change */
  #write(change) {
    return this.#transact("readwrite", (t) => {
      const owner = t.objectStore(META).get(OWNER);
      owner.onsuccess = () => (owner.result === this.#token ? change(t.objectStore(PAIRINGS)) : t.abort());
      return owner;
    });
  }

  /**
   * @template T
   * @param {IDBTransactionMode} mode
   * @param {(transaction: IDBTransaction) => IDBRequest<T>} work
   * @returns {Promise<T>}
   */
  #transact(mode, work) {
    return new Promise((resolve, reject) => {
      const transaction = this.#db.transaction([PAIRINGS, META], mode, { durability: "strict" });
      const request = work(transaction);
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => reject(transaction.error ?? new Error("the app is open in another window"));
    });
  }
}
