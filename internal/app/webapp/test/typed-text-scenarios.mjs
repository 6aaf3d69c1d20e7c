// No button sends a yes without the text that has been typed. screens.mjs runs these.

import assert from "node:assert/strict";
import { EDIT, hook } from "./agent-hook.mjs";
import { paired, pairScripted } from "./app-rig.mjs";

const WORDS = "but take a snapshot first";

const placesOfButtons = (tab) => tab.page.$$eval(".answer", (all) => all.map((button) => button.getBoundingClientRect().top + scrollY));

/** Taps each button that sends a yes without the text, once the card takes answers. */
async function tapAllBut(tab, sender) {
  await tab.ready(sender);
  await tab.page.$$eval(`.answer:not(${sender})`, (all) => all.forEach((button) => button.click()));
  assert.deepEqual(await tab.texts(`.answer:enabled:not(${sender})`), []);
}

async function clear(tab, selector) {
  await tab.page.$eval(selector, (field) => field.select());
  await tab.page.focus(selector);
  await tab.page.keyboard.press("Backspace");
}

export async function typedReason(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const rule = { type: "addRules", behavior: "allow", destination: "localSettings", rules: [{ toolName: "Edit" }] };
  const edit = hook(t, laptop, { ...EDIT, permission_suggestions: [rule] });
  await tab.openRequest("checkout.go");
  await tab.press(".reveal");
  await tab.press(".explain");
  await tab.ready(".option");
  const places = await placesOfButtons(tab);
  await tab.page.type(".reason", WORDS);
  await tab.shows(".typed", "A yes would drop your text");
  assert.deepEqual(await placesOfButtons(tab), places);
  await tapAllBut(tab, ".request .no");
  await tab.inspect("typed-option");

  await tab.page.reload();
  await tab.shows(".typed", "A yes would drop your text");
  await tapAllBut(tab, ".request .no");
  await tab.inspect("typed-reason");
  await tab.press(".request .no");
  const { decision } = JSON.parse(await edit()).hookSpecificOutput;
  assert.equal(decision.behavior, "deny");
  assert.ok(decision.message.includes(WORDS), decision.message);
  await tab.shows("#outcome-answer", WORDS);
  await tab.inspect("typed-outcome");

  // A text that has been deleted, or has only spaces, holds nothing back.
  const ask = laptop.run("ask", "Deploy?");
  await tab.openRequest("Deploy?");
  await tab.press(".explain");
  await tab.page.type(".reason", WORDS);
  await clear(tab, ".reason");
  await tab.page.type(".reason", " ");
  assert.deepEqual(await tab.texts(".typed"), [""]);
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await tab.shows("#outcome-label", "Approved");
  await tab.lacks("#outcome-answer");
  await tab.close();
}

export async function typedAnswer(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const ask = (title) => laptop.run("ask", "--choice", "Staging", "--choice", "Production", "--text", title);
  const written = ask("Where to?");
  await tab.openRequest("Where to?");
  await tab.ready(".choice");
  await tab.inspect("typed-nothing");
  const places = await placesOfButtons(tab);
  await tab.page.type(".question input", WORDS);
  await tab.shows(".typed", "A choice would drop your text");
  assert.deepEqual(await placesOfButtons(tab), places);
  await tapAllBut(tab, ".send");
  await tab.inspect("typed-answer");
  await tab.page.reload();
  await tapAllBut(tab, ".send");
  await tab.press(".send");
  assert.deepEqual([await written.status(), written.stdout()], [0, `${WORDS}\n`]);
  await tab.shows("#outcome-answer", WORDS);

  const picked = ask("And now?");
  await tab.openRequest("And now?");
  await tab.page.type(".question input", WORDS);
  await clear(tab, ".question input");
  await tab.press(".choice + .choice");
  assert.deepEqual([await picked.status(), picked.stdout()], [0, "Production\n"]);
  await tab.shows("#outcome-answer", "Production");
  await tab.inspect("chosen-outcome");
  await tab.close();
}

