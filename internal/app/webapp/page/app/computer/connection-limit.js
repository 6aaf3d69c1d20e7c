// Keeps a phone with many computers within the relay's limit on new connections, by default 30 a minute for an address.
// Each computer takes a connection whenever the app opens. One that waits for its turn still rings.

/** With at most this many computers, the app connects as often as it needs to. */
const FEW = 4;
/** The rest of the limit is for urgent connections, and for computers that share the phone's address. */
const PER_MINUTE = 20;
const MINUTE = 60000; // milliseconds
const MAX_KEPT = 128;
/** The turns outlast the page, because an app is often closed and opened again within a minute. */
const KEY = "blindpost-turns";

/** @typedef {{at: number, agent: string}} Turn */

export class Turns {
  /** How many computers the phone has, or is pairing with. */
  computers = 0;
  /** @type {Turn[] | undefined} */
  #taken;

  get isCrowded() {
    return this.computers > FEW;
  }

  /**
   * @param {string} agent
   * @param {boolean} isUrgent It never waits, but it counts.
   * @returns {number} 0 if the turn is taken, or else the milliseconds after which to ask again.
   */
  take(agent, isUrgent) {
    if (!this.isCrowded) return 0;
    const now = Date.now();
    const recent = this.#all().filter(({ at }) => at <= now && now - at < MINUTE);
    if (!isUrgent && recent.length >= PER_MINUTE) return recent[recent.length - PER_MINUTE].at + MINUTE - now;
    this.#taken = [...this.#all(), { at: now, agent: agent.slice(0, 8) }].slice(-MAX_KEPT);
    try {
      localStorage.setItem(KEY, JSON.stringify(this.#taken));
    } catch { /* they then count for this page alone */ }
    return 0;
  }

  /**
   * @template {{agent: string}} T
   * @param {T[]} computers
   * @returns {T[]} Those first that have not connected for the longest time.
   */
  inOrder(computers) {
    if (!this.isCrowded) return computers;
    /** @type {(computer: T) => number} */
    const last = (computer) => this.#all().findLastIndex(({ agent }) => computer.agent.startsWith(agent));
    return computers.toSorted((a, b) => last(a) - last(b));
  }

  /** @returns {Turn[]} */
  #all() {
    try {
      this.#taken ??= [...JSON.parse(localStorage.getItem(KEY) ?? "[]")];
    } catch {
      this.#taken = [];
    }
    return this.#taken;
  }
}

export const turns = new Turns();
