// The inbox, the screen of a request and the history, at the size of a small phone. They run in Chromium: make test-screens
// APP_TEST_ONLY is a regular expression that selects stories by their titles.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EDIT, hook } from "./agent-hook.mjs";
import { computer, paired, pairScripted, startPhone, startRelay, tls } from "./app-rig.mjs";
import { diffLayout, digitsAboveRequests, largeUrgentBar, longComputerName, longNames, offlineBanner, rightToLeft, wideScreen, wrappedCommand } from "./layout-scenarios.mjs";
import { network } from "./network.mjs";
import {
  answerToEndedJob, lateAnswer, lateAnswerBeforeAnother, lateAnswerOfClosedApp, lateAnswerSeenOnItsScreen, lateAnswerToAbsentComputer, unsentAnswer,
} from "./outage-scenarios.mjs";
import { pushService } from "./push-service.mjs";
import { doubleTap, steadyTaps, wholeTitleFirst } from "./reading-scenarios.mjs";
import { storedRecords, until } from "./rig.mjs";
import { noYesWithoutTitle, titlesBesideYes } from "./screens-property.mjs";
import { calmTrial, removalInTrial, trialAfterRemoval, trialCommand } from "./trial-scenario.mjs";
import { pastedAnswer, reasonAboveKeyboard, spacesAndLength, typedAnswer, typedReason, writtenForm } from "./typed-text-scenarios.mjs";
import { fillWeek } from "./week.mjs";
import { pairedWith, ringsWhenLocked } from "./worker-rig.mjs";

const lines = (count) => Array.from({ length: count }, (_, i) => `step ${i + 1}`).join("\n");
const view = (tab) => tab.page.evaluate(() => document.body.dataset.view);
const reaches = (tab, name) => until(() => view(tab), (now) => now === name);
const notify = async (laptop, ...args) => assert.equal(await laptop.run("notify", ...args).status(), 0);

/** A real tap, which also fails if something covers the element. */
async function tap(tab, selector) {
  await tab.ready(selector);
  assert.ok(await tab.inReach(selector), `${selector} is out of reach`);
  await tab.page.click(selector);
}

async function twoCards(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const titles = ["Clean the cache?", "Drop the database?"];
  const asks = titles.map((title) => laptop.run("ask", title, "--detail", lines(60)));
  await tab.shows("#count", "2 waiting");
  assert.equal(await tab.page.$(".answer"), null, "the inbox has no button that answers");
  for (const title of titles) {
    await tab.openRequest(title);
    await tab.page.evaluate(() => scrollTo(0, 1e6));
    await tab.ready(".yes");
    for (let top = await tab.page.evaluate(() => scrollY); top > -100; top -= 100) {
      await tab.page.evaluate((y) => scrollTo(0, y), top);
      assert.deepEqual(await tab.page.evaluate(titlesBesideYes, titles), [title]);
    }
  }
  await tap(tab, ".yes");
  assert.equal(await asks[1].status(), 0);
  await tab.shows("#outcome-label", "Approved");
  assert.equal(await tab.page.evaluate(() => document.activeElement.id), "outcome-label", "the focus is not lost");
  await tab.shows("#next-request", titles[0]);
  await tab.ready("#next");
  await tab.inspect("next");
  await tap(tab, "#next");
  assert.equal(await tab.page.evaluate(() => document.activeElement.textContent), titles[0]);
  await tap(tab, ".request .no");
  assert.equal(await asks[0].status(), 1);
  await tab.close();
}

async function whileReadingHistory(t, stage) {
  const { phone } = stage;
  const { app, laptop, tab } = await paired(t, stage);
  await notify(laptop, lines(80));
  await tab.openHistory();
  await tab.shows("#activity .text", "step 80");
  await tab.page.evaluate(() => scrollTo(0, 600));
  const ask = laptop.run("ask", "While you read?");
  await tab.shows("#count", "1 waiting");
  assert.deepEqual([await view(tab), await tab.inReach("#count")], ["history", true]);
  await tab.page.mouse.click(180, 300);
  await phone.lock(tab);
  await phone.notified(app, "laptop asks: While you read?");

  await tab.page.bringToFront();
  await tap(tab, "#count");
  await tap(tab, ".waiting");
  await tab.ready(".yes");
  await tab.home();
  assert.equal((await tab.texts("#requests li:not(.seen)")).length, 1, "opening it is no touch on its screen");
  await tap(tab, ".waiting");
  await tab.ready(".yes");
  await tab.page.mouse.click(180, 300);
  await tab.home();
  await tab.shows("#requests .seen", "While you read?");
  await tab.approve();
  assert.equal(await ask.status(), 0);
  await tab.close();
}

