// The npm package's Client on a network that fails and comes back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { answerWith, codeFor, entriesOf, inBrowser, presenceList, setUp } from "./client-rig.mjs";
import { AGENT, until } from "./fake-agent.mjs";
import { stage } from "./fake-computer.mjs";
import { FakeSocket, frames, memoryStore, results } from "./fakes.mjs";

const failDials = (error) => FakeSocket.install((socket) => queueMicrotask(() => socket.onerror({ error })));

for (const trigger of ["connect", "online", "visibilitychange"]) {
  // These outages end on the old connection, after a timeout on it, during a handshake, and between two attempts.
  for (const seconds of [0, 16, 37, 80, 600]) {
    test(`after ${seconds} s without packets, ${trigger} brings a waiting message out within 10 s`, async (t) => {
      const resume = inBrowser(t)[trigger];
      const { connect, sockets, advance, admit } = await setUp(t);
      const { client, socket } = await connect();
      const sent = client.send("answer");
      await until(() => entriesOf(socket).length > 0);
      await advance(seconds * 1000);
      const dead = sockets.length;
      await resume(client);
      await advance(10000);
      assert.equal(sockets.length, dead + 1);
      answerWith(sockets.at(-1), results.accepted);
      await admit();
      await sent;
    });
  }

  test(`${trigger} keeps a healthy connection, and repeating it spends one probe`, async (t) => {
    const resume = inBrowser(t)[trigger];
    const { connect, sockets, advance } = await setUp(t);
    const { client, socket } = await connect();
    const before = socket.sent.length;
    for (let i = 0; i < 100; i++) await resume(client);
    await advance(100);
    socket.post(presenceList(AGENT));
    await advance(290000);
    assert.deepEqual([client.status, sockets.length, socket.sent.slice(before)], ["connected", 1, [{ probe: true }]]);
  });
}

for (const [link, connections] of [["dead", 2], ["healthy", 1]]) {
  test(`20 s after an unanswered sendLive on a ${link} link, the next one arrives`, async (t) => {
    const { connect, sockets, advance, admit } = await setUp(t);
    const { client, socket } = await connect();
    if (link === "healthy") socket.onsent = ({ probe }) => probe && queueMicrotask(() => socket.post(presenceList(AGENT)));
    const failed = assert.rejects(client.sendLive("lost"), { code: "unconfirmed" });
    await until(() => entriesOf(socket).length > 0);
    await advance(5000);
    await failed;
    await advance(20000);
    assert.equal(sockets.length, connections);
    if (link === "dead") await admit();
    answerWith(sockets.at(-1), results.accepted);
    await client.sendLive("again");
  });
}

test("a browser's event restarts no client that is closed or replaced", async (t) => {
  const browser = inBrowser(t);
  const { connect, sockets, advance } = await setUp(t);
  const evicted = await connect();
  evicted.socket.close(4001);
  const offline = await connect();
  offline.socket.close(1006);
  const closed = await connect();
  await closed.client.close();
  browser.online();
  browser.visibilitychange();
  await advance(60000);
  assert.deepEqual([evicted, offline, closed].map(({ client }) => client.status), ["replaced", "replaced", "closed"]);
  assert.equal(sockets.length, 3);
});

for (const [error, words] of [
  [new Error("self-signed certificate"), /self-signed certificate/],
  [Object.assign(new AggregateError([]), { code: "ECONNREFUSED" }), /ECONNREFUSED/],
  [undefined, /no connection.*certificate/],
]) {
  test(`the error of pair matches ${words}`, async (t) => {
    const { newClient, advance } = await setUp(t);
    const sockets = failDials(error);
    const pairing = newClient({ store: memoryStore() }).pair(codeFor("wss://relay.invalid"));
    const refused = assert.rejects(pairing, { code: "pairing_failed", message: words });
    await until(() => sockets.length > 0);
    await advance(10000);
    await refused;
  });
}

