// The service worker's registration and the push subscription, and why push is off if it is.

import { hex } from "../../bytes.js";
import { mustInstall } from "./device.js";
import { APP_URL } from "./store.js";
import { inTime, within } from "./timeouts.js";

/** @import { Notice } from "../notifications/content.js" */
/** @import { Report } from "../notifications/endings.js" */
/** @import { Sound } from "../notifications/sound-log.js" */

/**
 * @typedef {object} PushStatus
 * @property {"on" | "off" | "waiting"} state
 * @property {string} words
 * @property {"allow" | "renew"} [remedy]
 */

/** In milliseconds. After these, each connection and each tap on "Try again" makes another attempt. */
const INSTALL_PAUSES = [2000, 10000, 30000];
/** In milliseconds: how long one step of the browser may take. */
const PATIENCE = 30000;

/** @type {{createScriptURL(input: string): string} | undefined} The page's policy allows creating it once. */
let policy;

/** @returns {Promise<ServiceWorkerRegistration>} */
async function register() {
  const url = `${APP_URL}sw.js`;
  policy ??= Reflect.get(globalThis, "trustedTypes")?.createPolicy("worker", { createScriptURL: () => url });
  const registration = await navigator.serviceWorker.register(policy?.createScriptURL("") ?? url, { type: "module", updateViaCache: "imports" });
  const worker = registration.installing ?? registration.waiting;
  while (!registration.active) {
    if (!worker || worker.state === "redundant") throw new Error("it has failed to install");
    await new Promise((resolve) => worker.addEventListener("statechange", resolve, { once: true }));
  }
  return registration;
}

/**
 * A browser with Declarative Web Push adds the app's address, and the relay then pushes in that form.
 * @param {PushSubscription} subscription
 * @returns {string} The subscription as the relay takes it.
 */
const tokenOf = (subscription) => JSON.stringify({ ...subscription.toJSON(), ...("pushManager" in globalThis && { navigate: APP_URL }) });

/** @type {(subscription: PushSubscription) => string} The VAPID key that it was made for, in hex. */
const serverKeyOf = ({ options }) => hex(new Uint8Array(options.applicationServerKey ?? new ArrayBuffer(0)));

/** @type {(error: unknown) => string} */
const reason = (error) => (error instanceof Error ? error.message : String(error));

