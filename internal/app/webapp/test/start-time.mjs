// Measures the time from the app's start to a card that can be tapped, with the CPU throttled four times.
// The argument is the number of unread notifications. `make bench-peers` runs it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { computer, startPhone, startRelay, tls } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { until } from "./rig.mjs";

const unread = Number(process.argv[2]);

/** Runs in the page. */
function watchForCard() {
  new MutationObserver(() => {
    if (document.querySelector(".request .yes:enabled:not([aria-disabled=true])")) globalThis.tappable ??= performance.now();
  }).observe(document, { subtree: true, childList: true, attributes: true });
}

await test("start", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  const relay = await startRelay(t, "--web-push-hosts", service.host, "--messages-per-minute", "0");
  const laptop = computer(t, relay.url, "laptop"), pairing = await laptop.invite();
  await phone.permit(relay.app, "granted");
  const first = await phone.open(pairing.link);
  await first.pair(pairing);
  await first.pushIsOn();
  await first.close();
  service.mute(); // notifications on the screen would only slow the browser down
  const before = service.bodies.length;
  // One at a time, because notifications that wait together share a message and its push.
  for (let job = 0; job < unread; job++) assert.equal(await laptop.run("notify", `Job ${job} done`).status(), 0);
  laptop.run("ask", "Deploy?");
  await until(() => service.bodies.length - before, (pushes) => pushes > unread);

  const tab = await phone.open("about:blank", watchForCard);
  await tab.page.emulateCPUThrottling(4);
  await tab.page.goto(relay.app);
  const ms = await until(() => tab.page.evaluate(() => globalThis.tappable), Boolean);
  await tab.home();
  if (unread > 0) await tab.shows("#unread", `${unread} new`);
  console.log("milliseconds to the card:", ms);
});