async function fiveRequests(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  for (const name of ["one", "two", "three", "four"]) laptop.run("ask", `Run job ${name}?`);
  await tab.shows("#count", "4 waiting");
  const written = hook(t, laptop, { tool_name: "Write", tool_input: { file_path: "/srv/shop/prices.go", content: lines(2000).replaceAll("step", "the next step") } });
  await tab.shows("#count", "5 waiting");
  await until(() => tab.texts(".waiting .note"), (notes) => notes.filter((note) => !note.startsWith("Not loaded")).length === 5);
  assert.deepEqual(await tab.texts("#requests .origin"), ["Claude Code · shop"]);
  assert.ok(await tab.inReach("#requests > :last-child li:last-child"), "all five are on the first screen");
  await tab.inspect("five");
  for (const open of [tab.openSettings, tab.openHistory, () => tab.openRequest("prices.go")]) {
    await open();
    assert.deepEqual([await tab.texts("#count"), await tab.inReach("#count")], [["5 waiting"], true]);
  }

  await tab.ready(".request .no");
  await tab.inspect("write");
  await tab.shows(".request .label", "2000 added, 0 removed");
  await tap(tab, ".more");
  assert.deepEqual(await tab.texts(".yes"), []);
  await tap(tab, ".skip");
  assert.deepEqual([await tab.inReach(".diff > :last-child"), await tab.inReach("#count")], [true, true]);
  await tap(tab, ".yes");
  assert.match(await written(), /"allow"/);
  await tab.shows("#next-heading", "Next of 4");

  await tab.openHistory();
  await tab.press(".shown summary");
  await tab.shows(".shown .diff", "step 100");
  await tab.shows(".shown .caution", "keeps only its beginning");
  assert.doesNotMatch((await tab.texts(".shown .label")).join(), /\d/, "the lines that are kept are not counted");
  await tab.close();
}

async function startAndBack(t, stage) {
  const { phone } = stage;
  const { app, laptop, tab: first } = await paired(t, stage);
  laptop.run("ask", "The only one?");
  await first.shows("#count", "1 waiting");
  await first.close();

  let tab = await phone.open(app);
  await tab.shows(".request h2", "The only one?");
  await tab.page.evaluate(() => history.back());
  await reaches(tab, "home");
  await tab.page.evaluate(() => history.forward());
  await tab.shows(".request h2", "The only one?");
  await tab.page.keyboard.press("Escape"); // the same close request as Android's Back
  await reaches(tab, "home");
  await tab.openComputer();
  await tab.page.evaluate(() => history.back());
  await reaches(tab, "settings");
  for (const open of [tab.openSettings, tab.openHistory, tab.openRequest, tab.home]) await open();
  await until(() => tab.page.evaluate(() => globalThis.navigation.currentEntry.index), (index) => index === 0);

  laptop.run("ask", "A second one?");
  await tab.shows("#count", "2 waiting");
  await tab.close();
  tab = await phone.open(app);
  await tab.openSettings();
  await tab.shows(".status", "Online");
  await tab.page.reload();
  await tab.shows("#count", "2 waiting");
  assert.equal(await view(tab), "home");

  // iOS leads a running app to the address of a notification.
  const [{ namespace, announced }] = await storedRecords(tab.page);
  const follow = (kind, name) => tab.page.evaluate((tag) => void (location.hash = `tapped=${encodeURIComponent(tag)}`), `${kind}:${namespace}:${name}`);
  await follow("request", announced.find(({ title }) => title === "The only one?").id);
  await tab.shows(".request h2", "The only one?");
  await tab.page.evaluate(() => history.back());
  await reaches(tab, "home");

  await notify(laptop, "The tapped one", "--replace", "it");
  await notify(laptop, lines(80));
  await tab.shows("#unread", "2 new");
  await follow("entry", "replace:it");
  await tab.shows("#activity li:last-child", "The tapped one");
  assert.ok(await tab.inReach("#activity li:last-child .text"), "the history is scrolled to it");
  await follow("source", "");
  await tab.shows("#muting-origin", "laptop");
  await tab.close();
}

