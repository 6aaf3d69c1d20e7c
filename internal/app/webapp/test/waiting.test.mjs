// What the app and the npm package cost on AWS while they only wait, and how soon they react afterwards.

import assert from "node:assert/strict";
import { test } from "node:test";
import { unreachableWords } from "../page/app/computer/startup.js";
import { NOW, setUp } from "./client-rig.mjs";
import { until } from "./fake-agent.mjs";
import { listed, request, stage } from "./fake-computer.mjs";
import { FakeSocket, frames } from "./fakes.mjs";

// In seconds.
const MINUTE = 60;
const HOUR = 3600;
const DAY = 24 * HOUR;

// In micro-dollars, by the prices of internal/aws/flood. Opening and closing a connection each count as a frame too.
const ALLOWANCE = 650000;
const PER_FRAME = 10;
const PER_CONNECTION = 15 + 2 * PER_FRAME;
const PER_REFUSAL = PER_CONNECTION + 3 * PER_FRAME;

function assertWithinTenth(t, cost, counted) {
  const words = `${counted} use ${(100 * cost / ALLOWANCE).toFixed(1)}% of a day's allowance`;
  t.diagnostic(words);
  assert.ok(cost <= ALLOWANCE / 10, `${words}, want at most 10%`);
}

/** Ends each new connection, with a refusal if there is a code. */
const refuseDials = (code, text) => FakeSocket.install((socket) => queueMicrotask(() => {
  if (code) socket.post(frames.authError(code, text));
  socket.close();
}));

const UNCONFIRMED = {
  async "the app"(t) {
    const { computer, pass, elapsed } = await stage(t, { record: { admitted: false } });
    Date.now.mock.mockImplementation(() => NOW + Math.floor(elapsed()));
    return {
      computer,
      start: () => computer.start(),
      pass: (seconds) => pass(seconds, MINUTE),
      resume: () => computer.wake(),
      use: () => computer.touched(),
    };
  },
  async "the npm package"(t) {
    const { newClient, advance, elapsed } = await setUp(t, { admitted: false });
    let skew = 0;
    Date.now.mock.mockImplementation(() => NOW + skew + Math.floor(elapsed()));
    const client = newClient();
    return {
      start: () => client.connect(),
      pass: (seconds) => advance(seconds * 1000),
      jump: (seconds) => (skew += seconds * 1000),
      resume: () => client.connect(),
      use: () => void client.setPushToken("fcm", "token"),
    };
  },
};

/** Without jitter, the attempts are as frequent as they can be. */
async function refused(t, name, code = "unauthorized") {
  t.mock.method(Math, "random", () => 0);
  const phone = await UNCONFIRMED[name](t);
  const attempts = refuseDials(code);
  await phone.start();
  return { ...phone, attempts };
}

async function attemptsWithin({ pass }, seconds, code = "unauthorized") {
  const attempts = refuseDials(code);
  await pass(seconds);
  return attempts.length;
}

for (const name of Object.keys(UNCONFIRMED)) {
  test(`a declined pairing of ${name} uses at most a tenth of the allowance, and still notices a yes`, async (t) => {
    const phone = await refused(t, name);
    await phone.pass(5 * MINUTE);
    assert.equal(phone.attempts.length, 64, "the first five minutes have an attempt every 5 s");
    await phone.pass(DAY - 5 * MINUTE);
    assertWithinTenth(t, phone.attempts.length * PER_REFUSAL, `${phone.attempts.length} attempts`);
    assert.notEqual(await attemptsWithin(phone, 2 * MINUTE), 0);
  });

  test(`${name} tries an old pairing once when it is resumed or used`, async (t) => {
    const phone = await refused(t, name);
    await phone.pass(HOUR);
    for (const action of ["resume", "use"]) {
      const attempts = refuseDials("unauthorized");
      await phone[action]();
      await phone.pass(1);
      assert.deepEqual([attempts.length, await attemptsWithin(phone, MINUTE)], [1, 0], action);
    }
  });
}

