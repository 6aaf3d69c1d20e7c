// The README from top to bottom, in one home and one profile of a Chromium that checks certificates: each trial twice,
// then the installation and real use. The trials take fixed ports, so this needs the network namespace of .ci/loopback.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { certFile, startPhone, startRelay, tls, work } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { binary, root, startProgram, until } from "./rig.mjs";

const LINK = /^(http\S+#pair=\S+)\n/m;
const METRICS_PORT = 9464;

const blocks = [...readFileSync(`${root}README.md`, "utf8").matchAll(/^```sh\n(.*?)\n```/gms)];
const commands = blocks.map(([, block]) => block.split("\n").map((line) => line.replace(/\s+#.*/, "")));
const blockWith = (command) => commands.find((lines) => lines.some((line) => line.startsWith(command))) ?? assert.fail(`the README has no ${command}`);
const trials = blockWith("make demo-lambda");
const installation = blockWith("make install");
const uses = blockWith("blindpost ask");

const home = mkdtempSync(`${work}/`);
const clone = mkdtempSync(`${work}/`);
mkdirSync(`${clone}/bin`); // make run-lambda keeps its data there
for (const program of ["blindpost", "local-lambda"]) symlinkSync(`${root}bin/${program}`, `${clone}/bin/${program}`);
/** The PATH is empty until `make install`. */
const environment = ["-i", `HOME=${home}`, `PATH=${home}/.local/bin`, `TMPDIR=${work}`, `SSL_CERT_FILE=${certFile}`, "AWS_EC2_METADATA_DISABLED=true"];

const shell = (t, folder, line) => startProgram("env", t, ...environment, "/bin/sh", "-c", `cd "$0" && ${line}`, folder);
const paste = (t, line) => shell(t, mkdtempSync(`${work}/`), `exec ${line}`);
const succeeds = async (command) => assert.equal(await command.status(), 0, command.output());
const make = (...args) => execFileSync("make", ["--silent", "--old-file=build", "--old-file=local-lambda", ...args], { cwd: root, encoding: "utf8" });

/** Runs the recipe of a target, with the test's push service allowed. */
const startTarget = (t, { service }, target) => shell(t, clone, `export BLINDPOST_WEB_PUSH_HOSTS=${service.host}; exec ${make("--dry-run", target)}`);

async function openOnDesktop(phone, url) {
  const tab = await phone.open(url);
  await tab.page.setViewport({ width: 1280, height: 800 });
  return tab;
}

async function listen(t, port, accept) {
  const server = createServer(accept).listen(port, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return server.address().port;
}

/** Pastes an ask command while the tab is hidden, and approves it after its push. */
async function ringAndApprove(t, { phone }, tab, line) {
  const title = line.match(/'([^']+)'$/)[1];
  const rung = async () => (await phone.notifications(tab.page.url())).filter((text) => text.includes(title)).length;
  const before = await rung();
  await tab.pushIsOn();
  await tab.home();
  await phone.lock(tab);
  await tab.shows("#connection", "Not connected");
  const ask = paste(t, line);
  await until(rung, (count) => count > before);
  await tab.page.bringToFront();
  await tab.approve(title);
  await succeeds(ask);
  assert.match(ask.output(), /^blindpost ask: approved on .*\n$/);
  await tab.shows("#outcome-label", "Approved");
}

async function endTrial(t, relay) {
  assert.doesNotMatch(relay.output(), /"level":"ERROR"/);
  relay.interrupt();
  await succeeds(relay);
  const queued = paste(t, `${binary} notify --queue Lost`);
  assert.notEqual(await queued.status(), 0, "the trial has become this computer's relay");
}

async function firstRun(t, stage) {
  const { phone } = stage;
  const relay = startTarget(t, stage, "run");
  await assert.rejects(phone.open(await relay.says(/"app":"([^"]+)"/)), /ERR_CERT_/);
  const demo = await openOnDesktop(phone, await relay.says(/"try":"([^"]+)"/));
  await demo.shows("#pair-command", "--state");
  await demo.inspect("trial");
  const [pairCommand] = await demo.texts("#pair-command");
  await demo.press("#pair-demo");
  await demo.openRequest("May I delete 3 old backups?"); // it stays open for the second trial
  await demo.close();

  const pairing = paste(t, pairCommand);
  const link = await pairing.says(LINK);
  const tab = await openOnDesktop(phone, link);
  await tab.pair(pairing);
  assert.doesNotMatch(pairing.output().replace(link, ""), /cannot\s+ring|Careful|QR/); // the link has random letters
  await tab.shows("#hint-remedy", "Allow notifications");
  await phone.permit(link, "granted");
  await tab.page.$eval("#hint-remedy", (button) => button.click());
  await ringAndApprove(t, stage, tab, await pairing.says(/Try it:\n +(.+)\n/));
  await tab.close();
  await endTrial(t, relay);
}

/** Pairs through another port, as with `ssh -L`, by the advice of the app's error. */
async function pairThroughTunnel(t, phone, pairCommand) {
  const direct = paste(t, pairCommand);
  const link = new URL(await direct.says(LINK));
  const relayPort = Number(link.port);
  link.port = await listen(t, 0, (socket) => {
    socket.on("error", () => {}).pipe(connect(relayPort, "127.0.0.1").on("error", () => socket.destroy())).pipe(socket);
  });
  const refused = await phone.open(link.href);
  await refused.shows("#warning", "--public-url");
  const [flag] = (await refused.texts("#warning"))[0].match(/--public-url \S+/);
  await refused.close();
  direct.interrupt();
  await direct.status();
  const pairing = paste(t, `${pairCommand} ${flag}`);
  const tab = await phone.open(await pairing.says(LINK));
  await tab.pair(pairing);
  await tab.close();
}

async function secondRun(t, stage) {
  const { phone } = stage;
  await listen(t, METRICS_PORT);
  const relay = startTarget(t, stage, "run");
  await relay.says(/"WARN".*starting without metrics/);
  const demo = await openOnDesktop(phone, await relay.says(/"try":"([^"]+)"/));
  await demo.ready("#pair-new-demo");
  await demo.inspect("second-demo");
  assert.deepEqual(await demo.texts(".waiting, .request"), []);
  await demo.press("#pair-new-demo");
  await demo.approve("May I delete 3 old backups?");
  await demo.shows("#outcome-label", "Approved");
  await demo.openHistory();
  await demo.shows(".missed", "May I delete 3 old backups?");
  await demo.close();

  const pairCommand = await relay.says(/"command":"([^"]+)"/);
  const pairing = paste(t, pairCommand);
  const link = await pairing.says(LINK);
  const tab = await openOnDesktop(phone, link);
  await tab.shows("#known", "Its history stays");
  await tab.inspect("second-pair");
  await tab.press("#pair");
  await succeeds(pairing);
  await tab.shows("#idle", "Nothing is waiting");
  // A spent code leaves the pairing as it is.
  await tab.page.goto(link);
  await tab.press("#pair");
  await tab.shows("#warning", "used up");
  await ringAndApprove(t, stage, tab, await pairing.says(/Try it:\n +(.+)\n/));
  await tab.openHistory();
  assert.deepEqual(await tab.texts(".answered .badge"), ["Approved", "Approved"]);
  await tab.close();
  await pairThroughTunnel(t, phone, pairCommand);
  await endTrial(t, relay);
}

async function runLambda(t, stage, earlierTrials) {
  const relay = startTarget(t, stage, "run-lambda");
  const app = await relay.says(/App: +(\S+)\n/);
  await stage.phone.permit(app, "granted");
  assert.equal((await fetch(new URL("/", app), { method: "HEAD" })).url, app);
  const tab = await openOnDesktop(stage.phone, app);
  await tab.shows(".intro, .ended", earlierTrials === 0 ? "the pair command that the relay has printed" : "has ended");

  const pairing = paste(t, await relay.says(/^ +(\S+ pair .*)\n/m));
  await tab.page.goto(await pairing.says(LINK));
  await tab.pair(pairing);
  await tab.shows("#paired-with", "Paired with");
  await tab.inspect(`lambda-${earlierTrials + 1}`);
  assert.equal((await tab.texts(".earlier")).length, earlierTrials);
  await ringAndApprove(t, stage, tab, await relay.says(/^ +(\S+ ask .*)\n/m));
  await tab.openHistory();
  assert.equal((await tab.texts(".answered")).length, 2 * earlierTrials + 1, "a computer of the same name replaces no history");
  await tab.close();
  await endTrial(t, relay);
}

/** Asks without pairing again, and then starts afresh by the printed command. */
async function restartLambda(t, stage) {
  const relay = startTarget(t, stage, "run-lambda");
  const tab = await openOnDesktop(stage.phone, await relay.says(/App: +(\S+)\n/));
  await ringAndApprove(t, stage, tab, await relay.says(/^ +(\S+ ask .*)\n/m));
  await tab.close();
  const afresh = await relay.says(/^ +(rm -r .*)\n/m);
  await endTrial(t, relay);
  await succeeds(shell(t, clone, `PATH=/usr/bin:/bin; ${afresh}`));
}

/** Answers the questions of setup, and returns the paired tab. */
async function setUp(t, phone, relay) {
  const setup = paste(t, "blindpost setup");
  const answer = async (question, line) => {
    await setup.says(question);
    setup.type(line);
  };
  await answer(/The recommended choice[^]*Where should it run\?/, "4");
  await answer(/the relay's address\?/, relay.url);
  await answer(/phone at hand/, "");
  await phone.permit(relay.app, "granted");
  const tab = await phone.open(await setup.says(LINK));
  await tab.press("#pair");
  await tab.shows(".pending .digits", await setup.says(/\d{5}(?: \d{5}){5}/));
  await tab.inspect("digits");
  await answer(/y or n/, "y");
  await tab.pushIsOn();
  await answer(/send it a question/, "");
  await tab.approve("Does this reach you?");
  await succeeds(setup);
  assert.doesNotMatch(setup.output(), /trial/);
  return tab;
}

async function realUse(t, { phone, service }) {
  assert.deepEqual(installation, ["make install", "blindpost setup"]);
  make("install", `PREFIX=${home}/.local`, "BINDIR=", "DESTDIR=");
  const tab = await setUp(t, phone, await startRelay(t, "--web-push-hosts", service.host));
  for (const job of ["deploy", "backup"]) writeFileSync(`${home}/${job}.sh`, `#!/bin/sh\n: >${job}.done\n`, { mode: 0o755 });
  mkdirSync(`${home}/.claude`); // hook install looks for a coding agent
  for (const line of uses) {
    const command = shell(t, home, line);
    if (line.startsWith("blindpost ask")) await tab.approve(line.split('"')[1]);
    await succeeds(command);
  }
  await tab.home();
  await tab.shows(".urgent", "The pool is degraded");
  const alarms = paste(t, "blindpost expect --list");
  await alarms.says(/nas/);
  await alarms.says(/Nightly backup/);
  assert.deepEqual(["deploy.done", "backup.done", ".claude/settings.json"].filter((file) => !existsSync(`${home}/${file}`)), []);
  await tab.close();
}

await test("the README from top to bottom", { timeout: 15 * 60e3 }, async (t) => {
  const service = await pushService(tls);
  t.after(() => service.close());
  const stage = { service, phone: await startPhone(t, "chromium", service, { checksCertificates: true }) };
  for (const state of [[], ["--state", `${clone}/blindpost-data/trial.json`]]) {
    t.after(() => execFileSync("env", [...environment, binary, "daemon", "stop", ...state], { stdio: "pipe" }));
  }
  assert.deepEqual(trials, ["make demo-lambda", "make run-lambda", "make test"]); // CI runs the last as a step of its own
  for (const time of ["first", "second"]) await t.test(`the ${time} make demo-lambda`, (t) => succeeds(startTarget(t, stage, "demo-lambda")));
  await t.test("the first make run-lambda", (t) => runLambda(t, stage, 0));
  await t.test("the second make run-lambda has the same pairing", (t) => restartLambda(t, stage));
  await t.test("make run-lambda after starting afresh", (t) => runLambda(t, stage, 1));
  await t.test("after make run, two pasted commands lead to a request that rings and is approved", (t) => firstRun(t, stage));
  await t.test("the second make run has a new demo and the same pairing", (t) => secondRun(t, stage));
  await t.test("make install, setup and the app's commands", (t) => realUse(t, stage));
  assert.deepEqual(service.faults, []);
});
