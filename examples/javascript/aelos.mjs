// A token service, a boat and a viewer of Aelos relay-protocol 2. The relay takes any text as a
// handshake and any bytes as ciphertext; real endpoints encrypt both.
//   node aelos.mjs wss://relay.example aelos.secret
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { args, dial } from "./socket.mjs";

const [relay, secretFile] = args("RELAY-URL", "SECRET-FILE");
const secret = readFileSync(secretFile, "utf8").trim();
function mint(claims) {
  const signed = [{ alg: "HS256", typ: "JWT" }, { org: "marina", exp: Math.floor(Date.now() / 1000) + 300, ...claims }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

async function enter(claims) {
  const token = mint(claims), ws = await dial(claims.role, new URL("/v1/aelos", relay));
  ws.send({ t: "hello", proto: 2, role: claims.role, token });
  assert.deepEqual(await ws.next(), { t: "welcome", proto: 2 });
  return ws;
}

// The boat learns that somebody watches, and the tag that the relay has given that viewer.
const boat = await enter({ role: "boat", sub: "petrel" });
const viewer = await enter({ role: "viewer", sub: "ana", boat: "petrel", ctl: true });
const { attach: [tag] } = await boat.next((frame) => frame.count === 1);
await viewer.next((frame) => frame.online);

viewer.send({ t: "hs1", vs: "00000000", e: "AAAA" });
assert.equal((await boat.next((frame) => frame.t === "hs1")).vs, tag);
boat.send({ t: "hs2", vs: tag, e: "BBBB", s: "CCCC" });
await viewer.next((frame) => frame.t === "hs2");

// The relay takes the tag out of a snapshot (01), and puts it into a command (02).
const payload = (type, tag = "") => Buffer.from(`${type}${tag}0000000000000001${"5e".repeat(20)}`, "hex");
boat.send(payload("01", tag));
assert.deepEqual(await viewer.next(Buffer.isBuffer), payload("01"));
viewer.send(payload("02"));
assert.deepEqual(await boat.next(Buffer.isBuffer), payload("02", tag));

viewer.close();
assert.deepEqual((await boat.next((frame) => frame.count === 0)).detach, [tag]);
boat.close();
