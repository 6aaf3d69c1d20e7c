// The muted sources of a computer. docs/spec/cards.md specifies the list.

/** @import { State } from "./record.js" */

const MAX_MUTED = 100;
const MAX_SOURCE = 80; // code points

/** @type {(source: string) => string} The form in which sources are listed and compared. */
export const sourceKey = (source) => [...source].slice(0, MAX_SOURCE).join("");

/** @type {(state: State, source?: string) => boolean} */
export const isMuted = ({ muted }, source = "") => muted?.includes(sourceKey(source)) ?? false;

/** @type {(state: State, note: {source?: string, priority?: string}) => boolean} A high priority rings all the same. */
export const isSilenced = (state, { source, priority }) => priority !== "high" && isMuted(state, source);

/**
 * @param {State} state
 * @param {string} source
 * @param {boolean} mute
 * @returns {string[]} The new list.
 */
export function withMute({ muted = [] }, source, mute) {
  const others = muted.filter((other) => other !== sourceKey(source));
  if (!mute) return others;
  if (others.length >= MAX_MUTED) throw new Error(`At most ${MAX_MUTED} sources of one computer can be muted. Unmute another one first.`);
  return [...others, sourceKey(source)];
}
