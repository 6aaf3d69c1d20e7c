// A device and a client of Agentknock v1: a claim, a pairing, a request. The relay takes any JSON
// as a payload; real ends put sealed envelopes there.
//   node agentknock.mjs wss://relay.example
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { args, dial } from "./socket.mjs";

const [relay] = args("RELAY-URL");
const at = (path) => new URL(path, relay).href;
const bearer = (token) => ({ Authorization: `Bearer ${token}` });
const like = (want) => (frame) => Object.keys(want).every((name) => frame[name] === want[name]);
function ulid() { // 48 bits of time and 80 of chance, in Crockford's base 32
  const n = (BigInt(Date.now()) << 80n) | BigInt(`0x${randomBytes(10).toString("hex")}`);
  return n.toString(32).padStart(26, "0").replace(/./g, (d) => "0123456789ABCDEFGHJKMNPQRSTVWXYZ"[parseInt(d, 32)]);
}

// The device claims an id, and an address where new clients find it.
const home = `/v1/device/${ulid()}`, address_id = randomBytes(16).toString("hex");
const device_token = randomBytes(32).toString("base64url");
for (const [call, body] of [["claim", { device_token }], ["address", { address_id }]]) {
  const headers = { "Content-Type": "application/json", ...bearer(device_token) };
  const answer = await fetch(at(`${home}/${call}`).replace(/^ws/, "http"), { method: "POST", headers, body: JSON.stringify(body) });
  console.log("device POST", call, await answer.text());
  assert.equal(answer.status, 200);
}
const device = await dial("device", at(home), bearer(device_token));
await device.next(like({ type: "caught_up" }));

// An exchange is three messages. The relay acknowledges each, and then its recipient does.
const client_id = ulid(), client_token = randomBytes(32).toString("base64url");
async function exchange(path, request_id) {
  const client = await dial("client", at(path), bearer(client_token));
  for (const [kind, from, to] of [["request", client, device], ["response", device, client], ["completion", client, device]]) {
    const id = { client_id, request_id, kind }, payload = { sealed: kind };
    from.send({ type: "message", ...id, payload });
    await from.next(like({ type: "ack", ...id }));
    assert.deepEqual((await to.next(like({ type: "message", ...id }))).payload, payload);
    to.send({ type: "ack", ...id });
  }
  client.close();
}

await exchange(`/v1/address/${address_id}/request/${client_id}`, client_id); // the first one pairs
device.send({ type: "set_client_state", client_id, state: "active" });
await device.next(like({ type: "client_state", state: "active" }));
await exchange(`${home}/client/${client_id}`, ulid());
device.close();
