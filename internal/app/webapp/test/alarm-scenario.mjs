// An alarm from the command to the lock screen, on the real clock. worker.mjs runs other stories while it waits.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { pairScripted, startRelay } from "./app-rig.mjs";
import { until } from "./rig.mjs";
import { notify, pairedWith, shownTitles } from "./worker-rig.mjs";

/** In milliseconds: the shortest delay, and how late it may fire. */
const DELAY = 60e3, LATENESS = 240e3;
const REPEAT = 60e3;

/** Sets three alarms, of which one repeats, and lets the computer fall silent. It returns the rest of the story. */
export async function fallSilent(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const { laptop, tab: first } = await pairedWith(t, phone, relay, "ups");
  await first.close();
  const checkIn = async (name = "nas") => {
    const repeat = name === "ups" ? ["--repeat", "1m"] : [];
    const expect = laptop.run("expect", name, "--within", "1m", ...repeat, "--json", `The ${name.toUpperCase()} is silent`);
    assert.equal(await expect.status(), 0, expect.output());
    return JSON.parse(expect.stdout()).status;
  };
  for (const name of ["nas", "vpn", "ups"]) assert.equal(await checkIn(name), "accepted");
  const latest = Date.now() + DELAY + LATENESS + REPEAT;
  assert.equal(await laptop.run("daemon", "stop").status(), 0);

  return async () => {
    while ((await phone.notifications(relay.app)).length < 4 && Date.now() < latest) await pause(200);
    const shown = await phone.notifications(relay.app);
    const timesShown = (name) => shown.filter((text) => text.includes(`Silent: ${name}`)).length;
    assert.deepEqual([timesShown("nas"), timesShown("vpn"), timesShown("ups") > 1], [1, 1, true]);
    assert.match((await phone.notifications(relay.app)).sort()[0], /^Silent: nas: ups: The NAS is silent\nLast heard .*\d{4}/);
    assert.equal(await checkIn(), "back");
    await until(() => phone.notifications(relay.app), (all) => all.some((text) => text.startsWith("Back: nas: ups: It was silent for")));
    await pause(2500); // Chromium must not list a notification that it has only just shown
    const tab = await phone.open(`${relay.app}icon.svg`);
    assert.deepEqual(await shownTitles(tab), ["Back: nas", "Silent: ups", "Silent: vpn"]);
    const repeatHasRung = await tab.page.evaluate(async () => {
      const all = await (await navigator.serviceWorker.ready).getNotifications();
      const { renotify, silent } = all.find(({ tag }) => tag.endsWith(":ups"));
      return renotify && !silent;
    });
    assert.ok(repeatHasRung);
    assert.equal(await laptop.run("expect", "--cancel", "nas").status(), 0);

    // The user taps a request, approves it, and never gets to the inbox.
    const ask = laptop.run("ask", "Deploy?");
    await phone.notified(relay.app, "ups asks: Deploy?");
    await pause(2500);
    await tab.page.goto(await (await phone.taps(relay.app)).tap("Deploy?"));
    await tab.shows("#urgent", "Silent: ");
    await tab.ready(".yes");
    await tab.inspect("alarm-at-request");
    await tab.press(".yes");
    assert.equal(await ask.status(), 0);
    await until(() => shownTitles(tab), (titles) => titles.join() === "Silent: ups,Silent: vpn");
    await tab.home();
    await until(() => shownTitles(tab), (titles) => titles.length === 0);

    await tab.shows("#unread", "1 new");
    await tab.press("#read-all");
    await notify(laptop, "A routine note");
    await tab.shows("#sources", "A routine note");
    assert.deepEqual([(await tab.texts(".alarm .title")).sort(), await tab.texts("#idle, .urgent")], [["Silent: ups", "Silent: vpn"], []]);
    assert.match((await tab.texts(".silence"))[0], /^For \d+ min$/);
    // With a second computer, a row names its own, unless its title does so already.
    await tab.openSettings();
    await tab.press("#to-add");
    (await pairScripted(t, tab, relay.url, "desk")).send("inbox_update", { approvals: [] });
    await tab.shows(".alarm .note", "min · ups · The VPN is silent");
    await tab.shows(".alarm .note", "min · The UPS is silent");
    for (const width of [390, 320]) {
      await tab.page.setViewport({ width, height: 600 });
      await tab.inspect(`alarm-${width}`);
    }
    await tab.openHistory();
    await tab.press("#clear");
    await tab.press("#clear-yes");
    await until(() => tab.texts("#activity"), ([text]) => !text.includes("A routine note"));
    await tab.home();
    await tab.press(".alarm .entry");
    await tab.shows("#activity", "Last heard");
    assert.equal((await tab.texts("#activity")).join().match(/The UPS is silent/g).length, 1);
    await tab.home();
    assert.equal(await laptop.run("expect", "--cancel", "vpn").status(), 0);
    await until(() => tab.texts(".alarm .title"), (all) => all.join() === "Silent: ups");
    await tab.press(".alarm .dismiss");
    await tab.shows("#idle", "Nothing is waiting");
    await tab.close();
  };
}
