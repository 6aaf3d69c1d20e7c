// What the inbox says about answers, by the record alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeenVerdict } from "../page/app/screens/seen-verdict.js";
import { listed, request, stage } from "./fake-computer.mjs";
import { replaceGlobals } from "./fakes.mjs";

const banners = ({ computer }) => computer.state.log.flatMap((entry) => computer.verdicts.of(entry)?.label ?? []);
const ack = (s, outcome, open = []) => s.send("inbox_state", { open, acks: [{ ref_id: s.record.log.at(-1).ref, outcome }] });

/** @param {{isRelayUp?: boolean, isComputerUp?: boolean, answer?: object}} [options] */
async function answered(t, { isRelayUp = true, isComputerUp = true, answer = { yes: true } } = {}) {
  const s = await listed(t);
  const { inline, item } = request("Deploy?", { left_ms: 25000 });
  await s.send("inbox_new", { requests: [inline] });
  s.online = isComputerUp;
  if (!isComputerUp) await s.connect();
  s.alive = isRelayUp;
  await s.answer(answer);
  return Object.assign(s, { item });
}

for (const [outcome, whileOpen, afterEnd] of [
  [undefined, "Sent", "Outcome unknown"],
  ["unknown", "Outcome unknown", "Outcome unknown"],
  ["late", "Too late", "Too late"],
  ["refused", "Not counted", "Not counted"],
  ["taken"], ["passed"], ["counted"],
]) {
  test(`the banner of an overdue answer with the ack ${outcome}`, async (t) => {
    const s = await answered(t);
    await s.pass(15);
    await (outcome ? ack(s, outcome, [s.item]) : s.send("inbox_state", { open: [s.item] }));
    assert.equal(banners(s)[0], whileOpen);
    await s.send("inbox_state", { ended: [{ id: s.item.id, why: "withdrawn" }] });
    assert.equal(banners(s)[0], afterEnd);
  });
}

test("a second answer takes the verdict on the first out of the inbox", async (t) => {
  const s = await answered(t);
  await ack(s, "refused", [s.item]);
  assert.deepEqual(banners(s), ["Not counted"]);
  await s.answer({ yes: false });
  assert.deepEqual(banners(s), []);
});

test("an answer that is confirmed in time has no banner at any moment", async (t) => {
  const s = await answered(t, { isRelayUp: false });
  const seen = [];
  const watch = async (seconds) => {
    for (let i = 0; i < seconds; i++) seen.push(...await s.pass(1).then(() => banners(s)));
  };
  await watch(3);
  s.alive = true;
  await s.connect();
  await s.send("inbox_state", { open: [] }); // the ack waits for the program that has asked
  await watch(10);
  await ack(s, "taken");
  await watch(20);
  assert.deepEqual(seen, []);
});

test("an ack that a closed app has missed comes before any banner", async (t) => {
  const s = await answered(t);
  await s.reload(60);
  await s.admit();
  await s.pass(1);
  assert.deepEqual(banners(s), []);
  await ack(s, "taken");
  assert.deepEqual([banners(s), s.record.log[0].doubtful], [[], undefined]);
});

// The phone was locked before the ack came, and the process that could repeat it has ended since.
for (const [situation, connect] of [
  ["the relay cannot be reached", () => {}],
  ["the computer is offline", (s) => Object.assign(s, { online: false }).admit()],
  ["another process lists no request", (s) => s.admit().then(() => s.send("inbox_state", { open: [] }))],
]) {
  test(`an ack that a closed app has missed causes no banner if ${situation}`, async (t) => {
    const s = await answered(t);
    await s.reload(3600);
    await connect(s);
    await s.pass(5);
    assert.deepEqual(banners(s), []);
  });
}

test("an answer to an offline computer has a banner, also if the app was closed at once", async (t) => {
  const s = await answered(t, { isComputerUp: false });
  assert.deepEqual(banners(s), []);
  await s.reload(3600);
  assert.deepEqual(banners(s), ["Outcome unknown"]);
});

test("an answer has a banner if its computer still lists the request much later", async (t) => {
  const s = await answered(t);
  await s.reload(3600);
  await s.admit();
  await s.send("inbox_state", { open: [s.item] });
  assert.deepEqual(banners(s), ["Sent"]);
});

