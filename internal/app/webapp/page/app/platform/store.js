// The app's pairings in IndexedDB, one record for each computer.
//
// Two windows that sent from one record could use a nonce twice. A lock would not do, because a
// frozen tab keeps it. So the newest window writes a fencing token, and every write checks that
// token in its own transaction. A counter is stored before it is used, so an older window is mute.

import { hex, unhex } from "../../bytes.js";
import { inTime } from "./timeouts.js";

/** @import { Entry, State } from "../record/record.js" */

const PAIRINGS = "pairings", META = "meta", OWNER = "owner";
// In milliseconds, for each of two attempts. Another window that is frozen can block a claim for a minute.
const PATIENCE = 15000;
const CLAIM_PATIENCE = 45000;

/** The folder of index.html and sw.js. It leaves out the release's folder, so that keys outlive an upgrade. */
export const APP_URL = new URL("../..", import.meta.url).href.replace(/\/release-[0-9a-f]{24}\/$/, "/");

/** One origin may serve several relays under different paths. */
export const STORE_NAME = `blindpost-app:${new URL(APP_URL).pathname}`;

/** @returns {Promise<IDBDatabase>} */
function openDatabase() {
  return inTime(PATIENCE, new Promise((resolve, reject) => {
    const request = indexedDB.open(STORE_NAME, 1);
    request.onupgradeneeded = () => [PAIRINGS, META].forEach((name) => request.result.createObjectStore(name));
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  }));
}

/** @type {(entry: Entry) => Entry} An entry without the parts that are stored beside the record. */
const withoutParts = (entry) => ({ ...entry, ...(entry.rest && { rest: undefined }), ...(entry.picture && { picture: undefined }) });

/** @type {(entry: Entry, parts: Map<string, any>) => Entry} */
const withParts = (entry, parts) => ({
  ...entry,
  ...(entry.restKey && { rest: parts.get(entry.restKey) }),
  ...(entry.pictureKey && { picture: parts.get(entry.pictureKey) }),
});

export class Store {
  #db;
  #token = crypto.randomUUID();

  /** @param {IDBDatabase} db */
  constructor(db) {
    this.#db = db;
  }

  static async open() {
    return new Store(await openDatabase().catch(openDatabase));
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
    return this.#transact("readwrite", (t) => t.objectStore(META).put(this.#token, OWNER), CLAIM_PATIENCE);
  }

  /** Whether a window has opened the app since the storage was created, or was last wiped. */
  async wasClaimed() {
    return (await this.#transact("readonly", (t) => t.objectStore(META).get(OWNER))) !== undefined;
  }

  async isOwner() {
    return (await this.#transact("readonly", (t) => t.objectStore(META).get(OWNER))) === this.#token;
  }

  /**
   * What phone.js needs to keep one pairing.
   * @param {string} agent
   */
  vault(agent) {
    // Pictures, answered requests and the ends of long notifications are written once, beside the record, and not with each message.
    const rests = IDBKeyRange.bound([agent], [agent, []]), arrived = `${STORE_NAME}:${agent}:`;
    /** @type {Set<string | undefined>} */
    let stored = new Set();
    /** @type {(state: State, parts: Map<string | undefined, unknown>) => Promise<void>} */
    const write = async (state, parts) => {
      await this.#write((t) => {
        t.objectStore(PAIRINGS).put({ ...state, log: state.log.map(withoutParts) }, agent);
        for (const key of stored) if (!parts.has(key)) t.objectStore(META).delete([agent, String(key)]);
        for (const [key, part] of parts) if (!stored.has(key)) t.objectStore(META).put([key, part], [agent, String(key)]);
      });
      stored = new Set(parts.keys());
    };
    return {
      /** @returns {Promise<State | undefined>} */
      load: async () => {
        /** @type {State | undefined} */
        const state = await this.#transact("readonly", (t) => t.objectStore(PAIRINGS).get(agent));
        const parts = new Map(await this.#transact("readonly", (t) => t.objectStore(META).getAll(rests)));
        stored = new Set(parts.keys());
        return state && { ...state, log: state.log.map((entry) => withParts(entry, parts)) };
      },
      save: async (/** @type {State} */ state) => {
        /** @type {Map<string | undefined, unknown>} */
        const texts = new Map(state.log.filter(({ rest }) => rest).map(({ restKey, rest }) => [restKey, rest]));
        const pictures = new Map(state.log.filter(({ picture }) => picture).map(({ pictureKey, picture }) => [pictureKey, picture]));
        try {
          await write(state, new Map([...texts, ...pictures]));
        } catch (error) {
          const isFull = error instanceof DOMException && error.name === "QuotaExceededError";
          if (!isFull || pictures.size === 0) throw error;
          await write(state, texts); // on a full phone, pictures give way to texts
        }
      },
      clear: () => this.#write((t) => {
        t.objectStore(PAIRINGS).delete(agent);
        t.objectStore(META).delete(rests);
      }),

      // The browser answers pings at once, and a relay without acknowledgements then forgets the message.
      // So its messages wait for their turn in localStorage, which writes at once. They are still sealed.
      /** @type {(nonce: Uint8Array, ciphertext: Uint8Array) => void} */
      hold(nonce, ciphertext) {
        try {
          localStorage.setItem(arrived + hex(nonce), hex(ciphertext));
        } catch { /* without room it waits in memory alone */ }
      },
      release: (/** @type {Uint8Array} */ nonce) => localStorage.removeItem(arrived + hex(nonce)),
      // Nonces count up, so this is the order in which they were sent.
      held: () => Object.keys(localStorage).filter((name) => name.startsWith(arrived)).sort()
        .map((name) => [unhex(name.slice(arrived.length)), unhex(localStorage.getItem(name))]),
    };
  }

  /** @param {(transaction: IDBTransaction) => void} change */
  #write(change) {
    return this.#transact("readwrite", (t) => {
      const owner = t.objectStore(META).get(OWNER);
      owner.onsuccess = () => (owner.result === this.#token ? change(t) : t.abort());
      return owner;
    });
  }

  /**
   * A browser can lose its connection to the database while the page runs, so this opens it once more.
   * @template T
   * @param {IDBTransactionMode} mode
   * @param {(transaction: IDBTransaction) => IDBRequest<T>} work
   * @param {number} [patience]
   * @returns {Promise<T>}
   */
  async #transact(mode, work, patience = PATIENCE) {
    try {
      return await this.#attempt(mode, work, patience);
    } catch (error) {
      if (!(error instanceof DOMException) || !["InvalidStateError", "UnknownError", "TimeoutError"].includes(error.name)) throw error;
      this.#db = await openDatabase();
      return this.#attempt(mode, work, patience);
    }
  }

  /**
   * @template T
   * @param {IDBTransactionMode} mode
   * @param {(transaction: IDBTransaction) => IDBRequest<T>} work
   * @param {number} patience
   * @returns {Promise<T>}
   */
  async #attempt(mode, work, patience) {
    const transaction = this.#db.transaction([PAIRINGS, META], mode, { durability: "strict" });
    /** @type {Promise<T>} */
    const ended = new Promise((resolve, reject) => {
      const request = work(transaction);
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => reject(transaction.error ?? new Error("the app is open in another window"));
    });
    try {
      return await inTime(patience, ended);
    } catch (error) {
      try {
        transaction.abort(); // a write that is reported as failed must not happen later
      } catch { /* it has ended */ }
      throw error;
    }
  }
}