async function drafts(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const stored = () => tab.page.evaluate(() => Object.keys(localStorage).filter((name) => name.includes("draft")).length);
  const ask = laptop.run("ask", "Deploy today?");
  await tab.openRequest("Deploy today?");
  await tab.press(".explain");
  await tab.page.type(".reason", "not before Monday");

  const options = (...labels) => labels.map((label) => ({ label }));
  const questions = [{ question: "Which store?", options: options("Redis", "Postgres") }, { question: "Which region?", options: options("Europe", "Asia") }];
  const form = hook(t, laptop, { tool_name: "AskUserQuestion", tool_input: { questions } });
  await tab.openRequest("2 questions");
  await tab.press(".send");
  assert.equal((await tab.texts(".missing")).length, 2);
  await tab.page.type(".request textarea", "SQLite");
  assert.equal((await tab.texts(".missing")).length, 1, "an answered question still needs an answer");
  await tab.page.$eval(".request textarea", (box) => box.select());
  await tab.page.keyboard.press("Backspace");
  await tab.press(".pick + .pick input");
  await tab.page.type("fieldset + fieldset textarea", "Iceland");
  await tab.page.reload();
  await tab.press(".send");
  assert.deepEqual(JSON.parse(await form()).hookSpecificOutput.decision.updatedInput.answers, { "Which store?": "Postgres", "Which region?": "Iceland" });

  await tab.press("#next");
  await tab.ready(".reason");
  await tab.press(".request .no");
  assert.equal(await ask.status(), 1);
  assert.match(ask.output(), /not before Monday/);
  await until(stored, (count) => count === 0);
  await tab.close();
}

async function sources(t, stage) {
  const { relay, tab } = await paired(t, stage);
  await tab.openSettings();
  await tab.press("#to-add");
  const nas = await pairScripted(t, tab, relay.url, "nas");
  const send = (number, more) => nas.send("notification", { series: "a", number, source: "disk", body: `Message ${number}`, ...more });
  send(32);
  await tab.shows(".loss", "nas: 31 earlier notifications were lost.");
  await tab.inspect("loss");
  await tap(tab, ".loss button");
  await tab.lacks(".loss");
  assert.notEqual(await tab.page.evaluate(() => document.activeElement.tagName), "BODY", "the focus is not lost");

  await tab.lacks(".source .mute");
  await tab.openSource("disk");
  await tap(tab, "#mute");
  await tab.home();
  await tab.shows(".source .mute", "muted");
  assert.deepEqual((await nas.next("inbox_mute")).muted, ["disk"]);
  send(33, { priority: "high" });
  nas.send("inbox_update", { approvals: [{ request_id: "1", created_at: 1, tool_name: "ask", agent_label: "disk", summary: "Format it?" }] });
  await tab.shows(".muted.urgent", "Message 33");
  await tab.shows(".waiting", "Format it?");

  // A source that is muted stays in the list without its notifications.
  await tab.openHistory();
  await tab.press("#clear");
  await tab.press("#clear-yes");
  await tab.shows("#no-match", "The history is empty.");
  await tab.openSource("disk");
  await tab.press("#mute");
  assert.deepEqual((await nas.next("inbox_mute")).muted ?? [], []);

  await relay.kill();
  await tab.openRequest("Format it?");
  await tab.shows("#unreachable", "until the app is connected");
  await tab.ready(".yes");
  await tab.inspect("unreachable");
  await tab.close();
}

async function buriedUrgent(t, stage) {
  const { relay, tab } = await paired(t, stage);
  await tab.openSettings();
  await tab.press("#to-add");
  const nas = await pairScripted(t, tab, relay.url, "nas");
  const routine = Array.from({ length: 60 }, (_, i) => ({ source: "disk", body: `Routine ${i}` }));
  nas.send("notifications", { notes: [{ source: "disk", body: "The pool is degraded", priority: "high" }, ...routine] });
  await tab.shows("#unread", "61 new");
  await tab.shows(".urgent .preview", "The pool is degraded");
  assert.deepEqual(await tab.page.$$eval(".urgent .tally > span", (counts) => counts.map(({ firstChild }) => firstChild.data)), ["1 urgent", "+60"]);
  await tab.inspect("buried-urgent");
  await tab.lacks("#idle");
  await tab.press(".urgent .entry");
  await tab.shows("#activity li:last-child", "The pool is degraded");
  assert.ok(await tab.inReach("#activity li:last-child .text"));
  await tab.home();
  await tab.lacks(".urgent");
  await tab.shows("#idle", "Nothing is waiting");
  await tab.close();
}

