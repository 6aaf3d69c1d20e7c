// The web app in WebKitGTK, whose engine is Safari's. `make test-webkit` gives it a display and a session bus.
// That build has no Web Push, so the app has to say so, and to work without it.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { computer, startRelay, work } from "./app-rig.mjs";
import { navigation } from "./navigation.mjs";
import { until } from "./rig.mjs";
import { titlesBesideYes } from "./screens-property.mjs";

/** A window, driven by WebDriver. */
async function startWebKit(t) {
  const probe = createServer().listen(0, "127.0.0.1");
  await once(probe, "listening");
  const { port } = probe.address();
  await once(probe.close(), "close");
  const driver = spawn("WebKitWebDriver", ["--host=127.0.0.1", `--port=${port}`], {
    stdio: "ignore",
    detached: true, // so that the browser's processes can be ended with it
    env: { ...process.env, HOME: work, XDG_DATA_HOME: work, XDG_CACHE_HOME: work, WEBKIT_DISABLE_COMPOSITING_MODE: "1", NO_AT_BRIDGE: "1" },
  });
  t.after(() => process.kill(-driver.pid, "SIGKILL"));
  const call = async (path, body) => {
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, body && { method: "POST", body: JSON.stringify(body) }), { value } = await answer.json();
    assert.ok(answer.ok, JSON.stringify(value));
    return value;
  };
  await until(() => call("/status").catch(() => false), Boolean);
  const { sessionId } = await call("/session", { capabilities: { alwaysMatch: { acceptInsecureCerts: true } } });
  const run = (script, ...args) => call(`/session/${sessionId}/execute/sync`, { script: `return (${script})(...arguments)`, args });
  const texts = (selector) => run((s) => [...document.querySelectorAll(s)].filter((e) => e.checkVisibility()).map((e) => e.textContent), selector);
  return {
    ...navigation(run, until),
    run,
    texts,
    open: (url) => call(`/session/${sessionId}/url`, { url }),
    reload: () => call(`/session/${sessionId}/refresh`, {}),
    shows: (selector, words) => until(() => texts(`${selector}, #warning, #starting`), (all) => all.some((text) => text.includes(words))),
    press: (selector) => until(() => run((s) => {
      const button = document.querySelector(`${s}:enabled:not([aria-disabled=true])`);
      return button?.checkVisibility() ? (button.click(), "pressed") : `no ${s} on the screen: ${document.body?.innerText}`;
    }, selector), (result) => result === "pressed"),
  };
}

test("WebKit pairs, answers, and keeps its history", async (t) => {
  const relay = await startRelay(t), laptop = computer(t, relay.url, "laptop"), pairing = await laptop.invite(), tab = await startWebKit(t);
  await tab.open(pairing.link);
  await tab.press("#pair");
  await tab.shows(".pending .digits", await pairing.says(/\d{5}(?: \d{5}){5}/));
  await pairing.says(/y or n/);
  pairing.type("y");
  assert.equal(await pairing.status(), 0, pairing.output());
  await tab.shows("#hint-heading", "Notifications are off");

  const ask = laptop.run("ask", "Deploy 4f2a to production?");
  await tab.openRequest("Deploy 4f2a");
  await tab.press(".yes");
  assert.equal(await ask.status(), 0, ask.output());
  await tab.shows("#outcome-label", "Approved");

  // This body takes several parts, and is fetched again after the reload.
  const long = laptop.run("ask", "Apply the plan?", "--detail", `${"create one more bucket\n".repeat(4000)}destroy the database`);
  await tab.press("#next");
  await tab.shows(".request", "destroy the database");
  assert.equal(await laptop.run("notify", `${"All is well. ".repeat(400)}The end.`).status(), 0);
  await tab.home();
  await tab.shows(".preview", "All is well.");
  await tab.openRequest("Apply the plan?");
  await tab.reload();
  await tab.shows(".request", "destroy the database");
  assert.deepEqual(await tab.texts(".yes"), []);
  await tab.press(".skip");
  await tab.shows(".yes", "Approve");
  assert.deepEqual(await tab.run(titlesBesideYes, ["Apply the plan?"]), ["Apply the plan?"]);
  await tab.run(() => history.back());
  await tab.shows(".waiting", "Apply the plan?");
  await tab.openRequest();
  await tab.press(".request .no");
  assert.equal(await long.status(), 1, long.output());
  await tab.openHistory();
  await tab.shows(".badge", "Rejected");
  await tab.press(".all");
  await tab.shows("#activity .text", "The end.");

  const question = laptop.run("ask", "Which region?", "--choice", "eu-central-1", "--choice", "us-east-1");
  await tab.openRequest("Which region?");
  await tab.press(".choice + .choice");
  assert.equal(await question.status(), 0);
  assert.match(question.output(), /^us-east-1$/m);
});
