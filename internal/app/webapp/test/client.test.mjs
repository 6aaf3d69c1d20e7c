// The npm package's Client in Node, with a test that plays the relay. npm-package.mjs runs it against real ones.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Client, decryptPush } from "../client/index.js";
import { hex, unhex, utf8 } from "../page/bytes.js";
import { session } from "../page/seal.js";
import { NAMESPACE, NOW, PUSH_KEY, answerWith, codeFor, entriesOf, presenceList, pushOf, question, setUp } from "./client-rig.mjs";
import { AGENT, until } from "./fake-agent.mjs";
import { frames, memoryStore, results } from "./fakes.mjs";

const SUBSCRIPTION = { endpoint: "https://push.invalid/1", keys: {} };

test("of two clients on one store, the one whose write loses sends nothing", async (t) => {
  const { connect, sockets, agent } = await setUp(t);
  const older = await connect();
  const newer = await connect();
  answerWith(newer.socket, results.accepted);
  await Promise.all([assert.rejects(older.client.send("lost"), { code: "replaced" }), newer.client.send("won")]);
  await assert.rejects(older.client.send("late"), { code: "replaced" });
  assert.deepEqual([older.client.status, older.socket.open, entriesOf(older.socket)], ["replaced", false, []]);

  const again = await connect(older.client);
  answerWith(again.socket, results.accepted);
  await Promise.all([assert.rejects(newer.client.send("lost"), { code: "replaced" }), older.client.send("won again")]);
  const sent = sockets.flatMap(entriesOf);
  assert.deepEqual(sent.map((entry) => agent.open(entry).kind), ["won", "won again"]);
  assert.notDeepEqual(sent[0].nonce, sent[1].nonce);
});

test("five clients that start at once on one store never share a nonce", async (t) => {
  const { newClient, sockets, admit } = await setUp(t);
  const clients = Array.from({ length: 5 }, () => newClient());
  for (let round = 0; round < 10; round++) {
    await Promise.all(clients.map((client) => client.connect()));
    for (const socket of sockets.slice(-5)) answerWith(await admit({}, socket), results.accepted);
    await Promise.allSettled(clients.flatMap((client) => [client.send("a"), client.send("b")]));
    await Promise.all(clients.map((client) => client.close()));
  }
  const nonces = sockets.flatMap(entriesOf).map(({ nonce }) => hex(nonce));
  assert.deepEqual([nonces.length, new Set(nonces).size], [20, 20]);
});

for (const [name, skew] of [["is behind the stored counter", 3600000], ["shows the same millisecond", -3600000]]) {
  test(`a restored store repeats neither a nonce nor a stream if the clock ${name}`, async (t) => {
    const { connect, store } = await setUp(t);
    const sendOnce = async () => {
      const { client, socket } = await connect();
      answerWith(socket, results.accepted);
      await client.send("answer");
      await client.close();
      return socket.sent.find(({ envelope }) => envelope).envelope;
    };
    Date.now.mock.mockImplementation(() => NOW + skew);
    await sendOnce();
    Date.now.mock.mockImplementation(() => NOW);
    const copy = await store.get();
    const original = await sendOnce();
    await store.compareAndSet(await store.get(), copy);
    const restored = await sendOnce();
    assert.notDeepEqual(restored.entries[0].nonce, original.entries[0].nonce);
    assert.notDeepEqual(restored.stream, original.stream);
  });
}

test("a client that was replaced while offline does not dial again", async (t) => {
  const { connect, sockets, advance } = await setUp(t);
  const older = await connect();
  older.socket.close(1006);
  await connect();
  await advance(60000);
  assert.deepEqual([older.client.status, sockets.length], ["replaced", 2]);
});

const BROKEN_WRITES = { rejects: () => Promise.reject(new Error("the disk is full")), "returns no boolean": async () => ({ changes: 0 }) };
for (const [name, write] of Object.entries(BROKEN_WRITES)) {
  test(`nothing is sent if the store's write ${name}`, async (t) => {
    const { connect, store } = await setUp(t);
    const { client, socket } = await connect();
    store.compareAndSet = write;
    await assert.rejects(client.send("answer"), { code: "storage" });
    assert.deepEqual([client.status, entriesOf(socket)], ["closed", []]);
  });

  test(`nothing is acknowledged or delivered if the store's write ${name}`, async (t) => {
    const { connect, store, deliver, errors, received } = await setUp(t);
    const { socket } = await connect();
    store.compareAndSet = write;
    deliver(socket, 1, "one");
    await until(() => !socket.open);
    assert.deepEqual([errors, received, socket.sent.filter(({ ack }) => ack)], [["storage"], [], []]);
  });
}

test("a store with other content is refused and left alone", async (t) => {
  const { newClient } = await setUp(t);
  for (const content of ['{"seed": secret', '{"format":2,"state":{}}', null]) {
    const store = memoryStore(content);
    await assert.rejects(newClient({ store }).connect(), ({ code, message }) => code === "storage" && !message.includes("secret"));
    assert.equal(await store.get(), content);
  }
});