async function sourceRead(t, stage) {
  const { relay, tab } = await paired(t, stage);
  await tab.openSettings();
  await tab.press("#to-add");
  const nas = await pairScripted(t, tab, relay.url, "nas");
  const flood = Array.from({ length: 80 }, (_, i) => ({ source: "sync", body: `Cannot copy ${i}`, priority: "high" }));
  nas.send("notifications", { notes: [{ source: "bank", body: "A payment" }, ...flood] });
  await tab.shows("#unread", "81 new");
  await tab.openSource("sync");
  await tab.inspect("source-read");
  await tap(tab, "#read-source");
  await tab.lacks("#read-source");
  await tab.home();
  assert.deepEqual([await tab.texts("#unread"), await tab.texts(".source:has(.tally > *) .name")], [["1 new"], ["nas · bank"]]);
  await tab.openHistory();
  assert.deepEqual(await tab.texts("#read-source"), []);
  await tab.close();
}

async function dialogsClose(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const ask = laptop.run("ask", "Deploy?");
  await tab.shows("#count", "1 waiting");
  const [{ namespace, announced }] = await storedRecords(tab.page);
  for (const [open, button] of [[tab.openComputer, "#computer-unpair"], [tab.openComputer, "#computer-rename"], [tab.openHistory, "#clear"]]) {
    await notify(laptop, "Something to clear");
    await open();
    await tab.press(button);
    await tab.page.evaluate((tag) => void (location.hash = `tapped=${encodeURIComponent(tag)}`), `request:${namespace}:${announced[0].id}`);
    await tab.shows(".request h2", "Deploy?");
    assert.deepEqual(await tab.texts("dialog"), [], button);
  }
  await tap(tab, ".yes");
  assert.equal(await ask.status(), 0);

  // A look at another app changes no screen.
  await tab.openComputer();
  await tab.press("#computer-rename");
  await stage.phone.lock(tab);
  await tab.shows("#connection", "Not connected");
  await tab.page.bringToFront();
  await tab.shows("#computer-status", "Online");
  await tab.shows("#rename", "Name of the computer");
  await tab.close();
}

async function openHistoryEntry(t, { phone, service }) {
  const net = await network(t, await startRelay(t, "--web-push-hosts", service.host));
  const { laptop, tab } = await pairedWith(t, phone, net, "laptop");
  const ask = laptop.run("ask", "Run these steps?", "--detail", lines(3));
  await tab.openRequest("Run these steps?");
  await tab.ready(".yes");
  net.set("refusing");
  await tab.shows("#unreachable", "cannot be reached");
  await tab.press(".yes");
  await tab.shows("#outcome-label", "Sending…");
  await tab.openHistory();
  await tab.press(".shown summary");
  await tab.shows(".shown .body", "step 3");
  await tab.press("#clear");
  await tab.shows("#clearing", "an answer that its computer has yet to confirm");
  await tab.inspect("clearing");
  await tab.press("#clear-yes");
  await tab.shows("#activity", "Sending…");

  net.set("up");
  await tab.page.evaluate(() => dispatchEvent(new Event("online")));
  assert.equal(await ask.status(), 0);
  await until(() => tab.texts("#activity"), ([text]) => !text.includes("Sending…"));
  assert.ok(await tab.page.$(".shown[open]"), "the request is still open");
  await tab.shows(".shown .body", "step 3");
  await tab.close();
}

async function searchInRequests(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const rule = { type: "addRules", behavior: "allow", destination: "localSettings", rules: [{ toolName: "Edit", ruleContent: "cart/**" }] };
  const edit = hook(t, laptop, { ...EDIT, permission_suggestions: [rule] });
  await tab.openRequest("checkout.go");
  await tab.press(".reveal");
  await tab.press(".option");
  await edit();
  const options = [{ label: "Redis" }, { label: "Postgres", description: "It is durable" }];
  const form = hook(t, laptop, { tool_name: "AskUserQuestion", tool_input: { questions: [{ question: "Which store?", options }, { question: "Which cache?", options }] } });
  await tab.openRequest("2 questions");
  for (const box of ["fieldset input", "fieldset + fieldset input"]) await tab.press(`.request ${box}`);
  await tab.press(".send");
  await form();
  const ask = laptop.run("ask", "--choice", "Europe", "--choice", "Asia", `Where? ${"word ".repeat(80)}zebra Café`);
  await tab.openRequest("Where?");
  await tab.press(".choice");
  await ask.status();

  await tab.openHistory();
  for (const [word, title] of Object.entries({ maxAttempts: "checkout.go", cache: "2 questions", durable: "2 questions", zebra: "Where?", Asia: "Where?", "cart/**": "checkout.go" })) {
    await tab.fill("#search", "");
    await tab.page.type("#search", word);
    const found = await tab.texts(".answered > .text");
    assert.deepEqual(found.map((text) => text.includes(title)), [true], `the search for ${word}`);
    await tab.press(".shown summary");
    await tab.shows(".shown .body", word);
    await tab.inspect(`search-${word.match(/\w+/)}`);
    await tab.press(".shown summary");
  }
  for (const word of ["cafe", "CAFÉ", "cafe\u0301"]) {
    await tab.fill("#search", "");
    await tab.page.type("#search", word);
    assert.equal((await tab.texts(".answered")).length, 1, `the search for ${word}`);
  }
  await tab.close();
}

