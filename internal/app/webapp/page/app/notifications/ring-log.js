// Stores what the service worker has shown, because a suspended or discarded page misses its messages.
//
// The log has a cache of its own. In the app's database, a write that hangs would keep the next push from being read.

import { APP_URL, STORE_NAME } from "../platform/store.js";
import { within } from "../platform/timeouts.js";

/** @typedef {{tag: string, at: number}} Ring */

export const CACHE = `${STORE_NAME}:rings`;
const ADDRESS = `${APP_URL}rings`;
const HIDDEN_AT = `${STORE_NAME}:hidden-at`;
/** The page asks only whether anything but one request has rung, and the last two different tags answer that. */
const MAX_RINGS = 2;
const PATIENCE = 3000; // milliseconds

let lastWrite = Promise.resolve();

/** @returns {Promise<Ring[]>} The newest first. */
async function readRings() {
  const response = await caches.match(ADDRESS, { cacheName: CACHE });
  return await response?.json().catch(() => []) ?? [];
}

/** @param {Ring} ring */
async function writeRing(ring) {
  const others = (await readRings()).filter(({ tag }) => tag !== ring.tag);
  const cache = await caches.open(CACHE);
  await cache.put(ADDRESS, new Response(JSON.stringify([ring, ...others].slice(0, MAX_RINGS))));
}

/**
 * @param {string} tag Only that of a request is stored. Others can contain names, which must not outlive their pairing.
 * @returns {Promise<void>} It never rejects.
 */
export function logRing(tag) {
  const ring = { tag: tag.startsWith("request:") ? tag : "other", at: Date.now() };
  lastWrite = lastWrite.then(() => within(PATIENCE, writeRing(ring), undefined));
  return lastWrite;
}

/** The page may be frozen right after it is hidden, and localStorage writes at once. */
export function logHidden() {
  try {
    localStorage.setItem(HIDDEN_AT, String(Date.now()));
  } catch { /* earlier rings then count too, which at worst leads to the inbox */ }
}

async function readMissed() {
  const hiddenAt = Number(localStorage.getItem(HIDDEN_AT));
  const rings = await readRings();
  // After the clock was set back, an old ring would otherwise count at every return.
  return rings.filter(({ at }) => at >= hiddenAt && at <= Date.now()).map(({ tag }) => tag);
}

/** @returns {Promise<string[]>} The tags of what has rung since logHidden, or none if they cannot be read. */
export const missedRings = () => within(PATIENCE, readMissed(), []);