export class Push {
  /** The subscription as the relay takes it, or "". */
  token = "";
  #changed;
  #hasWorker = "serviceWorker" in navigator;
  #supported = this.#hasWorker && "PushManager" in globalThis && "Notification" in globalThis;
  /** @type {Promise<ServiceWorkerRegistration> | undefined} */
  #registration;
  /** @type {Uint8Array<ArrayBuffer> | null | undefined} The relay's VAPID key; null if it has none. */
  #key;
  /** The VAPID key of the token, in hex. A relay that has lost its data, like each `make run-lambda`, has another. */
  #tokenKey = "";
  #failure = "";
  #refusal = "";
  /** The subscription that the push service has declared dead. */
  #dead = "";
  /** The permission at the last sync. The status shows this one, so that it shows no change that the app has missed. */
  #permission = this.#supported && Notification.permission;
  #installs = 0;
  #queue = Promise.resolve();

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
  }

  get isBlocked() {
    return this.#permission === "denied";
  }

  /** Finds the subscription of an earlier start, so that the first connection can name it. */
  async start() {
    if (this.#hasWorker) void this.#install(); // without push too, for its cache
    navigator.permissions?.query({ name: "notifications" }).then((status) => (status.onchange = () => this.sync()), () => {});
    const subscription = await (await this.#existing())?.pushManager.getSubscription().catch(() => null);
    if (!subscription || this.token) return;
    this.token = tokenOf(subscription);
    this.#tokenKey = serverKeyOf(subscription);
  }

  /**
   * Ends the subscription of an app that has no pairing. If it has lost its storage, the relay still pushes to it,
   * and the computers learn only from a failed push that this phone is gone.
   */
  abandon() {
    this.token = "";
    const unsubscribe = async () => {
      // On iOS a subscription can outlive its worker, and is found again only through a new one.
      const subscription = await (await this.#registration)?.pushManager.getSubscription();
      await subscription?.unsubscribe();
    };
    this.#queue = this.#queue.then(() => within(PATIENCE, unsubscribe(), undefined)); // the worker tries again with the next push
    return this.#queue;
  }

  /**
   * @param {Uint8Array<ArrayBuffer> | undefined} key
   * @param {string} refusal Why the relay will not use the current subscription.
   * @param {string} dead The subscription that was offered, if its push service has declared it dead.
   */
  relayHas(key, refusal, dead) {
    this.#dead = dead || this.#dead;
    this.#key = key ?? null;
    this.#refusal = refusal;
    return this.sync();
  }

  /** @param {string} words Why a push has failed. The status is off until the next sync, and offers a new subscription. */
  fail(words) {
    this.#failure = words;
    this.#changed();
  }

  /** The site settings can change the permission at any time, and not every browser has an event for that. */
  pollPermission() {
    if (this.#supported && Notification.permission !== this.#permission) void this.sync();
  }

  /** Browsers ask only in answer to a tap. */
  async allow() {
    const asked = Notification.requestPermission();
    // A browser may grant the permission without saying so, and a person may answer late.
    await inTime(PATIENCE, asked).catch(() => void asked.then(() => this.sync()));
    await this.sync();
  }

  /**
   * Subscribes if there is no subscription, or it has lapsed or is dead, or it is for another key.
   * @param {boolean} [anew] Replaces even one that looks good: only the push service knows.
   */
  sync(anew = false) {
    this.#permission = this.#supported && Notification.permission;
    return (this.#queue = this.#queue.then(() => this.#subscribe(anew)).catch((error) => {
      this.token = "";
      this.#failure ||= `The browser could not subscribe to its push service (${reason(error)}).`;
    }).then(this.#changed));
  }

  /** @param {Notice} notice What a push would have shown. */
  announce(notice) {
    return this.#tellWorker({ notice });
  }

  /** @param {Sound[]} seen The person has seen what they are for, so a push that is still on its way need not sound. */
  silence(seen) {
    return this.#tellWorker({ seen });
  }

  /** @param {Report} requests */
  closeEnded(requests) {
    return this.#tellWorker({ requests });
  }

  /** @returns {Promise<Notification[]>} */
  async notifications() {
    return await (await this.#existing())?.getNotifications().catch(() => []) ?? [];
  }

  /**
   * @param {string[]} registered The subscription that the relay has for each pairing.
   * @returns {PushStatus}
   */
  status(registered) {
    /** @type {(words: string, remedy?: PushStatus["remedy"]) => PushStatus} */
    const off = (words, remedy) => ({ state: "off", words, remedy });
    if (mustInstall()) return off("On an iPhone or iPad, only an app on the Home Screen gets notifications.");
    if (!this.#supported) return off("This browser has no Web Push. Requests show only while the app is open.");
    if (!this.#registration && this.#failure) return off(this.#failure, "renew");
    if (this.#key === null) return off("This relay has Web Push turned off. Requests show only while the app is open.");
    if (this.isBlocked) return off("Notifications are blocked. Allow them for this app in the settings of your browser or phone.");
    if (registered.length === 0) return { state: "waiting", words: "Pair a computer first." };
    if (this.#permission !== "granted") return off("Allow them, so that a request reaches you while the phone is locked.", "allow");
    if (this.#failure) return off(this.#failure, "renew");
    if (this.#refusal) return off(`The relay cannot push to this browser: ${this.#refusal}.`);
    const fitsRelay = this.#key !== undefined && this.#tokenKey === hex(this.#key);
    if (this.token && fitsRelay && registered.every((token) => token === this.token)) return { state: "on", words: "A request reaches you while the phone is locked." };
    return { state: "waiting", words: "Telling the relay where to send them…" };
  }

  /** An installation fails for good reasons, such as a certificate, but also for one lost request. */
  #install() {
    if (this.#registration) return this.#registration;
    this.#registration = inTime(PATIENCE, register());
    this.#registration.then(() => (this.#failure = ""), (error) => {
      this.#registration = undefined;
      this.#failure = `The service worker cannot run (${reason(error)}). It needs a certificate that this device trusts, and no private window.`;
      if (this.#installs < INSTALL_PAUSES.length) setTimeout(() => this.sync(), INSTALL_PAUSES[this.#installs++]);
      this.#changed();
    });
    return this.#registration;
  }

  /** @param {object} message */
  async #tellWorker(message) {
    if (this.#supported && Notification.permission === "granted") (await this.#existing())?.active?.postMessage(message);
  }

  async #existing() {
    if (this.#supported) return navigator.serviceWorker.getRegistration().catch(() => undefined);
  }

  /** @param {boolean} anew */
  async #subscribe(anew) {
    if (!this.#supported) return;
    if (Notification.permission !== "granted") this.token = ""; // a browser ends the subscription with the permission
    const pushManager = (await this.#install().catch(() => undefined))?.pushManager, key = this.#key;
    if (!pushManager || !key || Notification.permission !== "granted") return;
    this.#failure = "";
    let subscription = await inTime(PATIENCE, pushManager.getSubscription());
    if (subscription) {
      if (anew || tokenOf(subscription) === this.#dead || serverKeyOf(subscription) !== hex(key) || (subscription.expirationTime ?? Infinity) <= Date.now()) {
        await inTime(PATIENCE, subscription.unsubscribe());
        subscription = null;
      }
    }
    if (!subscription) this.token = "";
    const token = tokenOf(subscription ?? await inTime(PATIENCE, pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key })));
    if (token === this.#dead) throw new Error("it offers only a subscription that has ended");
    if (token !== this.token) this.#refusal = "";
    this.token = token;
    this.#tokenKey = hex(key);
  }
}
