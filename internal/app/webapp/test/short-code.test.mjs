// Seeded properties of the app's reader for the link in a small QR code.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import test from "node:test";

import { readInvitation } from "../page/app/computer/pairing-link.js";

const APP = "https://relay.example/app/";
const RELAY = "wss://relay.example/v1/ws";
const START = Number(process.env.START ?? 1);
const sha256 = (data) => createHash("sha256").update(data).digest();

function codeOf(seed) {
  const agent = sha256(`agent ${seed}`);
  const secret = sha256(`secret ${seed}`).subarray(0, 16);
  const name = ["", "desk", "büro 語", "\0", "x".repeat(60)][seed % 5];
  const packed = Buffer.concat([Buffer.of(1), agent, sha256(`exchange ${seed}`), secret, Buffer.from(name)]);
  const digits = BigInt(`0x${packed.toString("hex")}${sha256(packed).toString("hex", 0, 1)}`).toString();
  return { agent: agent.toString("hex"), secret: secret.toString("hex"), name, digits };
}

const read = (digits) => readInvitation(`${APP}#p=${digits}`, RELAY, [], APP);

test("a short link gives back its keys, token and name", async () => {
  for (let seed = START; seed < START + 200; seed++) {
    const code = codeOf(seed);
    const invitation = await read(code.digits);
    assert.equal(invitation.agent, code.agent, `seed ${seed}`);
    assert.equal(invitation.name, code.name, `seed ${seed}`);
    assert.ok(JSON.parse(invitation.code).pairing_token.startsWith(code.secret), `seed ${seed}`);
  }
});

test("a short link that is cut never gives the computer's key, and its error has no digits", async () => {
  for (let seed = START; seed < START + 200; seed++) {
    const code = codeOf(seed);
    const result = await read(code.digits.slice(0, -1 - (seed % 20))).catch((error) => error);
    assert.notEqual(result.agent, code.agent, `seed ${seed}`);
    assert.doesNotMatch(result.message ?? "", /\d{6}/, `seed ${seed}`);
  }
});
