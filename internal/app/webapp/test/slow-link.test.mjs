// The npm package's Client and the web app on a slow link through API Gateway, and on a dead one.

import assert from "node:assert/strict";
import { test } from "node:test";
import { entriesOf, presenceList, question, setUp } from "./client-rig.mjs";
import { AGENT, until } from "./fake-agent.mjs";
import { listed, request, stage } from "./fake-computer.mjs";
import { frames, results } from "./fakes.mjs";

/** In milliseconds: the largest frame that a phone receives, and the largest that it sends, at 16 kbit/s with lost packets. */
const DOWNLOAD = 55000, UPLOAD = 30000;
const LARGE_TEXT = "x".repeat(64000);

async function setUpSlow(t) {
  const s = await setUp(t);
  t.mock.method(performance, "now", s.elapsed);
  return s;
}

/** Admits a client, whose request for presence then waits behind its mailbox. */
async function connectToMailbox(s) {
  const client = s.newClient();
  await client.connect();
  const [socket] = s.sockets;
  socket.post(frames.challenge);
  await until(() => socket.sent.length > 0);
  socket.post(frames.authOk(true));
  return { client, socket };
}

async function assertClosesAfter(advance, socket, time) {
  await advance(time - 1);
  assert.ok(socket.open, `the socket has closed before ${time} ms`);
  await advance(1);
  assert.ok(!socket.open, `the socket is open after ${time} ms`);
}

for (const [kbit, texts] of [
  [48, ["x".repeat(48000), "short"]],
  [16, [LARGE_TEXT, LARGE_TEXT, "short", LARGE_TEXT]],
]) {
  test(`a client gets its mailbox on one connection at ${kbit} kbit/s`, async (t) => {
    const s = await setUpSlow(t);
    const { client, socket } = await connectToMailbox(s);
    for (const [i, text] of texts.entries()) {
      await s.advance(DOWNLOAD * (text.length / LARGE_TEXT.length) * (16 / kbit));
      assert.ok(socket.open, `the socket has closed before message ${i + 1}`);
      s.deliver(socket, i + 1, text);
      await until(() => s.received.length === i + 1);
    }
    socket.post(presenceList(AGENT));
    await until(() => client.status === "connected");
    assert.deepEqual([s.received, s.sockets.length, s.errors], [texts, 1, []]);
    await client.close();
  });
}

test("a client uploads a large message once", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  const sent = client.send("part", { text: "x".repeat(24000) });
  await until(() => entriesOf(socket).length > 0);
  await client.connect();
  await s.advance(UPLOAD);
  assert.deepEqual([entriesOf(socket).length, socket.open], [1, true]);
  socket.post(frames.results(1, results.accepted));
  await sent;
  await client.close();
});

test("a client uploads a large message once, although its result waits behind the mailbox", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await connectToMailbox(s);
  const sent = client.send("part", { text: "x".repeat(24000) });
  await until(() => entriesOf(socket).length > 0);
  for (const number of [1, 2]) {
    await s.advance(DOWNLOAD);
    assert.deepEqual([entriesOf(socket).length, socket.open], [1, true]);
    s.deliver(socket, number, LARGE_TEXT);
    await until(() => s.received.length === number);
  }
  socket.post(frames.results(1, results.accepted));
  await sent;
  await client.close();
});

test("a small message that has overtaken a large one waits for it", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  const large = { ...frames.message(AGENT, s.agent.seal(1, question(LARGE_TEXT))), ...frames.delivery(1, 0) };
  s.deliver(socket, 2, "small");
  await s.advance(DOWNLOAD);
  assert.ok(socket.open);
  socket.post(large);
  await until(() => s.received.length === 2);
  await client.close();
});

for (const [before, text] of [["a small", "short"], ["a large", LARGE_TEXT]]) {
  test(`after ${before} message, connect gives up a dead link in 8 s`, async (t) => {
    const s = await setUpSlow(t);
    const { client, socket } = await s.connect();
    s.deliver(socket, 1, text);
    await until(() => s.received.length === 1);
    await client.connect();
    await assertClosesAfter(s.advance, socket, 8000);
    await client.close();
  });
}

/** Plays a fast link with a live view: each second brings a reading of 4 kB, and the relay answers probes at once. */
async function watchReadings(s, socket, seconds) {
  socket.onsent = ({ probe }) => probe && queueMicrotask(() => socket.post(presenceList(AGENT)));
  for (let i = 0; i < seconds; i++) {
    await s.advance(500);
    socket.post(frames.message(AGENT, s.agent.seal(100 + i, question("x".repeat(4000)))));
    await s.advance(500);
  }
}

test("large live messages do not hide that a stored one is missing", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  t.after(() => client.close());
  s.deliver(socket, 2, "small");
  await s.advance(0);
  await watchReadings(s, socket, 10);
  assert.ok(!socket.open);
});

test("large live messages do not hold back an upload that a gateway has dropped", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  const failed = assert.rejects(client.send("part", { text: "x".repeat(4000) }), { code: "unconfirmed" });
  await until(() => entriesOf(socket).length > 0);
  await watchReadings(s, socket, 15);
  const copies = entriesOf(socket).length;
  await client.close();
  await failed;
  assert.equal(copies, 2);
});

test("after a large message, a live one gives up a dead link when the longest download would have ended", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  t.after(() => client.close());
  s.deliver(socket, 1, LARGE_TEXT);
  await until(() => s.received.length === 1);
  const failed = assert.rejects(client.sendLive("reading"), { code: "unconfirmed" });
  await until(() => entriesOf(socket).length > 0);
  await s.advance(DOWNLOAD);
  assert.ok(socket.open);
  await s.advance(10000);
  assert.ok(!socket.open);
  await failed;
});

test("a small message gives up a dead link in 35 s", async (t) => {
  const s = await setUpSlow(t);
  const { client, socket } = await s.connect();
  const failed = assert.rejects(client.send("answer"), { code: "unconfirmed" });
  await until(() => entriesOf(socket).length > 0);
  await assertClosesAfter(s.advance, socket, 35000);
  await client.close();
  await failed;
});

test("the app gets its mailbox on one connection at 16 kbit/s", async (t) => {
  const s = await stage(t);
  s.alive = false; // every reply waits behind the mailbox
  await s.connect();
  await s.send("inbox_state", { open: [request("Deploy?").inline] }, false);
  for (const title of ["one", "two", "three"]) {
    await s.pass(DOWNLOAD / 1000, 5);
    assert.ok(s.sockets[0].open, `the socket has closed before "${title}"`);
    await s.send("notification", { id: title, title, padding: LARGE_TEXT });
  }
  assert.equal(s.sockets.length, 1);
});

test("the app gives up a dead link in 8 s after a large live message", async (t) => {
  const s = await listed(t);
  await s.send("inbox_state", { open: [request("Deploy?").inline], padding: LARGE_TEXT });
  s.alive = false;
  await s.pass(7);
  assert.ok(s.sockets[0].open);
  await s.pass(1);
  assert.ok(!s.sockets[0].open);
});
