// The npm package's Client in Node, with a relay and a computer that the test plays.

import { createHash } from "node:crypto";
import { Client } from "../client/index.js";
import { encode, hex, join } from "../page/bytes.js";
import { AGENT, EXCHANGE, agentEnd, pairedRecord, until } from "./fake-agent.mjs";
import { FakeSocket, fakeClock, frames, memoryStore, replaceGlobals } from "./fakes.mjs";

export const NOW = 1750000000000;
export const NAMESPACE = createHash("sha256").update("skald-namespace-v1\0").update(AGENT).digest("hex");
export const PUSH_KEY = new Uint8Array(65).fill(255);

export const presenceList = (...keys) => ({ 15: join(...keys.map((key) => encode({ 1: key }))) });
export const entriesOf = (socket) => socket.sent.flatMap(({ envelope }) => envelope?.entries ?? []);
export const acknowledged = (socket) => socket.sent.findLast(({ ack }) => ack)?.ack ?? 0;
export const question = (text) => ({ v: 1, kind: "question", id: crypto.randomUUID(), ts: NOW, text });
export const pushOf = ({ nonce, ciphertext }) => ({ ns: NAMESPACE, n: hex(nonce), c: Buffer.from(ciphertext).toString("base64") });
export const codeFor = (relay) => JSON.stringify({
  v: 1, relay_url: relay, namespace_id: NAMESPACE, agent_ed25519_pub: hex(AGENT), agent_x25519_pub: hex(EXCHANGE), pairing_token: hex(AGENT),
});

/** Sets up a paired store and a frozen clock. */
export async function setUp(t, record = {}) {
  t.mock.method(Date, "now", () => NOW);
  const state = { ...pairedRecord(), relay: "wss://relay.invalid/prod", unread: [], ...record };
  const store = memoryStore(JSON.stringify({ format: 1, state }));
  const sockets = FakeSocket.install();
  const agent = await agentEnd(state);
  const errors = [];
  const received = [];
  const newClient = (options) => new Client({ store, onMessage: ({ text }) => received.push(text), onError: ({ code }) => errors.push(code), ...options });

  async function admit(authOk, socket = sockets.at(-1)) {
    socket.post(frames.challenge);
    await until(() => socket.sent.length > 0);
    socket.post({ 3: { 1000: 1, 1001: PUSH_KEY, ...authOk } });
    socket.post(presenceList(AGENT, new Uint8Array(32)));
    return socket;
  }
  async function connect(client = newClient()) {
    await client.connect();
    const socket = await admit();
    await until(() => client.status === "connected");
    return { client, socket };
  }
  const deliver = (socket, number, text) => socket.post({ ...frames.message(AGENT, agent.seal(number, question(text))), ...frames.delivery(number, number - 1) });
  return { ...fakeClock(t), store, sockets, agent, errors, received, newClient, admit, connect, deliver };
}

/** Returns the ways in which a client learns that its network may have changed. */
export function inBrowser(t) {
  const window = new EventTarget();
  replaceGlobals(t, {
    document: new EventTarget(),
    addEventListener: window.addEventListener.bind(window),
    removeEventListener: window.removeEventListener.bind(window),
  });
  return {
    connect: (client) => client.connect(),
    online: () => window.dispatchEvent(new Event("online")),
    visibilitychange: () => document.dispatchEvent(new Event("visibilitychange")),
  };
}

/** Gives this result to every entry that the socket carries from now on. */
export function answerWith(socket, result) {
  socket.onsent = ({ envelope }) => {
    if (envelope) queueMicrotask(() => socket.post(frames.results(envelope.number, ...envelope.entries.map(() => result))));
  };
}
