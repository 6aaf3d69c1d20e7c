// The stories of the service worker and of the app's record, in real browsers.
// APP_TEST_ONLY is a regular expression that selects them by their browsers and titles.

import { test } from "node:test";
import { fallSilent } from "./alarm-scenario.mjs";
import { startPhone, tls } from "./app-rig.mjs";
import { declarative, flood, lostStorage, muteAndRepeat, oldComputer, queuedBurst, urgentStays } from "./notification-stories.mjs";
import { pushService } from "./push-service.mjs";
import { cachedUpgrade, offline, roundTrips, upgradeFrom } from "./start-stories.mjs";

const STORIES = {
  chromium: {
    "200 messages leave room for a request": flood,
    "an unread urgent message outlasts routine ones, and losses are shown": urgentStays,
    "a queued burst rings as one, and a full mailbox is counted": queuedBurst,
    "a muted source does not ring, and a repeated alarm does until it is read": muteAndRepeat,
    "a computer of b1686414 works with this app": oldComputer,
    "the app starts without a network": offline,
    "a browser with Declarative Web Push gets that form": declarative,
    "a record of 5df036dc opens whole": upgradeFrom("5df036dc"),
    "a record of b1686414 opens whole": upgradeFrom("b1686414"),
    "a cached release gives way to the relay's": cachedUpgrade,
    "round trips and bytes from a tap to the card": roundTrips,
  },
  "firefox-esr": {
    "the app starts without a network": offline,
    "a phone that has lost its storage stops counting as reachable": lostStorage,
  },
};

const ALARM = "silence rings, and the next check-in says that it is over";
const isChosen = (name, title) => new RegExp(process.env.APP_TEST_ONLY ?? "").test(`${name}: ${title}`);

for (const [name, all] of Object.entries(STORIES)) {
  const stories = Object.entries(all).filter(([title]) => isChosen(name, title));
  const hasAlarm = name === "chromium" && isChosen(name, ALARM);
  if (stories.length === 0 && !hasAlarm) continue;
  await test(name, async (t) => {
    const service = await pushService(tls);
    t.after(service.close);
    const phone = await startPhone(t, name, service);
    const awaitAlarm = hasAlarm && await fallSilent(t, { phone, service });
    for (const [title, story] of stories) await t.test(title, (t) => story(t, { phone, service }));
    if (awaitAlarm) await t.test(ALARM, awaitAlarm);
  });
}
