// The app's Computer in Node, with a relay and a computer that the test plays.

import { createHash, randomUUID } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import { Computer } from "../page/app/computer/computer.js";
import { noticeFor } from "../page/app/notifications/content.js";
import { hex } from "../page/bytes.js";
import { AGENT, agentEnd, pairedRecord, until } from "./fake-agent.mjs";
import { FakeSocket, fakeClock, frames, results } from "./fakes.mjs";

if (!globalThis.navigator) globalThis.navigator = { userAgent: "" };

/** A request as the computer lists it, and its body. */
export function request(title, { text = "", ...more } = {}) {
  const body = JSON.stringify({ type: "approval", title, blocks: [{ type: "code", text }] }), bytes = Buffer.from(body);
  const item = { id: randomUUID(), hash: createHash("sha256").update(bytes).digest("base64url"), size: bytes.length, created_at: 1, ...more };
  return { item, inline: { ...item, title, body }, part: (from, to) => ({ id: item.id, offset: from, data: bytes.subarray(from, to).toString("base64") }) };
}

/** @param {number} [skew] How far the phone's clock is ahead of the computer's. */
export async function stage(t, { skew = 0, record = {} } = {}) {
  const clock = fakeClock(t);
  let now = 1.8e12, counter = 0, delivered = 0;
  t.mock.method(Date, "now", () => now);
  t.mock.method(performance, "now", () => now - 1.8e12);
  const s = { record: { ...pairedRecord(), name: "laptop", namespace: "ab", ...record }, writes: 0, heard: [], warnings: [], urged: 0, online: true, alive: true, dead: [] };
  const agent = await agentEnd(s.record);
  const sockets = FakeSocket.install((socket) => {
    delivered = 0;
    socket.onsent = ({ envelope, probe }) => s.alive && queueMicrotask(() => {
      if (probe) socket.post({ 15: {} });
      if (!envelope) return;
      s.heard.push(...envelope.entries.map(agent.open));
      socket.post(frames.results(envelope.number, ...envelope.entries.map(({ live }) => (live && !s.online ? results.offline : results.accepted))));
    });
  });
  const vault = { load: async () => s.record, save: async (state) => void (s.writes++, s.record = structuredClone(state)), held: () => [], clear: async () => {} };
  const push = { token: "subscription", relayHas: (_key, _refusal, dead) => s.dead.push(dead) };
  const newComputer = () => new Computer({ agent: hex(AGENT), relay: "wss://relay.invalid" }, { vault: () => vault }, push, {
    draw: () => computer.state && computer.advance(),
    warn: (words) => s.warnings.push(words),
    outdated: () => s.urged++,
  });
  let computer = newComputer();
  // The phone's steps run in turn, so one that is asked for now ends after all that are waiting.
  const idle = async () => {
    for (let i = 0; i < 3; i++) await turn().then(() => computer.edits.markRead([]));
  };
  const seal = (kind, body, number = ++counter) => agent.seal(number, { v: 1, kind, ts: now - skew, ...body });
  return Object.assign(s, {
    computer, sockets, vault, seal, sealAlarm: agent.sealAlarm, elapsed: clock.elapsed, wait: clock.advance,
    async connect(authOk = {}) {
      await (computer.state ? computer.wake() : computer.start());
      await s.admit(authOk);
    },
    /** Closes the page, and so many seconds later opens another one, which is still connecting. */
    async reload(seconds = 0) {
      await computer.sleep();
      now += seconds * 1000;
      s.computer = computer = newComputer();
      await computer.start();
      await idle();
    },
    async admit(authOk = {}) {
      sockets.at(-1).post(frames.challenge);
      await until(() => sockets.at(-1).sent.length > 0);
      sockets.at(-1).post({ 3: { 1000: 1, ...authOk } });
      await idle();
    },
    post(kind, body, live = kind === "inbox_state") {
      const after = delivered;
      sockets.at(-1).post({ ...frames.message(AGENT, seal(kind, body)), ...frames.delivery(live ? 0 : ++delivered, after) });
    },
    async send(kind, body, live) {
      s.post(kind, body, live);
      await until(() => s.record.seen === String(counter));
      await idle();
      await until(() => s.open().every(({ request, progress }) => request || progress !== 1));
    },
    /** Delivers a stored message with a counter of the test's choice, and waits until the phone has acknowledged it. */
    sendAt(number, kind, body) {
      counter = Math.max(counter, number);
      return s.deliver(seal(kind, body, number));
    },
    async deliver(sealed) {
      await clock.advance(400); // a delayed acknowledgement leaves, and the interval after it ends
      const after = delivered;
      sockets.at(-1).post({ ...frames.message(AGENT, sealed), ...frames.delivery(++delivered, after) });
      await until(() => sockets.at(-1).sent.some(({ ack }) => ack === delivered));
    },
    /** The page ticks every second. A longer tick makes a test of many hours cheap. */
    async pass(seconds, tick = 1) {
      for (let i = 0; i < seconds; i += tick) {
        const step = Math.min(tick, seconds - i) * 1000;
        now += step;
        await clock.advance(step);
        computer.advance();
        await idle();
      }
    },
    async answer(answer) {
      await computer.answer(s.open()[0].request, answer);
      await idle();
      return s.take("inbox_answer")[0];
    },
    open: () => computer.open(now),
    cards: () => s.open().flatMap(({ request }) => request?.title ?? []),
    take: (kind) => s.heard.splice(0).filter((payload) => payload.kind === kind),
    missed: () => s.record.missed.map(({ text, why }) => `${text}: ${why}`),
    notice: (kind, body, number) => s.noticeOf(seal(kind, body, number)),
    noticeOf: ({ nonce, ciphertext }) => noticeFor({ ns: "ab", n: hex(nonce), c: Buffer.from(ciphertext).toString("base64") }, [s.record], now),
  });
}

export async function listed(t, options) {
  const s = await stage(t, options);
  await s.connect();
  await s.send("inbox_state", { open: [] });
  s.heard.length = 0;
  return s;
}
