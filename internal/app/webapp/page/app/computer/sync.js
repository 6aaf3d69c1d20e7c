// Keeps the phone's copy of a computer's requests current. It asks for the list and for missing bodies, and reports
// which notifications have arrived. All of these are live messages, which can be lost and are rate limited.

import { FEATURES } from "../cards/index.js";
import { isCopy, receiptsOf } from "../record/notifications.js";
import { computerTime } from "../record/record.js";
import { isExpired } from "../record/requests.js";
import { listedKeys } from "./open-requests.js";
import { Budget, Retry } from "./retry.js";

/** @import { Announced } from "../record/announcements.js" */
/** @import { Bodies } from "./bodies.js" */
/** @import { Computer } from "./computer.js" */
/** @import { Open } from "./open-requests.js" */

/** What this app tells a computer that it supports. */
export const features = ["alarms", "alarms.repeat", "cards", "notes", "pictures", "reminders", "unordered", ...FEATURES];
const MAX_WANTS = 32;
const MAX_RECEIPTS = 200;
/** How often the phone asks a computer for its list if it has never been seen to answer. */
const MAX_BLIND_ATTEMPTS = 3;
/** In milliseconds: how long after a request's deadline the phone waits for the list that ends the request. */
const END_GRACE = 2000;
/** The most bytes of bodies that a computer puts into one message. */
const MAX_PART = 67500;
/** In bytes of a body per second. That is about 40 kbit/s behind API Gateway, where they are encoded in base64 twice. */
const SLOWEST_RATE = 2800;

export class Sync {
  #computer;
  #bodies;
  #send;
  /** The kind of the list that has come since the computer was last found online, or "". */
  #list = "";
  /** @type {Set<string>} The bodies that the last fetch has named. */
  #wanted = new Set();
  /** The id of a tapped request, whose announcement may still be in the mailbox. */
  #expected = "";
  /** @type {string[]} The notifications whose arrival the computer has not been told. */
  #receipts = [];
  #budget = new Budget();
  #listing = new Retry();
  #fetching = new Retry();
  /** Whether a part has arrived behind a gap since the last fetch, which shows that another one was lost. */
  #hasGap = false;
  #isUnattended = false;
  /** Whether a tap or a further card has come since the last question. */
  #isPrompted = false;

  /**
   * @param {Computer} computer
   * @param {Bodies} bodies
   * @param {(kind: string, body: object) => void} send Sends a live message.
   */
  constructor(computer, bodies, send) {
    this.#computer = computer;
    this.#bodies = bodies;
    this.#send = send;
  }