test("a banner does not go away when the relay takes its answer", async (t) => {
  const s = await answered(t, { isRelayUp: false });
  await s.pass(5);
  assert.deepEqual(banners(s), ["Sending…"]);
  s.alive = true;
  await s.connect();
  assert.deepEqual(banners(s), ["Sent"]);
});

for (const isRelayUp of [false, true]) {
  test(`a verdict and its dismissal outlast the page, if the ${isRelayUp ? "computer" : "relay"} was away`, async (t) => {
    const s = await answered(t, { isRelayUp });
    await s.reload(60);
    await s.admit();
    await ack(s, "late");
    await s.reload();
    assert.deepEqual(banners(s), ["Too late"]);
    const [entry] = s.record.log;
    const written = s.computer.verdicts.dismiss(entry, s.computer.verdicts.of(entry));
    assert.deepEqual(banners(s), [], "the banner waits for the write");
    await written;
    await s.reload();
    assert.deepEqual(banners(s), []);
  });
}

test("a dismissed banner comes back with the computer's verdict", async (t) => {
  const s = await answered(t);
  await s.pass(15);
  await s.computer.verdicts.dismiss(s.record.log[0], s.computer.verdicts.of(s.record.log[0]));
  assert.deepEqual(banners(s), []);
  await ack(s, "late");
  assert.deepEqual(banners(s), ["Too late"]);
});

test("of an earlier release's answers, only one that has yet to be sent has a banner", async (t) => {
  const fates = [{ outcome: "late" }, { outcome: "unknown" }, { outcome: "refused" }, { settled: false }, { status: "refused" }, { status: "accepted" }, {},
    { status: "sending", heldBy: "a closed window" }, { status: "sending" }];
  const log = fates.map((fate, n) => ({ n, at: 1, text: "Deploy?", ref: `answer ${n}`, request: `request ${n}`, ...fate }));
  const s = await listed(t, { record: { log } });
  await s.pass(20);
  assert.deepEqual([banners(s), s.record.log.slice(0, -1)], [["Outcome unknown"], log.slice(0, -1)]);
});

test("the published agent, which confirms nothing, causes no banner, and its answers can be cleared", async (t) => {
  const s = await stage(t);
  await s.connect();
  await s.send("inbox_update", { approvals: [{ request_id: "1", created_at: 1, summary: "Deploy?" }] });
  await s.answer({ yes: true });
  await s.send("inbox_update", {});
  await s.pass(60);
  assert.deepEqual(banners(s), []);
  await s.computer.edits.clearHistory();
  assert.deepEqual(s.record.log, []);
});

test("a passkey whose digits are being compared causes no banner", async (t) => {
  const s = await answered(t, { answer: { yes: true, digits: "12345 67890" } });
  await s.pass(60);
  assert.deepEqual(banners(s), []);
});

test("Clear keeps an unconfirmed answer to an expired request, for as long as the relay does", async (t) => {
  const s = await answered(t);
  s.online = false;
  await s.connect();
  await s.pass(30);
  await s.computer.edits.clearHistory();
  assert.deepEqual([s.record.announced, s.record.log.map(({ text }) => text)], [[], ["Deploy?"]]);
  await s.computer.sleep();
  await s.pass(7 * 86400, 86400);
  await s.computer.edits.clearHistory();
  assert.deepEqual(s.record.log, []);
});

for (const [name, { arrivesAfter, shownFor, isLocked, leaves }, expected] of [
  ["is read before the person goes on", { arrivesAfter: 30, shownFor: 1, leaves: true }, []],
  ["follows the answer at once", { arrivesAfter: 1, shownFor: 1 }, []],
  ["comes just before a tap", { arrivesAfter: 1, shownFor: 0, leaves: true }, ["Too late"]],
  ["comes on a screen that then locks", { arrivesAfter: 30, shownFor: 60, isLocked: true, leaves: true }, ["Too late"]],
]) {
  test(`a verdict that ${name} has ${expected.length ? "a" : "no"} banner`, async (t) => {
    replaceGlobals(t, { document: new EventTarget() });
    const s = await answered(t);
    const screen = new SeenVerdict();
    const draw = () => screen.update(s.computer, s.computer.state.log[0]);
    await s.pass(arrivesAfter);
    await ack(s, "late");
    draw();
    await s.pass(shownFor).then(draw);
    for (document.hidden of isLocked ? [true, false] : []) draw();
    if (leaves) screen.leave();
    assert.deepEqual(banners(s), expected);
  });
}