export async function spacesAndLength(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const long = "word ".repeat(400).trim();
  // A phone's keyboard adds a space after a word. Nothing but spaces is the only way to answer with a blank.
  for (const [title, typed, want] of [["Tag?", " main ", "main"], ["Suffix?", " ", " "], ["Notes?", long, long]]) {
    const ask = laptop.run("ask", "--text", title);
    await tab.openRequest(title);
    await tab.page.focus(".question input");
    await tab.page.keyboard.sendCharacter(typed);
    await tab.press(".send");
    assert.deepEqual([await ask.status(), ask.stdout()], [0, `${want}\n`]);
    await tab.shows("#outcome-label", "Answered");
  }
  assert.deepEqual(await tab.texts("#outcome-answer"), [`${long.slice(0, 300)}…`]);
  await tab.openHistory();
  assert.deepEqual(await tab.texts(".answered .reply"), [long, " ", "main"]);
  await tab.inspect("long-answer");
  await tab.close();
}

/** Pastes from the browser's clipboard into the field that has the focus. */
async function paste({ page }, text) {
  const field = await page.evaluateHandle(() => document.activeElement);
  // A password's field allows no copying.
  await field.evaluate((element) => element.blur());
  await page.evaluate(() => getSelection().selectAllChildren(document.querySelector("h1")));
  await page.evaluate((copied) => addEventListener("copy", (event) => {
    event.clipboardData.setData("text/plain", copied);
    event.preventDefault();
  }, { once: true }), text);
  await page.keyboard.press("Control", { commands: ["Copy"] });
  await field.focus();
  await page.keyboard.press("Control", { commands: ["Paste"] });
}

export async function pastedAnswer(t, stage) {
  const { relay, laptop, tab } = await paired(t, stage);
  const open = async (title) => {
    const ask = laptop.run("ask", "--text", title);
    await tab.openRequest(title);
    await tab.page.focus(".question input");
    return ask;
  };
  const wantPrinted = async (ask, text) => {
    await tab.press(".send");
    assert.equal(await ask.status(), 0);
    await ask.says(/\n$/);
    assert.ok(ask.stdout() === `${text}\n`, `ask has printed ${JSON.stringify(ask.stdout().slice(0, 40))} of ${ask.stdout().length} characters`);
  };

  let ask = await open("Long?");
  await paste(tab, "x".repeat(9000));
  await wantPrinted(ask, "x".repeat(9000));

  ask = await open("Lines?");
  await tab.page.keyboard.type("Log: ");
  await paste(tab, "one\r\ntwo");
  await tab.page.keyboard.type("!");
  await tab.ready(".send");
  await tab.inspect("pasted-lines");
  await tab.page.reload();
  await wantPrinted(ask, "Log: one\ntwo!");

  ask = await open("From the keyboard's clipboard?");
  await tab.page.keyboard.sendCharacter("three\nfour");
  await wantPrinted(ask, "three\nfour");

  ask = await open("A block?");
  await paste(tab, "\n    if (late)\n        return;\n");
  await wantPrinted(ask, "    if (late)\n        return;");

  ask = await open("Too long?");
  await paste(tab, "x".repeat(70000));
  await tab.press(".send");
  await tab.shows("#warning", "too large");
  await clear(tab, ".question input");
  await paste(tab, "y".repeat(65000));
  await wantPrinted(ask, "y".repeat(65000));
  await tab.shows("#outcome-label", "Answered");
  assert.deepEqual(await tab.texts("#warning"), [], "the error of the first attempt stays");
  await tab.openHistory();
  await tab.press(".answered .all");
  assert.equal((await tab.texts(".answered .reply"))[0].length, 65000);

  await tab.openSettings();
  await tab.press("#to-add");
  const vault = await pairScripted(t, tab, relay.url, "vault");
  vault.send("inbox_update", { elicitations: [{ request_id: "1", created_at: 1, message: "Enter the key.", field_name: "key", sensitive: true }] });
  await tab.openRequest("Enter the key.");
  await tab.page.focus(".input input");
  await paste(tab, "BEGIN\r\nhunter2\n");
  await tab.page.keyboard.type("!");
  await tab.page.keyboard.sendCharacter("\nmore\nEND");
  assert.deepEqual(await tab.page.$$eval(".input :is(input, textarea)", (fields) => fields.map(({ type }) => type)), ["password"]);
  await tab.press(".send");
  assert.deepEqual((await vault.next("elicitation_response")).content, { key: "BEGIN\nhunter2\n!\nmore\nEND" });
  await tab.close();
}

