// Where commands, diffs, right-to-left text, buttons and the bar stand on the screen. screens.mjs runs these.

import assert from "node:assert/strict";
import { EDIT, hook } from "./agent-hook.mjs";
import { computer, paired, startRelay } from "./app-rig.mjs";

const PHONE = { width: 390, height: 780 };

/** Runs in the page. It returns the lines of an element as they are painted, each read from left to right. */
function paintedLines(element) {
  const lines = [];
  const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    for (const { 0: character, index } of walker.currentNode.data.matchAll(/\S/g)) {
      const range = new Range();
      range.setStart(walker.currentNode, index);
      range.setEnd(walker.currentNode, index + 1);
      const { x, y, height } = [...range.getClientRects()].find(({ width }) => width > 0);
      if (lines.length === 0 || y > lines.at(-1)[0].y + height / 2) lines.push([]);
      lines.at(-1).push({ character, x, y });
    }
  }
  for (const line of lines) line.sort((a, b) => a.x - b.x);
  return lines.map((line) => ({ text: line.map(({ character }) => character).join(""), lefts: line.map(({ x }) => x) }));
}

/** The texts of those lines, without white space. */
const painted = async (tab, selector) => (await tab.page.$eval(selector, paintedLines)).map(({ text }) => text);
const reversed = (word) => [...word].reverse().join("");

export async function wrappedCommand(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const words = "terraform apply -auto-approve -lock --parallelism=4 --var-file=eu-west-1.tfvars".split(" ");
  const long = `--state=${"s3-bucket/".repeat(9)}`;
  hook(t, laptop, { tool_name: "Bash", tool_input: { command: [...words, long, "plan.out"].join(" ") } });
  await tab.openRequest("terraform");
  for (const width of [320, 340, 360, 375, 414, 390]) {
    await tab.page.setViewport({ ...PHONE, width });
    const lines = await painted(tab, ".request .code");
    assert.deepEqual(words.filter((word) => !lines.some((line) => line.includes(word))), [], `${width} px`);
  }
  const [first, ...rest] = (await tab.page.$eval(".request .code", paintedLines)).filter(({ text }) => text.includes("bucket"));
  assert.ok(rest.length > 0 && rest.every(({ lefts }) => lefts[0] > first.lefts[0] + 10), "the rest of a broken word stands behind its mark");
  await tab.inspect("wrapped-command");
  await tab.close();
}

export async function rightToLeft(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  await tab.page.setViewport(PHONE);
  const [from, to, arabic] = ["ישן", "חדש", "ملف"];
  const command = `mv ${from} ${to}/12-${arabic}.٣٤`;
  const inOrder = `mv${reversed(from)}${reversed(to)}/12-${reversed(arabic)}.٣٤`;
  laptop.run("ask", `Rename it?\n${from} ${to}!`, "--detail", command);
  await tab.openRequest("Rename it?");
  assert.deepEqual(await painted(tab, ".request .code"), [inOrder]);
  assert.deepEqual(await painted(tab, ".request h2"), ["Renameit?", reversed(`${from}${to}!`)]);
  await tab.inspect("right-to-left");

  hook(t, laptop, { tool_name: "Bash", tool_input: { command, description: "Long enough to scroll.\n".repeat(40) } });
  await tab.home();
  await tab.shows(".waiting .command", command);
  assert.equal((await painted(tab, ".waiting .command")).join(""), inOrder);
  await tab.openRequest("Bash");
  await tab.shows(".subject", command);
  assert.equal((await painted(tab, ".subject")).join(""), `Bash:${inOrder}`);
  await tab.close();
}

const PATCH = `diff --git a/cart/pay.go b/cart/pay.go
index 3b18e51..a0423f9 100644
--- a/cart/pay.go
+++ b/cart/pay.go
@@ -7,2 +7,2 @@ func Pay() {
 \tif err != nil {
-\t\treturn retry(ctx, gateway, order, 3, time.Second, logger)
+\t\treturn retry(ctx, gateway, order, 5, time.Second, logger)
diff --git a/run.sh b/run.sh
old mode 100644
new mode 100755
diff --git a/notes b/notes
--- a/notes
+++ b/elsewhere
@@ -1 +1 @@
-a
+b`;

