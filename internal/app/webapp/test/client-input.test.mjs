// What the npm package takes as a pairing code and as a body.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { answerWith, codeFor, entriesOf, setUp } from "./client-rig.mjs";
import { until } from "./fake-agent.mjs";
import { memoryStore, replaceGlobals, results } from "./fakes.mjs";

const RELAY = "wss://relay.invalid/prod";
const linkFor = (code) => `https://app.invalid/app/#pair=${Buffer.from(code).toString("base64url")}&name=Ana%27s%20laptop`;

test("bytes that JSON would drop are refused at any depth, and nothing is sent", async (t) => {
  const { connect } = await setUp(t);
  const { client, socket } = await connect();
  answerWith(socket, results.accepted);
  const buffer = new ArrayBuffer(4);
  const values = [buffer, new SharedArrayBuffer(4), new DataView(buffer), new Blob(["a"]), new File(["a"], "a"), runInNewContext("new ArrayBuffer(4)")];
  for (const data of values) {
    for (const body of [data, { data }, { list: [{ data }] }, { data: { toJSON: () => data } }]) {
      await assert.rejects(client.send("photo", body), { name: "TypeError", message: /base64/ });
      await assert.rejects(client.sendLive("photo", body), { name: "TypeError", message: /base64/ });
    }
  }
  class UntaggedBlob {}
  replaceGlobals(t, { Blob: UntaggedBlob });
  await assert.rejects(client.send("photo", { data: new UntaggedBlob() }), /base64/);
  assert.deepEqual(entriesOf(socket), []);
});

test("whatever JSON carries is sent as JSON makes it, also without a global Blob", async (t) => {
  const { connect, agent } = await setUp(t);
  const { client, socket } = await connect();
  answerWith(socket, results.accepted);
  const encoded = Object.assign(new Blob(["a"]), { toJSON: () => "YQ==" });
  replaceGlobals(t, { Blob: undefined });
  const data = [new Date(0), Uint8Array.of(1, 2), Buffer.from("a"), encoded, null, undefined, { byteLength: 4 }, "[object Blob]"];
  await client.send("mixed", { data });
  assert.deepEqual(agent.open(entriesOf(socket)[0]).data, JSON.parse(JSON.stringify(data)));
});

test("pair takes the printed link, without URL, URLSearchParams or Blob", async (t) => {
  const { newClient, sockets, admit } = await setUp(t);
  const links = ["", " ", "  "].map((padding) => linkFor(codeFor(RELAY) + padding)); // each length of base64's last group
  const pasted = `"${links[0].replace(/.{70}/g, "$&\n")}".`;
  replaceGlobals(t, { URL: undefined, URLSearchParams: undefined, Blob: undefined });
  for (const link of [...links, pasted]) {
    const store = memoryStore();
    const client = newClient({ store });
    const before = sockets.length;
    await Promise.all([client.pair(link), until(() => sockets.length > before).then(() => admit())]);
    assert.deepEqual([client.status, JSON.parse(await store.get()).state.relay], ["pending", RELAY]);
    await client.close();
  }
});

test("pair says why it cannot use a link", async (t) => {
  const { newClient, sockets } = await setUp(t);
  const client = newClient({ store: memoryStore() });
  const refusals = [
    [`https://app.invalid/app/#p=${"1".repeat(200)}`, /names no relay.*#pair=/],
    [linkFor(codeFor(RELAY)).slice(0, 150), /cut or damaged/],
    ["https://app.invalid/app/#pair=", /cut or damaged/],
    ["https://app.invalid/app/", /neither a pairing code nor a link/],
    [linkFor(codeFor("ws://relay.invalid")), /must have a wss/],
  ];
  for (const [link, message] of refusals) await assert.rejects(client.pair(link), { code: "pairing_failed", message });
  assert.deepEqual(sockets, []);
});
