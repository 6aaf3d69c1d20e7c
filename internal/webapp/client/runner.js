// Runs the web app's Phone for a Client, from one call of pair or connect until it stops. It turns the
// Phone's callbacks into promises. A stopped runner never starts again, because its state may be outdated.

import { Phone } from "../page/phone.js";
import { connectionError } from "../page/transport.js";
import { ClientError, withCode } from "./error.js";
import { subscriptionError } from "./push.js";
import { onResume } from "./resume.js";
import { Vault } from "./vault.js";

/** @import { Outcome } from "../page/outbox.js" */
/** @import { ClientOptions, Payload, Status } from "./index.js" */
/** @import { State } from "./vault.js" */

/** @typedef {{resolve(value?: undefined): void, reject(error: Error): void}} Waiter */

/** @type {Record<string, Status>} By the status of the Phone, which sleeps unasked only when it was replaced. */
const STATUSES = {
  unpaired: "unpaired",
  pending: "pending",
  connecting: "connecting",
  online: "connected",
  alone: "connected",
  asleep: "replaced",
  out: "revoked",
};

export const notRunning = () => new ClientError("closed", "The client is not running. Call pair or connect first.");

export class Runner {
  #phone;
  #vault;
  #on;
  /** The relay's address during pairing, when there is no state yet. */
  #pairingRelay = "";
  /** @type {Status | undefined} */
  #stoppedAs;
  #hasFailed = false;
  #isReconnecting = false;
  #stopListening = () => {};
  /** @type {Set<string>} The causes that were reported since the last connection. */
  #outageCauses = new Set();
  /** @type {Map<bigint, Waiter>} The calls of send, by the id of their message. */
  #sends = new Map();
  /** @type {Waiter[]} The calls of setPushSubscription. */
  #subscribers = [];
  /** @type {{subscription?: string, key?: ArrayBuffer, error?: ClientError}} What the latest handshake offered, and was told. */
  #push = {};