async function wholeDiff(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const ask = laptop.run("ask", "Commit this?", "--detail", `--- a/plan\n+++ b/plan\n@@ -0,0 +1,2560 @@\n${lines(2560).replace(/^/gm, "+")}`);
  await tab.openRequest("Commit this?");
  await tab.press(".skip");
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await tab.openHistory();
  await tab.press(".shown summary");
  await tab.shows(".shown .diff", "step 1");
  assert.deepEqual([await tab.texts(".shown .caution"), await tab.texts(".shown .diff > :last-child")], [[], ["+step 2560"]]);
  await tab.close();
}

async function replaceWithinSource(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  await notify(laptop, "--source", "home", "--replace", "progress", "--priority", "high", "FAILED");
  await notify(laptop, "--source", "db", "--replace", "progress", "10%");
  await notify(laptop, "--source", "db", "--replace", "progress", "20%");
  await tab.shows("#sources", "20%");
  assert.deepEqual([await tab.texts(".source .preview"), await tab.texts("#unread")], [["FAILED", "20%"], ["2 new"]]);
  await tab.close();
}

async function computerName(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const laptop = computer(t, relay.url, "host-4f2a");
  const pairing = await laptop.invite();
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(pairing.link);
  await tab.ready("#pair");
  await tab.fill("#name", "Laptop");
  await tab.pair(pairing);
  await tab.pushIsOn();
  const ringsAs = async (name, text) => {
    await ringsWhenLocked({ phone, tab, laptop }, relay.app, text);
    assert.match((await phone.notifications(relay.app)).at(-1), new RegExp(`^${name}( \\(2 new\\))?: ${text}`));
    await tab.page.bringToFront();
    await tab.home();
    await tab.shows(".source .preview", text);
    assert.deepEqual([await tab.texts(".source .name"), await tab.texts(".source .preview")], [[name], [text]]);
  };
  await ringsAs("Laptop", "Done");

  await tab.openComputer();
  await tab.press("#computer-rename");
  await tab.fill("#new-name", "  ");
  await tab.press("#renaming .primary");
  assert.ok(await tab.page.$("#rename[open]"), "spaces were taken for a name");
  await tab.fill("#new-name", "Work");
  await tab.inspect("rename");
  await tab.press("#renaming .primary");
  await tab.shows("#computer-name", "Work");
  await tab.inspect("renamed");
  await tab.home();
  await tab.shows(".source .name", "Work");
  await ringsAs("Work", "Done again");
  await tab.page.reload();
  await tab.openHistory();
  await tab.page.type("#search", "work");
  assert.deepEqual(await tab.texts(".notification .text"), ["Done again", "Done"]);
  await tab.close();
}

async function rowsAtAGlance(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const bash = (session, command) => hook(t, laptop, { session_id: session, tool_name: "Bash", tool_input: { command } });
  bash("5d1c-7e42", "git push --force-with-lease --no-verify origin main");
  await tab.shows(".waiting .command", "git push");
  assert.deepEqual(await tab.texts("#requests .origin"), ["Claude Code · shop"]);
  assert.doesNotMatch((await tab.texts("#requests")).join(), /laptop|Approval/);
  bash("5d1c-09af", "npm test -- cart");
  await tab.shows(".waiting .command", "npm test");
  assert.deepEqual(await tab.texts("#requests .origin"), ["Claude Code · shop · 09af", "Claude Code · shop · 7e42"]);
  laptop.run("ask", "Which region?", "--choice", "Europe", "--choice", "Asia");
  await tab.shows(".waiting .note", "Question");
  await notify(laptop, "Motion at the gate", "--source", "doorbell");
  await notify(laptop, "/srv is 98 % full.", "--source", "monitoring", "--priority", "high");
  await notify(laptop, "41 GB in 12 minutes.", "--source", "backups");
  await tab.shows("#unread", "3 new");
  assert.deepEqual(await tab.texts(".source .name"), ["monitoring", "backups", "doorbell"]);
  for (const width of [390, 320]) {
    await tab.page.setViewport({ width, height: 780 });
    assert.deepEqual(await tab.page.$$eval(".flag", (flags) => flags.map((flag) => flag.offsetHeight < 30 && flag.getClientRects().length)), [1, 1, 1]);
    await tab.inspect(`rows-${width}`);
  }
  await tab.openRequest("npm test");
  await tab.shows(".request .from", "laptop");
  await tab.press(".request .no");
  await tab.shows("#outcome-origin", "laptop");
  await tab.ready("#next");
  await tab.inspect("rows-outcome");
  await tab.close();
}

