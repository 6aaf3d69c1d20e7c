// What the stories of worker.mjs have in common.

import assert from "node:assert/strict";
import { computer } from "./app-rig.mjs";
import { until } from "./rig.mjs";

export const notify = async (laptop, ...args) => assert.equal(await laptop.run("notify", ...args).status(), 0);
export const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i);

export async function pairedWith(t, phone, { url, app }, name, prepare) {
  const laptop = computer(t, url, name);
  const pairing = await laptop.invite();
  await phone.permit(app, "granted");
  const tab = await phone.open(pairing.link, prepare);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.home();
  return { laptop, tab };
}

/** The result of `phones --json`. */
export async function phonesOf(laptop) {
  const listing = laptop.run("phones", "--json");
  await listing.says(/\]\n$/);
  return JSON.parse(listing.stdout());
}

/** What `status` prints. */
export async function statusOf(laptop) {
  const status = laptop.run("status");
  await status.says(/would (ring|arrive)/);
  return status.stdout();
}

/** A page that is still connected would announce the notification itself, so this waits until only a push can ring. */
export async function ringsWhenLocked({ phone, tab, laptop }, app, text) {
  await phone.lock(tab);
  await until(() => phonesOf(laptop), (phones) => phones.every(({ online, push }) => !online && push === "ok"));
  await notify(laptop, text);
  await until(() => phone.notifications(app), (all) => all.join().includes(text));
}

/** The sorted titles of the system's notifications that are still up. */
export const shownTitles = (tab) =>
  tab.page.evaluate(async () => (await (await navigator.serviceWorker.ready).getNotifications()).map(({ title }) => title).sort());

/** Runs in the page. A headless browser has no other program that could take the focus. */
export function setFocus(hasFocus) {
  document.hasFocus = () => hasFocus;
  dispatchEvent(new Event(hasFocus ? "focus" : "blur"));
}
