// Turns the decrypted payloads of a computer into changes of its record, including those that come late or are too old.

import { bodyOf } from "../cards/index.js";
import { afterUnreadable } from "../record/alarms.js";
import { MAX_TITLE, notified } from "../record/notifications.js";
import { changeFor, staleWords } from "../record/record.js";
import { noveltyOf, remembered } from "../record/replay.js";
import { cut } from "../text/characters.js";
import { features } from "./sync.js";

/** @import { Announced } from "../record/announcements.js" */
/** @import { Logged, State } from "../record/record.js" */
/** @import { Bodies } from "./bodies.js" */
/** @import { Computer, Screen } from "./computer.js" */
/** @import { Sync } from "./sync.js" */

const TOO_OLD = "A message was dropped because it is older than the last 512, and its counter is lower. " +
  "Either a job with an exported secret has a slow clock, or the relay has repeated an old message.";

export class Receiver {
  #computer;
  #bodies;
  #sync;
  #screen;

  /**
   * @param {Computer} computer
   * @param {Bodies} bodies
   * @param {Sync} sync
   * @param {Screen} screen
   */
  constructor(computer, bodies, sync, screen) {
    this.#computer = computer;
    this.#bodies = bodies;
    this.#sync = sync;
    this.#screen = screen;
  }

  get #state() {
    return this.#computer.state;
  }

  /**
   * @param {Record<string, any>} payload
   * @param {Logged} logged
   * @param {{counter: bigint, live: boolean}} message
   * @returns {Partial<State>}
   */
  changeFor(payload, logged, { counter, live }) {
    const isState = payload.kind === "inbox_state";
    const offset = live || isState ? Date.now() - payload.ts : this.#state.offset;
    const announced = this.#state.announced?.map((item) => this.#described(item));
    if (Array.isArray(payload.lacks) && payload.lacks.some((feature) => !features.includes(feature))) this.#screen.outdated();
    const recent = remembered(this.#state, counter, payload);
    const change = { offset, recent, ...changeFor(payload, { ...this.#state, announced, offset }, logged, counter) };
    this.#sync.received(payload, change.announced ?? []);
    return change;
  }

  /**
   * Adds what the history needs of a request's body. One that came only by the list has no title without it.
   * @param {Announced} item
   * @returns {Announced}
   */
  #described(item) {
    const request = this.#bodies.get(item.id)?.request;
    if (!request || item.terms) return item;
    const { verify, approvals } = bodyOf(request);
    return { ...item, title: item.title || cut(request.title, MAX_TITLE), terms: { verify, approvals } };
  }

  /**
   * @param {Record<string, any>} payload Its counter is not above the highest one.
   * @param {Logged} logged
   * @param {bigint} counter
   * @returns {Partial<State> | undefined}
   */
  late(payload, logged, counter) {
    const novelty = noveltyOf(this.#state, counter, payload);
    if (novelty === "new") return this.changeFor(payload, logged, { counter, live: false });
    return novelty === "unknown" ? this.#clockIsWrong(TOO_OLD) : undefined;
  }

  /** @param {number} ts */
  stale(ts) {
    const text = staleWords(ts, Date.now());
    this.#screen.warn(`${this.#state.name}: ${text}`);
    return { ...this.#clockIsWrong(text), ...afterUnreadable(this.#state) };
  }

  /** @param {string} text */
  #clockIsWrong(text) {
    return notified(this.#state, { title: "A clock is wrong", text, at: Date.now(), tag: "clock" });
  }
}