async function spelling(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  laptop.run("ask", "Déployer en production\u202f?");
  await tab.openRequest("Déployer");
  assert.deepEqual([await tab.texts(".request h2"), await tab.texts("mark, .caution")], [["Déployer en production ?"], []]);
  for (const [i, description] of ["להריץ את הבדיקות", "テストを実行する", "آزمون\u200cها را اجرا می\u200cکند"].entries()) {
    hook(t, laptop, { tool_name: "Bash", tool_input: { command: `make test${i}`, description } });
    await tab.openRequest(`make test${i}`);
    await tab.shows(".prose", description);
    assert.deepEqual(await tab.texts("mark, .caution"), []);
  }
  hook(t, laptop, { tool_name: "Write", tool_input: { file_path: "/srv/shop/a\u00a0b", content: "x" } });
  await tab.openRequest("Write");
  await tab.shows(".request h2 mark", "U+00A0");
  await tab.close();
}

/** Runs in the page. */
function faultsOfLargeText() {
  const isCut = (e) => e.scrollWidth > e.clientWidth + 1 || e.scrollHeight > e.clientHeight + 1;
  const cut = [...document.querySelectorAll(".body > *, .answer, .more, .list > li")].filter((e) => e.checkVisibility() && isCut(e));
  const spoken = [...document.querySelectorAll(".clock")].filter((e) => e.closest("[aria-live], [role=status], [role=alert], button") && e.ariaHidden !== "true");
  const breaksWord = (element) => [...element.childNodes].some((node) => [...(node.data ?? "").matchAll(/\p{L}+/gu)].some((word) => {
    const range = new Range();
    range.setStart(node, word.index);
    range.setEnd(node, word.index + word[0].length);
    return new Set([...range.getClientRects()].filter(({ width }) => width > 0).map(({ top }) => top)).size > 1;
  }));
  const broken = [...document.querySelectorAll("button:not(.entry), button:not(.entry) :not(.spoken)")].filter(breaksWord);
  return [...cut, ...spoken, ...broken].map((e) => e.outerHTML.slice(0, 200));
}

async function awkwardMarkdown(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const table = (...rows) => [rows[0], rows[0].map(() => "-"), ...rows.slice(1)].map((row) => `| ${row.join(" | ")} |`).join("\n");
  const numbered = (word, count) => Array.from({ length: count }, (_, i) => `${word}${i}`);
  const plan = [
    table(["File", "Change", "Why"], ["`internal/cart/checkout_test.go`", "Retry five times", "The gateway is slow"]),
    table(numbered("name", 30), numbered("cell", 2)),
    table(numbered("alone", 30)),
    `${"> ".repeat(9)}quoted\n${Array.from({ length: 9 }, (_, i) => `${"  ".repeat(i)}123456789. nested`).join("\n")}`,
    `![chart](https://cdn.example/${"long/".repeat(40)}chart.png) <img src="https://cdn.example/x.png">`,
    "**שלום** לכולם",
  ].join("\n\n");
  hook(t, laptop, { tool_name: "ExitPlanMode", tool_input: { plan } });
  await tab.openRequest();
  await tab.ready(".request .no");
  await tab.inspect("awkward-plan");
  const [shown] = await tab.texts(".markdown");
  assert.deepEqual(plan.match(/[\p{L}\d]+/gu).filter((word) => !shown.includes(word)), []);
  assert.equal(await tab.page.$(".request img"), null);
  for (const size of ["100%", "200%"]) {
    await tab.page.evaluate((text) => void (document.documentElement.style.fontSize = text), size);
    assert.deepEqual(await tab.page.evaluate(faultsOfLargeText), []);
  }
  await tab.close();
}

