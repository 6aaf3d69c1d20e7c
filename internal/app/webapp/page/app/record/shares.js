// Shares a limit of the history among the sources, so that one which loops cannot push out the others.

/**
 * @template T
 * @typedef {object} Limit
 * @property {number} max
 * @property {(item: T) => number} weight How much of `max` an item takes.
 * @property {(item: T) => number} rank Lower ranks leave first. Rank 0 is for what asks for no attention.
 * @property {(item: T) => string} source
 */

/** A source may hold this part of a limit before it has to give way. */
const SHARE = 0.1;

/**
 * The name alone does not tell a loop from other senders, because all jobs of `run` share one. The title's digits are
 * ignored, because a loop often has a counter or the time there. inbox/source.go has the same definition.
 * @param {{source?: string, title?: string}} notification
 * @returns {string}
 */
export const sourceOf = ({ source = "", title = "" }) => JSON.stringify([source, title.replace(/\d/g, "")]);

/** @type {(items: {weight: number}[]) => number} */
const total = (items) => items.reduce((sum, { weight }) => sum + weight, 0);

/**
 * The source that holds the most gives way, if it is beyond its share. Then the rank decides, and then the age.
 * @template T
 * @param {T[]} items The oldest first.
 * @param {Limit<T>} limit
 * @returns {Set<T>} The items that have to leave.
 */
export function surplus(items, { max, weight, rank, source }) {
  /** @type {Set<T>} */
  const leaving = new Set();
  if (items.reduce((sum, item) => sum + weight(item), 0) <= max) return leaving;
  const kept = items.map((item) => ({ item, weight: weight(item), rank: rank(item), source: source(item) })).sort((a, b) => a.rank - b.rank);
  /** @type {Map<string, number>} */
  const held = new Map();
  for (const each of kept) held.set(each.source, (held.get(each.source) ?? 0) + each.weight);
  /** @type {(each: {source: string}) => number} */
  const excess = (each) => Math.max((held.get(each.source) ?? 0) - max * SHARE, 0);
  while (total(kept) > max) {
    // After some months every history is full of what has been read. A burst of 300 would then lose 200 unread
    // notifications to its share, only to keep those.
    const spare = kept.filter((each) => each.rank === 0);
    const candidates = total(spare) > max / 2 ? spare : kept;
    const next = candidates.reduce((a, b) => (excess(b) > excess(a) ? b : a));
    kept.splice(kept.indexOf(next), 1);
    held.set(next.source, (held.get(next.source) ?? 0) - next.weight);
    leaving.add(next.item);
  }
  return leaving;
}
