// The keys of an agent and of a phone that is paired with it, for the tests that run in Node alone.

import assert from "node:assert/strict";
import { createCipheriv, createDecipheriv, generateKeyPairSync, randomBytes } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import { hex, join, unhex } from "../page/bytes.js";
import { derive, session } from "../page/seal.js";

const { subtle } = crypto, exchange = generateKeyPairSync("x25519");
export const AGENT = new Uint8Array(32).fill(1);
export const EXCHANGE = Buffer.from(exchange.publicKey.export({ format: "jwk" }).x, "base64url");

export const pairedRecord = () => ({ seed: hex(randomBytes(32)), agent: hex(AGENT), exchange: hex(EXCHANGE), sent: "5", seen: "0", admitted: true, log: [] });

// WebCrypto works in other threads, so a test cannot count turns. The bound keeps a broken one from hanging.
export async function until(holds) {
  for (const end = process.uptime() + 60; !holds(); await turn()) assert.ok(process.uptime() < end, `never: ${holds}`);
}

/** @param {{seed: string}} record */
export async function agentEnd({ seed }) {
  const phone = await session(unhex(seed), AGENT, EXCHANGE);
  const secret = await subtle.importKey("jwk", exchange.privateKey.export({ format: "jwk" }), "X25519", false, ["deriveBits"]);
  const theirs = await subtle.importKey("raw", phone.exchange, "X25519", true, []);
  const shared = await subtle.deriveBits({ name: "X25519", public: theirs }, secret, 256);
  const key = await derive(shared, "skald-session-v1", "aes-256-gcm");
  const alarmKey = await derive(shared, "blindpost-alarm-v1", "aes-256-gcm");
  const sealWith = (itsKey, nonce, payload) => {
    const cipher = createCipheriv("aes-256-gcm", itsKey, nonce).setAAD(join(phone.namespace, AGENT, phone.key));
    return { nonce, ciphertext: join(cipher.update(`\x01\x00${JSON.stringify(payload)}`), cipher.final(), cipher.getAuthTag()) };
  };
  return {
    seal: (counter, payload) => sealWith(key, unhex(`00000001${counter.toString(16).padStart(16, "0")}`), payload),
    sealAlarm: (payload) => sealWith(alarmKey, join([0xa1], randomBytes(11)), payload),
    open({ nonce, ciphertext }) {
      const cipher = createDecipheriv("aes-256-gcm", key, nonce).setAAD(join(phone.namespace, phone.key, AGENT)).setAuthTag(ciphertext.subarray(-16));
      return JSON.parse(Buffer.concat([cipher.update(ciphertext.subarray(0, -16)), cipher.final()]).subarray(2));
    },
  };
}