test("a paired client warns once for each outage, and goes on trying", async (t) => {
  const { newClient, advance, admit } = await setUp(t);
  const cause = new Error("self-signed certificate");
  const warnings = [];
  const client = newClient({ onError: (error) => warnings.push([error.code, error.cause]) });
  let socket;
  for (const outages of [1, 2]) {
    const failed = failDials(cause);
    socket?.close(1006);
    await client.connect();
    await advance(80000);
    assert.ok(failed.length > 5);
    assert.deepEqual(warnings, Array(outages).fill(["warning", cause]));

    const working = FakeSocket.install();
    await client.connect();
    socket = await admit({}, working[0]);
    await until(() => client.status === "connected");
  }
});

test("waiting for the computer's approval causes no warning", async (t) => {
  const { newClient, store, sockets, advance, errors } = await setUp(t);
  const pending = (await store.get()).replace('"admitted":true,', "");
  const client = newClient({ store: memoryStore(pending) });
  await client.connect();
  sockets[0].post(frames.authError("unauthorized"));
  sockets[0].close(1008);
  await advance(1000);
  assert.deepEqual([client.status, errors], ["pending", []]);
});

const SUSPENDED = "the operator of the relay has suspended this namespace";

/**
 * @param {string} code
 * @param {string | Uint8Array} [words]
 */
const refuseDials = (code, words) => FakeSocket.install((socket) => queueMicrotask(() => {
  socket.post(frames.authError(code, words));
  socket.close(1008);
}));

for (const [name, code, words, text, message] of [
  ["a suspension", "rate_limited", SUSPENDED, SUSPENDED, `The pairing failed (rate_limited: ${SUSPENDED}).`],
  ["no text", "rate_limited", undefined, "", "The pairing failed (rate_limited). The relay may accept it in a minute."],
  ["a used code", "pairing_closed", "no window", "no window", /^This pairing code is used up.* Ask the agent for a new one\.$/],
  ["control characters", "bad_request", "a\x1b[2J\n\u202eb", "a\uFFFD[2J\uFFFD\uFFFDb", /bad_request: a\uFFFD/],
  ["invalid UTF-8", "bad_request", Uint8Array.of(97, 255), "a\uFFFD", /bad_request: a/],
  ["a long text", "bad_request", `a${"😀".repeat(5000)}`, `a${"😀".repeat(199)}`, /😀\)\.$/u],
  ["a code that every object has", "constructor", "no", "no", "The pairing failed (constructor: no)."],
]) {
  test(`pair passes on the relay's refusal with ${name}`, async (t) => {
    const { newClient } = await setUp(t);
    refuseDials(code, words);
    const pairing = newClient({ store: memoryStore() }).pair(codeFor("wss://relay.invalid"));
    await assert.rejects(pairing, { code: "pairing_failed", message, refusal: { code, text } });
  });
}

test("a paired client warns once of its suspension, and names no refusal in an outage", async (t) => {
  const { newClient, advance } = await setUp(t);
  const warnings = [];
  const refused = refuseDials("rate_limited", SUSPENDED);
  await newClient({ onError: (error) => warnings.push(error) }).connect();
  await advance(80000);
  assert.ok(refused.length > 5);
  failDials(new Error("self-signed certificate"));
  await advance(80000);
  assert.deepEqual(warnings.map(({ code, refusal }) => [code, refusal]), [["warning", { code: "rate_limited", text: SUSPENDED }], ["warning", undefined]]);
  assert.equal(warnings[0].message, `Connecting failed (rate_limited: ${SUSPENDED}). The client goes on trying.`);
});

test("the web app's pairing screen is told of a suspension", async (t) => {
  const { computer, warnings } = await stage(t);
  refuseDials("rate_limited", SUSPENDED);
  assert.equal(await computer.pair({ code: codeFor("wss://relay.invalid/v1/ws") }, "laptop"), false);
  assert.deepEqual(warnings, [`The pairing failed (rate_limited: ${SUSPENDED}).`]);
});