async function aWeek(t, stage) {
  const scene = await paired(t, stage);
  const { tab } = scene;
  await tab.page.setViewport({ width: 375, height: 667 });
  await fillWeek(t, scene);
  await tab.inspect("week-inbox");
  assert.deepEqual(await tab.texts(".source:first-child :is(.name, .title)"), ["nas · monitoring", "The disk is filling up"], "what is urgent comes first");
  assert.deepEqual(await tab.texts(".muted .name"), ["nas · doorbell"]);
  await tab.page.evaluate(() => scrollTo(0, 1e6));
  await tab.inspect("week-sources");

  await tab.openSource("import");
  assert.deepEqual([await tab.texts(".markdown h3"), await tab.texts(".markdown th"), await tab.texts(".markdown a")],
    [["The nightly import is done"], ["Table", "Rows", "Change"], ["the log (ci.example)"]]);
  await tab.inspect("week-markdown");
  await tab.home();
  await tab.shows("#unread", "4 new");
  await tab.openSource("doorbell");
  await tab.shows("#muting-note", "Only requests and high priority ring");
  await tab.inspect("week-muted");
  await tab.openHistory();
  assert.deepEqual(await tab.texts(".answered .badge"), ["Rejected", "Approved"]);
  await tab.press(".shown summary");
  await tab.shows(".shown .code", "git push --force origin main");
  await tab.inspect("week-history");
  await tab.home();
  await tab.shows(".urgent", "The disk is filling up"); // it was too far down to have been read

  await tab.page.evaluate(() => void (document.documentElement.style.fontSize = "200%"));
  const screens = { inbox: tab.home, history: tab.openHistory, settings: tab.openSettings, computer: tab.openComputer, request: () => tab.openRequest("checkout.go") };
  for (const [name, open] of Object.entries(screens)) {
    await open();
    if (name === "request") await tab.ready(".request .no");
    assert.deepEqual(await tab.page.evaluate(faultsOfLargeText), []);
    await tab.inspect(`large-${name}`);
  }
  await until(() => tab.page.$eval(".more", (button) => !button.checkVisibility() || button.click()), Boolean);
  for (const width of [320, 360, 375]) {
    await tab.page.setViewport({ width, height: 667 });
    assert.deepEqual(await tab.page.evaluate(faultsOfLargeText), [], `${width} px`);
  }
  await tab.ready(".yes");
  await tab.inspect("large-end");
  await tab.press(".yes");
  await tab.ready("#next");
  await tab.inspect("large-next");
  await tab.close();
}

async function enterRejects(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const ask = laptop.run("ask", "Deploy?");
  await tab.openRequest("Deploy?");
  await tab.press(".explain");
  await tab.page.keyboard.type("not");
  await tab.ready(".request .no");
  for (const ignored of [{ isComposing: true }, { keyCode: 229 }, { repeat: true }]) {
    await tab.page.$eval(".reason", (field, more) => field.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", ...more })), ignored);
  }
  await tab.page.keyboard.type(" today\n");
  assert.equal(await ask.status(), 1);
  assert.match(ask.output(), /not today/);
  await tab.close();
}

async function addresses(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const links = (selector) => tab.page.$$eval(`${selector} a`, (all) => all.map((link) => [link.textContent, decodeURI(link.href)]));
  const twice = (address) => [address, address];
  const run = "https://ci.example/runs/812";
  const page = "https://wiki.example/wiki/東京";
  const text = `The build failed, see ${run}.\n詳細は${page}。<b>https://bank.example@other.example/</b>`;
  await notify(laptop, `${"word ".repeat(195)}${run}`); // the fold is within the address
  await notify(laptop, "--title", `Down: ${run}`, text);
  await tab.shows(".source", "The build failed");
  assert.deepEqual(await links(".source"), []);
  await tab.openHistory();
  await tab.shows(".notification .text", text);
  assert.deepEqual(await links(".notification"), [run, run, page].map(twice));
  await tab.inspect("addresses");
  await tab.press(".notification .all");
  assert.deepEqual(await links(".notification"), [run, run, page, run].map(twice));
  laptop.run("ask", `Retry ${run}?`, "--detail", text);
  await tab.openRequest("Retry");
  assert.deepEqual(await links(".request"), []);
  await tab.close();
}

/** Runs in the page. */
function lettersFromLeft(element) {
  const letters = [];
  const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    for (const { 0: letter, index } of walker.currentNode.data.matchAll(/./g)) {
      const range = new Range();
      range.setStart(walker.currentNode, index);
      range.setEnd(walker.currentNode, index + 1);
      letters.push({ letter, left: range.getBoundingClientRect().left });
    }
  }
  return letters.sort((a, b) => a.left - b.left).map(({ letter }) => letter).join("");
}

