// The app at /try/, against the binary: node phone.test.mjs chromium firefox-esr

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { faultyGateway, fullMailbox, pasteCode, plainRelay, stoppedRenderer } from "./acks.mjs";
import { binary, inspect, launch, open, start, storedRecords, until } from "./rig.mjs";
import { checkVectors } from "./vectors.mjs";

const FIVE = [1, 2, 3, 4, 5];
const work = mkdtempSync(`${tmpdir()}/blindpost-`);
process.on("exit", () => rmSync(work, { recursive: true }));

// stage starts a relay, and gives it a browser profile of its own.
async function stage(t, browser, ...flags) {
  const dir = mkdtempSync(`${work}/`), profile = await browser.createBrowserContext();
  t.after(() => profile.close());
  const relay = start(t, "serve", "--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", dir,
    "--log-level", "debug", "--connections-per-ip", "0", ...flags);
  const url = await relay.says(/"try":"(https[^"]+)"/);
  const admin = (...args) => execFileSync(binary, ["admin", ...args, "--data-dir", dir, "--json"], { encoding: "utf8" });
  const overview = () => JSON.parse(admin("overview"));
  const sums = async () => {
    const old = overview().counted_at; // the relay keeps its sums for a while
    return (await until(overview, (o) => o.counted_at !== old)).protocols.find(({ name }) => name === "skald");
  };
  return {
    dir, relay, url, admin, sums,
    open: () => open(profile, url),
    has: (want) => until(sums, (got) => Object.keys(want).every((name) => got[name] === want[name])),
  };
}

async function demoAgent(t, browser, name) {
  const s = await stage(t, browser);
  let tab = await s.open();
  await inspect(tab.page, `${name}-start`);
  await s.has({ groups: 0, connections: 0 });
  await tab.press("#pair-demo");
  await tab.openComputer();
  await tab.openHistory();
  await tab.shows("#activity .text", `My digits are ${(await tab.texts("#computer-digits"))[0].trim()}.`);
  await tab.openRequest("delete 3 old");
  await tab.press(".yes");
  await tab.openHistory();
  await tab.shows("#activity .text", "You said yes");
  const before = await tab.notifications(), night = FIVE.map((n) => `Message ${n} of 5, sent while you slept.`);

  await s.has({ waiting: 0 });
  await tab.close();
  await s.has({ connections: 1, waiting: 6 }); // the five, and the next request
  tab = await s.open();
  await tab.shows(".request h2", "delete 4 old");
  await tab.openHistory();
  await tab.shows("#activity .text", night.at(-1));
  assert.deepEqual(await tab.notifications(), [...before, ...night]);
  await inspect(tab.page, `${name}-awake`);

  await tab.openRequest("delete 4 old");
  await tab.press(".request .no");
  await tab.openHistory();
  await tab.shows("#activity .text", "You said no");
  assert.doesNotMatch(s.relay.output(), /backups|slept|[0-9a-f]{64}/);
  await unpair(tab);
  assert.deepEqual(await storedRecords(tab.page), []);
  await tab.close();
}

async function unpair(tab) {
  await tab.openComputer();
  await tab.press("#computer-unpair");
  await tab.press("#unpair-yes");
  await until(() => tab.page.evaluate(() => document.body.dataset.view), (view) => view === "add");
}

// tap runs in the page. It records the messages of later connections, so that replay can repeat them.
function tap() {
  const heard = [];
  globalThis.WebSocket = class extends WebSocket {
    constructor(url) {
      super(url);
      this.addEventListener("message", ({ data }) => new Uint8Array(data)[0] === 0x62 && heard.push(data));
      globalThis.replay = () => heard.map((data) => this.onmessage({ data })).length;
    }
  };
}

