// What the npm package's Client keeps in its store across close, connect and unpair, and how much it writes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { answerWith, codeFor, entriesOf, question, setUp } from "./client-rig.mjs";
import { AGENT, agentEnd, until } from "./fake-agent.mjs";
import { frames, memoryStore, results } from "./fakes.mjs";

const TEXT = "x".repeat(20000);

const stateIn = async (store) => JSON.parse(await store.get()).state;
const upTo = (count) => Array.from({ length: count }, (_, i) => i + 1);

/** Connects a client whose handler waits for the test, and delivers the messages "1", "2" and so on. */
async function withWaitingHandler(t, count) {
  const s = await setUp(t);
  const calls = [];
  const onMessage = ({ text }) => new Promise((resolve, reject) => calls.push({ text, resolve, reject }));
  const { client, socket } = await s.connect(s.newClient({ onMessage }));
  answerWith(socket, results.accepted);
  for (const number of upTo(count)) s.deliver(socket, number, String(number));
  await until(() => calls.length > 0);
  const handled = () => s.advance(0).then(() => calls.map(({ text }) => text));
  return { ...s, client, calls, handled };
}

test("a message that is sent just before close arrives after connect", async (t) => {
  const { connect, agent } = await setUp(t);
  const { client } = await connect();
  await Promise.all([
    assert.rejects(client.send("before"), { code: "unconfirmed" }),
    client.close(),
    assert.rejects(client.send("after"), { code: "closed" }),
  ]);
  const { socket } = await connect(client);
  assert.deepEqual(entriesOf(socket).map((entry) => agent.open(entry).kind), ["before"]);
});

for (const [end, next, reported] of [["resolve", "2", []], ["reject", "1", ["warning"]]]) {
  test(`after close and connect, message ${next} follows once the old handler ${end}s`, async (t) => {
    const { client, connect, calls, handled, errors } = await withWaitingHandler(t, 2);
    await client.close();
    await connect(client);
    assert.deepEqual(await handled(), ["1"]);
    calls[0][end]();
    assert.deepEqual([await handled(), client.status, errors], [["1", next], "connected", reported]);
  });

  test(`a handler of an ended pairing neither blocks the next one, nor disturbs it when it ${end}s`, async (t) => {
    const { client, calls, handled, errors, sockets, admit, store } = await withWaitingHandler(t, 2);
    await client.unpair();
    await Promise.all([client.pair(codeFor("wss://relay.invalid")), until(() => sockets.length === 2).then(() => admit())]);
    const socket = await admit();
    const agent = await agentEnd(await stateIn(store));
    socket.post({ ...frames.message(AGENT, agent.seal(1, question("new"))), ...frames.delivery(1, 0) });
    await until(() => calls.length === 2);
    calls[0][end]();
    assert.deepEqual([await handled(), client.status, errors], [["1", "new"], "connected", []]);
  });
}

test("a late success counts even if another client has used the store meanwhile", async (t) => {
  const { client, connect, newClient, calls, handled, store } = await withWaitingHandler(t, 1);
  await client.close();
  await connect(newClient({ onMessage: () => new Promise(() => {}) }));
  calls[0].resolve();
  await handled();
  await connect(client);
  assert.deepEqual([await handled(), (await stateIn(store)).unread], [["1"], []]);
});

test("the handled part of a backlog leaves the store when a handler waits, and on close", async (t) => {
  const { client, calls, handled, store, advance } = await withWaitingHandler(t, 20);
  calls[0].resolve();
  await advance(1000);
  assert.equal((await stateIn(store)).unread.length, 19);
  calls[1].resolve();
  await handled();
  await client.close();
  assert.equal((await stateIn(store)).unread.length, 18);
});

test("unpair empties a damaged store, and says that the computer was not told", async (t) => {
  const { newClient, store: whole } = await setUp(t);
  const state = await stateIn(whole);
  const damages = [{ seed: "0" }, { sent: "x" }, { stream: 1 }, { relay: "" }, { unread: null }, { log: 0 }, { held: [{}] }, { recentIds: 0 }];
  const contents = damages.map((damage) => JSON.stringify({ format: 1, state: { ...state, ...damage } }));
  for (const content of ["", "null", '{"format":1,"sta', '{"format":1,"state":{}}', ...contents]) {
    const store = memoryStore(content);
    const client = newClient({ store });
    await assert.rejects(client.connect(), { code: "storage" });
    assert.deepEqual([await client.unpair(), client.status, await store.get()], [false, "unpaired", undefined]);
  }
});

test("unpair stops a running client whose store was damaged", async (t) => {
  const { connect, store } = await setUp(t);
  const { client, socket } = await connect();
  await store.compareAndSet(await store.get(), "damaged");
  assert.deepEqual([await client.unpair(), client.status, socket.open, await store.get()], [false, "unpaired", false, undefined]);
});

test("unpair erases nothing if get fails", async (t) => {
  const { newClient, store } = await setUp(t);
  const before = await store.get();
  const locked = { ...store, get: () => Promise.reject(new Error("the keychain is locked")) };
  await assert.rejects(newClient({ store: locked }).unpair(), { code: "storage", message: /locked/ });
  assert.equal(await store.get(), before);
});

test("a burst is saved before it leaves, and only its oversize and 201st messages are refused", async (t) => {
  const { connect, store } = await setUp(t);
  const { client, socket } = await connect();
  let saved;
  socket.onsent = () => (saved ??= stateIn(store));
  const calls = [client.send("large", { text: TEXT + TEXT }), ...upTo(201).map(() => client.send("small"))];
  const codes = Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  await client.close();
  assert.deepEqual(await codes, ["refused", ...Array(200).fill("unconfirmed"), "refused"]);
  assert.equal((await saved).held.length, 200);
});

test("a refusal within a burst is saved before the next message leaves", async (t) => {
  const { connect, store } = await setUp(t);
  const { client, socket } = await connect();
  for (let i = 0; i < 10; i++) client.send("answer", { text: TEXT }).catch(() => {});
  await until(() => entriesOf(socket).length === 1);
  const saved = new Promise((resolve) => (socket.onsent = () => resolve(stateIn(store))));
  socket.post(frames.results(1, results.refused("queue_full", "full")));
  assert.equal((await saved).held.length, 9);
});

const BURSTS = {
  async sending({ client, socket }, count) {
    answerWith(socket, results.accepted);
    await Promise.all(upTo(count).map(() => client.send("answer", { text: TEXT })));
  },
  async receiving({ socket, deliver, received }, count) {
    for (const number of upTo(count)) deliver(socket, number, TEXT);
    await until(() => received.length === count);
  },
};
for (const [name, burst] of Object.entries(BURSTS)) {
  test(`${name} ten times the messages writes at most twenty times the bytes`, async (t) => {
    const bytes = { 20: 0, 200: 0 };
    for (const count of [20, 200]) {
      await t.test(`${count} messages`, async (t) => {
        const s = await setUp(t);
        const compareAndSet = (expected, next) => {
          bytes[count] += next.length;
          return s.store.compareAndSet(expected, next);
        };
        const connection = await s.connect(s.newClient({ store: { ...s.store, compareAndSet } }));
        await burst({ ...s, ...connection }, count);
        await s.advance(0);
        const { held = [], unread } = await stateIn(s.store);
        assert.deepEqual([held, unread], [[], []]);
      });
    }
    t.diagnostic(JSON.stringify(bytes));
    assert.ok(bytes[200] <= 20 * bytes[20], JSON.stringify(bytes));
  });
}
