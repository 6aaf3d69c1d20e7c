// The npm package's Client drops a message that the relay has stored twice, with two counters and one id.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decryptPush } from "../client/index.js";
import { acknowledged, pushOf, question, setUp } from "./client-rig.mjs";
import { AGENT, until } from "./fake-agent.mjs";
import { frames } from "./fakes.mjs";

/** Adds `arrive`, which delivers stored messages and a last one that is new. It returns the texts that onMessage got before that one. */
async function receiving(t, record) {
  const s = await setUp(t, record);
  let counter = 0;
  const seal = (payload) => s.agent.seal(++counter, payload);
  async function arrive(socket, ...payloads) {
    const after = acknowledged(socket);
    const all = [...payloads, question("last")];
    all.forEach((payload, i) => socket.post({ ...frames.message(AGENT, seal(payload)), ...frames.delivery(after + i + 1, after + i) }));
    await until(() => s.received.includes("last"));
    await s.advance(1000);
    await until(() => acknowledged(socket) === after + all.length);
    return s.received.splice(0).slice(0, -1);
  }
  return { ...s, seal, arrive };
}

test("a copy is acknowledged and dropped, also by a client that starts later", async (t) => {
  const { connect, arrive, errors } = await receiving(t);
  const original = question("once");
  const first = await connect();
  assert.deepEqual(await arrive(first.socket, original, question("between"), original), ["once", "between"]);
  await first.client.close();
  const second = await connect();
  assert.deepEqual([await arrive(second.socket, original), errors], [[], []]);
});

test("a store without ids delivers what it has, and begins to remember", async (t) => {
  const { connect, arrive } = await receiving(t, { unread: [{ key: "a", payload: question("earlier") }] });
  const original = question("once");
  assert.deepEqual(await arrive((await connect()).socket, original, original), ["earlier", "once"]);
});

test("the store keeps the last 512 ids, and none of a live message", async (t) => {
  const recentIds = Array.from({ length: 512 }, () => crypto.randomUUID());
  const { connect, arrive, seal, store } = await receiving(t, { recentIds });
  const { socket } = await connect();
  socket.post({ ...frames.message(AGENT, seal(question("live"))), ...frames.delivery(0, 0) });
  assert.deepEqual(await arrive(socket, { ...question("the oldest"), id: recentIds[0] }), ["live"]);
  assert.deepEqual(JSON.parse(await store.get()).state.recentIds.slice(0, -1), recentIds.slice(1));
});

test("messages without a usable id are no copies of each other", async (t) => {
  const { connect, arrive } = await receiving(t);
  const payloads = [undefined, null, "", 0, "x".repeat(65)].flatMap((id) => Array(2).fill({ ...question("text"), id }));
  assert.equal((await arrive((await connect()).socket, ...payloads)).length, payloads.length);
});

test("the push of a copy has content only while the original is unread", async (t) => {
  const [handled, unread] = [question("handled"), question("unread")];
  const { store, seal } = await receiving(t, { recentIds: [handled.id, unread.id], unread: [{ key: "a", payload: unread }] });
  assert.equal(await decryptPush(store, pushOf(seal(handled))), undefined);
  assert.deepEqual(await decryptPush(store, pushOf(seal(unread))), unread);
});
