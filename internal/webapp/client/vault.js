// Keeps the state of phone.js in a Store. That module saves a counter before it sends with it, and here a save
// succeeds only if nobody else has written since. So two clients never send with the same nonce.

import { ClientError, withCode } from "./error.js";

/** @import { Payload, Store } from "./index.js" */

/**
 * @typedef {{key: string, payload: Payload}} Unread A received message that onMessage has not finished with.
 *
 * @typedef {object} State The members that the package reads. phone.js has more.
 * @property {string} seed
 * @property {string} agent
 * @property {string} exchange
 * @property {string} seen The highest counter that was received.
 * @property {string} relay
 * @property {Unread[]} unread
 * @property {string} [subscription]
 */

const FORMAT = 1;
// A claim loses only to a write that falls between its read and its own write.
const CLAIM_ATTEMPTS = 20;

/**
 * @param {Store} store
 * @returns {Promise<{stored?: string, state?: State}>}
 */
export async function readStore(store) {
  let stored;
  try {
    stored = await store.get();
  } catch (error) {
    throw withCode("storage", error);
  }
  if (stored === undefined) return {};
  try {
    const { format, state } = JSON.parse(stored);
    if (format === FORMAT && state) return { stored, state };
  } catch {
    // The parser's message could quote the keys.
  }
  throw new ClientError("storage", "The store must return undefined, or a string that this version of the package can read.");
}

export class Vault {
  /** @type {State | undefined} What was last saved. */
  state;
  /** @type {string | undefined} */
  #stored;
  /** It makes this vault's writes differ from all others, even for an equal state. */
  #owner = crypto.randomUUID();
  /** @type {ClientError | undefined} */
  #failure;
  #store;
  #failed;

  /**
   * @param {Store} store
   * @param {(error: ClientError) => void} failed Is called once. The vault writes nothing afterwards.
   */
  constructor(store, failed) {
    this.#store = store;
    this.#failed = failed;
  }

  /** Reads the state and claims it with a write, so that of two clients the newer one goes on. */
  async load() {
    await this.#asOwner(async () => {
      for (let attempt = 0; attempt < CLAIM_ATTEMPTS; attempt++) {
        const { stored, state } = await readStore(this.#store);
        if (!state) return true;
        if (await this.#replace(stored, state)) return true;
      }
      return false;
    });
    return this.state;
  }

  /** @param {State | undefined} state */
  save(state) {
    return this.#asOwner(() => this.#replace(this.#stored, state));
  }

  clear() {
    return this.save(undefined);
  }

  /** Keeps a client that was replaced while offline from evicting its successor at the relay. */
  confirm() {
    return this.#asOwner(async () => (await this.#store.get()) === this.#stored);
  }

  // With a relay that lacks acknowledged delivery, phone.js offers each message for a synchronous write.
  // A Store has none, so such a message waits in memory until the next save.
  hold() {}

  release() {}

  held() {
    return [];
  }

  /**
   * @param {string | undefined} expected
   * @param {State | undefined} state
   */
  async #replace(expected, state) {
    const next = state && JSON.stringify({ format: FORMAT, owner: this.#owner, state });
    const isWritten = await this.#store.compareAndSet(expected, next);
    // A database's result object is truthy even if it has changed no row.
    if (typeof isWritten !== "boolean") throw new TypeError("compareAndSet must resolve to true or false.");
    if (isWritten) {
      this.#stored = next;
      this.state = state;
    }
    return isWritten;
  }

  /** @param {() => Promise<boolean>} access Resolves to false if another client has written. */
  async #asOwner(access) {
    if (this.#failure) throw this.#failure;
    try {
      const isOwner = await access();
      if (!isOwner) throw new ClientError("replaced", "Another client uses this store. Call connect to take it back.");
    } catch (error) {
      this.#failure = withCode("storage", error);
      this.#failed(this.#failure);
      throw this.#failure;
    }
  }
}