  /** Whether the phone has all that it can learn about what is open. */
  get isUpToDate() {
    const { status } = this.#computer;
    return status === "alone" || (status === "online" && (this.#list !== "" || this.#listing.attempts > 1));
  }

  /** Whether the computer's own list says what is open, so that no clock has to. */
  get isListed() {
    return this.#computer.status === "online" && this.#list === "inbox_state";
  }

  /**
   * @param {Open[]} open
   * @returns {number} How many milliseconds the next message may take on a slow link; 0 if no large one is expected.
   */
  transferTime(open) {
    if (this.#computer.status !== "online") return 0;
    const bodies = open.flatMap(({ key }) => this.#bodies.get(key) ?? []);
    // The stored messages come before the list, and their sizes are unknown.
    const missing = this.#list ? bodies.reduce((sum, body) => sum + body.of.size - body.have, 0) : MAX_PART;
    return Math.floor(Math.min(missing, MAX_PART) / SLOWEST_RATE) * 1000;
  }

  /** Starts over when the computer has come online, and returns the request for its list. */
  restart() {
    this.#list = "";
    this.#wanted.clear();
    this.#hasGap = false;
    this.#listing.restart(performance.now());
    return this.#inboxRequest();
  }

  /** @param {string} key Of a request whose body firstFetch should ask for. */
  expect(key) {
    const isSkalds = key.includes(":"); // see readRequests; such a request has no body to fetch
    this.#expected = isSkalds ? "" : key;
  }

  /** Delays the next request for the list, if a list has come. */
  postponeListing() {
    if (this.#list) this.#listing.restart(performance.now());
  }

  /** Sends the next question as early as on an attended page. */
  shortenPause() {
    this.#isPrompted = true;
  }

  /**
   * Sends what is due. The computer must be online.
   * @param {Open[]} open
   * @param {boolean} awaitsAck An answer has not been confirmed.
   * @param {number} now
   * @param {boolean} isUnattended A computer that does not answer is then rarely asked.
   */
  advance(open, awaitsAck, now, isUnattended) {
    this.#isUnattended = isUnattended;
    this.#sendReceipts();

    const time = computerTime(this.#computer.state, now) - END_GRACE;
    const isOverdue = this.isListed && (awaitsAck || (this.#computer.state.announced ?? []).some((item) => isExpired(item, time)));
    const lacksList = !this.#list && (this.#listing.attempts < MAX_BLIND_ATTEMPTS || this.#computer.state.announced?.length);
    if (isOverdue || lacksList) this.#ask(this.#listing, false, "inbox_request", this.#inboxRequest());
    else this.postponeListing();

    const wants = this.#wants(open);
    if (wants.length === 0 || !this.isListed) return;
    const isNew = !this.#wanted.has(wants[0].id);
    // Asking again for parts that are still on their way would fill a slow link with copies.
    const { damaged, have } = this.#bodies.get(wants[0].id) ?? {};
    const hasFailed = this.#hasGap || (damaged && have === 0);
    const mayBeInTransit = !hasFailed && !this.#fetching.isDue(performance.now() - this.transferTime(open));
    if (!isNew && mayBeInTransit) return;
    if (!this.#ask(this.#fetching, isNew, "inbox_fetch", { wants })) return;
    this.#wanted = new Set(wants.map(({ id }) => id));
    this.#hasGap = false;
  }

  /**
   * @param {Record<string, any>} payload
   * @param {Announced[]} announced The requests that it lists.
   */
  received(payload, announced) {
    const isState = payload.kind === "inbox_state";
    this.#receipts = [...this.#receipts, ...receiptsOf(payload)].slice(-MAX_RECEIPTS);
    if (!this.#list) this.#fetching.restart(performance.now()); // the first part waits behind all messages up to the list
    if (payload.kind === "inbox_update" || (isState && Array.isArray(payload.open))) this.#list = payload.kind;
    if (isState && Array.isArray(payload.parts)) {
      this.#bodies.keep(announced);
      if (payload.parts.filter((part) => this.#bodies.add(part)).length > 0) this.#fetching.restart(performance.now());
      this.#hasGap ||= payload.parts.some((part) => part?.offset > (this.#bodies.get(part?.id)?.have ?? Infinity));
    }
  }

  #inboxRequest() {
    const { seen, muted = [] } = this.#computer.state;
    const { lost } = this.#computer;
    return { features, seen, ...(muted.length > 0 && { muted }), ...(lost > 0 && { lost }) };
  }

  /** @param {Open[]} open */
  #wants(open) {
    return open.filter(({ request, progress }) => !request && progress !== 1).sort((a, b) => b.created - a.created)
      .slice(0, MAX_WANTS).map(({ key }) => ({ id: key, offset: this.#bodies.get(key)?.have ?? 0 }));
  }

  /** Asking for bodies together with the list saves a round trip. */
  firstFetch() {
    const id = this.#expected;
    this.#expected = "";
    const known = this.#wants(this.#computer.open(Date.now()));
    const wants = id && !listedKeys(this.#computer.state).has(id) ? [{ id, offset: 0 }, ...known] : known;
    if (wants.length === 0 || !this.#budget.take(performance.now())) return undefined;
    this.#wanted = new Set(wants.map((want) => want.id));
    this.#fetching.restart(performance.now());
    return { wants };
  }

  #sendReceipts() {
    if (this.#receipts.length === 0 || !this.#budget.take(performance.now())) return;
    // A write that has failed has taken its notifications out of the state again.
    const notes = this.#receipts.splice(0).filter((noteId) => isCopy(this.#computer.state, { noteId }));
    this.#send("inbox_received", { notes });
  }

  /**
   * @param {Retry} retry
   * @param {boolean} isNew The question differs from the last one, so it need not wait.
   * @param {string} kind
   * @param {object} body
   * @returns {boolean} Whether it is sent.
   */
  #ask(retry, isNew, kind, body) {
    const now = performance.now();
    const isDue = this.#isUnattended && !this.#isPrompted ? retry.isDueUnattended(now) : retry.isDue(now);
    if (!(isNew || isDue) || !this.#budget.take(now)) return false;
    this.#isPrompted = false;
    if (isNew) retry.restart(now);
    else retry.asked(now);
    this.#send(kind, body);
    return true;
  }
}
