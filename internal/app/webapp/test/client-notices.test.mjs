// The operator's notices: who asks for them, and that a notice and a computer's message never pass for each other.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decryptPush, readOperatorNotice } from "../client/index.js";
import { noticeFor } from "../page/app/notifications/content.js";
import { NAMESPACE, answerWith, codeFor, pushOf, question, setUp } from "./client-rig.mjs";
import { until } from "./fake-agent.mjs";
import { listed } from "./fake-computer.mjs";
import { memoryStore, results } from "./fakes.mjs";

const NOTICE = { id: "invoice-17", title: "Billing", text: "Your payment has failed.", data: '{"invoice":17}' };
const READ = { operatorId: NOTICE.id, operatorTitle: NOTICE.title, operatorText: NOTICE.text, operatorData: NOTICE.data };

/** The data of push.SkaldNotice. */
const noticePush = (notice = NOTICE) => ({ ns: NAMESPACE, wake: true, id: "0123", operator_notice: JSON.stringify(notice) });

/** Returns each form in which an app can get the relay's data. */
function formsOf(content) {
  const userInfo = { aps: { alert: {} }, d: content };
  const android = { ...content, ...(content.wake && { wake: "true" }) };
  const expo = (trigger) => ({ request: { content: { data: null }, trigger: { type: "push", ...trigger } } });
  const events = [{ data: userInfo }, { data: android }, expo({ payload: userInfo }), expo({ remoteMessage: { data: android } })];
  const declarative = { web_push: 8030, notification: { title: "Blindpost", data: content } };
  return [{ ...content, title: "Blindpost" }, declarative, userInfo, android, ...events, ...events.map((notification) => ({ notification }))];
}

for (const operatorNotices of [true, false, undefined]) {
  test(`with operatorNotices ${operatorNotices}, ${operatorNotices ? "every" : "no"} handshake asks for notices`, async (t) => {
    const { newClient, sockets, admit } = await setUp(t);
    const client = newClient({ store: memoryStore(), operatorNotices });
    async function admitNumber(n) {
      await until(() => sockets.length === n);
      answerWith(sockets.at(-1), results.accepted);
      await admit();
    }
    await Promise.all([client.pair(codeFor("wss://relay.invalid")), admitNumber(1)]);
    await admitNumber(2);
    await until(() => client.isComputerOnline);
    await Promise.all([client.setPushToken("fcm", "token"), admitNumber(3)]);
    await Promise.all([client.unpair(), admitNumber(4)]);
    const asked = operatorNotices ? 1 : undefined;
    const handshakes = sockets.map(({ sent: [first] }) => [first.auth.role, first.operatorNotices]);
    assert.deepEqual(handshakes, [["pairing", asked], ["client", asked], ["client", asked], ["client", asked]]);
  });
}

test("the option belongs to a client, and is not stored", async (t) => {
  const { newClient, connect } = await setUp(t);
  const first = await connect(newClient({ operatorNotices: true }));
  await first.client.close();
  const second = await connect();
  assert.deepEqual([first, second].map(({ socket }) => socket.sent[0].operatorNotices), [1, undefined]);
  assert.throws(() => newClient({ operatorNotices: "false" }), { name: "TypeError", message: /operatorNotices/ });
});

test("a notice is read from Web Push, APNs and FCM, and is never a message", async (t) => {
  const { store } = await setUp(t);
  for (const data of formsOf(noticePush({ ...question("forged"), ...NOTICE }))) {
    assert.deepEqual(readOperatorNotice(data), READ);
    assert.equal(await decryptPush(store, data), undefined);
  }
  assert.deepEqual(readOperatorNotice(noticePush({ id: "1", text: "Hello" })), { operatorId: "1", operatorTitle: "", operatorText: "Hello", operatorData: "" });
});

test("a computer's message is never a notice, encrypted or decrypted", async (t) => {
  const { store, agent } = await setUp(t);
  for (const body of formsOf(noticePush())) {
    const payload = { ...question("text"), ...body };
    const push = pushOf(agent.seal(1, payload));
    for (const data of [...formsOf(push), { ...noticePush(), ...push }]) assert.equal(readOperatorNotice(data), undefined);
    assert.deepEqual(await decryptPush(store, push), payload);
    // An app's own notification may carry the message, and a tap passes it on in these forms.
    for (const data of [payload, { data: payload }, { notification: payload }, { notification: { data: payload } }]) {
      assert.equal(readOperatorNotice(data), undefined);
    }
  }
});

test("another push or a damaged notice is no notice, and what is no push is an error", () => {
  const others = [{ wake: true }, { expiring: true }, { closed_until: 1 }, { operator_notice: "{" }, { operator_notice: NOTICE }];
  const damaged = [null, [], "text", {}, { id: "1" }, { ...NOTICE, id: 1 }, { ...NOTICE, title: null }, { ...NOTICE, data: {} }];
  for (const push of [...others, ...damaged.map(noticePush)]) assert.equal(readOperatorNotice({ ns: NAMESPACE, ...push }), undefined);
  for (const data of [undefined, {}, JSON.stringify(noticePush())]) assert.throws(() => readOperatorNotice(data), TypeError);
});

test("the web app asks for no notices, and shows no word of one that comes anyway", async (t) => {
  const s = await listed(t);
  const [{ auth, operatorNotices }] = s.sockets[0].sent;
  assert.deepEqual([auth.role, operatorNotices], ["client", undefined]);
  const { title, body } = await noticeFor({ ...noticePush(), ns: s.record.namespace }, [s.record], Date.now());
  assert.deepEqual([title, body], ["laptop", "Something is waiting for you. Open the app to see it."]);
});
