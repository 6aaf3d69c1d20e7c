// One paired computer: which of its requests are open, what the phone has to ask it for, and the answers.

import { Phone } from "../../phone.js";
import { FEATURES, bodyOf } from "../cards/index.js";
import { deviceInfo } from "../platform/device.js";
import { afterAlarm } from "../record/alarms.js";
import { answerMessage, retraction } from "../record/answers.js";
import { lossWords, lostCount, withoutLosses } from "../record/lost-notifications.js";
import { isMuted, withMute } from "../record/mute.js";
import { MAX_TITLE, isCopy, notified, receiptsOf, withoutAlarm } from "../record/notifications.js";
import { answeredKeys, changeFor, computerTime, fateOf, keyOf, staleWords, withoutExpired } from "../record/record.js";
import { noveltyOf, remembered } from "../record/replay.js";
import { isExpired } from "../record/requests.js";
import { bounded } from "../record/retention.js";
import { cut } from "../text/characters.js";
import { Bodies } from "./bodies.js";
import { turns } from "./connection-limit.js";
import { Budget, Retry } from "./retry.js";

/** @import { Introductions } from "../introduction.js" */
/** @import { Push } from "../platform/push.js" */
/** @import { Store } from "../platform/store.js" */
/** @import { Announced } from "../record/announcements.js" */
/** @import { Entry, Logged, State } from "../record/record.js" */
/** @import { Answer, Request } from "../record/requests.js" */
/** @import { Invitation } from "./pairing-link.js" */

/**
 * @typedef {"unpaired" | "pending" | "connecting" | "online" | "alone" | "asleep" | "out"} Status
 *
 * @typedef {object} Screen What a Computer reports to.
 * @property {() => void} draw
 * @property {(words: string) => void} warn
 * @property {() => void} outdated The computer could use a feature that this release lacks.
 * @property {() => Promise<Introductions | undefined>} introductions Loads that part of the app, or warns.
 *
 * @typedef {object} Open A request that waits for an answer.
 * @property {string} key
 * @property {number} created
 * @property {string} title
 * @property {string} source
 * @property {Request} [request] It is absent while the body is missing.
 * @property {number} [progress] How much of the body has come, from 0 to 1. At 1 it is being checked.
 * @property {boolean} [damaged]
 * @property {string} [replace]
 * @property {boolean} seen The person has touched its screen.
 * @property {number} reminders How often the computer has rung again while it was not opened.
 */

const features = ["alarms", "cards", "notes", "reminders", "unordered", ...FEATURES];
const MAX_WANTS = 32;
const MAX_RECEIPTS = 200;
/** How often the phone asks a computer for its list if it has never been seen to answer. */
const MAX_BLIND_ATTEMPTS = 3;
// In milliseconds: how long an ack is waited for, and how long after a deadline the list that ends the request is.
const ACK_PATIENCE = 60000, END_PATIENCE = 2000;
/** In milliseconds: a relay that has not answered for this long counts as unreachable. */
const CONNECT_PATIENCE = 3000;
const URGENT_TIME = 15000; // milliseconds
const TOO_OLD = "A message was dropped because it is older than the last 512, and its counter is lower. " +
  "Either a job with an exported secret has a slow clock, or the relay has repeated an old message.";

export class Computer {
  /** The subscription that the relay has for this pairing, as far as this window knows. */
  registered = "";
  #phone;
  #relay;
  #push;
  #screen;
  #offered = "";
  #bodies;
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
  #sweeping = false;
  /** Until then the person waits for this computer. */
  #urgentUntil = 0;
  /** When the first of the current attempts to connect began. */
  #connectingSince = Infinity;

