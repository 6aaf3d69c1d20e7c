// Seeded schedules over the npm package's public API, against a model of the relay and the computer.
// `SEEDS=1000 node client-model.test.mjs` runs more of them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Client } from "../client/index.js";
import { hex, unhex } from "../page/bytes.js";
import { session } from "../page/seal.js";
import { NOW, codeFor, presenceList } from "./client-rig.mjs";
import { AGENT, EXCHANGE, agentEnd } from "./fake-agent.mjs";
import { FakeSocket, fakeClock, frames, memoryStore, results } from "./fakes.mjs";
import { seeded } from "./seeded.mjs";

const SEEDS = Number(process.env.SEEDS ?? 30);
const STEPS = 80;
const HOUR = 3600000;
const CODE = codeFor("wss://relay.invalid");

/**
 * Makes WebCrypto repeatable: its random bytes come from the seed, and its threads' results are held back.
 * @returns {() => Promise<void>} Releases those results in the order of the calls, until none is left.
 */
function controlCrypto(t, { below }) {
  t.mock.method(crypto, "getRandomValues", (bytes) => bytes.map(() => below(256)));
  t.mock.method(Math, "random", () => below(100) / 100);
  const pending = [];
  for (const name of ["digest", "importKey", "exportKey", "deriveBits", "sign", "encrypt"]) {
    const real = crypto.subtle[name].bind(crypto.subtle);
    crypto.subtle[name] = (...args) => new Promise((resolve, reject) => pending.push(() => real(...args).then(resolve, reject)));
    t.after(() => delete crypto.subtle[name]);
  }
  return async () => {
    for (await turn(); pending.length > 0; await turn()) await pending.shift()();
  };
}

/**
 * The relay's rule for copies from docs/spec/skald-extension.md, and the computer's check for replays, on a lossy network.
 * @returns {{phones: Map<string, {entries: object[]}>, isFaulty: boolean}} What each phone has sent, by its key.
 */
function relayAndComputer({ below }) {
  const world = { phones: new Map(), isFaulty: true };
  const fault = () => world.isFaulty && below(12) === 0;

  function fateOf(phone, stream, { nonce, after, live }) {
    const counter = Buffer.from(nonce).readBigUInt64BE(4); // it is also the id, which readSent rounds
    if (!live) {
      const last = phone.stream === stream ? phone.last : 0n;
      if (counter <= last) return "taken for a copy";
      if (after !== 0 && phone.hasRefused) return "out of order";
      phone.hasRefused = fault();
      if (phone.hasRefused) return "refused";
      phone.stream = stream;
      phone.last = counter;
    }
    if (counter <= phone.seen) return "reported as a replay";
    phone.seen = counter;
    return "delivered";
  }

  function admit(socket, key) {
    if (!world.phones.has(key)) world.phones.set(key, { entries: [], seen: 0n });
    const phone = world.phones.get(key);
    phone.socket?.close(4001);
    phone.socket = socket;
    socket.post(frames.authOk(true));
    return phone;
  }

  function answer(socket, phone, envelope) {
    const stream = hex(envelope.stream);
    const isLost = socket !== phone.socket || fault();
    phone.hasRefused = false;
    const entries = envelope.entries.map((entry) => ({ ...entry, stream, fate: isLost ? "lost" : fateOf(phone, stream, entry) }));
    phone.entries.push(...entries);
    if (fault()) socket.close(1006);
    const answers = { refused: results.refused("queue_full", "full"), "out of order": results.outOfOrder };
    if (!isLost) socket.post(frames.results(envelope.number, ...entries.map(({ fate }) => answers[fate] ?? results.accepted)));
  }

  FakeSocket.install((socket) => {
    let phone;
    queueMicrotask(() => socket.post(frames.challenge));
    socket.onsent = ({ auth, probe, envelope }) => queueMicrotask(() => {
      if (auth) phone = admit(socket, hex(auth.key));
      if (probe) socket.post(presenceList(AGENT));
      if (envelope) answer(socket, phone, envelope);
    });
  });
  return world;
}