export async function diffLayout(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  await tab.page.setViewport(PHONE);
  laptop.run("ask", "Commit this?", "--detail", PATCH);
  await tab.openRequest("Commit this?");
  assert.deepEqual(await tab.texts(".diff summary, .diff .hunk"),
    ["cart/pay.go", "@@ -7,2 +7,2 @@ func Pay() {", "run.sh", "old mode 100644", "new mode 100755", "notes", "+++ b/elsewhere", "@@ -1 +1 @@"]);
  await tab.inspect("diff");
  const [outer] = await tab.page.$eval(".same", paintedLines);
  const [start, rest] = await tab.page.$eval(".added", paintedLines);
  assert.ok(outer.lefts[0] < start.lefts[1] && start.lefts[1] < rest.lefts[0], "a wrapped line keeps its indent");
  await tab.press(".diff summary");
  await tab.shows(".hunk", "index 3b18e51");

  // The change is within a flag.
  const command = "\tgit commit --all --no-verify --allow-empty-message --no-gpg-sign -m x";
  hook(t, laptop, { tool_name: "Edit", tool_input: { file_path: "/srv/shop/ship.sh", old_string: command.replace("verify", "edit"), new_string: command } });
  await tab.openRequest("ship.sh");
  assert.deepEqual([await tab.texts(".added"), await tab.texts(".diff ins")], [[`+${command}`], ["verify"]]);
  for (let width = 270; width <= 390; width += 10) {
    await tab.page.setViewport({ ...PHONE, width });
    const lines = await painted(tab, ".added");
    assert.deepEqual(command.trim().split(" ").filter((word) => !lines.some((line) => line.includes(word))), [], `${width} px`);
  }
  await tab.inspect("diff-flags");
  await tab.close();
}

const boxOf = (tab, selector) => tab.page.$eval(selector, (element) => element.getBoundingClientRect().toJSON());

export async function wideScreen(t, stage) {
  const { laptop, relay, tab } = await paired(t, stage);
  await tab.page.setViewport({ width: 1280, height: 800 });
  laptop.run("ask", "A long one?", "--detail", "step\n".repeat(80));
  await tab.openRequest("A long one?");
  const no = await boxOf(tab, ".request .no");
  await tab.inspect("wide-long");
  await tab.page.evaluate(() => scrollTo(0, 1e6));
  await tab.ready(".yes");
  assert.ok(Math.abs((await boxOf(tab, ".request .no")).top - no.top) <= 1, "the buttons of a long request stay while it scrolls");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Approved");
  const done = await boxOf(tab, "#done");
  hook(t, laptop, EDIT);
  await tab.ready("#next");
  await tab.inspect("wide-next");
  assert.deepEqual(await boxOf(tab, "#done"), done);

  laptop.run("ask", "Deploy 4f2a to production?");
  await tab.openRequest("Deploy");
  await tab.ready(".yes");
  await tab.inspect("wide-short");
  const yes = await boxOf(tab, ".yes");
  assert.ok(yes.top - (await boxOf(tab, ".request h2")).bottom < 50, "the buttons follow the question");
  assert.equal((await boxOf(tab, "#bar")).width, 1280);
  await tab.press(".explain");
  laptop.run("notify", "--priority", "high", "Smoke");
  await tab.shows("#urgent", "Smoke");
  await relay.kill();
  await tab.shows("#unreachable", "cannot be reached");
  await tab.inspect("wide-offline");
  assert.deepEqual(await boxOf(tab, ".yes"), yes);
  await tab.close();
}