  /**
   * @param {{agent: string, relay: string}} pairing
   * @param {Store} store
   * @param {Push} push
   * @param {Screen} screen
   */
  constructor({ agent, relay }, store, push, screen) {
    this.agent = agent;
    this.#relay = relay;
    this.#push = push;
    this.#screen = screen;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let redraw;
    this.#bodies = new Bodies(() => {
      clearTimeout(redraw); // a backlog has many bodies
      redraw = setTimeout(screen.draw);
    });
    this.#phone = new Phone(store.vault(agent), screen, {
      hello: { device_info: deviceInfo(), features },
      link: () => this.#link(),
      delay: (/** @type {boolean} */ hasMessage) => {
        const isUrgent = hasMessage || performance.now() < this.#urgentUntil || Boolean(this.state.held?.length);
        return turns.take(agent, isUrgent);
      },
      online: () => {
        this.#connectingSince = Infinity;
        this.#list = "";
        this.#wanted.clear();
        this.#listing.restart(performance.now());
        return this.#inboxRequest();
      },
      fetch: this.#firstFetch.bind(this),
      changeFor: this.#changeFor.bind(this),
      late: this.#late.bind(this),
      alarm: (/** @type {Record<string, any>} */ payload) => afterAlarm(payload, this.state, Date.now()),
      stale: this.#stale.bind(this),
      bounded: (/** @type {Entry[]} */ log) => bounded(this.state, log),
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

  /** Whether it waits for its turn to connect; see connection-limit.js. */
  get isDeferred() {
    return this.#phone.isDeferred;
  }

  get isUnreachable() {
    return this.status === "connecting" && performance.now() - this.#connectingSince > CONNECT_PATIENCE;
  }

  /** Whether an answer is on its way. A sensitive one is only in this window's memory. */
  get isSending() {
    return this.status !== "out" && this.state.log.some((entry) => entry.ref && fateOf(entry) === "sending");
  }

  /** How many notifications were lost since the person last dismissed that. */
  get lost() {
    return lostCount(this.state);
  }

  get lossWords() {
    return lossWords(this.state);
  }

  /** Whether the phone has all that it can learn about what is open. */
  get isUpToDate() {
    return this.status === "alone" || (this.status === "online" && (this.#list !== "" || this.#listing.attempts > 1));
  }

  /** Whether the computer's own list says what is open, so that no clock has to. */
  get #isListed() {
    return this.status === "online" && this.#list === "inbox_state";
  }

  /**
   * @param {number} now
   * @returns {Open[]}
   */
  open(now) {
    if (this.status === "out") return [];
    const { log, requests = [], announced = [] } = this.state, time = computerTime(this.state, now);
    const answered = new Set(log.filter((entry) => !["failed", "late", "refused"].includes(fateOf(entry))).flatMap(answeredKeys));
    /** @type {(item: Request | Announced) => boolean} */
    const isOpen = (item) => !answered.has(keyOf(item)) && (this.#isListed || !isExpired(item, time));
    const { openedRequests = [], seenRequests = [] } = this.state;
    this.#bodies.keep(announced);
    return [
      ...requests.filter(isOpen).map((request) => ({ ...request, request, seen: seenRequests.includes(request.key), reminders: 0 })),
      ...announced.filter(isOpen).map(({ id, created, title, source, size, replace, reminders = 0 }) => {
        const { request, have = 0, damaged } = this.#bodies.get(id) ?? {};
        const noticed = { seen: seenRequests.includes(id), reminders: openedRequests.includes(id) ? 0 : reminders };
        return { key: id, created, title: request?.title ?? title, source, request, progress: have / size, damaged, ...(replace && { replace }), ...noticed };
      }),
    ];
  }

  /**
   * @param {{key: string}} request
   * @returns {number} In milliseconds; Infinity without a deadline.
   */
  timeLeft({ key }) {
    // The timer of a card can outlive the pairing, and with it the state.
    const expires = [...this.state?.requests ?? [], ...this.state?.announced ?? []].find((item) => keyOf(item) === key)?.expires;
    return expires ? Math.max(expires - computerTime(this.state, Date.now()), 0) : Infinity;
  }

  /**
   * @param {number} within In milliseconds.
   * @returns {Entry[]} The recent answers that the computer has not confirmed.
   */
  unconfirmed(within) {
    return this.state.log.filter((entry) => entry.ref && Date.now() - entry.at < within && ["sending", "sent"].includes(fateOf(entry)));
  }

  /** Does what has become due. The page calls it after each change, and every second while it is visible. */
  advance() {
    const now = Date.now(), open = this.open(now), awaitsAck = this.unconfirmed(ACK_PATIENCE).length > 0;
    this.#phone.watch(this.isConnected && (open.length > 0 || awaitsAck || Boolean(this.state.held?.length)));
    this.#offerSubscription();
    if (this.isUpToDate && !this.#isListed) void this.#sweep(now);
    if (this.status !== "online") return;
    this.#sendReceipts();

    const time = computerTime(this.state, now) - END_PATIENCE;
    const isOverdue = this.#isListed && (awaitsAck || (this.state.announced ?? []).some((item) => isExpired(item, time)));
    const lacksList = !this.#list && (this.#listing.attempts < MAX_BLIND_ATTEMPTS || this.state.announced?.length);
    if (isOverdue || lacksList) this.#ask(this.#listing, false, "inbox_request", this.#inboxRequest());
    else if (this.#list) this.#listing.restart(performance.now());

    const wants = this.#wants(open);
    if (wants.length === 0 || !this.#isListed) return;
    if (this.#ask(this.#fetching, !this.#wanted.has(wants[0].id), "inbox_fetch", { wants })) this.#wanted = new Set(wants.map(({ id }) => id));
  }

  /** @param {string} key Of the request that was tapped. The next connection asks for its body at once. */
  expect(key) {
    const isSkalds = key.includes(":"); // see readRequests; such a request has no body to fetch
    this.#expected = isSkalds ? "" : key;
  }

  /** Lets it connect ahead of the other computers, also when a first attempt fails. */
  hurry() {
    this.#urgentUntil = performance.now() + URGENT_TIME;
  }

  start() {
    return this.#phone.start();
  }

  /**
   * @param {Invitation} invitation
   * @param {string} name
   * @param {boolean} [demo]
   * @param {string} [seed] That of the keys which an introduction has passed on, so that nobody compares digits.
   */
  pair({ code, namespace }, name, demo = false, seed = "") {
    return this.#phone.pair(code, demo, { name, namespace, relay: this.#relay, ...(seed && { seed, introduced: true }) });
  }

  /** @param {() => State["introduction"]} prepare Returns what is left of this computer's introduction. */
  setIntroduction(prepare) {
    return this.#phone.update(() => ({ introduction: prepare() }));
  }

  unpair() {
    return this.#phone.forget();
  }

  sleep() {
    this.#connectingSince = Infinity;
    return this.#phone.sleep();
  }

  wake() {
    return this.#phone.wake();
  }

  /** @returns {Promise<string>} Why the test has failed, or "". */
  testPush() {
    return this.#phone.testPush();
  }

  /** @param {Entry[]} entries */
  markRead(entries) {
    const read = new Set(entries.map(({ n }) => n));
    const change = () => ({ log: this.state.log.map((entry) => (read.has(entry.n) ? { ...entry, unread: false } : entry)) });
    return this.#updateRead(entries, change);
  }

  /** Answers stay while they are on their way, or their request would get its card back. */
  clearHistory() {
    return this.#updateRead(this.state.log, () => {
      const listed = this.#listedKeys();
      const log = this.state.log.filter((entry) => entry.ref && (fateOf(entry) === "sending" || answeredKeys(entry).some((key) => listed.has(key))));
      return { missed: [], log, ...withoutLosses(this.state) };
    });
  }

  /** @param {string} name */
  dismissAlarm(name) {
    return this.#phone.update(() => withoutAlarm(this.state, name));
  }

  /** @param {Entry} yes One that has waited for other phones. */
  dismissEnding({ ref }) {
    return this.#phone.update(() => ({ log: this.state.log.map((entry) => (entry.ref === ref ? { ...entry, endedAt: undefined } : entry)) }));
  }

  dismissLosses() {
    return this.#phone.update(() => withoutLosses(this.state));
  }

  /** @param {string} source */
  isMuted(source) {
    return isMuted(this.state, source);
  }

  /**
   * @param {string} source
   * @param {boolean} mute
   */
  setMuted(source, mute) {
    return this.#updateAndTell("inbox_mute", () => ({ muted: withMute(this.state, source, mute) }));
  }

  /**
   * Stores that the person has opened a request, and tells a computer that would ring again.
   * @param {string} key
   * @param {boolean} isSeen They have touched its screen too.
   */
  markOpened(key, isSeen) {
    const change = () => {
      const listed = this.#listedKeys();
      /** @type {(keys?: string[]) => string[]} */
      const withKey = (keys = []) => [...new Set([...keys, key])].filter((each) => listed.has(each));
      return { openedRequests: withKey(this.state.openedRequests), ...(isSeen && { seenRequests: withKey(this.state.seenRequests) }) };
    };
    const { announced = [], openedRequests = [] } = this.state;
    const wouldRing = !openedRequests.includes(key) && announced.some(({ id, remind }) => id === key && remind);
    return wouldRing ? this.#updateAndTell("inbox_opened", change, { requests: [key] }) : this.#phone.update(change);
  }

  /**
   * @param {Request} shown Exactly what the card has shown. Nothing is sent if it has changed since.
   * @param {Answer} answer
   */
  async answer(shown, answer) {
    const isIntroduction = answer.yes && shown.card?.type === "introduction";
    const offer = isIntroduction ? await (await this.#screen.introductions())?.offer(shown.card?.computers ?? []) : undefined;
    if (isIntroduction && !offer) return false;
    return this.#phone.submit(() => {
      if (!this.open(Date.now()).some(({ request }) => request && identityOf(request) === identityOf(shown))) {
        throw new Error("This request has changed or is no longer open, so nothing was sent.");
      }
      if (this.#list) this.#listing.restart(performance.now());
      if (!offer) return answerMessage(shown, answer);
      // The private keys are stored in one write with the answer that names the public ones.
      const message = answerMessage(shown, { yes: true, proof: { answers: offer.answers } });
      return { ...message, change: { introduction: { ref: message.entry.ref, hosts: offer.hosts } } };
    });
  }

  /**
   * @param {string} key
   * @returns {Entry | undefined} This phone's latest answer to a request, if that is a yes which waits for other phones.
   */
  waitingYes(key) {
    const entry = this.state.log.findLast((each) => each.request === key && fateOf(each) !== "failed");
    const isOpen = this.status !== "out" && (this.#isListed || this.timeLeft({ key }) > 0);
    return entry && isOpen && fateOf(entry) === "waiting" ? entry : undefined;
  }

  /**
   * Says no to a request for which this phone's yes waits.
   * @param {string} key
   */
  rejectInstead(key) {
    return this.#phone.submit(() => {
      const yes = this.waitingYes(key);
      const hash = this.state.announced?.find(({ id }) => id === key)?.hash;
      if (!yes || !hash) throw new Error("This request is no longer open, so nothing was sent.");
      return retraction(yes, hash);
    });
  }

  #inboxRequest() {
    const { seen, muted = [] } = this.state;
    return { features, seen, ...(muted.length > 0 && { muted }), ...(this.lost > 0 && { lost: this.lost }) };
  }

  /** @param {Open[]} open */
  #wants(open) {
    return open.filter(({ request, progress }) => !request && progress !== 1).sort((a, b) => b.created - a.created)
      .slice(0, MAX_WANTS).map(({ key }) => ({ id: key, offset: this.#bodies.get(key)?.have ?? 0 }));
  }

  /** Asking for bodies together with the list saves a round trip. */
  #firstFetch() {
    const id = this.#expected;
    this.#expected = "";
    const known = this.#wants(this.open(Date.now()));
    const wants = id && !this.#listedKeys().has(id) ? [{ id, offset: 0 }, ...known] : known;
    if (wants.length === 0 || !this.#budget.take(performance.now())) return undefined;
    this.#wanted = new Set(wants.map((want) => want.id));
    this.#fetching.restart(performance.now());
    return { wants };
  }

  #sendReceipts() {
    if (this.#receipts.length === 0 || !this.#budget.take(performance.now())) return;
    // A write that has failed has taken its notifications out of the state again.
    const notes = this.#receipts.splice(0).filter((noteId) => isCopy(this.state, { noteId }));
    void this.#phone.ask("inbox_received", { notes });
  }

  #listedKeys() {
    return new Set([...this.state.requests ?? [], ...this.state.announced ?? []].map(keyOf));
  }

  /**
   * Stores a change in one write with the stored message that tells the computer of it.
   * @param {string} kind
   * @param {() => Partial<State>} prepare
   * @param {object} [body] By default it is the change.
   */
  #updateAndTell(kind, prepare, body) {
    if (this.status === "out") return this.#phone.update(prepare);
    return this.#phone.submit(() => {
      const change = prepare();
      return { kind, body: body ?? change, change };
    });
  }

  /**
   * Stores a change after which some entries are no longer unread, and ends their reminders.
   * @param {Entry[]} entries
   * @param {() => Partial<State>} prepare
   */
  #updateRead(entries, prepare) {
    const notes = entries.filter(({ unread, remind }) => unread && remind !== undefined).map(({ noteId }) => noteId);
    return notes.length > 0 ? this.#updateAndTell("inbox_opened", prepare, { notes }) : this.#phone.update(prepare);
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
    if (!(isNew || retry.isDue(now)) || !this.#budget.take(now)) return false;
    if (isNew) retry.restart(now);
    else retry.asked(now);
    void this.#phone.ask(kind, body);
    return true;
  }

  /** @param {number} now */
  async #sweep(now) {
    const { requests = [], announced = [] } = this.state, time = computerTime(this.state, now);
    if (this.#sweeping || ![...requests, ...announced].some((item) => isExpired(item, time))) return;
    this.#sweeping = true;
    // After a failure it stays set, so that a full disk is not tried again with each redraw.
    this.#sweeping = !(await this.#phone.update(() => (this.#isListed ? {} : withoutExpired(this.state, Date.now()))));
  }

  /**
   * @param {Record<string, any>} payload
   * @param {Logged} logged
   * @param {{counter: bigint, live: boolean}} message
   * @returns {Partial<State>}
   */
  #changeFor(payload, logged, { counter, live }) {
    const isState = payload.kind === "inbox_state";
    const offset = live || isState ? Date.now() - payload.ts : this.state.offset;
    const announced = this.state.announced?.map((item) => this.#described(item));
    if (Array.isArray(payload.lacks) && payload.lacks.some((feature) => !features.includes(feature))) this.#screen.outdated();
    const recent = remembered(this.state, counter, payload);
    const change = { offset, recent, ...changeFor(payload, { ...this.state, announced, offset }, logged, counter) };
    this.#receipts = [...this.#receipts, ...receiptsOf(payload)].slice(-MAX_RECEIPTS);
    if (payload.kind === "inbox_update" || (isState && Array.isArray(payload.open))) this.#list = payload.kind;
    if (isState && Array.isArray(payload.parts)) {
      this.#bodies.keep(change.announced ?? []);
      if (payload.parts.filter((part) => this.#bodies.add(part)).length > 0) this.#fetching.restart(performance.now());
    }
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
  #late(payload, logged, counter) {
    const novelty = noveltyOf(this.state, counter, payload);
    if (novelty === "new") return this.#changeFor(payload, logged, { counter, live: false });
    return novelty === "unknown" ? this.#clockIsWrong(TOO_OLD) : undefined;
  }

  /** @param {number} ts */
  #stale(ts) {
    const text = staleWords(ts, Date.now());
    this.#screen.warn(`${this.state.name}: ${text}`);
    return this.#clockIsWrong(text);
  }

  /** @param {string} text */
  #clockIsWrong(text) {
    return notified(this.state, { title: "A clock is wrong", text, at: Date.now(), tag: "clock" });
  }

  /** A subscription reaches the relay only in the handshake, so a new one takes a new connection. */
  #offerSubscription() {
    if (!this.isConnected || !this.#push.token || this.#push.token === this.#offered) return;
    this.#offered = this.#push.token;
    void this.wake();
  }

  #link() {
    this.#connectingSince = Math.min(this.#connectingSince, performance.now());
    const token = (this.#offered = this.#push.token);
    return {
      url: this.#relay,
      subscription: token,
      /** @type {(key: Uint8Array<ArrayBuffer> | undefined, refusal: string, gone: boolean) => void} */
      webPush: (key, refusal, gone) => {
        this.registered = key && !refusal && !gone ? token : "";
        void this.#push.relayHas(key, token === this.#push.token && !gone ? refusal : "", gone ? token : "");
      },
    };
  }
}

/** @type {(request: Request) => string} It changes with anything that a card shows. */
export const identityOf = (request) => (request.hash ? `${request.key} ${request.hash}` : JSON.stringify(request));
