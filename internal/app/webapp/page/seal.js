// The cryptography of a Skald phone, on WebCrypto. docs/spec/protocols.md describes it.

import { fromBase64 } from "./base64.js";
import { hex, join, text, unhex, utf8 } from "./bytes.js";

const FROM_AGENT = 1, FROM_PHONE = 2;
const ALARM = 0xa1; // the first byte of an alarm's nonce, which has no counter
const MAX_PLAINTEXT = 4 << 20; // zlib expands up to a thousandfold
const FRESHNESS = 7 * 24 * 3600 * 1000; // as long as a relay keeps a message

// WebCrypto takes a bare private key only as PKCS #8. These bytes come before the key (RFC 8410).
const PKCS8 = { Ed25519: "302e020100300506032b657004220420", X25519: "302e020100300506032b656e04220420" };

const bytes = async (buffer) => new Uint8Array(await buffer);
const hash = (domain, ...parts) => bytes(crypto.subtle.digest("SHA-256", join(utf8(domain), [0], ...parts)));
const namespaceOf = (agent) => hash("skald-namespace-v1", agent);

export async function derive(secret, salt, info) {
  const key = await crypto.subtle.importKey("raw", secret, "HKDF", false, ["deriveBits"]);
  return bytes(crypto.subtle.deriveBits({ name: "HKDF", hash: "SHA-256", salt: utf8(salt), info: utf8(info) }, key, 256));
}

async function keyPair(seed, curve, use) {
  const der = join(unhex(PKCS8[curve]), await derive(seed, "skald-kdf-v1", curve.toLowerCase()));
  const load = (extractable) => crypto.subtle.importKey("pkcs8", der, curve, extractable, [use]);
  const { x } = await crypto.subtle.exportKey("jwk", await load(true)); // an export has the public half
  return { secret: await load(false), public: fromBase64(x.replaceAll("-", "+").replaceAll("_", "/")) };
}

/**
 * Cuts a pairing code or link out of pasted text, which may be wrapped, quoted or end a sentence.
 * @param {string} pasted
 * @returns {string}
 */
export function unpaste(pasted) {
  const joined = pasted.replace(/^[> ]+/gm, "").replace(/[\s\p{Cf}]/gu, "");
  const open = joined.indexOf("{"), fragment = joined.indexOf("#pair=");
  if (open < 0 || (fragment >= 0 && fragment < open)) return joined.replace(/[.,;:!?"'`”“’»)\]>*]+$/, "").replaceAll("&amp;", "&");
  return joined.slice(open, Math.max(open, joined.lastIndexOf("}")) + 1).replace(/[“”„]/g, '"');
}

// readCode checks the line that an agent shows. Its keys stay hexadecimal.
export async function readCode(line) {
  let code;
  try {
    code = JSON.parse(unpaste(line));
  } catch {
    throw new Error("This is not a whole pairing line. Copy it from { to }.");
  }
  const keys = [code?.namespace_id, code?.agent_ed25519_pub, code?.agent_x25519_pub, code?.pairing_token];
  if (code?.v !== 1 || !keys.every((key) => typeof key === "string" && /^[0-9a-f]{64}$/i.test(key))) {
    throw new Error("This is no pairing line of a Skald agent. Copy it again.");
  }
  const [namespace, agent, exchange, token] = keys.map((key) => key.toLowerCase());
  if (hex(await namespaceOf(unhex(agent))) !== namespace) {
    throw new Error("The namespace in this line does not belong to the agent's key. Copy it again.");
  }
  return { agent, exchange, token };
}

// session has all that follows from the phone's seed and the agent's two public keys.
export async function session(seed, agent, agentExchange) {
  const signing = await keyPair(seed, "Ed25519", "sign");
  const exchange = await keyPair(seed, "X25519", "deriveBits");
  const namespace = await namespaceOf(agent);
  const theirs = await crypto.subtle.importKey("raw", agentExchange, "X25519", true, []);
  const shared = await crypto.subtle.deriveBits({ name: "X25519", public: theirs }, exchange.secret, 256);
  const keyFor = async (salt) => crypto.subtle.importKey("raw", await derive(shared, salt, "aes-256-gcm"), "AES-GCM", false, ["encrypt", "decrypt"]);
  const key = await keyFor("skald-session-v1");
  const gcm = (iv, from, to) => ({ name: "AES-GCM", iv, additionalData: join(namespace, from, to) });
  const sum = await hash("blindpost-skald-fingerprint-v1", namespace, agentExchange, signing.public, exchange.public);
  const group = (digits) => String(parseInt(digits, 16) % 100000).padStart(5, "0");
  return {
    agent,
    namespace,
    key: signing.public,
    exchange: exchange.public,
    digits: hex(sum).match(/.{10}/g).map(group).join(" "),
    sign: (challenge) => bytes(crypto.subtle.sign("Ed25519", signing.secret, join(utf8("skald-relay-auth-v1\0"), challenge))),

    async seal(counter, payload) {
      const nonce = join([0, 0, 0, FROM_PHONE], new Uint8Array(8));
      new DataView(nonce.buffer).setBigUint64(4, counter);
      const framed = join([1, 0], utf8(JSON.stringify(payload)));
      return { nonce, ciphertext: await bytes(crypto.subtle.encrypt(gcm(nonce, signing.public, agent), key, framed)) };
    },

    async open(nonce, ciphertext) {
      const view = new DataView(nonce.slice().buffer);
      const isAlarm = nonce[0] === ALARM;
      if (nonce.length !== 12 || (!isAlarm && view.getUint32(0) !== FROM_AGENT)) throw new Error("its nonce is not the agent's");
      const itsKey = isAlarm ? await keyFor("blindpost-alarm-v1") : key;
      const framed = await bytes(crypto.subtle.decrypt(gcm(nonce, agent, signing.public), itsKey, ciphertext)).catch(() => {
        throw new Error("the agent has not encrypted it");
      });
      if (isAlarm) return { counter: 0n, framed, isAlarm };
      return { counter: view.getBigUint64(4), framed };
    },
  };
}

// readUndated reads what open has returned, whatever its date.
export async function readUndated(framed) {
  if (framed[0] !== 1 || framed[1] > 1) throw new Error("this phone does not know its format");
  const payload = JSON.parse(text(framed[1] ? await inflate(framed.subarray(2)) : framed.subarray(2)));
  if (payload?.v !== 1) throw new Error("this phone does not know its version");
  return payload;
}

// readPayload is readUndated for a message that must be recent.
export async function readPayload(framed, now) {
  const payload = await readUndated(framed);
  if (!(Math.abs(now - payload.ts) <= FRESHNESS)) throw Object.assign(new Error("its date is more than seven days away"), Number.isFinite(payload.ts) && { ts: payload.ts });
  return payload;
}

async function inflate(packed) {
  // React Native's Blob takes no bytes and has no stream. The reader gets the writer's errors too.
  const { readable, writable } = new DecompressionStream("deflate");
  const writer = writable.getWriter();
  writer.write(packed).then(() => writer.close()).catch(() => {});
  const reader = readable.getReader();
  const parts = [];
  for (let size = 0; size <= MAX_PLAINTEXT; size += parts.at(-1).length) {
    const { done, value } = await reader.read();
    if (done) return join(...parts);
    parts.push(value);
  }
  await reader.cancel();
  throw new Error("it is too large");
}