export async function offlineBanner(t, stage) {
  const { laptop, relay, tab } = await paired(t, stage);
  await tab.page.setViewport({ width: 1280, height: 1400 });
  laptop.run("ask", "A long one?", "--detail", "step\n".repeat(34));
  await tab.openRequest("A long one?");
  await tab.ready(".yes");
  await tab.page.$eval("#unreachable", (banner) => void (banner.hidden = true));
  await relay.kill();
  await tab.page.waitForSelector("#unreachable:not(:empty)");
  const topOfButtons = (hasBanner) => tab.page.evaluate((isShown) => {
    document.getElementById("unreachable").hidden = !isShown;
    dispatchEvent(new Event("resize"));
    return document.querySelector(".yes").getBoundingClientRect().top;
  }, hasBanner);
  // The card first has room, then just fits, then scrolls, and then has room again.
  const bottom = Math.ceil((await boxOf(tab, ".request")).bottom);
  for (const room of [200, 10, -200, 200]) {
    await tab.page.setViewport({ width: 720, height: bottom + room });
    const top = await topOfButtons(false);
    assert.equal(await topOfButtons(true), top, `with ${room} px below the card`);
    const banner = await boxOf(tab, "#unreachable");
    const card = await boxOf(tab, ".request");
    assert.ok(banner.bottom <= card.top || banner.top >= card.bottom, "the banner does not cover the card");
    await topOfButtons(false);
  }
  await tab.close();
}

export async function largeUrgentBar(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  for (const text of ["Water in the cellar", "The pool is degraded"]) await laptop.run("notify", "--priority", "high", text).status();
  laptop.run("ask", "Ready?");
  await tab.shows("#count", "1");
  await tab.shows("#urgent", "The pool is degraded");
  const size = () => tab.page.$eval("#urgent-title", (title) => parseFloat(getComputedStyle(title).fontSize));
  const normal = await size();
  // Unlike a style, the browser's setting also applies to media queries.
  const devtools = await tab.page.createCDPSession();
  await devtools.send("Page.setFontSizes", { fontSizes: { standard: 32 } });
  await tab.inspect("large-urgent-inbox");
  assert.equal(await size(), 2 * normal);
  assert.ok(await tab.page.$eval("#urgent-title", (e) => e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight + 2), "the title is whole");
  await tab.openRequest("Ready?");
  await tab.inspect("large-urgent-request");
  assert.ok((await boxOf(tab, "#urgent-details")).bottom <= (await boxOf(tab, "#bar")).bottom, "the bar has room for both lines");
  await tab.close();
}

export async function longNames(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const sources = [1, 2].map((n) => `nightly-backup-of-the-production-database-in-eu-west-${n}`);
  for (const source of sources) await laptop.run("notify", "--source", source, "Done").status();
  await tab.shows("#unread", "2 new");
  await tab.inspect("long-names");
  const whole = await tab.page.$$eval(".source .name", (names) => names.filter((e) => e.scrollWidth <= e.clientWidth).map((e) => e.textContent));
  assert.deepEqual(whole.sort(), sources);
  await tab.close();
}

export async function longComputerName(t, { phone, service }) {
  const name = "the-build-server-of-the-platform-team-in-the-second-data-centre1";
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const server = computer(t, relay.url, name);
  const pairing = await server.invite();
  const tab = await phone.open(pairing.link);
  await tab.ready("#pair");
  assert.deepEqual(await tab.page.$eval("#name", ({ value, maxLength }) => [value, maxLength]), [name, name.length]);
  await tab.pair(pairing);
  await tab.openSettings();
  await tab.inspect("long-computer-name-settings");
  server.run("ask", "Deploy?");
  await tab.openRequest("Deploy?");
  await tab.shows(".request .from", name);
  await tab.inspect("long-computer-name");
  await tab.close();
}

export async function digitsAboveRequests(t, stage) {
  const { laptop, relay, tab } = await paired(t, stage);
  for (let i = 0; i < 9; i++) laptop.run("ask", `Run job ${i}?`);
  await tab.shows("#count", "9 waiting");
  // The first attempt stays unfinished.
  for (const name of ["nas", "desk"]) {
    const pairing = await computer(t, relay.url, name).invite();
    await tab.page.goto(pairing.link);
    await tab.press("#pair");
    const digits = await pairing.says(/\d{5}(?: \d{5}){5}/);
    await tab.shows(".pending .digits", digits);
    assert.deepEqual([(await tab.texts(".pending .digits"))[0].trim(), await tab.inReach(".pending .digits")], [digits, true]);
  }
  await tab.inspect("digits-with-requests");
  await tab.close();
}
