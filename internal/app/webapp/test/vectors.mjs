// Holds the page's cryptography to the protocol's known answers, inside a browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { deflateSync } from "node:zlib";
import { inApp, root } from "./rig.mjs";

const file = readFileSync(`${root}shared/client/skald/testdata/skald-crypto.txt`, "utf8");
const known = Object.fromEntries([...file.matchAll(/(\w+)( \(b64\))? *= (\S+)$/gm)]
  .map(([, name, base64, value]) => [name, Buffer.from(value, base64 ? "base64" : "hex").toString("hex")]));

export async function checkVectors(page) {
  const bomb = `0101${deflateSync(Buffer.alloc(5 << 20, " ")).toString("hex")}`;
  const { answers, refusals } = await inApp(page, async ({ decode, derive, hex, readPayload, session, text, unhex }, known, bomb) => {
    const v = Object.fromEntries(Object.entries(known).map(([name, value]) => [name, unhex(value)]));
    const phone = await session(v.SEED_CLIENT, v.agent_ed25519_pub, v.agent_x25519_pub);
    const sealed = await phone.seal(1n, JSON.parse(text(v.PT_FRAMED_C2A.subarray(2))));
    const answers = {
      client_x25519_priv: await derive(v.SEED_CLIENT, "skald-kdf-v1", "x25519"),
      client_x25519_pub: phone.exchange,
      client_ed25519_pub: phone.key,
      namespace_id: phone.namespace,
      nonce_c2a: sealed.nonce,
      sealed_c2a: sealed.ciphertext,
      PT_FRAMED_A2C: (await phone.open(v.nonce_a2c, v.sealed_a2c)).framed,
      auth_sig_client: await phone.sign(v.CHALLENGE_NONCE),
    };
    const refusals = await Promise.all([
      phone.open(v.nonce_a2c, v.sealed_a2c.with(0, 0)),
      phone.open(v.nonce_c2a, v.sealed_c2a),
      readPayload(v.PT_FRAMED_A2C, 1750000000000 + 8 * 86400000),
      readPayload(unhex(bomb), 0),
      Promise.resolve(unhex("0a2001")).then(decode),
    ].map((attempt) => attempt.then(() => "taken", (error) => error.message)));
    return { answers: Object.entries(answers).map(([name, value]) => [name, hex(value)]), refusals };
  }, known, bomb);
  for (const [name, value] of answers) assert.equal(value, known[name], name);
  assert.deepEqual(refusals, [
    "the agent has not encrypted it", "its nonce is not the agent's", "its date is more than seven days away",
    "it is too large", "the frame is cut",
  ]);
}
