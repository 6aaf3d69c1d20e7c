// Pairs with the computers that a paired one has introduced; docs/spec/cards.md specifies that. The page loads this module
// on demand, so it may import only modules that the service worker imports too; see app.go.

import { hex, random, unhex } from "../bytes.js";
import { session } from "../seal.js";
import { visible } from "./text/characters.js";

/** @import { Computer } from "./computer/computer.js" */
/** @import { Turns } from "./computer/connection-limit.js" */
/** @import { App } from "./screens/screens.js" */

/**
 * @typedef {{name: string, key: string, exchange: string, seed?: string}} Host It has no seed if it is paired already.
 *
 * @typedef {object} Introduction
 * @property {string} ref The id of the answer.
 * @property {Host[]} hosts
 * @property {string[]} [tokens] One for each host, once the windows are open. It is "" if nothing is left to do.
 * @property {number} [openedAt]
 *
 * @typedef {object} Page
 * @property {typeof import("./computer/computer.js").Computer} Computer
 * @property {Turns} turns
 * @property {(wanted: string, taken: string[]) => string} uniqueName
 * @property {() => boolean} isInUse
 * @property {(text: string) => void} report
 */

// In milliseconds. The pauses between attempts outlast the minute for which a relay refuses an address.
const WINDOW_TIME = 600000;
const RETRY_PAUSE = 30000;
const REPORT_TIME = 10000;
const MAX_ATTEMPTS = 3;

/** @type {(computer: Computer) => boolean} Only a pairing that has ended, or has never begun, gives way to a new one. */
const isAlive = ({ state, status }) => state.admitted === true && status !== "out";

export class Introductions {
  #app;
  #page;
  #isBusy = false;
  #pausedUntil = 0;
  /** @type {Map<string, number>} By token. */
  #attempts = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #clearReport;

  /**
   * @param {App} app
   * @param {Page} page
   */
  constructor(app, page) {
    this.#app = app;
    this.#page = page;
  }

  /**
   * Makes the keys for a yes.
   * @param {Host[]} computers Of the card.
   * @returns {Promise<{hosts: Host[], answers: string[][]} | undefined>} Nothing after a warning.
   */
  async offer(computers) {
    const hosts = [];
    const answers = [];
    for (const { name, key, exchange } of computers) {
      const known = this.#app.computers.find((computer) => computer.agent === key && isAlive(computer));
      const seed = known?.state.seed ?? hex(random(32));
      const keys = await session(unhex(seed), unhex(key), unhex(exchange)).catch(() => undefined);
      if (!keys) return void this.#app.screen.warn(`The keys of ${visible(name)} cannot be used, so nothing was sent.`);
      hosts.push({ name, key, exchange, ...(!known && { seed }) });
      answers.push([hex(keys.key), hex(keys.exchange), known ? "paired" : "new"]);
    }
    return { hosts, answers };
  }

  /** Pairs with the next host, if it is time to. The page calls it after each change, and every second. */
  async advance() {
    const introducer = this.#app.computers.find(({ state }) => state?.introduction?.tokens);
    if (!introducer || this.#isBusy || performance.now() < this.#pausedUntil || !this.#page.isInUse()) return;
    this.#isBusy = true;
    try {
      await this.#step(introducer, /** @type {Introduction} */ (introducer.state.introduction));
    } finally {
      this.#isBusy = false;
    }
    this.#app.screen.draw();
  }

  /**
   * @param {Computer} introducer
   * @param {Introduction} introduction
   */
  async #step(introducer, { ref, hosts, tokens = [], openedAt = 0 }) {
    const index = hosts.findIndex(({ seed }, i) => seed && tokens[i]);
    if (index < 0 || Date.now() - openedAt > WINDOW_TIME) {
      this.#reportEnd(hosts);
      return this.#store(introducer, ref, undefined);
    }
    const host = hosts[index];
    const token = tokens[index];
    clearTimeout(this.#clearReport);
    this.#page.report(`Pairing with ${visible(host.name)}, ${index + 1} of ${hosts.length}. Keep the app open.`);
    const delay = this.#page.turns.take(host.key, false);
    if (delay > 0) return this.#pause(delay);
    const attempts = (this.#attempts.get(token) ?? 0) + 1;
    this.#attempts.set(token, attempts);
    if (attempts > 1) this.#app.screen.warn(""); // the last attempt has left its failure on the screen
    const isPaired = await this.#pair(host, token, introducer.state.relay);
    if (!isPaired && attempts < MAX_ATTEMPTS) return this.#pause(RETRY_PAUSE);
    return this.#store(introducer, ref, { ref, hosts, tokens: tokens.with(index, ""), openedAt });
  }

  /** @param {number} time In milliseconds. */
  #pause(time) {
    this.#pausedUntil = performance.now() + time;
  }

  /**
   * @param {Computer} introducer
   * @param {string} ref A later introduction stays as it is.
   * @param {Introduction | undefined} rest
   */
  async #store(introducer, ref, rest) {
    const isStored = await introducer.setIntroduction(() => (introducer.state.introduction?.ref === ref ? rest : introducer.state.introduction));
    if (!isStored) this.#pause(RETRY_PAUSE);
  }

  /**
   * @param {Host} host
   * @param {string} token
   * @param {string} relay
   * @returns {Promise<boolean>} False if another attempt may help.
   */
  async #pair({ name, key, exchange, seed = "" }, token, relay) {
    const app = this.#app;
    const known = app.computers.find((computer) => computer.agent === key && computer.state);
    if (known && (known.state.seed === seed || isAlive(known))) return true;
    // Anybody can name a public key, so only a computer with both keys of an ended pairing inherits its name.
    const wanted = known?.state.exchange === exchange ? known.state.name : visible(name);
    if (known && !(await known.unpair())) return false;

    const namespace = hex((await session(unhex(seed), unhex(key), unhex(exchange))).namespace);
    const code = JSON.stringify({ v: 1, relay_url: relay, namespace_id: namespace, agent_ed25519_pub: key, agent_x25519_pub: exchange, pairing_token: token });
    const invitation = { code, token, agent: key, namespace, relay, name };
    const computer = new this.#page.Computer(invitation, app.store, app.push, app.screen);
    const unique = this.#page.uniqueName(wanted, app.computers.flatMap(({ state }) => state?.name ?? []));
    computer.hurry(); // the host waits for its first message
    if (!(await computer.pair(invitation, unique, false, seed))) return false;
    app.computers.push(computer);
    if (!this.#page.isInUse()) void computer.sleep();
    return true;
  }

  /** @param {Host[]} hosts */
  #reportEnd(hosts) {
    const missing = hosts.filter(({ key }) => !this.#app.computers.some(({ agent }) => agent === key));
    if (missing.length > 0) {
      this.#app.screen.warn(`Not paired: ${missing.map(({ name }) => visible(name)).join(", ")}. The command on the computer says why.`);
    }
    this.#page.report(missing.length > 0 ? "" : "Pairing is complete.");
    this.#clearReport = setTimeout(() => this.#page.report(""), REPORT_TIME);
  }
}
