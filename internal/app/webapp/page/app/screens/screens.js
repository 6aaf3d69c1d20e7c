// Draws the screen that is open, with the bar above it, and handles what the person does there.

import { reconnect, unreachableWords } from "../computer/startup.js";
import { Absence, hasReported } from "../notifications/absence.js";
import { entryKey } from "../notifications/attention.js";
import { readTag, requestTag } from "../notifications/content.js";
import { logHidden, missedRings } from "../notifications/ring-log.js";
import { mustInstall, reportsTaps } from "../platform/device.js";
import { $, setText } from "../platform/dom.js";
import { announcedKey } from "../record/requests.js";
import { excerpt, visible } from "../text/characters.js";
import { drawAlarms } from "./alarm-rows.js";
import { sweepDrafts } from "./drafts.js";
import { HistoryScreen } from "./history.js";
import { drawHome, waitingOn } from "./inbox.js";
import { HOME, Navigation } from "./navigation.js";
import { Origins } from "./origins.js";
import { PairingScreens } from "./pairing.js";
import { answerTo, RequestScreen } from "./request.js";
import { drawComputer, drawSettings, listenInSettings } from "./settings.js";
import { drawSources, listSources } from "./source-rows.js";
import { guardAnswers } from "./tap-guard.js";
import { drawUrgent, noticeRows } from "./urgent-bar.js";

/** @import { Computer, Screen } from "../computer/computer.js" */
/** @import { Attention } from "../notifications/attention.js" */
/** @import { Push } from "../platform/push.js" */
/** @import { Store } from "../platform/store.js" */
/** @import { Rung } from "./alarm-rows.js" */
/** @import { Waiting } from "./inbox.js" */
/** @import { Route } from "./navigation.js" */
/** @import { Source } from "./source-rows.js" */

/**
 * @typedef {object} App What the screens show.
 * @property {Computer[]} computers
 * @property {Store} store
 * @property {Push} push
 * @property {Attention} attention
 * @property {string} relay
 * @property {boolean} isDemo
 * @property {Screen} screen
 */

/** In milliseconds. A request that comes this soon after the computers' lists still belongs to the start. */
const START_GRACE = 3000;
const MAX_SUSPENDED_VISITS = 5;

/** @type {Record<string, string>} */
const TITLES = { history: "History", settings: "Settings", computer: "Computer", request: "Request" };

/** @type {(request: Waiting) => string} */
const tagOf = ({ computer, open }) => requestTag(computer.state, open.key);

const hasDialog = () => document.querySelector("dialog[open]") !== null;

/** A dialog belongs to the screen that has opened it. Above another one, it would seem to ask about that. */
function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

export class Screens {
  #app;
  #navigation = new Navigation((from) => this.#moved(from));
  #request = new RequestScreen(() => this.draw(), () => this.warn(""));
  /** @type {HistoryScreen | undefined} */
  #history;
  /** @type {HistoryScreen[]} Visits that were interrupted, the latest first. */
  #suspendedVisits = [];
  /** @type {"starting" | "running" | "elsewhere"} */
  #phase = "starting";
  #warning = "";
  #showsAllSources = false;
  /** Where the person was in the inbox. */
  #homePlace = { scroll: 0, focus: /** @type {Element | null} */ (null) };
  /** Until when a single open request opens by itself. It is Infinity until the computers have said what is open. */
  #opensSingleUntil = 0;
  /** @type {Absence | undefined} Only where taps may go unreported. It lasts until the app has caught up, or the user chooses a screen or types. */
  #absence;
  /** Whether the page has been hidden since it was loaded. */
  #wasHidden = false;
  /** Whether a card was on the screen then. A wrong clock can remove it until the computer has sent its list. */
  #hadCard = false;

  /** @param {App} app */
  constructor(app) {
    this.#app = app;
    this.pairing = new PairingScreens(app, this);
  }