test("send reports the relay's result, and the next client sends what had none", async (t) => {
  const { connect, agent, errors } = await setUp(t);
  const { client, socket } = await connect();
  answerWith(socket, results.accepted);
  const id = await client.send("answer", { text: "yes" });
  assert.deepEqual(agent.open(entriesOf(socket)[0]), { v: 1, kind: "answer", id, ts: NOW, text: "yes" });
  answerWith(socket, results.refused("queue_full", "full"));
  await assert.rejects(client.send("answer"), { code: "refused", message: /queue_full/ });
  socket.onsent = () => client.close();
  await assert.rejects(client.send("answer"), { code: "unconfirmed" });

  const next = await connect();
  assert.deepEqual(entriesOf(next.socket), entriesOf(socket).slice(2));
  next.socket.post(frames.results(1, results.refused("queue_full", "full")));
  await until(() => errors.includes("refused"));
});

test("sendLive saves only its counter, reports what became of it, and is never sent again", async (t) => {
  const { connect, store, agent, advance, admit, sockets } = await setUp(t);
  const { client, socket } = await connect();
  const writes = t.mock.method(store, "compareAndSet");
  answerWith(socket, results.accepted);
  const id = await client.sendLive("secret", { text: "hunter2" });
  const [entry] = entriesOf(socket);
  assert.deepEqual([entry.live, agent.open(entry).id, writes.mock.callCount()], [true, id, 1]);
  const stored = await store.get();
  const counter = String(Buffer.from(entry.nonce).readBigUInt64BE(4));
  assert.deepEqual([counter, "hunter2", hex(entry.ciphertext)].map((part) => stored.includes(part)), [true, false, false]);

  for (const [result, code] of [[results.offline, "offline"], [results.refused("not_found", ""), "refused"], [results.rateLimited(0), "unconfirmed"]]) {
    answerWith(socket, result);
    await assert.rejects(client.sendLive("answered"), { code });
    await advance(1000);
  }
  assert.equal(client.isComputerOnline, false);
  socket.onsent = () => advance(5000);
  await assert.rejects(client.sendLive("unanswered"), { code: "unconfirmed" });

  socket.onsent = () => socket.close(1006);
  const inFlight = assert.rejects(client.sendLive("in flight"), { code: "unconfirmed" });
  void client.send("stored");
  await Promise.all([inFlight, assert.rejects(client.sendLive("behind it"), { code: "offline" })]);
  await assert.rejects(client.sendLive("disconnected"), { code: "offline" });
  await client.connect();
  answerWith(sockets.at(-1), results.accepted);
  const next = await admit();
  await client.send("last");
  assert.deepEqual(entriesOf(next).map((each) => agent.open(each).kind), ["stored", "last"]);
});

test("a handler can wait for a send, and gets a message again after failing on it", async (t) => {
  const { connect, newClient, deliver, errors, received } = await setUp(t);
  const client = newClient({
    async onMessage({ text }) {
      if (text === "two") throw new Error("a bug");
      await client.send("answer");
    },
  });
  const { socket } = await connect(client);
  answerWith(socket, results.accepted);
  ["one", "two", "three"].forEach((text, i) => deliver(socket, i + 1, text));
  await until(() => client.status === "closed");
  assert.deepEqual([errors, entriesOf(socket).length], [["handler_failed"], 1]);

  const next = await connect();
  ["one", "two", "three", "four"].forEach((text, i) => deliver(next.socket, i + 1, text));
  await until(() => received.includes("four"));
  assert.deepEqual(received, ["two", "three", "four"]);
});

test("a handler that unpairs leaves the store empty", async (t) => {
  const { connect, newClient, deliver, store, agent, advance } = await setUp(t);
  let isTold;
  const client = newClient({ onMessage: async () => (isTold = await client.unpair()) });
  const { socket } = await connect(client);
  answerWith(socket, results.accepted);
  deliver(socket, 1, "leave");
  await until(() => isTold);
  await advance(0);
  assert.deepEqual([client.status, await store.get(), entriesOf(socket).map((entry) => agent.open(entry).kind)], ["unpaired", undefined, ["logout"]]);
});

test("unpair without a network says that the computer was not told", async (t) => {
  const { newClient, store, sockets, advance } = await setUp(t);
  const unpairing = newClient().unpair();
  await until(() => sockets.length === 1);
  await advance(10000);
  assert.deepEqual([await unpairing, await store.get()], [false, undefined]);
});

test("presence follows the relay, and a silent connection is replaced", async (t) => {
  const { connect, newClient, advance, sockets } = await setUp(t);
  const seen = [];
  const client = newClient({ onChange: () => seen.push(`${client.status} ${client.isComputerOnline}`) });
  const { socket } = await connect(client);
  socket.post({ 16: { 1: AGENT, 2: 2 } });
  await advance(299000);
  assert.equal(socket.sent.filter(({ probe }) => probe).length, 1);
  await advance(120000);
  assert.deepEqual(seen, ["connecting false", "connected true", "connected false", "connecting false"]);
  assert.ok(sockets.length > 1);
});

