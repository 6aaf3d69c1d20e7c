// Pairs Chromium with the demo agent of a running relay, and answers its request: node pair.mjs URL

import { launch, open } from "./rig.mjs";

const browser = await launch("chromium");
try {
  const tab = await open(browser, process.argv[2]);
  await tab.press("#pair-demo");
  await tab.openRequest();
  await tab.press(".yes");
  await tab.openHistory();
  await tab.shows("#activity .text", "You said yes");
} finally {
  await browser.close();
}
