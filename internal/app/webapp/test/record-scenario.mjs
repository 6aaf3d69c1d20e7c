// The record that the app of a release has stored, with a passkey and an alarm, in this app. The alarm takes a minute
// of the real clock, so worker.mjs runs other stories meanwhile.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { get } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { computer, HOST_NAME, startRelay, startRelayOf, tls, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { doorPhoto } from "./picture-scenarios.mjs";
import { root, until } from "./rig.mjs";
import { holdConnections, readOldRecords, readRecords, recordsAtRest } from "./start-stories.mjs";
import { notify } from "./worker-rig.mjs";

/** In milliseconds: the shortest delay of an alarm, and how late it may fire. */
const ALARM_TIME = 300e3;

/** Returns the folder of the app's release that a relay serves. */
async function servedRelease(relay) {
  const [page] = await once(get(relay.app, { ca: tls.cert }), "response");
  return (await text(page)).match(/release-\w+/)[0];
}

/** Runs in the page. It returns the current view if the page is of that release. */
const viewOf = (release) => document.querySelector("meta[name=boot]")?.content.includes(release) && document.body.dataset.view;

/** Fills the record with the released relay, app and commands. It returns the rest of the story. */
export async function fillOldRecord(release, t, { phone, service }) {
  const program = `${root}bin/old/${release}`;
  const alarmRow = release === "153931de" ? ".urgent" : ".alarm";
  const hasPicturesAndRepeats = !["153931de", "9b1701eb"].includes(release);
  const flags = ["--web-push-hosts", service.host, "--data-dir", mkdtempSync(`${work}/`)];
  const old = await startRelayOf(program, t, ...flags);
  const upstream = { host: old.host };
  const net = await network(t, upstream);
  const app = net.app.replace("127.0.0.1", HOST_NAME);
  const laptop = computer(t, net.url, "laptop", program);
  const pairing = await laptop.invite("--name", "ann", "--public-url", net.url.replace("127.0.0.1", HOST_NAME));
  let tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  const authenticator = await tab.addAuthenticator();
  const ask = laptop.run("ask", "Said no?");
  await tab.openRequest("Said no?");
  await tab.press(".request .no");
  assert.equal(await ask.status(), 1);
  const add = laptop.run("phones", "add-passkey", "ann");
  await tab.approve("Add a passkey?");
  await add.says(/y or n/);
  add.type("y");
  assert.equal(await add.status(), 0, add.output());
  await tab.shows("#outcome-label", "Passkey added");
  const { credentials: [credential] } = await authenticator("getCredentials");
  const picture = hasPicturesAndRepeats ? ["--picture", await doorPhoto(tab)] : [];
  const repeat = hasPicturesAndRepeats ? ["--repeat", "1m"] : [];
  await notify(laptop, `Long: ${"word ".repeat(1000)}end`, "--source", "ci", "--url", "https://ci.example/7", ...picture);
  const checkIn = () => laptop.run("expect", "nas", "--within", "1m", ...repeat, "The NAS is silent").status();
  assert.equal(await checkIn(), 0);
  const latest = Date.now() + ALARM_TIME;
  await tab.close();

  return async () => {
    while (!old.output().includes("an alarm has fired") && Date.now() < latest) await pause(200);
    const across = laptop.run("ask", "--verify", "Across the upgrade?");
    tab = await phone.open(app);
    await until(() => readOldRecords(tab.page), ([{ log, announced, passkey }]) => log.length === 4 && announced.length === 1 && passkey);
    await tab.close();
    const [before] = await recordsAtRest(phone, app);
    assert.deepEqual([before.passkey, before.log[3].title, before.log[3].unread], [credential.credentialId, "Silent: nas", true]);

    await old.kill();
    const relay = await startRelay(t, ...flags);
    upstream.host = relay.host;
    const newRelease = await servedRelease(relay);
    tab = await phone.open(app, holdConnections);
    // The old worker starts the old page, which gives way to the relay's.
    const newView = () => tab.page.evaluate(viewOf, newRelease).catch(() => "");
    // A script that is sent during the reload may get no answer.
    await until(() => Promise.race([newView(), pause(5000, "")]), (view) => view === "home");
    const [after] = await readRecords(tab.page);
    assert.deepEqual(after, before);
    await tab.shows(alarmRow, "Silent: nas");
    await tab.lacks("#idle");
    await tab.openComputer();
    await tab.shows("#computer-passkey", "Passkey enrolled");

    await (await tab.addAuthenticator())("addCredential", { credential });
    await tab.page.evaluate(() => globalThis.connect());
    await tab.approve("Across the upgrade?");
    assert.equal(await across.status(), 0, across.output());
    assert.equal(await checkIn(), 0);
    await tab.home();
    await tab.shows("#sources", "Back: nas");
    await tab.lacks(alarmRow);
    await tab.openHistory();
    for (const words of ["Said no?", "Rejected", "Passkey added", "Long: word", "Silent: nas", "Last heard"]) await tab.shows("#activity", words);
    if (hasPicturesAndRepeats) await tab.shows(".notification .picture.loaded", "Picture");
    await tab.close();
  };
}
