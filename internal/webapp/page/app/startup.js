// Connects the computers when the app starts or comes back, and says what cannot be reached. A browser opens its
// WebSockets to one host one after another (RFC 6455, 4.1), so the computer whose notification was tapped goes first.

import { Computer } from "./computer.js";
import { isTagOf, readTag, requestTag } from "./notice.js";
import { within } from "./patience.js";

/** @import { Screen } from "./computer.js" */
/** @import { Push } from "./push.js" */
/** @import { Store } from "./store.js" */

const SUBSCRIPTION_PATIENCE = 1000; // milliseconds

/**
 * @param {Store} store
 * @param {Push} push
 * @param {Screen} screen
 * @param {string} tapped
 * @returns {Promise<Computer[]>}
 */
export async function startComputers(store, push, screen, tapped) {
  const subscribed = within(SUBSCRIPTION_PATIENCE, push.start(), undefined);
  const states = await store.all();
  await subscribed;
  if (states.length === 0) void push.abandon();

  const computers = states.map((state) => new Computer(state, store, push, screen));
  const index = states.findIndex((state) => isTagOf(state, tapped));
  const first = computers[index];
  if (first) {
    const prefix = requestTag(states[index], "");
    if (tapped.startsWith(prefix)) first.expect(tapped.slice(prefix.length));
    await first.start();
  }
  await Promise.all(computers.filter((computer) => computer !== first).map((computer) => computer.start()));
  return computers.filter((computer) => computer.state);
}

/**
 * @param {Computer[]} computers
 * @param {string} tapped
 */
export async function reconnect(computers, tapped) {
  const paired = computers.filter(({ status }) => status !== "out");
  const target = readTag(tapped, paired);
  if (target) {
    target.computer.expect(target.request ?? "");
    await target.computer.wake();
  }
  if (document.hidden) return;
  await Promise.all(paired.filter((computer) => computer !== target?.computer && computer.state).map((computer) => computer.wake()));
}

/**
 * @param {Computer[]} computers
 * @param {string} relay
 * @returns {string} "" unless connecting has taken too long.
 */
export function unreachableWords(computers, relay) {
  if (computers.some(({ isConnected }) => isConnected)) return "";
  const hasFailed = computers.some(({ status, isUnreachable }) => isUnreachable || (status === "connecting" && !navigator.onLine));
  if (!hasFailed) return "";
  const cause = navigator.onLine ? "Check the network, and the VPN if it needs one." : "This phone has no network.";
  return `The relay at ${new URL(relay).host} cannot be reached. ${cause} Answers wait until the app is connected.`;
}
