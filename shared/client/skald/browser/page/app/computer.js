// One paired computer: what its messages mean, and what became of each answer.

import { Phone } from "../phone.js";
import { deviceInfo } from "./device.js";
import { asText, isExpired, readRequests, response } from "./requests.js";
import { cut } from "./text.js";

/** @import { Invitation } from "./invitation.js" */
/** @import { Push } from "./push.js" */
/** @import { Answer, Request } from "./requests.js" */
/** @import { Store } from "./store.js" */

/**
 * @typedef {object} Entry A notification, or an answer with its fate.
 * @property {number} n
 * @property {number} at
 * @property {string} text The notification's body, or the request's title.
 * @property {string} [title] Of a notification.
 * @property {string} [request] The key of the request that was answered.
 * @property {string} [verdict] What to say once the computer has accepted the answer.
 * @property {string} [answer]
 * @property {string} [ref] The id of the response's payload.
 * @property {string} [heldBy] The window whose memory alone holds a sensitive response.
 * @property {"sending" | "accepted" | "unconfirmed" | "refused"} [status] At the relay.
 * @property {string} [refusal]
 * @property {boolean} [settled] The computer's ack: whether this answer settled the request.
 *
 * @typedef {object} State The record of phone.js, with the app's members.
 * @property {string} seed
 * @property {string} agent
 * @property {string} exchange
 * @property {string} seen
 * @property {string} namespace
 * @property {string} name
 * @property {string} relay
 * @property {boolean} [admitted]
 * @property {unknown[]} [held]
 * @property {Request[]} [requests]
 * @property {Entry[]} log
 *
 * @typedef {"unpaired" | "pending" | "connecting" | "online" | "alone" | "asleep" | "out"} Status
 * @typedef {"sending" | "sent" | "settled" | "late" | "failed"} Fate
 */

const WINDOW = crypto.randomUUID();
const MAX_TITLE = 300, MAX_BODY = 3900; // code points; twice as many UTF-16 units fit a log entry
const VERDICTS = { approval: ["Rejected", "Approved"], question: ["", "Answered"], confirmation: ["Declined", "Confirmed"], input: ["Declined", "Answered"] };

/**
 * Only the computer's ack makes an answer count. The relay's word makes it "sent".
 * @param {Entry} entry
 * @returns {Fate}
 */
export function fateOf({ settled, status, heldBy = WINDOW }) {
  if (settled !== undefined) return settled ? "settled" : "late";
  if (status === "sending") return heldBy === WINDOW ? "sending" : "failed";
  return status === "refused" ? "failed" : "sent";
}

/**
 * @param {Record<string, any>} payload
 * @param {State} state
 * @param {(entry: object) => object} logged
 * @returns {object} The change to the state.
 */
export function changeFor(payload, state, logged) {
  switch (payload.kind) {
    case "inbox_update":
      return { requests: readRequests(payload, state.name) };
    case "notification":
      return logged({ title: cut(asText(payload.title), MAX_TITLE), text: cut(asText(payload.body), MAX_BODY), at: payload.ts });
    case "needs_unlock":
      return logged({ title: "Locked", text: "The agent is locked and has discarded your last action. Unlock it on the computer.", at: payload.ts });
    case "ack":
      // Without `accepted` it only says that the response has arrived.
      if (typeof payload.accepted !== "boolean" || typeof payload.ref_id !== "string") return {};
      return { log: state.log.map((entry) => (entry.ref === payload.ref_id ? { settled: payload.accepted, ...entry } : entry)) };
    default:
      return {};
  }
}

export class Computer {
  /** The subscription that the relay has for this pairing, as far as this window knows. */
  registered = "";
  #phone;
  #relay;
  #push;
  #offered = "";

  /**
   * @param {{agent: string, relay: string}} pairing
   * @param {Store} store
   * @param {Push} push
   * @param {{draw: () => void, warn: (words: string) => void}} screen
   */
  constructor({ agent, relay }, store, push, screen) {
    this.agent = agent;
    this.#relay = relay;
    this.#push = push;
    this.#phone = new Phone(store.vault(agent), screen, {
      device: deviceInfo(),
      changeFor,
      link: () => this.#link(),
    });
  }

  /** @returns {State} */
  get state() {
    return /** @type {any} */ (this.#phone.state);
  }

  get status() {
    return /** @type {Status} */ (this.#phone.status);
  }

  /** @returns {string} */
  get digits() {
    return /** @type {any} */ (this.#phone.session).digits;
  }

  get isConnected() {
    return this.status === "online" || this.status === "alone";
  }

  /**
   * @param {number} now
   * @returns {Request[]} What can be answered.
   */
  open(now) {
    if (this.status === "out") return [];
    const answered = new Set(this.state.log.filter((entry) => !["failed", "late"].includes(fateOf(entry))).map((entry) => entry.request));
    return (this.state.requests ?? []).filter((request) => !answered.has(request.key) && !isExpired(request, now));
  }

  /**
   * @param {Request} request
   * @returns {number} In milliseconds; Infinity without a deadline.
   */
  timeLeft({ expires }) {
    return expires ? expires - Date.now() : Infinity;
  }

  start() {
    return this.#phone.start();
  }

  /**
   * @param {Invitation} invitation
   * @param {string} name
   */
  pair({ code, namespace }, name) {
    return this.#phone.pair(code, false, { name, namespace, relay: this.#relay });
  }

  unpair() {
    return this.#phone.forget();
  }

  sleep() {
    return this.#phone.sleep();
  }

  wake() {
    return this.#phone.wake();
  }

  /** A subscription reaches the relay only in the handshake, so a new one takes a new connection. */
  offerSubscription() {
    if (!this.isConnected || !this.#push.token || this.#push.token === this.#offered) return;
    this.#offered = this.#push.token;
    void this.wake();
  }

  /** @returns {Promise<string>} Why the test has failed, or "". */
  testPush() {
    return this.#phone.testPush();
  }

  /**
   * @param {Request} shown Exactly what the card has shown. Nothing is sent if it has changed since.
   * @param {Answer} answer
   */
  answer(shown, answer) {
    return this.#phone.submit(() => {
      if (!this.open(Date.now()).some((request) => JSON.stringify(request) === JSON.stringify(shown))) {
        throw new Error("This request has changed or is no longer open, so nothing was sent.");
      }
      const { kind, body } = response(shown, answer), ref = crypto.randomUUID();
      const entry = {
        request: shown.key,
        ref,
        verdict: VERDICTS[shown.type][Number(answer.yes)],
        ...(shown.sensitive ? { heldBy: WINDOW } : { answer: cut(answer.text ?? "", MAX_TITLE) }),
      };
      return { kind, body: { ...body, id: ref }, shown: cut(shown.title, MAX_TITLE), entry, inMemory: shown.sensitive };
    });
  }

  #link() {
    const token = (this.#offered = this.#push.token);
    return {
      url: this.#relay,
      subscription: token,
      /** @type {(key: Uint8Array<ArrayBuffer> | undefined, refusal: string) => void} */
      webPush: (key, refusal) => {
        this.registered = key && !refusal ? token : "";
        void this.#push.relayHas(key, token === this.#push.token ? refusal : "");
      },
    };
  }
}
