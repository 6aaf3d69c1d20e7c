// The stories of the service worker and of the app's record, in real browsers.
// APP_TEST_ONLY is a regular expression that selects them by their browsers and titles.

import { test } from "node:test";
import { fallSilent } from "./alarm-scenario.mjs";
import { startPhone, tls } from "./app-rig.mjs";
import { expiryWarnings } from "./expiry-scenarios.mjs";
import { declarative, flood, lostStorage, muteAndRepeat, queuedBurst, releasedComputer, urgentStays } from "./notification-stories.mjs";
import { notificationPictures, requestPictures, slowLink, undecodedPicture } from "./picture-scenarios.mjs";
import { pushService } from "./push-service.mjs";
import { fillOldRecord } from "./record-scenario.mjs";
import { afterTwentyRequests } from "./sound-scenarios.mjs";
import { cachedUpgrade, fiveAtOnce, offline, roundTrips, upgradeAfterIntroduction, upgradeAtTap, upgradeFrom, upgradeInMemory } from "./start-stories.mjs";

const STORIES = {
  chromium: {
    "200 messages leave room for a request": flood,
    "an unread urgent message outlasts routine ones, and losses are shown": urgentStays,
    "a queued burst rings as one, and a full mailbox is counted": queuedBurst,
    "a muted source does not ring, and a repeated alarm does until it is read": muteAndRepeat,
    "each computer's expiry is warned of, until the app is opened": expiryWarnings,
    "a computer of the newest release works with this app": releasedComputer,
    "a picture rings with its text, stays in the history, and is enlarged by a tap": notificationPictures,
    "a yes waits until the picture has been on the screen": requestPictures,
    "a request with a photo can be approved at 56 kbit/s": slowLink,
    "a picture that cannot be decoded gets no yes": undecodedPicture,
    "the app starts without a network": offline,
    "a first visit needs no more than five functions at a time": fiveAtOnce,
    "a browser with Declarative Web Push gets that form": declarative,
    "a record of 5df036dc opens whole": upgradeFrom("5df036dc"),
    "a record of b1686414 opens whole": upgradeFrom("b1686414"),
    "a cached release gives way to the relay's": cachedUpgrade,
    "an app in memory updates after an outcome, but not under a request": upgradeInMemory,
    "an app in memory updates at a tap, if the phone was locked right after an answer": upgradeAtTap,
    "an app in memory updates only when an introduction has ended": upgradeAfterIntroduction,
    "round trips and bytes from a tap to the card": roundTrips,
  },
  "firefox-esr": {
    "the app starts without a network": offline,
    "a phone that has lost its storage stops counting as reachable": lostStorage,
    "a request is shown after twenty were answered in a window without the focus": afterTwentyRequests,
  },
};

/** These wait for an alarm. Each begins before the other stories, and returns its rest. */
const SLOW_STORIES = {
  chromium: {
    "silence rings, and has a row until it is back, cancelled or dismissed": fallSilent,
    "a record of 153931de opens whole, with its alarm and its passkey": (t, stage) => fillOldRecord("153931de", t, stage),
    "a record of 9b1701eb opens whole, with its alarm and its passkey": (t, stage) => fillOldRecord("9b1701eb", t, stage),
    "a record of e392357e opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("e392357e", t, stage),
    "a record of 5acc4096 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("5acc4096", t, stage),
    "a record of 12b724b7 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("12b724b7", t, stage),
    "a record of cb404129 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("cb404129", t, stage),
    "a record of 61bbdbeb opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("61bbdbeb", t, stage),
    "a record of 5d91d07e opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("5d91d07e", t, stage),
    "a record of 470b99a0 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("470b99a0", t, stage),
    "a record of 6be14f35 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("6be14f35", t, stage),
    "a record of a1d43b90 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("a1d43b90", t, stage),
    "a record of 73c00dfd opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("73c00dfd", t, stage),
    "a record of 5b178a58 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("5b178a58", t, stage),
    "a record of b02bfc74 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("b02bfc74", t, stage),
    "a record of 48c403a6 opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("48c403a6", t, stage),
    "a record of 5ca2067f opens whole, with a picture and a repeating alarm": (t, stage) => fillOldRecord("5ca2067f", t, stage),
  },
};

const chosen = (name, all = {}) => Object.entries(all).filter(([title]) => new RegExp(process.env.APP_TEST_ONLY ?? "").test(`${name}: ${title}`));

for (const name of Object.keys(STORIES)) {
  const stories = chosen(name, STORIES[name]);
  const slow = chosen(name, SLOW_STORIES[name]);
  if (stories.length + slow.length === 0) continue;
  await test(name, async (t) => {
    const service = await pushService(tls);
    t.after(service.close);
    const phone = await startPhone(t, name, service);
    const rests = [];
    for (const [title, begin] of slow) rests.push([title, await begin(t, { phone, service })]);
    for (const [title, story] of stories) await t.test(title, (t) => story(t, { phone, service }));
    for (const [title, rest] of rests) await t.test(title, rest);
  });
}