async function addressInHebrew(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const address = "http://a.test/א/b.test/";
  await notify(laptop, `ראה ${address}`);
  await tab.shows(".source", address);
  await tab.openHistory();
  await tab.shows(".notification a", address);
  assert.equal(await tab.page.$eval(".notification a", lettersFromLeft), address);
  await tab.close();
}

const STORIES = {
  "of two open requests, only the one on the screen can be approved": twoCards,
  "a request that comes while the history is read is counted, and rings": whileReadingHistory,
  "five requests fit on the first screen, and 2,000 lines take two taps": fiveRequests,
  "no screen and no scroll position has a yes without its title": noYesWithoutTitle,
  "a steady run of taps on Read on never approves": steadyTaps,
  "a double tap answers, and leaves no hint about an early tap": doubleTap,
  "neither Skip nor a yes is offered before the whole title was shown": wholeTitleFirst,
  "a source's row leads to the urgent message that it shows": buriedUrgent,
  "the inbox shows an unsent answer, also after a restart": unsentAnswer,
  "the inbox says that an unsent answer came too late": lateAnswer,
  "a late yes has a banner although the next request was opened": lateAnswerBeforeAnother,
  "a late yes has a banner after a restart, until it is dismissed": lateAnswerOfClosedApp,
  "a late yes has a banner if only the computer was away": lateAnswerToAbsentComputer,
  "a late yes whose verdict was read on its screen has no banner": lateAnswerSeenOnItsScreen,
  "an unsent answer keeps a banner if the computer has withdrawn the request and left": answerToEndedJob,
  "a source's Mark read leaves the other sources unread": sourceRead,
  "two long names that differ at the end are shown whole": longNames,
  "the longest name of a computer is proposed and shown whole": longComputerName,
  "the digits of a pairing are above the open requests": digitsAboveRequests,
  "a dialog closes when a notification leads to another screen": dialogsClose,
  "a request that is open in the history stays open when its answer arrives": openHistoryEntry,
  "the search finds whatever What was shown has": searchInRequests,
  "the history keeps all of an approved diff of 27,000 characters": wholeDiff,
  "a key replaces only within its source": replaceWithinSource,
  "notifications have the name that the computer was given, also after a rename": computerName,
  "a single request opens at the start, and Back leads to the inbox": startAndBack,
  "rows say only what tells them apart, and keep a command's flags whole": rowsAtAGlance,
  "a command breaks at spaces, and a break within a word is marked": wrappedCommand,
  "Hebrew and Arabic read from right to left, and arguments keep their order": rightToLeft,
  "a diff names each file once, and its wrapped lines keep their indent": diffLayout,
  "on a wide screen a request is one card, whose buttons do not move": wideScreen,
  "the offline banner moves no button of a long card in a wide window": offlineBanner,
  "Enter rejects with the reason, except during a composition": enterRejects,
  "the bar shows a source's newest urgent notification, and grows with the text": largeUrgentBar,
  "a trial on localhost neither warns nor urges notifications": calmTrial,
  "the trial's command is a block, which a button copies": trialCommand,
  "in a trial, a request that a removal has ended stays ended": trialAfterRemoval,
  "in a trial with two computers, a removal is called one": removalInTrial,
  "drafts survive a reload": drafts,
  "no yes and no option drops a typed reason": typedReason,
  "no choice drops a typed answer": typedAnswer,
  "an answer loses the spaces around it, and a long one is not called cut": spacesAndLength,
  "a pasted answer is sent whole, or refused on the screen": pastedAnswer,
  "a form's box shows what is written, and the history has it under its question": writtenForm,
  "Reject stays in view above a keyboard": reasonAboveKeyboard(340, "A line."),
  "Reject stays in view above a keyboard that leaves 300 pixels, also with a warning": reasonAboveKeyboard(300, "A café."),
  "a loss is shown, and mute hides no request and no high priority": sources,
  "correct spelling is no warning": spelling,
  "an address is a link in a notification, and text in a request": addresses,
  "an address in right-to-left text shows its host first": addressInHebrew,
  "no Markdown is cut off or loads anything": awkwardMarkdown,
  "a week's traffic, also at 200 % text": aWeek,
};

await test("chromium", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  for (const [title, story] of Object.entries(STORIES)) {
    if (new RegExp(process.env.APP_TEST_ONLY ?? "").test(title)) await t.test(title, (t) => story(t, { phone, service }));
  }
});
