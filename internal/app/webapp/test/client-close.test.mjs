// The relay pushes only what the npm package's Client has not acknowledged when it closes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { decryptPush } from "../client/index.js";
import { acknowledged, pushOf, question, setUp } from "./client-rig.mjs";
import { until } from "./fake-agent.mjs";

/** Closes the client during the store's nth write from now, and resolves when it is closed. */
function closeDuringWrite(client, store, nth) {
  const { compareAndSet } = store;
  let writes = 0;
  return new Promise((resolve) => {
    store.compareAndSet = async (expected, next) => {
      await turn();
      writes++;
      if (writes === nth) resolve(client.close());
      await turn();
      return compareAndSet(expected, next);
    };
  });
}

test("a message that is being saved at close is left for a push, and is handled once after connect", async (t) => {
  const { connect, store, deliver, received, agent } = await setUp(t);
  const { client, socket } = await connect();
  const closed = closeDuringWrite(client, store, 1);
  deliver(socket, 1, "one");
  await closed;
  assert.deepEqual([acknowledged(socket), received], [0, []]);
  const pushed = await decryptPush(store, pushOf(agent.seal(1, question("one"))));
  assert.equal(pushed.text, "one");

  const next = await connect(client);
  deliver(next.socket, 1, "one");
  await until(() => acknowledged(next.socket) === 1);
  assert.deepEqual(received, ["one"]);
});

for (const isSending of [false, true]) {
  for (const nth of [1, 2]) {
    test(`close during write ${nth} of a burst${isSending ? " and a send" : ""} acknowledges exactly what was handled`, async (t) => {
      const { connect, store, deliver, received } = await setUp(t);
      const { client, socket } = await connect();
      const closed = closeDuringWrite(client, store, nth);
      for (const number of [1, 2, 3, 4]) deliver(socket, number, "news");
      const sent = isSending && assert.rejects(client.send("answer"), { code: "unconfirmed" });
      await Promise.all([closed, sent]);
      assert.equal(acknowledged(socket), received.length);
    });
  }
}

test("a message whose handler closes the client is acknowledged", async (t) => {
  const { connect, newClient, deliver } = await setUp(t);
  let closed;
  const client = newClient({ onMessage: () => (closed = client.close()) });
  const { socket } = await connect(client);
  deliver(socket, 1, "one");
  await until(() => closed);
  await closed;
  assert.equal(acknowledged(socket), 1);
});
