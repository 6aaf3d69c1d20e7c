// The cards of coding agents, from the hook to Chromium and back, with pictures in bin/screenshots: make test-cards

import assert from "node:assert/strict";
import { test } from "node:test";
import { EDIT, hook } from "./agent-hook.mjs";
import { proxyWithSources } from "./app-proxy.mjs";
import { computer, startPhone, startRelay, tls } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { until } from "./rig.mjs";

const PLAN = `# Cache the price list

## Steps
1. Add \`PriceCache\` with a **five minute** lifetime.
2. Clear it when a price changes:
   - in the admin page
   - in the import

See [the notes](https://example.org/x) <!-- and drop the tests --> <b>first</b>.

\`\`\`sh
make test
make bench
\`\`\``;

await test("cards of coding agents", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service), relay = await startRelay(t, "--web-push-hosts", service.host, "--messages-per-minute", "0");
  const laptop = computer(t, relay.url, "laptop"), pairing = await laptop.invite();
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.press("#back");

  /** Shows a card, and returns a function that presses a button and returns the hook's output. */
  const show = async (name, event, options) => {
    const ended = hook(t, laptop, event, options);
    await tab.openRequest();
    await tab.ready(".request .no");
    if (name) await tab.inspect(`card-${name}`);
    return async (selector) => {
      await tab.press(selector);
      await tab.lacks(".request");
      return ended();
    };
  };
  const readOn = () => until(() => tab.page.$eval(".more", (button) => !button.checkVisibility() || button.click()), Boolean);
  const decision = (output) => JSON.parse(output).hookSpecificOutput.decision;

  await t.test("a command is shown once, and always shows its rule", async () => {
    const rule = { type: "addRules", behavior: "allow", destination: "localSettings", rules: [{ toolName: "Bash", ruleContent: "npm test *" }] };
    const press = await show("command", { tool_name: "Bash", tool_input: { command: "npm test -- cart", description: "Run the cart's tests" }, permission_suggestions: [rule] });
    assert.equal((await tab.texts(".request .body"))[0].split("npm test -- cart").length, 2);
    await tab.shows(".kind", "Claude Code · shop · 7e42");
    assert.deepEqual(await tab.texts(".option"), []);
    await tab.press(".reveal");
    await tab.shows(".option", "Bash(npm test *)stored in .claude/settings.local.json");
    await tab.ready(".option");
    await tab.inspect("card-always");
    assert.deepEqual(decision(await press(".option")).updatedPermissions, [rule]);
  });

  await t.test("an edit marks its words, and no tab", async () => {
    const press = await show("edit", EDIT);
    assert.deepEqual([await tab.texts(".diff del"), await tab.texts(".diff ins"), await tab.texts(".request mark, .caution")], [["3"], ["maxAttempts"], []]);
    assert.equal(decision(await press(".yes")).behavior, "allow");
  });

  await t.test("unchanged lines are folded, and white space is marked", async () => {
    const same = Array.from({ length: 12 }, (_, i) => `step${i}:\n`).join("");
    const press = await show("spaces", { tool_name: "Edit", tool_input: { file_path: "/srv/shop/Makefile", old_string: `${same}\tgo build\nend`, new_string: `${same}    go build\nend ` } });
    assert.deepEqual(await tab.texts(".blank"), ["\t", "    ", " "]);
    assert.equal((await tab.texts(".diff .same")).length, 3);
    await tab.press(".fold");
    assert.equal((await tab.texts(".diff .same")).length, 12);
    await press(".request .no");
  });

  await t.test("a patch is never folded", async () => {
    const command = `*** Begin Patch\n*** Update File: cart/tax.go\n@@\n${" // unchanged\n".repeat(7)}-const rate = 19\n+const rate = 21\n*** End Patch`;
    const press = await show("patch", { tool_name: "apply_patch", tool_input: { command } }, { agent: "codex" });
    assert.deepEqual([await tab.texts(".fold"), await tab.texts(".diff ins")], [[], ["21"]]);
    await press(".request .no");
  });

  await t.test("a plan stays text, and goes back with a comment", async () => {
    const press = await show("plan", { tool_name: "ExitPlanMode", tool_input: { plan: PLAN } });
    assert.deepEqual([await tab.texts(".markdown h3"), (await tab.texts(".markdown .item")).length], [["Cache the price list", "Steps"], 4]);
    await tab.shows(".markdown", "the notes (https://example.org/x) <!-- and drop the tests --> <b>first</b>");
    assert.deepEqual(await tab.texts(".request .yes"), [], "its end has not been on the screen");
    await readOn();
    await tab.inspect("card-plan-end");
    await tab.press(".explain");
    await tab.fill(".reason", "One minute is enough");
    assert.match(decision(await press(".request .no")).message, /One minute is enough/);
  });

  await t.test("each question needs an answer", async () => {
    const options = (...labels) => labels.map((label) => ({ label, description: `Keep the data in ${label}` }));
    const questions = [
      { question: "Which store?", header: "Store", options: options("Redis", "Postgres") },
      { question: "Which regions?", header: "Regions", multiSelect: true, options: options("Europe", "Asia") },
    ];
    let press = await show("questions", { tool_name: "AskUserQuestion", tool_input: { questions } });
    await tab.page.$$eval("input[type=checkbox][name]", (boxes) => boxes.forEach((box) => box.click()));
    await tab.press(".send");
    assert.equal((await tab.texts(".missing")).length, 1);
    await tab.fill(".request textarea", "SQLite");
    assert.deepEqual(decision(await press(".send")).updatedInput.answers, { "Which store?": "SQLite", "Which regions?": "Europe, Asia" });

    press = await show("question", { tool_name: "AskUserQuestion", tool_input: { questions: questions.slice(0, 1) } });
    await tab.press(".pick input");
    assert.deepEqual(decision(await press(".send")).updatedInput.answers, { "Which store?": "Redis" });
  });

  await t.test("a write of 250 kB is all there", async () => {
    const content = Array.from({ length: 6000 }, (_, i) => `\tprices[${i}] = lookUp("item", ${i}) // cents\n`).join("").slice(0, 250000);
    const press = await show("", { tool_name: "Write", tool_input: { file_path: "/srv/shop/prices.go", content } });
    assert.equal(await tab.page.evaluate(() => [...document.querySelectorAll(".diff .added")].map((line) => line.textContent.slice(1)).join("\n")), content);
    await tab.press(".skip");
    assert.equal(decision(await press(".yes")).behavior, "allow");
  });

  await t.test("a reply goes to the agent", async () => {
    assert.equal(await laptop.run("away").status(), 0);
    const event = { hook_event_name: "Stop", last_assistant_message: "The cache is in place.\n\n- All 212 tests pass.\n- `make bench` is 4 times faster." };
    const press = await show("reply", event, { attended: true });
    await tab.fill(".request textarea", "Open a pull request");
    assert.match(await press(".send"), /Open a pull request/);
  });

  await t.test("a card with an unknown member offers no yes", async () => {
    const { host } = await proxyWithSources(t, relay);
    const unpaired = await phone.open(`https://${host}/relay/app/`);
    const buttons = await unpaired.page.evaluate(async () => {
      const { Card } = await import("./app/screens/request-card.js"), stub = { state: { name: "laptop" } };
      const approval = { type: "approval", title: "Go?" }, code = { type: "code", text: "ls" };
      return [
        { ...approval, blocks: [code] }, { ...approval, also: "rm" }, { ...approval, blocks: [{ ...code, also: "rm" }] }, { ...approval, blocks: [{ type: "video" }] },
        { ...approval, blocks: [{ ...code, text: ["ls"] }] }, { type: "constructor", title: "Go?" }, { type: "confirmation", title: "Go?" }, null,
      ].map((card) => {
        const made = new Card({ ...stub, timeLeft: () => Infinity }, { card });
        return made.element.querySelectorAll(".answer:not(.no)").length;
      });
    });
    assert.deepEqual(buttons, [1, 0, 0, 0, 0, 0, 0, 0]);
    await unpaired.close();
  });
  await tab.close();
});
