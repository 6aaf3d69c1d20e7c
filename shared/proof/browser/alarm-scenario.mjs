// An alarm from the command to the lock screen, on the real clock. worker.mjs runs other stories while it waits.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { startRelay } from "./app-rig.mjs";
import { until } from "./rig.mjs";
import { pairedWith } from "./worker-rig.mjs";

/** In milliseconds: the shortest delay, and how late it may fire. */
const DELAY = 60e3, LATENESS = 240e3;

/** Checks in once and lets the computer fall silent. It returns the rest of the story. */
export async function fallSilent(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab: first } = await pairedWith(t, phone, relay, "laptop");
  await first.close();
  const checkIn = async () => {
    const expect = laptop.run("expect", "nas", "--within", "1m", "--json", "The NAS is silent");
    assert.equal(await expect.status(), 0, expect.output());
    return JSON.parse(expect.output()).status;
  };
  assert.equal(await checkIn(), "accepted");
  const latest = Date.now() + DELAY + LATENESS;
  assert.equal(await laptop.run("daemon", "stop").status(), 0);

  return async () => {
    while (!relay.output().includes("an alarm has fired") && Date.now() < latest) await pause(200);
    const [shown] = await until(() => phone.notifications(relay.app), (all) => all.length > 0);
    assert.match(shown, /^laptop: Silent: nas\nThe NAS is silent\nLast heard .*\d{4}/);
    assert.equal(await checkIn(), "back");
    await until(() => phone.notifications(relay.app), (all) => all.some((text) => text.startsWith("laptop: Back: nas\nIt was silent for")));
    const tab = await phone.open(relay.app);
    await tab.shows("#unread", "2 new");
    await tab.openSource("laptop");
    await tab.shows("#activity", "Last heard");
    await tab.inspect("alarm");
    await tab.close();
  };
}
