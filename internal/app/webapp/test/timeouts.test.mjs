// The app against a browser whose promises never settle.

import assert from "node:assert/strict";
import { test } from "node:test";
import { copiedLink, copyLink } from "../page/app/platform/clipboard.js";
import { withPasskey } from "../page/app/platform/passkeys.js";
import { Push } from "../page/app/platform/push.js";
import { Store } from "../page/app/platform/store.js";
import { fakeClock, replaceGlobals } from "./fakes.mjs";

const never = () => new Promise(() => {});

function browserWithPush(t) {
  const subscription = { options: {}, toJSON: () => ({ endpoint: "https://push.example/1" }) };
  const pushManager = { getSubscription: async () => null, subscribe: async () => subscription };
  const serviceWorker = { register: async () => ({ active: {}, pushManager }) };
  const Notification = { permission: "granted" };
  replaceGlobals(t, { navigator: { userAgent: "", serviceWorker }, PushManager: {}, Notification });
  return { pushManager, serviceWorker, Notification };
}

for (const [owner, method] of [["serviceWorker", "register"], ["pushManager", "getSubscription"], ["pushManager", "subscribe"]]) {
  test(`after a ${method} that never settles, the app offers to try again, and that works`, async (t) => {
    const clock = fakeClock(t);
    t.mock.method(browserWithPush(t)[owner], method, never, { times: 1 });
    const push = new Push(() => {});
    void push.relayHas(Uint8Array.of(1), "", "");
    await clock.advance(30000);
    assert.equal(push.status([""]).remedy, "renew");
    await push.sync(true);
    assert.equal(push.status([push.token]).state, "on");
  });
}

test("notifications are not on while the subscription is for the relay's earlier key", async (t) => {
  fakeClock(t);
  browserWithPush(t);
  const push = new Push(() => {});
  await push.relayHas(Uint8Array.of(1), "", "");
  const renewed = push.relayHas(Uint8Array.of(2), "", "");
  assert.equal(push.status([push.token]).state, "waiting");
  await renewed;
  assert.equal(push.status([push.token]).state, "on");
});

test("notifications are not on while a subscription that has ended is being replaced", async (t) => {
  const clock = fakeClock(t);
  const { pushManager } = browserWithPush(t);
  const push = new Push(() => {});
  await push.relayHas(Uint8Array.of(1), "", "");
  const registered = [push.token];
  pushManager.subscribe = never;
  void push.sync();
  await clock.advance(1000);
  assert.equal(push.status(registered).state, "waiting");
});

test("a permission that is granted without an answer leads to a subscription", async (t) => {
  const clock = fakeClock(t);
  const { Notification } = browserWithPush(t);
  Object.assign(Notification, { permission: "default", requestPermission: never });
  const push = new Push(() => {});
  await push.relayHas(Uint8Array.of(1), "", "");
  void push.allow();
  Notification.permission = "granted";
  await clock.advance(30000);
  assert.equal(push.status([push.token]).state, "on");
});

test("the status shows a block only after the app has forgotten its subscription", async (t) => {
  const clock = fakeClock(t);
  const { Notification } = browserWithPush(t);
  const push = new Push(() => {});
  await push.relayHas(Uint8Array.of(1), "", "");
  const registered = [push.token];
  const seen = () => ({ isBlocked: push.status(registered).words.includes("blocked"), isForgotten: push.token === "" });
  Notification.permission = "denied";
  assert.deepEqual(seen(), { isBlocked: false, isForgotten: false });
  push.pollPermission();
  await clock.advance(0);
  assert.deepEqual(seen(), { isBlocked: true, isForgotten: true });
});

test("a clipboard that never answers counts as refusing", async (t) => {
  const clock = fakeClock(t);
  replaceGlobals(t, { navigator: { clipboard: { writeText: never, readText: never } } });
  const copied = copyLink("link");
  const refused = assert.rejects(copiedLink(), /Paste the link into the field/);
  await clock.advance(20000);
  assert.equal(await copied, false);
  await refused;
});

test("a transaction that never ends is aborted, and tried once more on a new connection", async (t) => {
  const clock = fakeClock(t);
  let aborted = 0;
  let works = true;
  const database = (isStuck) => ({
    transaction() {
      const transaction = { objectStore: () => ({ getAll: () => ({ result: ["a record"] }) }), abort: () => aborted++ };
      if (!isStuck) queueMicrotask(() => transaction.oncomplete());
      return transaction;
    },
  });
  const open = () => {
    const request = { result: database(!works) };
    queueMicrotask(() => request.onsuccess());
    return request;
  };
  replaceGlobals(t, { indexedDB: { open } });
  const all = new Store(database(true)).all();
  await clock.advance(15000);
  assert.deepEqual([await all, aborted], [["a record"], 1]);
  works = false;
  const failed = assert.rejects(new Store(database(true)).all(), { name: "TimeoutError" });
  await clock.advance(30000);
  await failed;
  assert.equal(aborted, 3);
});

test("a passkey that fails says what to do", async (t) => {
  const denied = () => assert.fail("Permission denied to access object");
  const credentials = {};
  replaceGlobals(t, { navigator: { credentials }, location: { hostname: "relay.example" } });
  const enrol = () => withPasskey({ name: "laptop" }, { id: "1", card: { type: "passkey" } }, { yes: true }, new AbortController().signal);
  for (const response of [{}, { getPublicKey: () => null }, { getPublicKey: denied }, { getPublicKey: () => new ArrayBuffer(1) }]) {
    credentials.create = async () => ({ rawId: new ArrayBuffer(1), response: { clientDataJSON: new ArrayBuffer(1), ...response } });
    await assert.rejects(enrol(), /Nothing was sent.*save the passkey on the phone itself/);
  }
  credentials.create = () => Promise.reject(new DOMException("A request is already pending.", "OperationError"));
  await assert.rejects(enrol(), /close it completely and open it again/);
});