test("a suspension slows a pairing down, but an outage neither does that nor restarts its first minutes", async (t) => {
  const phone = await refused(t, "the app", "rate_limited");
  await phone.pass(HOUR);
  for (const code of ["", "challenge_timeout"]) {
    await attemptsWithin(phone, 2 * MINUTE, code);
    assert.equal(await attemptsWithin(phone, MINUTE, code), 12);
    assert.equal(await attemptsWithin(phone, MINUTE, "rate_limited"), 1);
  }
});

test("the app blames the network only if the relay has not answered", async (t) => {
  const { computer, pass } = await stage(t);
  const wordsAfter = async (code, text) => {
    refuseDials(code, text);
    await (computer.state ? computer.wake() : computer.start());
    await pass(10);
    return unreachableWords([computer], "wss://relay.example/v1/ws");
  };
  assert.match(await wordsAfter("rate_limited", "the operator of the relay has suspended this namespace"), /^The relay's operator has suspended “laptop”/);
  assert.match(await wordsAfter("rate_limited", "too many attempts"), /^The relay refuses this phone for now: “too many attempts”/);
  assert.match(await wordsAfter(""), /cannot be reached/);
});

test("a new code after a declined one is tried as often as a first one", async (t) => {
  const phone = await refused(t, "the app");
  await phone.pass(HOUR);
  const sockets = FakeSocket.install();
  const paired = phone.computer.pairAgain({ token: "ab".repeat(32) });
  await until(() => sockets.length > 0);
  const attempts = refuseDials("unauthorized");
  sockets[0].post(frames.authOk());
  await paired;
  await phone.pass(5 * MINUTE);
  assert.equal(attempts.length, 64);
});

for (const hours of [-1, 1]) {
  test(`a clock that jumps by ${hours} h neither ends nor restarts the first minutes of a pairing`, async (t) => {
    const phone = await refused(t, "the npm package");
    await phone.pass(MINUTE);
    phone.jump(hours * HOUR);
    assert.equal(await attemptsWithin(phone, 3 * MINUTE), 36);
    await phone.pass(HOUR);
    phone.jump(hours * HOUR);
    assert.equal(await attemptsWithin(phone, 230), 2);
  });
}

const costOf = ({ sockets }) => sockets.reduce((sum, { sent, posted }) => sum + PER_CONNECTION + (sent.length + posted) * PER_FRAME, 0);
const probesOf = ({ sockets }) => sockets.flatMap(({ sent }) => sent).filter(({ probe }) => probe).length;

async function probesWithin(s, seconds, tick) {
  const before = probesOf(s);
  await s.pass(seconds, tick);
  return probesOf(s) - before;
}

/** Returns an app whose request has been open for over five minutes, and which has last heard the relay 5 s ago. */
async function unattended(t) {
  const s = await listed(t);
  const card = request("Old");
  await s.send("inbox_new", { requests: [card.inline] });
  assert.equal(await probesWithin(s, 5 * MINUTE - 1, MINUTE), 85, "the first five minutes have a probe every 3.5 s");
  await s.pass(1);
  await s.send("notification", { body: "It restarts nothing." });
  await s.pass(5);
  return Object.assign(s, { card });
}

test("a visible app with an open request uses at most a tenth of the allowance", async (t) => {
  const s = await unattended(t);
  for (let hours = 0; hours < 24; hours += 2) {
    await s.pass(2 * HOUR, 5 * MINUTE);
    s.sockets.at(-1).close(1001); // as API Gateway does
    await s.pass(2);
    await s.admit();
    await s.send("inbox_state", { open: [s.card.item] });
  }
  assert.deepEqual([s.cards(), s.sockets.length], [["Old"], 13]);
  assertWithinTenth(t, costOf(s), `${probesOf(s)} probes and ${s.sockets.length} connections`);
});

for (const [state, online] of [["is offline", false], ["never sends its list", true]]) {
  test(`an open request whose computer ${state} uses at most a tenth of the allowance`, async (t) => {
    const s = await unattended(t);
    s.online = online;
    s.heard.length = 0;
    const first = costOf(s);
    await s.connect();
    await s.pass(2 * HOUR, 10);
    assert.deepEqual(s.cards(), ["Old"]);
    const forwarded = online ? s.heard.length * PER_FRAME : 0;
    assertWithinTenth(t, first + 12 * (costOf(s) - first + forwarded), "12 connections");
  });
}

for (const [event, happen] of [
  ["a tap", (s) => s.computer.touched()],
  ["a further card", (s) => s.send("inbox_new", { requests: [request("New").inline] })],
]) {
  test(`after ${event}, an unattended app asks once for a list that has never come`, async (t) => {
    const s = await unattended(t);
    await s.connect();
    await s.pass(2 * MINUTE);
    s.heard.length = 0;
    await happen(s);
    await s.pass(1);
    assert.equal(s.take("inbox_request").length, 1);
    await s.pass(MINUTE);
    assert.equal(s.take("inbox_request").length, 0);
  });
}

for (const [event, probes, happen] of [
  ["a notification", 0, (s) => s.send("notification", { body: "news" })],
  ["a tap", 1, (s) => s.computer.touched()],
  ["a burst of taps", 2, (s) => Array.from({ length: 100 }, () => s.computer.touched())],
  ["a further card", 1, (s) => s.send("inbox_new", { requests: [request("New").inline] })],
]) {
  test(`the prompt probes of an unattended app after ${event} number ${probes}`, async (t) => {
    const s = await unattended(t);
    const before = probesOf(s);
    await happen(s);
    await s.pass(4);
    assert.deepEqual([probesOf(s) - before, await probesWithin(s, 20)], [probes, 0]);
  });
}

test("a request that outlasts an old one has its own first minutes", async (t) => {
  const s = await unattended(t);
  const card = request("New");
  await s.send("inbox_new", { requests: [card.inline] });
  await s.send("inbox_state", { open: [card.item] });
  assert.equal(await probesWithin(s, MINUTE), 17);
});

test("an unattended app keeps probing while it loads a further card", async (t) => {
  const s = await unattended(t);
  await s.send("inbox_new", { requests: [request("New").item] });
  await s.pass(10);
  s.alive = false;
  await s.pass(8);
  assert.equal(s.sockets[0].open, false);
});

test("an unattended app closes a dead link within 40 s", async (t) => {
  const s = await unattended(t);
  s.alive = false;
  await s.pass(35);
  assert.equal(s.sockets[0].open, false);
});

test("an answer over a dead link is sent again within 6 s, also while another old request stays open", async (t) => {
  const s = await unattended(t);
  await s.send("inbox_new", { requests: [request("Other").inline] });
  await s.pass(5 * MINUTE, MINUTE);
  s.alive = false;
  await s.answer({ yes: true });
  await s.pass(6);
  assert.equal(s.sockets.length, 2);
  s.alive = true;
  await s.admit();
  assert.equal(s.take("inbox_answer").length, 1);
});

const PER_PROBE = 2 * PER_FRAME;
const percentOf = (cost) => 100 * cost / ALLOWANCE;

async function showCard(s) {
  const card = request("Next");
  await s.send("inbox_new", { requests: [card.inline] });
  await s.send("inbox_state", { open: [card.item] });
}

async function approve(s) {
  await s.answer({ yes: true });
  await s.send("ack", { ref_id: s.record.log.at(-1).ref, accepted: true });
  await s.send("inbox_state", { open: [] });
}

const replaced = (seconds) => async (s) => {
  await showCard(s);
  await s.pass(seconds, 20);
};

const tapped = (after, period) => async (s) => {
  await showCard(s);
  await s.pass(after, 10);
  s.computer.touched();
  await approve(s);
  await s.pass(period - after, 10);
};

async function openedForAMinute(s) {
  await s.connect();
  await showCard(s);
  await s.pass(MINUTE, 20);
  await s.computer.sleep();
  await s.pass(3 * MINUTE, MINUTE);
}

/** The reserve has settled after two hours, so the third one stands for the rest of the day. */
async function probesOfADay(s, cycle) {
  const probesUntil = async (seconds) => {
    while (s.elapsed() < seconds * 1000) {
      await cycle(s);
      // The mocks record each call, which would take gigabytes.
      Date.now.mock.resetCalls();
      performance.now.mock.resetCalls();
    }
    return probesOf(s);
  };
  const early = await probesUntil(2 * HOUR);
  return early + 22 * (await probesUntil(3 * HOUR) - early);
}

// Somebody who answers soon, or who opens the app each time, keeps the quick probes. So those shares have a lower bound too.
for (const [use, cycle, least, most] of [
  ["a card that is replaced every 4 minutes", replaced(4 * MINUTE), 7, 10],
  ["a tap after 170 of 180 s", tapped(170, 180), 7, 12],
  ["a tap after 60 of 300 s", tapped(60, 300), 7, 10],
  ["a tap after 20 of 240 s", tapped(20, 240), 5.5, 7],
  ["an app that is opened for one minute in four", openedForAMinute, 18, 20],
]) {
  test(`the probes for ${use} use ${least} to ${most}% of the allowance`, async (t) => {
    const s = await listed(t);
    const probes = await probesOfADay(s, cycle);
    const share = percentOf(probes * PER_PROBE);
    const words = `${probes} probes use ${share.toFixed(1)}% of a day's allowance`;
    t.diagnostic(words);
    assert.ok(least <= share && share <= most, words);
  });
}

/** Returns an app that has had cards open for twelve minutes, none of them for five, and has last heard the relay 5 s ago. */
async function withSpentReserve(t, s) {
  s ??= await listed(t);
  for (let i = 0; i < 3; i++) await replaced(4 * MINUTE)(s);
  await showCard(s);
  await s.pass(4);
  await s.send("notification", { body: "It restarts nothing." });
  await s.pass(5);
  return s;
}

test("changing cards have ten minutes of quick probes", async (t) => {
  const s = await listed(t);
  const probes = [];
  for (let minute = 0; minute < 12; minute++) {
    await showCard(s);
    probes.push(await probesWithin(s, MINUTE));
  }
  assert.deepEqual(probes, [...Array(10).fill(17), 2, 2]);
});

for (const [event, probes, happen] of [
  ["nothing", 1, () => {}],
  ["a tap", 2, (s) => s.computer.touched()],
  ["a new card", 2, showCard],
  ["the page is shown again", 17, async (s) => {
    await s.computer.sleep();
    await s.connect();
    await showCard(s);
  }],
  ["an automatic reconnect", 2, async (s) => {
    s.sockets.at(-1).close(1001);
    await s.pass(2);
    await s.admit();
    await showCard(s);
  }],
  ["five minutes without a card", 9, async (s) => {
    await s.send("inbox_state", { open: [] });
    await s.pass(5 * MINUTE, MINUTE);
    await showCard(s);
  }],
]) {
  test(`with a spent reserve, the probes in the minute after ${event} number ${probes}`, async (t) => {
    const s = await withSpentReserve(t);
    const before = probesOf(s);
    await happen(s);
    await s.pass(MINUTE);
    assert.equal(probesOf(s) - before, probes);
  });
}

test("a binary connection keeps its quick probes, which are free", async (t) => {
  const s = await stage(t);
  await s.computer.start();
  s.sockets[0].isBinary = true;
  await s.admit();
  await withSpentReserve(t, s);
  assert.equal(await probesWithin(s, MINUTE), 17);
});

for (const [event, seconds, happen] of [
  ["nothing", 35, () => {}],
  ["a tap", 5, (s) => s.computer.touched()],
  ["an answer", 5, (s) => s.answer({ yes: true })],
]) {
  test(`with a spent reserve, a dead link is closed within ${seconds} s after ${event}`, async (t) => {
    const s = await withSpentReserve(t);
    s.alive = false;
    await happen(s);
    await s.pass(seconds);
    assert.equal(s.sockets[0].open, false);
  });
}

test("with a spent reserve, the app keeps probing while it loads a card", async (t) => {
  const s = await withSpentReserve(t);
  await s.send("inbox_new", { requests: [request("New").item] });
  await s.pass(10);
  s.alive = false;
  await s.pass(8);
  assert.equal(s.sockets[0].open, false);
});
