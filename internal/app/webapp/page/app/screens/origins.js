// Says where the rows of one screen come from, in as few words as tell them apart.

import { foreignText } from "../platform/dom.js";
import { excerpt } from "../text/characters.js";

/** @import { Computer } from "../computer/computer.js" */

/** @typedef {{computer: Computer, source?: string}} Origin */

/** @type {(source: string) => string} The source of a coding agent is "AGENT · PROJECT · SUFFIX", with the end of its session's id. */
const withoutSuffix = (source) => source.replace(/^(.+ · .+) · [\w-]{4}$/, "$1");

/** @type {(names: string[]) => (HTMLElement | string)[]} */
export const joinNames = (names) => names.filter(Boolean).flatMap((name) => [" · ", foreignText(excerpt(name))]).slice(1);

export class Origins {
  #hasSeveralComputers;
  /** @type {Map<string, Set<string>>} The sources that would look the same without their suffixes. */
  #alike = new Map();

  /**
   * @param {Computer[]} computers All that are paired.
   * @param {Origin[]} origins Of the rows.
   */
  constructor(computers, origins) {
    this.#hasSeveralComputers = computers.length > 1;
    for (const { computer, source = "" } of origins) {
      const key = computer.agent + withoutSuffix(source);
      this.#alike.set(key, (this.#alike.get(key) ?? new Set()).add(source));
    }
  }

  /**
   * @param {Computer} computer
   * @param {string} [source]
   * @returns {[string, string]} The names of the computer and of the source. Either may be "".
   */
  namesOf(computer, source = "") {
    const short = withoutSuffix(source);
    const isAmbiguous = (this.#alike.get(computer.agent + short)?.size ?? 0) > 1;
    return [this.#hasSeveralComputers ? computer.state.name : "", isAmbiguous ? source : short];
  }
}