  /** @returns {Route["view"] | "starting" | "elsewhere"} */
  get view() {
    if (this.#phase !== "running") return this.#phase;
    const { view, agent } = this.#navigation.route;
    const isHome = view === "home" || (agent !== undefined && !this.#computer);
    const needsPairing = view === "add" || (isHome && this.#app.computers.length === 0);
    if (needsPairing) return mustInstall() ? "install" : "add";
    return isHome ? "home" : view;
  }

  /** Whether no undecided request is on the screen, and nothing is being typed, paired or sent. */
  get isIdle() {
    const isSearching = this.view === "history" && $("search", HTMLInputElement).value !== "";
    const isBusy = this.#app.computers.some(({ state, isSending }) => !state.admitted || state.introduction?.tokens || isSending);
    if (isSearching || isBusy || hasDialog()) return false;
    return this.view === "request" ? this.#request.isFinal : ["home", "history", "settings"].includes(this.view);
  }

  /** Whether the page may reload while the user is looking at it. */
  get canReload() {
    return this.isIdle && (this.view !== "request" || this.#request.isOutcomeSeen);
  }

  /** The computer whose screen, request or source is open. */
  get #computer() {
    return this.#app.computers.find(({ agent }) => agent === this.#navigation.route.agent);
  }

  start() {
    if (this.#phase === "elsewhere") return;
    this.#phase = "running";
    this.#listen();
    // The phone may have discarded the page while it was hidden. The inbox needs the check too, since it opens a single request.
    if (!reportsTaps()) this.#absence = new Absence(this.#app.computers);
    this.reconnected();
    this.go(this.#navigation.route);
    this.#opensSingleUntil = Infinity;
    if (this.#app.attention.tapped) this.tapped(this.#app.attention.tapped);
  }

  /** Another window has taken over, for good. */
  yield() {
    this.#phase = "elsewhere";
    $("use-here").onclick = () => location.reload();
    closeDialogs();
    this.draw();
  }

  /** @param {Route} route */
  go(route) {
    if (this.#phase === "running") this.#navigation.go(route);
  }

  /** @param {string} words */
  warn(words) {
    this.#warning = visible(words);
    this.draw();
  }

  /** Ignores taps for a moment, because the one that has opened the app may be repeated. */
  unsettle() {
    this.#request.card?.unsettle();
  }

  /** The app has been hidden. */
  left() {
    this.#wasHidden = true;
    this.#hadCard = Boolean(this.#request.card);
    if (reportsTaps()) return;
    if (!this.#absence?.isChecking) logHidden(); // an unfinished check still needs the earlier rings
    this.#absence ??= new Absence(this.#app.computers);
    this.#absence.prolong();
  }

  /** @param {string} tag Of a notification that the service worker has shown. */
  rang(tag) {
    this.#absence?.rang(tag);
    if (!document.hidden) this.draw();
  }

  /** The computers have begun to connect after the app's return. */
  reconnected() {
    if (document.hidden || !this.#absence) return;
    this.#absence.reconnected();
    void this.#absence.addMissed(missedRings()).then(() => this.draw());
  }

  /** The app is back on the screen. A request that is being read stays, and so does the history, unless #hasNews objects. */
  resumed() {
    if (this.#app.attention.tapped) return;
    const isDone = this.view === "request" && !this.#hadCard;
    // The person may have left a dialog to turn on the network, or to copy a name.
    const keepsDialog = hasDialog() && reportsTaps();
    if (isDone || (["settings", "computer"].includes(this.view) && !keepsDialog)) this.go(HOME);
    this.#opensSingleUntil = Infinity;
    this.draw();
  }

  /** @param {string} tag Of the notification that has been tapped. */
  tapped(tag) {
    this.#absence = undefined;
    this.#suspend();
    const target = readTag(tag, this.#app.computers);
    if (!target) {
      this.go(HOME);
      const isInInbox = /^(alarm|computer|more):/.test(tag);
      if (!isInInbox) this.#opensSingleUntil = Infinity;
      return;
    }
    const { computer } = target;
    if (target.request !== undefined) {
      this.unsettle();
      this.#showRequest(computer, target.request);
    } else {
      this.go({ view: "history", agent: computer.agent, source: target.source, entry: target.entry });
    }
  }

  /**
   * Makes a handler for something that the person does. An error becomes the warning.
   * @param {() => unknown} work
   * @returns {(event?: Event) => Promise<void>}
   */
  handler(work) {
    return async (event) => {
      event?.preventDefault();
      this.warn("");
      try {
        await work();
      } catch (error) {
        this.warn(error instanceof Error ? error.message : String(error));
      }
    };
  }

  /**
   * @param {string} id
   * @param {() => unknown} work
   */
  onClick(id, work) {
    $(id).onclick = this.handler(work);
  }

  draw() {
    const app = this.#app;
    app.computers = app.computers.filter((computer) => computer.state);
    const waiting = this.#phase === "running" ? waitingOn(app.computers) : [];
    if (this.#opensSingle(waiting)) {
      this.go({ view: "request", agent: waiting[0].computer.agent, key: waiting[0].open.key });
      return;
    }
    const key = this.#changedKey(waiting);
    if (key) {
      this.go({ ...this.#navigation.route, key });
      return;
    }
    const hasNews = this.#hasNews(waiting);
    const { card } = this.#request;
    if (hasNews && !card?.isAnswering) {
      this.#suspend();
      this.go(HOME);
      return;
    }
    this.#absence?.update(app.computers);
    if (this.#absence?.isOver && !hasNews) this.#absence = undefined;
    const position = card?.position ?? 0;
    const focused = document.activeElement;
    this.#drawFrame(waiting.length);
    this.#drawView(waiting);
    setText($("title"), this.#title());
    this.#drawUrgent();
    this.#request.card?.holdYes(hasNews || Boolean(this.#absence?.isChecking));
    this.#request.card?.refresh();
    if (card && Math.abs(card.position - position) > 2) {
      card.unsettle();
      card.refresh();
    }
    // The second tap of a double tap is early, but the first one has answered, and nothing is left to wait for.
    if (card !== this.#request.card) setText($("too-quick"), "");
    // A button that has done its work may be gone, and a screen reader would then lose its place.
    const hasLostFocus = focused !== document.body && [focused, document.body].includes(document.activeElement) && !focused?.checkVisibility();
    if (hasLostFocus) $("title").focus({ preventScroll: true });
    if (this.#phase === "running") sweepDrafts(app.computers);
    this.#request.sweep(waiting);
  }

  /** Keeps the user's place before a notification leads to another screen. */
  #suspend() {
    this.#request.suspend();
    if (!this.#history) return;
    this.#history.suspend();
    this.#suspendedVisits = [this.#history, ...this.#suspendedVisits].slice(0, MAX_SUSPENDED_VISITS);
  }

  /** @param {Route} route */
  #openHistory(route) {
    const resumed = this.#suspendedVisits.filter((visit) => visit.isResumedBy(route, this.#computer));
    this.#suspendedVisits = this.#suspendedVisits.filter((visit) => !resumed.includes(visit));
    const visit = resumed[0] ?? new HistoryScreen(route);
    visit.open();
    return visit;
  }

  /**
   * A user who types has come back for this screen. A tick does not count, because a stray tap can cause one.
   * @param {Event} event
   */
  #typed(event) {
    if (!this.#absence || document.hidden || !(event instanceof InputEvent)) return;
    this.#absence = undefined;
    this.draw();
  }

  /**
   * @param {Waiting[]} waiting
   * @returns {boolean} Whether the app has just started, and has found exactly one request.
   */
  #opensSingle(waiting) {
    if (this.view !== "home" || document.hidden || performance.now() > this.#opensSingleUntil) return false;
    const { computers } = this.#app;
    if (!computers.every(hasReported)) return false;
    this.#opensSingleUntil = waiting.length > 0 ? 0 : Math.min(this.#opensSingleUntil, performance.now() + START_GRACE);
    return waiting.length === 1 && !this.#absence?.hasNews(computers, tagOf(waiting[0]));
  }

  /**
   * @param {Waiting[]} waiting
   * @returns {boolean} Whether the user may have come back for something that this screen does not show.
   */
  #hasNews(waiting) {
    const { computers } = this.#app;
    if (!this.#absence || document.hidden) return false;
    if (this.view === "history") return this.#absence.hasNews(computers);
    const computer = this.#computer;
    if (this.view !== "request" || !computer) return false;
    const { key = "" } = this.#navigation.route;
    const tag = requestTag(computer.state, key);
    const open = waiting.map(tagOf);
    // The outcome of an answer stays, because a passkey's prompt may have hidden the app.
    if (!open.includes(tag) && answerTo(computer, key)) return false;
    const hasOthers = this.#wasHidden && open.some((other) => other !== tag);
    return hasOthers || this.#absence.hasNews(computers, tag);
  }

  #drawUrgent() {
    drawUrgent(this.#phase === "running" ? this.#app.computers : [],
      ({ computer, entry }) => this.go({ view: "history", agent: computer.agent, source: entry.source ?? "", item: entryKey(computer, entry) }));
  }

  /**
   * @param {Waiting[]} waiting
   * @returns {string | undefined} The key of the request on the screen, if the computer now lists it under another one.
   */
  #changedKey(waiting) {
    const { key = "" } = this.#navigation.route;
    const announced = announcedKey(key);
    if (this.view !== "request" || announced === key) return undefined;
    return waiting.find(({ computer, open }) => computer === this.#computer && open.key === announced)?.open.key;
  }

  #title() {
    const { source } = this.#navigation.route;
    if (this.view === "history" && source !== undefined) return visible(excerpt(source) || (this.#computer?.state.name ?? ""));
    return this.#request.card?.name ?? TITLES[this.view] ?? "Blindpost";
  }

  /** @param {number} count How many requests are open. */
  #drawFrame(count) {
    const { computers, relay } = this.#app;
    const { view } = this;
    const isRunning = this.#phase === "running";
    document.body.dataset.view = view;
    for (const section of $("main").querySelectorAll(":scope > [data-view]")) section.toggleAttribute("hidden", section.getAttribute("data-view") !== view);

    const isFirstScreen = view === "home" || (["add", "install"].includes(view) && computers.length === 0);
    $("back").hidden = isFirstScreen || !isRunning;
    $("logo").hidden = !$("back").hidden;
    $("to-history").hidden = view !== "home";
    $("to-settings").hidden = view !== "home";
    $("count").hidden = count === 0;
    setText($("count-number"), String(count));
    setText($("count-spoken"), count === 0 ? "" : `${count} ${count === 1 ? "request is" : "requests are"} waiting.`);
    document.title = count > 0 ? `(${count}) Blindpost` : "Blindpost";

    const isAsleep = isRunning && computers.some(({ status }) => status === "asleep");
    const isConnecting = isRunning && computers.some(({ status }) => status === "connecting");
    setText($("connection"), isAsleep ? "Not connected" : isConnecting ? "Connecting…" : "");
    $("reconnect").hidden = !isAsleep;
    setText($("unreachable"), isRunning ? unreachableWords(computers, relay) : "");
    $("alert").hidden = !this.#warning || view === "elsewhere";
    setText($("warning"), this.#warning);
  }

  /** @param {Waiting[]} waiting */
  #drawView(waiting) {
    const app = this.#app;
    const computer = this.#computer;
    const unpair = (/** @type {Computer} */ each) => this.pairing.unpair(each);
    this.pairing.draw();
    drawSettings(app, ({ agent }) => this.go({ view: "computer", agent }));
    if (this.view === "computer" && computer) drawComputer(computer, app.computers, unpair);
    if (this.view === "request" && computer) this.#request.draw(computer, this.#navigation.route.key ?? "", waiting, app.computers);
    else this.#request.close();
    const isSource = this.#navigation.route.source !== undefined;
    if (this.view === "history") this.#history?.draw(computer && isSource ? [computer] : app.computers);
    if (this.view !== "home") return;
    const sources = listSources(app.computers, this.#showsAllSources);
    const origins = new Origins(app.computers, [
      ...waiting.map((item) => ({ computer: item.computer, source: item.open.source })),
      ...sources.shown.map((item) => ({ computer: item.computer, source: item.name })),
    ]);
    drawAlarms(app.computers, origins, (rung) => this.#showAlarm(rung));
    drawHome(app.computers, waiting, origins, { showRequest: (each, key) => this.#showRequest(each, key), unpair });
    drawSources(sources, origins, (source) => this.#showSource(source));
  }

  /** @param {Rung} rung */
  #showAlarm({ computer, alarm }) {
    this.go({ view: "history", agent: computer.agent, source: alarm.source, entry: `note:${alarm.noteId}` });
  }

  /** @param {Source} source Its row shows an unread urgent notification if it has one, however many came after that. */
  #showSource({ computer, name, preview, urgent }) {
    const item = urgent > 0 && preview ? entryKey(computer, preview) : undefined;
    this.go({ view: "history", agent: computer.agent, source: name, item });
  }

  /**
   * Opens a request that the person has chosen.
   * @param {Computer} computer
   * @param {string} key
   */
  #showRequest(computer, key) {
    this.#absence = undefined;
    this.#app.attention.openedRequest(computer, key);
    this.go({ view: "request", agent: computer.agent, key });
  }

  /** @param {Route} from */
  #moved(from) {
    closeDialogs();
    const { route } = this.#navigation;
    // Asking for the inbox while it is open leads to its top.
    if (from.view === "home") this.#homePlace = route.view === "home" ? { scroll: 0, focus: null } : { scroll: scrollY, focus: document.activeElement };
    this.#opensSingleUntil = 0;
    if (route.view === "history") this.#absence = undefined;
    this.#history = route.view === "history" ? this.#openHistory(route) : undefined;
    // The screen of a request scrolls and focuses by itself, when its content changes.
    if (route.view !== "request") scrollTo(0, 0);
    this.draw();
    if (this.view === "request") return;
    const { scroll, focus } = this.#homePlace;
    if (this.view === "home") scrollTo(0, scroll);
    const canReturn = this.view === "home" && focus instanceof HTMLButtonElement && focus.checkVisibility();
    (canReturn ? focus : $("title")).focus({ preventScroll: true });
  }

  /**
   * A touch, unlike a lit screen, shows that somebody is looking.
   * @param {Event} event
   */
  #touched(event) {
    const { attention, computers } = this.#app;
    const computer = this.#computer;
    this.#opensSingleUntil = 0;
    computers.forEach((each) => each.touched());
    if (this.view === "home") {
      attention.touched(computers);
      noticeRows(computers);
    }
    if (this.view === "history") this.#history?.markRead();
    if (computer && this.#request.card && this.#request.isSettled(event.timeStamp)) attention.sawRequest(computer, this.#navigation.route.key ?? "");
  }

  #listen() {
    const app = this.#app;
    this.pairing.listen();
    listenInSettings(app, this);
    this.#listenInHistory();
    this.onClick("back", () => this.#navigation.back());
    this.onClick("count", () => this.go(HOME));
    this.onClick("to-settings", () => {
      // The settings say how each computer is, which the last attempt may have found out a minute ago.
      for (const computer of app.computers.filter(({ isSuspended }) => isSuspended)) computer.retryNow();
      this.go({ view: "settings" });
    });
    this.onClick("to-history", () => this.go({ view: "history" }));
    this.onClick("dismiss", () => {});
    this.onClick("reconnect", () => reconnect(app.computers, app.push, app.attention.tapped));
    this.onClick("done", () => this.#request.isSettled() && this.go(HOME));
    this.onClick("reject-instead", () => this.#request.isSettled() && this.#computer?.rejectInstead(this.#navigation.route.key ?? ""));
    this.onClick("next", () => {
      const { next } = this.#request;
      if (next && this.#request.isSettled()) this.#showRequest(next.computer, next.open.key);
    });
    this.onClick("read-all", () => Promise.all(app.computers.map((computer) => computer.edits.markRead(computer.state.log.filter(({ unread }) => unread)))));
    this.onClick("all-sources", () => {
      this.#showsAllSources = true;
      this.draw();
    });

    // A screen reader sends only clicks. The click that opens a list arrives here after the list has been drawn.
    for (const type of ["pointerdown", "click", "keydown", "wheel"]) addEventListener(type, (event) => this.#touched(event), { passive: true });
    addEventListener("input", (event) => this.#typed(event), { capture: true });
    const refreshCard = () => this.#request.card?.refresh();
    guardAnswers(refreshCard, (words) => setText($("too-quick"), words));
    addEventListener("scroll", () => this.view === "home" && this.#drawUrgent(), { passive: true });
    for (const type of ["scroll", "resize"]) {
      addEventListener(type, refreshCard, { passive: true });
      visualViewport?.addEventListener(type, refreshCard, { passive: true });
    }
  }

  #listenInHistory() {
    const dialog = $("clearing", HTMLDialogElement);
    $("search").oninput = () => this.draw();
    addEventListener("scroll", () => document.hidden || this.#history?.markRead(), { passive: true });
    this.onClick("older", () => {
      this.#history?.showOlder();
      this.draw();
    });
    this.onClick("clear", () => dialog.showModal());
    this.onClick("clear-no", () => dialog.close());
    this.onClick("clear-yes", () => {
      dialog.close();
      $("search", HTMLInputElement).value = "";
      return Promise.all(this.#app.computers.map((computer) => computer.edits.clearHistory()));
    });
  }
}
