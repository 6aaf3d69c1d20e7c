// A program for the API of v0.7.0. It fills a store with one package, and goes on with another.
// compat_npm_test.go plays the computer.

import "fake-indexeddb/auto";
import assert from "node:assert/strict";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import Socket from "ws";

const [firstPackage, secondPackage, code, subscriptionJSON] = process.argv.slice(2);
const subscription = JSON.parse(subscriptionJSON);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const written = [];
let isNetworkDown = false;

class ObservedSocket extends Socket {
  send(data) {
    written.push(new TextDecoder().decode(data));
    if (!isNetworkDown) super.send(data);
  }
}

async function until(holds) {
  for (const end = Date.now() + 60000; !(await holds()); await sleep(10)) assert.ok(Date.now() < end, `never: ${holds}`);
}

/** Leaves a pairing with a subscription, two unread messages and an unsent one. */
async function fillStore({ Client, ClientError, indexedDBStore }) {
  const store = indexedDBStore("app");
  let isHandling = false;
  async function onMessage({ text }) {
    if (text === "read") return;
    isHandling = true;
    await new Promise(() => {});
  }
  const client = new Client({ store, name: "phone", WebSocket: ObservedSocket, onMessage });
  assert.equal(await client.connect(), false);
  assert.equal(client.status, "unpaired");
  await assert.rejects(client.send("early"), (error) => error instanceof ClientError && error.code === "closed");
  const digits = await client.pair(code);
  await until(() => client.isComputerOnline);
  assert.equal(client.pushKey.byteLength, 65);
  await client.setPushSubscription(subscription);
  assert.equal(typeof await client.send("first", { text: "hello" }), "string");
  console.log("Ready.");
  await until(async () => isHandling && (await store.get()).includes("unread 2"));

  isNetworkDown = true;
  const unsent = assert.rejects(client.send("unsent", { text: "x".repeat(5000) }), { code: "unconfirmed" });
  await until(() => written.some((frame) => frame.length > 2500));
  await client.close();
  await unsent;
  isNetworkDown = false;
  written.length = 0;
  return digits;
}

async function useStore({ Client, decryptPush, indexedDBStore }, digits, push) {
  const saved = indexedDBStore("app");
  // A program's own store has only these two methods.
  const store = { get: () => saved.get(), compareAndSet: (expected, next) => saved.compareAndSet(expected, next) };
  assert.ok(await store.get(), "the pairing is gone");
  assert.equal((await decryptPush(store, push)).text, "pushed");
  const received = [];
  const statuses = new Set();
  const errors = [];
  const client = new Client({
    store,
    WebSocket: ObservedSocket,
    onMessage: ({ text }) => received.push(text),
    onChange: () => statuses.add(client.status),
    onError: (error) => errors.push(error),
  });
  assert.equal(await client.connect(), true);
  await client.send("last");
  await until(() => received.includes("waiting"));
  assert.deepEqual(received, ["unread 1", "unread 2", "waiting"], "the unread messages differ");
  assert.equal(client.digits, digits);
  assert.ok(written.some((frame) => frame.includes(subscription.endpoint)), "the subscription is gone");
  await until(() => statuses.has("connected"));
  assert.equal(await client.unpair(), true);
  assert.deepEqual([client.status, await store.get(), errors], ["unpaired", undefined, []]);
}

const digits = await fillStore(await import(firstPackage));
console.log("Closed.");
const push = JSON.parse((await input.next()).value);
await useStore(await import(secondPackage), digits, push);