  /**
   * @param {ClientOptions} options
   * @param {{change(): void, error(error: ClientError): void}} on
   */
  constructor({ store, name, WebSocket: Socket }, on) {
    this.#on = on;
    this.#vault = new Vault(store, (error) => this.fail(error));
    const warn = (/** @type {string} */ message) => {
      if (!this.#stoppedAs) on.error(new ClientError("warning", message));
    };
    this.#phone = new Phone(this.#vault, { draw: () => this.#afterStep(), warn }, {
      rejects: true,
      hello: { device_info: { platform: "web", device_name: name } },
      link: () => ({ ...this.#linkOptions(), Socket }),
      changeFor: (/** @type {Payload} */ payload) => ({ unread: [...this.#state.unread, { key: crypto.randomUUID(), payload }] }),
      stale: () => warn("A message was dropped because its date is more than seven days away. Check both clocks."),
      failed: this.#connectionFailed.bind(this),
      settled: (/** @type {Outcome[]} */ outcomes) => outcomes.forEach((outcome) => this.#settle(outcome)),
    });
  }

  /** @returns {State} It is ahead of the vault's while a burst of messages arrives. */
  get #state() {
    return /** @type {any} */ (this.#phone.state);
  }

  get status() {
    return this.#stoppedAs ?? STATUSES[this.#phone.status];
  }

  get isRunning() {
    return !this.#stoppedAs && Boolean(this.#vault.state);
  }

  get isComputerOnline() {
    return this.isRunning && this.#phone.status === "online";
  }

  /** @returns {string | undefined} */
  get digits() {
    return this.#vault.state && /** @type {any} */ (this.#phone.session)?.digits;
  }

  get pushKey() {
    return this.#push.key;
  }

  /** What the computer sent before it revoked the phone is still delivered. */
  get nextUnread() {
    const delivers = this.isRunning || this.status === "revoked";
    return delivers && !this.#hasFailed ? this.#vault.state?.unread[0] : undefined;
  }

  async start() {
    await this.#phone.start();
    this.#listen();
  }

  /** Tests the connection, or dials at once if there is none. */
  async check() {
    if (this.isRunning) await this.#phone.check();
  }

  /** A runner that is offline learns only from a write that another client has taken over. */
  async ownsStore() {
    if (this.isRunning) await this.#phone.update(() => ({})).catch((error) => this.fail(withCode("storage", error)));
    return this.isRunning;
  }

  /**
   * @param {string} code
   * @param {string} relay
   */
  async pair(code, relay) {
    this.#pairingRelay = relay;
    await this.#phone.pair(code, undefined, { relay, unread: [] });
    this.#listen();
  }

  /**
   * @param {string} kind
   * @param {object} body
   * @returns {Promise<void>}
   */
  send(kind, body) {
    return new Promise((resolve, reject) => {
      const saved = (/** @type {bigint} */ id) => this.#sends.set(id, { resolve, reject });
      const prepare = () => {
        if (!this.isRunning) throw notRunning(); // the Phone would wake up for the message
        return { kind, body, saved };
      };
      this.#phone.submit(prepare).catch((error) => reject(withCode("refused", error)));
    });
  }

  /**
   * @param {string} subscription
   * @returns {Promise<void>}
   */
  subscribe(subscription) {
    return new Promise((resolve, reject) => {
      const prepare = () => {
        if (!this.isRunning) throw notRunning();
        this.#subscribers.push({ resolve, reject });
        return { subscription };
      };
      this.#phone.update(prepare).catch(reject);
    });
  }

  /** @param {string} key */
  async markRead(key) {
    const prepare = () => ({ unread: this.#state.unread.filter((message) => message.key !== key) });
    await this.#phone.update(prepare).catch((error) => this.fail(withCode("storage", error)));
  }

  /** @param {Status} status */
  async stop(status) {
    this.#stoppedAs ??= status;
    this.#stopListening();
    await this.#phone.sleep();
    const unconfirmed = new ClientError("unconfirmed", "The client has stopped before the relay answered. The message is saved, and may still arrive.");
    for (const { reject } of this.#sends.values()) reject(unconfirmed);
    this.#sends.clear();
    for (const { reject } of this.#subscribers.splice(0)) reject(notRunning());
  }

  /** @param {ClientError} error */
  fail(error) {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    const isReplaced = error.code === "replaced";
    if (!isReplaced) this.#on.error(error);
    void this.stop(isReplaced ? "replaced" : "closed");
  }

  /** Stops, and empties the store. */
  async forget() {
    await this.stop("closed");
    await this.#phone.forget();
    this.#stoppedAs = "unpaired";
    this.#on.change();
  }

  #listen() {
    if (this.isRunning) this.#stopListening = onResume(() => void this.check());
  }

  /**
   * @param {string} [refusal]
   * @param {Error} [cause]
   */
  #connectionFailed(refusal, cause) {
    const { message } = connectionError("Connecting", refusal, cause);
    if (!this.isRunning || this.#outageCauses.has(message)) return;
    this.#outageCauses.add(message);
    this.#on.error(new ClientError("warning", `${message} The client goes on trying.`, { cause }));
  }

  #linkOptions() {
    const subscription = this.#vault.state?.subscription;
    /** @type {(...answer: Parameters<typeof subscriptionError>) => void} */
    const webPush = (key, refusal, isGone) => {
      const error = subscriptionError(key, refusal, isGone);
      this.#push = { subscription, key: key?.buffer, error };
      if (subscription && error && this.#subscribers.length === 0) this.#on.error(error);
    };
    return { url: this.#vault.state?.relay ?? this.#pairingRelay, subscription, webPush };
  }

  #afterStep() {
    const { status } = this;
    if (status === "connected") {
      this.#outageCauses.clear();
      this.#syncSubscription();
    }
    if (this.isRunning && ["replaced", "revoked"].includes(status)) void this.stop(status);
    this.#on.change();
  }

  /** Only a handshake can carry a subscription, so a new one needs a new connection. */
  #syncSubscription() {
    const { subscription, error } = this.#push;
    if (subscription !== this.#state.subscription) {
      if (!this.#isReconnecting) void this.#reconnect();
      return;
    }
    for (const { resolve, reject } of this.#subscribers.splice(0)) {
      if (error) reject(error);
      else resolve();
    }
  }

  async #reconnect() {
    this.#isReconnecting = true;
    await this.#phone.wake();
    this.#isReconnecting = false;
  }

  /** @param {Outcome} outcome */
  #settle({ id, status, refusal }) {
    const waiter = this.#sends.get(id);
    this.#sends.delete(id);
    if (status === "accepted") {
      waiter?.resolve();
    } else if (status === "unconfirmed") {
      waiter?.reject(new ClientError("unconfirmed", "The message was sent, but this relay does not acknowledge messages."));
    } else {
      // Nobody waits for a message that an earlier client has saved.
      const report = waiter?.reject ?? this.#on.error;
      report(new ClientError("refused", `The message was refused (${refusal}).`));
    }
  }
}