async function realAgent(t, browser, name) {
  const s = await stage(t, browser);
  const agent = start(t, "agent", "--insecure", "--relay", await s.relay.says(/"url":"([^"]+)"/), "--state", `${s.dir}/agent`);
  const line = await agent.says(/\{"v":1.*\}/);
  let tab = await s.open();
  await tab.page.evaluate(tap);
  await pasteCode(tab, line.slice(0, 200));
  await tab.shows("#warning", "not a whole pairing line");
  await pasteCode(tab, line);
  await tab.press("#pair");
  const digits = await agent.says(/\d{5}(?: \d{5}){5}/);
  await tab.shows(".pending .digits", digits);
  agent.type(digits);
  await agent.says(/is called "Browser"/);

  const said = ["long enough for zlib ".repeat(40).trim(), "<img src=x> grüße"];
  said.forEach(agent.type);
  await tab.openHistory();
  await tab.shows("#activity .text", said[1]);
  assert.ok((await tab.page.evaluate(() => replay())) >= 2);
  s.admin("disconnect", JSON.parse(line).namespace_id, await agent.says(/begins with (\w+) here/));
  agent.type("after the cut");
  await tab.shows("#activity .text", "after the cut");

  await tab.close();
  await s.has({ connections: 1 });
  const night = FIVE.map((n) => `line ${n}`);
  night.forEach(agent.type);
  await until(s.sums, ({ waiting }) => waiting >= 5);
  tab = await s.open();
  await tab.openHistory();
  await tab.shows("#activity .text", "line 5");
  assert.deepEqual(await tab.notifications(), [...said, "after the cut", ...night]);
  await inspect(tab.page, `${name}-chat`);

  // The page is loaded again before it has opened these, so the relay still has them.
  const backlog = FIVE.map((n) => `late ${n}`);
  await tab.page.evaluate(() => void (crypto.subtle.decrypt = () => new Promise(() => {})));
  backlog.forEach(agent.type);
  await until(s.sums, ({ waiting }) => waiting >= 5);
  await tab.page.reload();
  await tab.shows("#activity .text", "late 5");
  assert.deepEqual((await tab.notifications()).slice(-5), backlog);

  agent.type("/revoke 1");
  await tab.home();
  await tab.shows(".ended h2", "has ended");
  await unpair(tab);
  await pasteCode(tab, line);
  await tab.press("#pair");
  await tab.shows("#warning", "used up");
  await tab.close();
}

async function thePage(t, browser) {
  const s = await stage(t, browser, "--admission", "ask"), tab = await s.open();
  await checkVectors(tab.page);
  await tab.press("#pair-demo");
  await tab.shows("#warning", "--admission");
  s.admin("admit", s.admin("list", "--asking").match(/[0-9a-f]{64}/)[0]);
  await tab.press("#pair-demo");
  await tab.shows(".preview", "We are paired");
  assert.equal(await tab.page.evaluate(() => new Promise((resolve) => {
    document.addEventListener("securitypolicyviolation", (event) => resolve(event.effectiveDirective));
    fetch("https://localhost:2/").catch(() => {});
  })), "connect-src");
}

assert.ok(process.argv.length > 2, "name a browser");
for (const name of process.argv.slice(2)) {
  test(name, async (t) => {
    const browser = await launch(name);
    t.after(() => browser.close());
    await t.test("the vectors, a closed door, the policy", (t) => thePage(t, browser));
    await t.test("the demo agent asks, and writes to a closed tab", (t) => demoAgent(t, browser, name));
    await t.test("a real agent: digits, repeats, a cut, a revocation", (t) => realAgent(t, browser, name));
    await t.test("a renderer is stopped and killed", async (t) => stoppedRenderer(t, await stage(t, browser), name));
    await t.test("a gateway refuses, repeats and reorders", async (t) => faultyGateway(t, await stage(t, browser)));
    await t.test("a full mailbox refuses", async (t) => fullMailbox(t, await stage(t, browser, "--mailbox-cap", "3")));
    await t.test("a relay without acknowledgements", async (t) => plainRelay(t, await stage(t, browser)));
  });
}
