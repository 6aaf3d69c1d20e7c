// A Skald agent that sends whatever payload a test gives it. Like the published agent, it uses
// neither acknowledged delivery nor acks.

import { createCipheriv, createDecipheriv, createHash, createPublicKey, diffieHellman, generateKeyPairSync, randomBytes, randomUUID, sign } from "node:crypto";
import { decode, encode } from "../page/bytes.js";
import { derive } from "../page/seal.js";
import { require, until } from "./rig.mjs";

const raw = ({ publicKey }) => Buffer.from(publicKey.export({ format: "jwk" }).x, "base64url");

/**
 * @param {import("node:test").TestContext} t
 * @param {string} url
 * @param {Buffer} [ca] Without it any certificate is taken.
 */
export async function scriptedAgent(t, url, ca) {
  const signing = generateKeyPairSync("ed25519"), exchange = generateKeyPairSync("x25519"), token = randomBytes(32), self = raw(signing);
  const namespace = createHash("sha256").update("skald-namespace-v1\0").update(self).digest();
  const socket = new (require("ws"))(url, { ca, rejectUnauthorized: Boolean(ca) }), post = (frame) => socket.send(encode(frame)), received = [];
  t.after(() => socket.terminate());
  let ready = false, phone, key, counter = 0n;

  socket.on("message", async (data) => {
    const { 1: challenge, 3: authOk, 8: pairingReady, 11: paired, 12: message } = decode(data);
    if (challenge) post({ 2: { 1: { 1: self }, 4: sign(null, Buffer.concat([Buffer.from("skald-relay-auth-v1\0"), decode(challenge)[1]]), signing.privateKey) } });
    if (authOk) post({ 7: { 1: token, 2: 600 } });
    if (pairingReady) ready = true;
    if (paired) {
      const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x: decode(paired)[2].toString("base64url") } });
      key = await derive(diffieHellman({ privateKey: exchange.privateKey, publicKey }), "skald-session-v1", "aes-256-gcm");
      phone = decode(paired)[1];
      post({ 5: { 1: phone } });
    }
    if (message) {
      const { 1: ciphertext, 2: nonce } = decode(message);
      const cipher = createDecipheriv("aes-256-gcm", key, nonce).setAAD(Buffer.concat([namespace, phone, self])).setAuthTag(ciphertext.subarray(-16));
      received.push(JSON.parse(Buffer.concat([cipher.update(ciphertext.subarray(0, -16)), cipher.final()]).subarray(2)));
    }
  });
  await until(() => ready, Boolean);

  return {
    code: JSON.stringify({
      v: 1, relay_url: url, namespace_id: namespace.toString("hex"), agent_ed25519_pub: self.toString("hex"),
      agent_x25519_pub: raw(exchange).toString("hex"), pairing_token: token.toString("hex"),
    }),
    received,
    /** Takes the next payload of a kind. */
    async next(kind) {
      return received.splice(await until(() => received.findIndex((payload) => payload.kind === kind), (i) => i >= 0), 1)[0];
    },
    send(kind, body, live = false) {
      const nonce = Buffer.alloc(12);
      nonce.writeUInt32BE(1);
      nonce.writeBigUInt64BE(++counter, 4);
      const cipher = createCipheriv("aes-256-gcm", key, nonce).setAAD(Buffer.concat([namespace, self, phone]));
      const framed = `\x01\x00${JSON.stringify({ v: 1, kind, id: randomUUID(), ts: Date.now(), ...body })}`;
      post({ 12: { 1: Buffer.concat([cipher.update(framed), cipher.final(), cipher.getAuthTag()]), 2: nonce, 3: phone, 4: Number(live) } });
    },
    hangUp: () => socket.terminate(),
    revoke: () => post({ 5: {} }),
  };
}