export async function writtenForm(t, stage) {
  const { laptop, tab } = await paired(t, stage);
  const options = [{ label: "Redis" }, { label: "Postgres" }];
  const questions = [{ question: "Which store?", options, multiSelect: true }, { question: "Which cache?", options }];
  const form = hook(t, laptop, { tool_name: "AskUserQuestion", tool_input: { questions } });
  const written = `    cache:\n      kind: none\n${"It is fast enough without one. ".repeat(10).trim()}`;
  await tab.openRequest("2 questions");
  for (const box of [".pick input", ".pick + .pick input"]) await tab.press(`.request ${box}`);
  await tab.page.focus("fieldset + fieldset textarea");
  await tab.page.keyboard.sendCharacter(written);
  await tab.page.$eval("fieldset + fieldset .pick", (choice) => choice.click());
  assert.equal(await tab.page.$eval("fieldset + fieldset textarea", ({ value }) => value), written, "a choice has dropped the text");
  await tab.page.reload();
  await tab.shows("fieldset + fieldset .typed", "A choice would drop your text");
  await tab.page.$eval("fieldset + fieldset .pick", (choice) => choice.click());
  await tab.page.$eval(".send", (send) => send.scrollIntoView());
  await tab.inspect("written-form");
  assert.ok(await tab.page.$eval("fieldset + fieldset textarea", (e) => e.scrollHeight <= e.clientHeight), "the box shows all of the answer");
  await tab.press(".send");
  assert.equal(JSON.parse(await form()).hookSpecificOutput.decision.updatedInput.answers["Which cache?"], written);
  await tab.shows("#outcome-answer", "Redis");
  await tab.inspect("form-outcome");
  assert.ok(await tab.inReach("#done"), "the answer has pushed Done off the screen");
  await tab.openHistory();
  assert.deepEqual(await tab.texts(".answered .reply"), [`Which store?\n→ Redis\n→ Postgres\nWhich cache?\n→ ${written}`]);
  await tab.inspect("form-history");
  await tab.close();
}

export const reasonAboveKeyboard = (height, line) => async (t, stage) => {
  const { laptop, tab } = await paired(t, stage);
  await tab.page.setViewport({ width: 360, height: 640 });
  const write = hook(t, laptop, { tool_name: "Write", tool_input: { file_path: "/srv/shop/internal/cart/checkout/prices.go", content: `${line}\n`.repeat(70) } });
  await tab.openRequest("prices.go");
  await tab.press(".explain");
  await tab.page.setViewport({ width: 360, height });
  await tab.page.keyboard.type(WORDS);
  await tab.shows(".typed", "A yes would drop your text");
  await tab.ready(".request .no");
  await tab.inspect(`typed-keyboard-${height}`);
  assert.equal(await tab.page.evaluate(() => scrollY), 0, "typing has scrolled past the text");
  for (const selector of [".reason", ".request .no"]) {
    const { top, bottom } = await tab.page.$eval(selector, (element) => element.getBoundingClientRect().toJSON());
    assert.ok(top >= 0 && bottom <= height, `${selector} is at ${top} to ${bottom} of ${height} pixels`);
  }
  assert.ok(await tab.inReach(".subject"), "the bar covers the title");
  assert.deepEqual(await tab.texts(".yes"), [], "the card counts as read");
  await tab.press(".request .no");
  assert.match(await write(), /"deny"/);
  await tab.close();
};
