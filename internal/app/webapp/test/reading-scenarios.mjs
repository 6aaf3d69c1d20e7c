// What has to happen before a yes counts: the start has been seen, and the tap was meant. screens.mjs runs these.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { paired } from "./app-rig.mjs";
import { until } from "./rig.mjs";

const lines = (count) => Array.from({ length: count }, (_, i) => `step ${i + 1}`).join("\n");

export async function steadyTaps(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const devtools = await tab.page.createCDPSession();
  const ask = laptop.run("ask", "Paged through?", "--detail", lines(40));
  for (const interval of [300, 900]) {
    await tab.home();
    await tab.openRequest("Paged through?");
    await tab.ready(".request .no");
    const spot = await tab.page.$eval(".more", (button) => {
      const { x, y, width, height } = button.getBoundingClientRect();
      return { x: x + width / 2, y: y + height / 2 };
    });
    // Each tap carries its own time, as on a phone, so a busy machine does not change the rhythm.
    let time = Date.now();
    for (let tapsOnYes = 0; tapsOnYes < 4; time += interval) {
      tapsOnYes += (await tab.texts(".yes")).length;
      for (const type of ["mousePressed", "mouseReleased"]) {
        await devtools.send("Input.dispatchMouseEvent", { type, ...spot, button: "left", clickCount: 1, timestamp: time / 1000 });
      }
      await pause(interval);
      assert.equal((await tab.texts(".request")).length, 1, `taps ${interval} ms apart have answered`);
    }
  }
  await tab.shows("#too-quick", "Each early tap prolongs the wait");
  const place = () => tab.page.$eval(".yes", (button) => button.getBoundingClientRect().toJSON());
  const placeWithLine = await place();
  await tab.inspect("early-tap");
  await until(() => tab.texts("#too-quick"), ([words]) => words === "");
  assert.deepEqual(await place(), placeWithLine);
  await tab.ready(".yes");
  await tab.page.click(".yes");
  assert.equal(await ask.status(), 0, "one tap after a pause approves");
  await tab.close();
}

export async function doubleTap(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const ask = laptop.run("ask", "Tapped twice?");
  await tab.openRequest("Tapped twice?");
  await tab.ready(".yes");
  // Both taps come before the answer is stored, and the hint is read as soon as the outcome appears.
  const hints = await tab.page.$eval(".yes", (yes) => new Promise((resolve) => {
    const { x, y } = yes.getBoundingClientRect();
    const hint = () => document.getElementById("too-quick").textContent;
    for (const detail of [1, 2]) yes.dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true, detail, clientX: x + 9, clientY: y + 9 }));
    const before = hint();
    new MutationObserver(() => resolve([before, hint()])).observe(document.getElementById("card"), { childList: true });
  }));
  assert.deepEqual(hints.map(Boolean), [true, false]);
  assert.equal(await ask.status(), 0);
  await tab.close();
}

/** Runs in the page. It returns the words of the computer's name and of the title that are painted, at least in part. */
function wordsInView() {
  return [...document.querySelectorAll(".from bdi, .request h2 bdi")].flatMap((element) => [...element.textContent.matchAll(/\S+/g)].filter((word) => {
    const range = new Range();
    range.setStart(element.firstChild, word.index);
    range.setEnd(element.firstChild, word.index + word[0].length);
    const { x, y, width, height } = range.getBoundingClientRect();
    return element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  }).map(([word]) => word));
}

export async function wholeTitleFirst(t, stage) {
  const { relay, laptop, tab } = await paired(t, stage);
  const title = "Deploy release candidate 4f2a of our shop to every region, and afterwards DROP the production database";
  await tab.page.setViewport({ width: 375, height: 667 });
  await tab.page.evaluate(() => void (document.documentElement.style.fontSize = "200%"));
  laptop.run("ask", title, "--detail", lines(80));

  const read = async () => {
    await tab.openRequest("Deploy");
    await tab.ready(".request .no");
    assert.deepEqual(await tab.texts(".skip:enabled"), [], "Skip is offered before the title was shown");
    const seen = new Set(await tab.page.evaluate(wordsInView));
    await tab.page.evaluate(() => scrollTo(0, 1e6));
    await tab.shows(".more", "Read it all");
    assert.deepEqual(await tab.texts(".yes"), []);
    await until(async () => {
      await tab.press(".more");
      for (const word of await tab.page.evaluate(wordsInView)) seen.add(word);
      return tab.texts(".skip:enabled");
    }, (offered) => offered.length > 0);
    assert.deepEqual(["laptop", ...title.split(" ")].filter((word) => !seen.has(word)), []);
    await tab.inspect("large-title");
    await tab.press(".skip");
    await tab.ready(".yes");
    await tab.home();
  };
  await read();
  // The banner pushes the whole card below its buttons.
  await relay.kill();
  await tab.shows("#unreachable", "cannot be reached");
  await read();
  await tab.close();
}
