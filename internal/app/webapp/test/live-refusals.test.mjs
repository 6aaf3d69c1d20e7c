// A phone that goes on sending live messages after its daily quota is used up. On AWS the relay shuts out a sender that it
// refuses more often than every 8 s.

import assert from "node:assert/strict";
import { test } from "node:test";
import { answerWith, entriesOf, setUp } from "./client-rig.mjs";
import { listed } from "./fake-computer.mjs";
import { frames, results } from "./fakes.mjs";

const USED_UP = "the quota messages-per-day is used up";
const spent = results.refused("rate_limited", USED_UP);

async function refusedClient(t, result) {
  const s = await setUp(t);
  t.mock.method(performance, "now", s.elapsed);
  const { client, socket } = await s.connect();
  t.after(() => client.close());
  answerWith(socket, result);
  return { ...s, client, socket };
}

test("a view that ignores refusals reaches the relay every 10 s, and each call is told the cause", async (t) => {
  const { client, socket, advance } = await refusedClient(t, spent);
  for (let second = 0; second < 30; second++) {
    await assert.rejects(client.sendLive("reading"), { code: "refused", message: new RegExp(USED_UP) });
    await advance(1000);
  }
  assert.equal(entriesOf(socket).length, 3);

  answerWith(socket, results.accepted);
  await client.sendLive("reading");
});

test("a stored message passes while live ones are refused", async (t) => {
  const { client, socket } = await refusedClient(t, spent);
  await assert.rejects(client.sendLive("reading"), { code: "refused" });
  answerWith(socket, results.accepted);
  await Promise.all([assert.rejects(client.sendLive("reading"), { code: "refused" }), client.send("alert")]);
  assert.deepEqual(entriesOf(socket).map(({ live }) => live), [true, false]);
});

for (const [refused, method, result] of [
  ["a stored message by the quota", "send", spent],
  ["a live message for another reason", "sendLive", results.refused("bad_request", "no")],
]) {
  test(`the refusal of ${refused} holds back no live message`, async (t) => {
    const { client, socket } = await refusedClient(t, result);
    await assert.rejects(client[method]("first"), { code: "refused" });
    answerWith(socket, results.accepted);
    await client.sendLive("reading");
  });
}

test("the app sends a refused live message at most every 10 s", async (t) => {
  const s = await listed(t);
  const [socket] = s.sockets;
  const refusedAt = [];
  socket.onsent = ({ envelope }) => {
    if (!envelope) return;
    refusedAt.push(s.elapsed());
    queueMicrotask(() => socket.post(frames.results(envelope.number, ...envelope.entries.map(() => spent))));
  };
  for (let i = 0; i < 10; i++) {
    await s.send("notification", { id: `note-${i}`, note_id: `note-${i}`, title: "Reading", receipt: true });
    await s.pass(3);
  }
  assert.deepEqual(refusedAt.map((at) => at - refusedAt[0]), [0, 12000, 24000]);
});
