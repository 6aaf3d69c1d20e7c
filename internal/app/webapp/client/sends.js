// The calls of send and sendLive that wait for their write or for the relay. Those that come during a write share the next one.

import { ClientError, withCode } from "./error.js";

/** @import { LiveStatus, Message } from "../page/frames.js" */
/** @import { Outcome } from "../page/outbox.js" */
/** @import { Phone } from "../page/phone.js" */

/**
 * @typedef {{resolve(value?: undefined): void, reject(error: Error): void}} Waiter
 *
 * @typedef {object} Draft A message for Phone.submitAll.
 * @property {string} kind
 * @property {object} body
 * @property {boolean} [live]
 * @property {(id: bigint) => void} [saved]
 * @property {Message["sent"]} [sent]
 * @property {Message["ended"]} [ended]
 * @property {(error: unknown) => void} failed
 */

export class Sends {
  #phone;
  #report;
  #liveChanged;
  #liveCalls = 0;
  /** @type {Draft[]} */
  #drafts = [];
  /** @type {Map<bigint, Waiter & {wasSent: boolean}>} By the id of their message. */
  #waiters = new Map();

  /**
   * @param {Phone} phone
   * @param {(error: ClientError) => void} report Gets the refusal of a message that an earlier client has saved.
   * @param {() => void} liveChanged Is called when `hasLive` may have changed.
   */
  constructor(phone, report, liveChanged) {
    this.#phone = phone;
    this.#report = report;
    this.#liveChanged = liveChanged;
  }

  /** Whether a call of sendLive waits. The store has no trace of it. */
  get hasLive() {
    return this.#liveCalls > 0;
  }

  /**
   * @param {string} kind
   * @param {object} body
   * @returns {Promise<void>}
   */
  stored(kind, body) {
    return new Promise((resolve, reject) => {
      const waiter = { resolve, reject, wasSent: false };
      this.#submit({
        kind,
        body,
        saved: (id) => this.#waiters.set(id, waiter),
        sent: () => (waiter.wasSent = true),
        failed: (error) => reject(withCode("refused", error)),
      });
    });
  }

  /**
   * @param {string} kind
   * @param {object} body
   * @returns {Promise<void>}
   */
  async live(kind, body) {
    this.#liveCalls++;
    this.#liveChanged();
    try {
      await new Promise((resolve, reject) => this.#submit({
        kind,
        body,
        live: true,
        ended: (status, refusal) => (status === "accepted" ? resolve(undefined) : reject(liveError(status, refusal))),
        failed: (error) => reject(withCode("refused", error)),
      }));
    } finally {
      this.#liveCalls--;
      this.#liveChanged();
    }
  }

  /** @param {Outcome} outcome */
  settle({ id, status, refusal }) {
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    if (status === "accepted") {
      waiter?.resolve();
    } else if (status === "unconfirmed") {
      waiter?.reject(new ClientError("unconfirmed", "The message was sent, but this relay does not acknowledge messages."));
    } else {
      const report = waiter?.reject ?? this.#report;
      report(refused(refusal));
    }
  }

  /** Ends the calls that wait for the relay. */
  abandon() {
    const unconfirmed = new ClientError("unconfirmed", "The client has stopped before the relay answered. The message is saved, and may still arrive.");
    for (const { reject } of this.#waiters.values()) reject(unconfirmed);
    this.#waiters.clear();
  }

  /** Ends the calls whose messages were erased with the pairing. */
  discard() {
    const unconfirmed = new ClientError("unconfirmed", "The client was unpaired before the relay answered. The message may have arrived, and is not sent again.");
    const unsent = new ClientError("refused", "The client was unpaired before it could send the message, so the message will never arrive.");
    for (const { reject, wasSent } of this.#waiters.values()) reject(wasSent ? unconfirmed : unsent);
    this.#waiters.clear();
  }

  /** @param {Draft} draft */
  #submit(draft) {
    const batch = this.#drafts;
    batch.push(draft);
    if (batch.length > 1) return;
    const take = () => {
      this.#drafts = [];
      return batch;
    };
    this.#phone.submitAll(take).catch((error) => batch.forEach(({ failed }) => failed(error)));
  }
}

/** @param {string} [refusal] */
function refused(refusal) {
  return new ClientError("refused", `The message was refused (${refusal}).`);
}

/**
 * @param {Exclude<LiveStatus, "accepted">} status
 * @param {string} [refusal]
 */
function liveError(status, refusal) {
  switch (status) {
    case "offline":
      return new ClientError("offline", "The computer is offline, so the live message was not delivered.");
    case "unsent":
      return new ClientError("offline", "The client is not connected, so the live message was not sent.");
    case "unconfirmed":
      return new ClientError("unconfirmed", `The live message may not have arrived (${refusal ?? "no confirmation"}), and is not sent again.`);
    case "refused":
      return refused(refusal);
  }
}
