// A clock and a WebSocket that let the page's modules run in Node, under the control of a test.

import { setImmediate as turn } from "node:timers/promises";
import { decode, decodeAll, encode, join, text } from "../page/bytes.js";

/** @import { TestContext } from "node:test" */

/**
 * Gives Node some of a browser's globals for the time of a test.
 * @param {TestContext} t
 * @param {Record<string, unknown>} globals
 */
export function replaceGlobals(t, globals) {
  for (const [name, value] of Object.entries(globals)) {
    const before = Object.getOwnPropertyDescriptor(globalThis, name);
    Object.defineProperty(globalThis, name, { value, configurable: true });
    t.after(() => (before ? Object.defineProperty(globalThis, name, before) : delete globalThis[name]));
  }
}

/**
 * Replaces setTimeout for the time of a test.
 * @param {TestContext} t
 * @returns {{advance(ms: number): Promise<void>, elapsed(): number}} `advance` runs the timers that become due, and
 *   after each the promises that it has resolved.
 */
export function fakeClock(t) {
  const timers = new Set(), real = { setTimeout, clearTimeout };
  let now = 0;
  globalThis.setTimeout = (run, ms) => {
    const timer = { at: now + ms, run };
    timers.add(timer);
    return timer;
  };
  globalThis.clearTimeout = (timer) => timers.delete(timer);
  t.after(() => Object.assign(globalThis, real));
  return {
    elapsed: () => now,
    async advance(ms) {
      const end = now + ms;
      for (;;) {
        await turn();
        const next = [...timers].reduce((a, b) => (b.at < a.at ? b : a), { at: Infinity });
        if (next.at > end) break;
        timers.delete(next);
        now = next.at;
        next.run();
      }
      now = end;
    },
  };
}

/** API Gateway closes a connection whose frame exceeds 32 KiB, of which the header takes 8 bytes. */
const MAX_TEXT_FRAME = 32 * 1024 - 8;

/** The page's end of a connection, with methods for a test that plays the relay. */
export class FakeSocket {
  static OPEN = 1;
  readyState = FakeSocket.OPEN;
  /** What the page has sent, as readSent returns it. */
  sent = [];
  /** How many frames the relay has posted. */
  posted = 0;
  /** The relay speaks base64 text, as behind API Gateway, unless a test sets this. */
  isBinary = false;

  /**
   * Makes this the page's WebSocket.
   * @param {(socket: FakeSocket) => void} [onDial]
   * @returns {FakeSocket[]} It grows as the page dials.
   */
  static install(onDial) {
    const sockets = [];
    globalThis.location = { href: "https://relay.invalid/try/" };
    globalThis.WebSocket = class extends FakeSocket {
      constructor() {
        super();
        sockets.push(this);
        onDial?.(this);
      }
    };
    return sockets;
  }

  get open() {
    return this.readyState === FakeSocket.OPEN;
  }

  /** @param {string | Uint8Array} data */
  send(data) {
    if (!this.isBinary && data.length > MAX_TEXT_FRAME) return this.close(1009);
    this.sent.push(readSent(Uint8Array.from(Buffer.from(data, "base64"))));
    this.onsent?.(this.sent.at(-1));
  }

  /** @param {number} [code] */
  close(code = 1005) {
    if (!this.open) return;
    this.readyState = 3;
    queueMicrotask(() => this.onclose({ code }));
  }

  /** @param {object} fields A RelayFrame by field numbers. */
  post(fields) {
    const frame = encode(fields);
    this.posted++;
    if (this.open) this.onmessage({ data: this.isBinary ? frame.buffer : Buffer.from(frame).toString("base64") });
  }

  gatewayError() {
    if (this.open) this.onmessage({ data: '{"message":"Too Many Requests","connectionId":"c","requestId":"r"}' });
  }
}

/** @param {Uint8Array} frame A RelayFrame with a Message. */
function readMessage(frame) {
  const { 1: ciphertext, 2: nonce, 4: live } = decode(decode(frame)[12]);
  return { ciphertext, nonce, live: Boolean(live) };
}

/** @param {Uint8Array} bytes */
function readSent(bytes) {
  const { 2: auth, 12: message, 14: probe, 1000: envelope, 1001: ack } = decode(bytes);
  if (probe) return { probe: true };
  if (auth) {
    const { 2: client, 3: pairing, 1000: acks, 1005: closeNotice, 1007: operatorNotices } = decode(auth);
    const { 2: key, 3: token, 4: platform } = decode(pairing ?? client);
    const device = client && { token: text(token), platform };
    return { auth: { role: pairing ? "pairing" : "client", key, acks: Boolean(acks), closeNotice: Boolean(closeNotice) }, device, operatorNotices };
  }
  if (!envelope) return message ? { message: readMessage(bytes) } : { ack };
  const entries = decodeAll(envelope).filter(([n]) => n === 3).map(([, entry]) => {
    const { 1: frame, 2: id = 0, 3: after = 0 } = decode(entry);
    return { id, after, ...readMessage(frame) };
  });
  const { 1: number, 2: stream } = decode(envelope);
  return { envelope: { number, stream, entries, size: bytes.length } };
}

const utf8 = (text) => new TextEncoder().encode(text);

/** Frames of the relay, for FakeSocket.post. */
export const frames = {
  challenge: { 1: { 1: new Uint8Array(32) } },
  authOk: (acks) => ({ 3: acks ? { 1000: 1 } : {} }),
  authError: (code, words) => ({ 4: { 1: utf8(code), ...(words && { 2: typeof words === "string" ? utf8(words) : words }) } }),
  closeNotice: (code) => ({ 1008: { 1: code } }),
  message: (peer, { nonce, ciphertext }) => ({ 12: { 1: ciphertext, 2: nonce, 3: peer } }),
  delivery: (number, after) => ({ 1003: { 1: number, 2: after } }),
  results: (envelope, ...all) => ({ 1002: join(encode({ 1: envelope }), ...all.map((result) => encode({ 2: result }))) }),
};

/** Elements of frames.results. */
export const results = {
  accepted: {},
  offline: { 1: { 13: {} } },
  refused: (code, words) => ({ 1: { 17: { 1: utf8(code), 2: utf8(words) } } }),
  outOfOrder: { 2: 1 },
  rateLimited: (ms) => ({ 1: { 17: { 1: utf8("rate_limited") } }, 2: 1, 3: ms }),
};

/**
 * A Store of the npm package. Each call yields to other clients before it takes effect.
 * @param {string} [value]
 */
export function memoryStore(value) {
  return {
    async get() {
      await Promise.resolve();
      return value;
    },
    async compareAndSet(expected, next) {
      await Promise.resolve();
      if (value !== expected) return false;
      value = next;
      return true;
    },
  };
}