/** Runs one schedule, then stops the faults, and returns what the store, the relay and the callers have seen. */
async function play(t, seed) {
  const random = seeded(seed);
  const { below, pick } = random;
  const idle = controlCrypto(t, random);
  const clock = fakeClock(t);
  const world = relayAndComputer(random);
  let now = NOW;
  t.mock.method(Date, "now", () => now);

  const disk = memoryStore();
  const pairings = new Set();
  const backups = [];
  const restored = [];
  let callsUntilFailure = 0;
  const unreliable = (call) => async (...args) => {
    if (--callsUntilFailure === 0 && world.isFaulty) throw new Error("the disk has failed");
    return call(...args);
  };
  const store = {
    get: unreliable(disk.get),
    compareAndSet: unreliable((expected, next) => {
      if (next) pairings.add(JSON.parse(next).state.seed);
      return disk.compareAndSet(expected, next);
    }),
  };
  const clients = [1, 2].map(() => new Client({ store, onMessage() {}, onError() {} }));
  let [client] = clients;

  const calls = [];
  function call(method, ...args) {
    const record = { method, result: "pending" };
    calls.push(record);
    client[method](...args).then(() => (record.result = "resolved"), (error) => (record.result = error.code ?? error.stack));
  }
  const send = (method = "send", text = "") => call(method, "answer", { call: calls.length, text });
  const connect = () => call("connect");
  async function pass(milliseconds) {
    await idle();
    now += milliseconds;
    await clock.advance(milliseconds);
    await idle();
  }
  async function restore() {
    const backup = backups.length > 0 && pick(backups.slice(-2));
    if (!backup || !await disk.compareAndSet(await disk.get(), backup)) return;
    restored.push(JSON.parse(backup).state);
    if (below(4) > 0) connect();
  }
  function unpair() {
    call("unpair");
    call("pair", CODE);
  }
  const weighted = [
    [12, send],
    [2, () => send("sendLive")],
    [1, () => Array.from({ length: 8 }, () => send("send", "x".repeat(7000)))],
    [7, connect],
    [2, () => call("close")],
    [1, unpair],
    [2, () => (client = pick(clients))],
    [3, async () => backups.push(await disk.get())],
    [3, restore],
    [1, () => (callsUntilFailure = 1 + below(3))],
    [3, () => (now += pick([HOUR, -HOUR]))],
    [3, () => pass(pick([1, 300, 11000]))],
  ];
  const steps = weighted.flatMap(([weight, step]) => Array(weight).fill(step));

  call("pair", CODE);
  for (let i = 0; i < STEPS; i++) {
    await pick(steps)();
    if (below(3) > 0) await idle(); // otherwise the next step overlaps this one
  }
  world.isFaulty = false;
  for (let i = 0; i < 10; i++) await pass(11000);
  return { calls, pairings, restored, phones: world.phones };
}

/** Checks that no nonce has two ciphertexts, and returns each entry that was sent, with its call and its pairing. */
async function decryptAll({ pairings, phones }) {
  const all = [];
  for (const pairing of pairings) {
    const { key } = await session(unhex(pairing), AGENT, EXCHANGE);
    const agent = await agentEnd({ seed: pairing });
    const byNonce = new Map();
    for (const entry of phones.get(hex(key)).entries) {
      const nonce = hex(entry.nonce);
      assert.ok(Buffer.compare(byNonce.get(nonce) ?? entry.ciphertext, entry.ciphertext) === 0, `the nonce ${nonce} encrypts two plaintexts`);
      byNonce.set(nonce, entry.ciphertext);
      all.push({ ...entry, pairing, call: agent.open(entry).call });
    }
  }
  return all;
}

/** @returns {string} What became of a message whose call has resolved. It fails unless the manual allows that. */
function checkResolved(name, entries, restored) {
  const withFate = (wanted) => entries.find(({ fate }) => fate === wanted);
  const entry = withFate("delivered") ?? withFate("reported as a replay") ?? withFate("taken for a copy");
  assert.ok(entry, `${name} has resolved, but the relay never accepted it`);
  const copies = restored.filter(({ seed }) => seed === entry.pairing);
  if (entry.fate !== "delivered") assert.ok(copies.length > 0, `${name} was ${entry.fate}, although no store was restored`);
  if (entry.fate === "taken for a copy") {
    assert.ok(copies.some(({ held, stream }) => held?.length > 0 && stream === entry.stream), `${name} was lost in silence`);
  }
  return entry.fate;
}

test("no nonce encrypts two plaintexts, and no resolved send is lost in silence", async (t) => {
  const seen = new Set();
  for (let seed = 1; seed <= SEEDS; seed++) {
    let history;
    await t.test(`seed ${seed}`, async (t) => (history = await play(t, seed)));
    const sent = await decryptAll(history);
    for (const [i, { method, result }] of history.calls.entries()) {
      const name = `seed ${seed}: call ${i} (${method})`;
      const entries = sent.filter(({ call }) => call === i);
      seen.add(result);
      assert.notEqual(result, "pending", `${name} never ends`);
      assert.ok(new Set(entries.map(({ nonce }) => hex(nonce))).size <= 1, `${name} was encrypted twice`);
      if (method === "sendLive") assert.ok(entries.length <= 1, `${name} was sent twice`);
      if (["closed", "replaced", "storage", "offline"].includes(result)) assert.equal(entries.length, 0, `${name} was sent despite "${result}"`);
      if (method.startsWith("send") && result === "resolved") seen.add(checkResolved(name, entries, history.restored));
    }
  }
  assert.deepEqual([...seen].sort(), [
    "closed", "delivered", "offline", "pairing_failed", "refused", "replaced", "reported as a replay", "resolved", "storage", "taken for a copy", "unconfirmed",
  ]);
});