test("setPushSubscription reports the relay's answer", async (t) => {
  const { connect, admit, sockets, errors, advance } = await setUp(t);
  const { client } = await connect();
  assert.deepEqual(new Uint8Array(client.pushKey), PUSH_KEY);
  const subscribe = async (subscription, authOk) => {
    const before = sockets.length;
    const handshake = until(() => sockets.length > before).then(() => admit(authOk));
    await Promise.all([client.setPushSubscription(subscription), handshake]);
  };
  await assert.rejects(subscribe({ endpoint: "https://other.invalid" }, { 1002: utf8("not allowed") }), { code: "push_refused", message: /not allowed/ });
  await subscribe(SUBSCRIPTION);
  await client.setPushSubscription(SUBSCRIPTION);
  assert.deepEqual([sockets.length, errors], [3, []]);

  sockets.at(-1).close(1006);
  await advance(2000);
  await admit({ 1003: 1 });
  await until(() => errors.includes("push_gone"));
});

test("a native token needs no Web Push at the relay, and setting it again keeps the connection", async (t) => {
  const { connect, sockets, errors } = await setUp(t);
  const { client } = await connect();
  const isSet = client.setPushToken("apns", "00ff");
  await until(() => sockets.length === 2);
  sockets[1].post(frames.authOk(true));
  sockets[1].post(presenceList());
  await isSet;
  await client.setPushToken("apns", "00ff");
  assert.deepEqual([sockets.length, errors], [2, []]);
});

test("decryptPush reads a new message, and leaves it for the client", async (t) => {
  const { connect, store, agent, deliver, received } = await setUp(t);
  const payload = question("one");
  const push = pushOf(agent.seal(1, payload));
  const { socket } = await connect();
  assert.deepEqual(await decryptPush(store, push), payload);
  assert.deepEqual(await decryptPush(store, { notification: { data: push } }), payload);
  assert.equal(await decryptPush(store, { ns: NAMESPACE, wake: true }), undefined);
  assert.equal(await decryptPush(store, { ns: NAMESPACE, wake: true, id: "1", expiring: true }), undefined);
  assert.equal(await decryptPush(store, { ns: NAMESPACE, wake: true, id: "1", closed_until: 1.8e12 }), undefined);
  assert.equal(await decryptPush(store, { ...push, ns: hex(AGENT) }), undefined);
  assert.equal(await decryptPush(memoryStore(), push), undefined);
  await assert.rejects(decryptPush(store, { ...push, c: `AAAA${push.c}` }), /forged/);
  await assert.rejects(decryptPush(store, JSON.stringify(push)), TypeError);
  deliver(socket, 1, "one");
  await until(() => received.length === 1);
  assert.equal(await decryptPush(store, push), undefined);
});

test("bad input is refused before anything is dialled", async (t) => {
  const { newClient, sockets } = await setUp(t);
  assert.throws(() => new Client(), /option store/);
  assert.throws(() => newClient({ onMessage: undefined }), /option onMessage/);
  await assert.rejects(newClient().pair(codeFor("wss://relay.invalid")), { code: "pairing_failed", message: /unpair first/ });
  const client = newClient({ store: memoryStore() });
  assert.equal(await client.connect(), false);
  for (const code of [undefined, "", "{}", codeFor(undefined), codeFor("ws://relay.invalid")]) await assert.rejects(client.pair(code), { code: "pairing_failed" });
  for (const args of [[""], [{}], ["a", "text"], ["a", []], ["a", null], ["a", { id: 1 }]]) await assert.rejects(client.send(...args), TypeError);
  for (const subscription of [null, { endpoint: "x".repeat(4096) }]) await assert.rejects(client.setPushSubscription(subscription), TypeError);
  for (const args of [["ios", "00"], ["apns", "<00 ff>"], ["apns", 12], ["fcm", ""], ["fcm", "{}"], ["fcm", "x".repeat(4097)]]) {
    await assert.rejects(client.setPushToken(...args), TypeError);
  }
  await assert.rejects(client.send("a"), { code: "closed" });
  assert.deepEqual([client.status, sockets], ["unpaired", []]);
});

test("the manual's test vector has the digits that the phone computes", async () => {
  const manual = readFileSync(new URL("../../../../docs/spec/protocols.md", import.meta.url), "utf8");
  const known = Object.fromEntries([...manual.matchAll(/^(\w+) += (.+)$/gm)].map(([, name, value]) => [name, value]));
  const seed = Uint8Array.from({ length: 32 }, (_, i) => 32 + i); // SEED_CLIENT of the protocol's vectors
  const phone = await session(seed, unhex(known.agent_ed25519_pub), unhex(known.agent_x25519_pub));
  assert.deepEqual(
    [hex(phone.namespace), hex(phone.key), hex(phone.exchange), phone.digits],
    [known.namespace_id, known.client_ed25519_pub, known.client_x25519_pub, known.digits],
  );
});
