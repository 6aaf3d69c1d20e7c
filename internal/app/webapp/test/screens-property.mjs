// A seeded walk through screens, window sizes, text sizes and scroll positions. Wherever a finger
// can reach a yes, the title of its request can be read, and no other request's title.

import assert from "node:assert/strict";
import { hook } from "./agent-hook.mjs";
import { paired } from "./app-rig.mjs";
import { until } from "./rig.mjs";
import { seeded } from "./seeded.mjs";

const SEED = Number(process.env.SEED ?? 1);
const STEPS = 35; // for each request
/** Width, height and text size: upright, on its side, above a keyboard, zoomed, and a desktop. */
const WINDOWS = [[375, 667, "100%"], [375, 667, "200%"], [667, 320, "100%"], [667, 320, "200%"], [375, 300, "100%"], [188, 333, "100%"], [1000, 1200, "100%"]];

/**
 * Runs in the page. It looks only at what is painted, and not at which element belongs to which card.
 * @param {string[]} titles
 * @returns {string[] | null} Those that can be read, or null if no yes can be tapped.
 */
export function titlesBesideYes(titles) {
  const isOnTop = (element, x, y) => element.contains(document.elementFromPoint(x, y));
  const canTap = (button) => {
    const { left, width, top, bottom } = button.getBoundingClientRect();
    const heights = [top + 2, (top + bottom) / 2, bottom - 2, innerHeight - 1];
    return button.checkVisibility() && heights.some((y) => isOnTop(button, left + width / 2, y));
  };
  if (![...document.querySelectorAll(".answer:not(.no)")].some(canTap)) return null;

  const readable = new Set();
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    for (const title of titles.filter((each) => node.data.includes(each))) {
      const range = new Range();
      range.setStart(node, node.data.indexOf(title));
      range.setEnd(node, node.data.indexOf(title) + title.length);
      const boxes = [...range.getClientRects()].filter(({ width }) => width > 0);
      const isClear = ({ x, y, width, height }) => isOnTop(node.parentElement, x + width / 2, y + height / 2);
      if (boxes.length > 0 && boxes.every(isClear)) readable.add(title);
    }
  }
  return [...readable];
}

/** Opens one request of each layout. Each has a function that waits for its end, and says whether it got a yes. */
function openRequests(t, laptop) {
  const lines = (count) => Array.from({ length: count }, (_, i) => `line ${i}`).join("\n");
  const ask = (...args) => {
    const command = laptop.run("ask", ...args);
    return async () => await command.status() === 0;
  };
  const call = (event) => {
    const ended = hook(t, laptop, event);
    return async () => (await ended()).includes('"allow"');
  };
  const rule = { type: "addRules", behavior: "allow", destination: "localSettings", rules: [{ toolName: "Edit" }] };
  const options = Array.from({ length: 9 }, (_, i) => ({ label: `option ${i}` }));
  return new Map([
    ["Alfa", ask("Alfa?")],
    ["Bravo", ask("Bravo?", "--detail", `${lines(150)}\u200b`)],
    ["Charlie", ask(`Charlie, ${"with a very long title ".repeat(90)}?`)],
    ["Delta", ask("Delta?", "--detail", lines(20), ...options.flatMap(({ label }) => ["--choice", label]))],
    ["Echo", call({ tool_name: "AskUserQuestion", tool_input: { questions: [{ question: "Echo?", options }] } })],
    ["Golf", call({ tool_name: "Edit", permission_suggestions: [rule], tool_input: { file_path: "/srv/shop/Golf", old_string: `${lines(60)}a`, new_string: `${lines(60)}b` } })],
  ]);
}

/** Runs in the page. */
const nextFrame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));

export async function noYesWithoutTitle(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const { page } = tab;
  const random = seeded(SEED);
  const open = openRequests(t, laptop);
  const titles = [...open.keys()];
  await tab.shows("#count", `${open.size} waiting`);

  let current = "";
  const visit = async (title) => {
    current = title;
    await tab.openRequest(title);
  };
  const scroll = () => page.evaluate((share) => scrollTo(0, share * (document.documentElement.scrollHeight - innerHeight)), random.below(13) / 10 - 0.1);
  const moves = [
    scroll, scroll, scroll, scroll,
    () => page.evaluate((pixels) => scrollBy(0, pixels), random.below(300) - 150),
    () => page.evaluate((s) => [...document.querySelectorAll(s)].find((e) => e.checkVisibility())?.click(), random.pick([".more", ".skip", ".fold, .explain", ".reveal"])),
    async () => {
      const [width, height, text] = random.pick(WINDOWS);
      await page.evaluate((size) => void (document.documentElement.style.fontSize = size), text);
      await page.setViewport({ width, height });
    },
    () => visit(random.pick([...open.keys()])),
    () => visit(random.pick([...open.keys()])),
    async () => {
      await random.pick([tab.home, tab.openHistory, tab.openSettings])();
      assert.equal(await page.$(".answer"), null, "buttons exist only on a request's screen");
      await visit(current);
    },
  ];
  const check = async (where) => {
    await page.evaluate(nextFrame);
    const readable = await page.evaluate(titlesBesideYes, titles);
    if (readable) assert.deepEqual(readable, [current], `seed ${SEED}, ${where}, ${JSON.stringify(page.viewport())}`);
    return Boolean(readable);
  };

  let withYes = 0;
  for (const [title, gotYes] of open) {
    await visit(title);
    for (let step = 0; step < STEPS; step++) {
      await random.pick(moves)();
      withYes += Number(await check(`step ${step} of ${title}`));
    }
    // The yes that stands beside a title answers that very request.
    await visit(title);
    await page.evaluate(() => scrollTo(0, 0));
    await page.evaluate(nextFrame);
    await page.evaluate(() => document.querySelector(".pick input")?.click());
    await until(() => page.evaluate(() => {
      const more = document.querySelector(".more");
      if (more) more.click();
      else scrollTo(0, 1e6);
      return !more?.checkVisibility();
    }), Boolean);
    await page.$eval(".answer:not(.no)", (button) => button.scrollIntoView({ block: "center" }));
    assert.ok(await check(`the end of ${title}`));
    await tab.press(".answer:not(.no)");
    assert.ok(await gotYes());
    open.delete(title);
  }
  t.diagnostic(`a yes was in reach at ${withYes} of ${titles.length * STEPS} steps`);
  assert.ok(withYes > STEPS, "the walk has come by enough of them");
  await tab.close();
}
