// A push service on loopback. The relay posts to it over HTTPS (RFC 8030). Firefox connects to it as
// it would to Mozilla's, and decrypts for itself. For Chromium, which can be told no other service,
// it holds the subscription's keys and decrypts with the npm package http_ece.

import assert from "node:assert/strict";
import { createECDH, createPublicKey, randomBytes, randomUUID, verify } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import { buffer } from "node:stream/consumers";
import { require } from "./rig.mjs";

const bytes = (text) => Buffer.from(text, "base64url");

/** Checks the Authorization header of RFC 8292 against the key that the browser has subscribed with. */
function checkVapid(header, key, origin) {
  const [, signed, signature, named] = header.match(/^vapid t=([\w-]+\.[\w-]+)\.([\w-]+), ?k=([\w-]+)$/);
  assert.deepEqual(bytes(named), key);
  const [x, y] = [key.subarray(1, 33), key.subarray(33)].map((half) => half.toString("base64url"));
  const publicKey = createPublicKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x, y } });
  assert.ok(verify("sha256", Buffer.from(signed), { key: publicKey, dsaEncoding: "ieee-p1363" }, bytes(signature)));
  const { aud, exp } = JSON.parse(bytes(signed.split(".")[1]));
  assert.ok(aud === origin && exp * 1000 > Date.now() && exp * 1000 < Date.now() + 24 * 3600e3);
}

/**
 * @param {{cert: Buffer, key: Buffer}} tls
 * @param {number} [port]
 */
export async function pushService(tls, port = 0) {
  /** @type {Map<string, {key: Buffer, deliver: (body: Buffer) => unknown}>} */
  const channels = new Map();
  const faults = [], bodies = [], plaintexts = [];
  /** @type {(() => unknown)[] | undefined} The deliveries that wait, as for a laptop that sleeps. */
  let held;
  let answers = true;
  const server = createServer(tls, async (request, response) => {
    const channel = channels.get(request.url.slice(1));
    try {
      const body = await buffer(request);
      if (!channel) return response.writeHead(410).end();
      checkVapid(request.headers.authorization, channel.key, origin);
      assert.ok(request.headers["content-encoding"] === "aes128gcm" && Number(request.headers.ttl) > 0 && body.length <= 4096);
      bodies.push(body);
      if (held) held.push(() => channel.deliver(body));
      else await channel.deliver(body);
      if (!answers) return response.destroy();
      response.writeHead(201).end();
    } catch (error) {
      faults.push(error.message);
      response.writeHead(400).end();
    }
  }).listen(port, "127.0.0.1");
  const sockets = new (require("ws").WebSocketServer)({ host: "127.0.0.1", port: 0, handleProtocols: () => "push-notification" });
  await Promise.all([once(server, "listening"), once(sockets, "listening")]);
  const host = `127.0.0.1:${server.address().port}`, origin = `https://${host}`;

  let firefox;
  const send = (message) => firefox.send(JSON.stringify(message));
  sockets.on("connection", (socket) => (firefox = socket).on("message", (data) => {
    const { messageType, uaid = randomBytes(16).toString("hex"), channelID, key, updates } = JSON.parse(data);
    if (messageType === "hello") send({ messageType, status: 200, uaid, use_webpush: true });
    if (messageType === "ack" && updates.some(({ code }) => code === 101)) faults.push("Firefox could not decrypt a push");
    if (messageType === "unregister") {
      channels.delete(channelID);
      send({ messageType, status: 200, channelID });
    }
    if (messageType === "register") {
      const deliver = (body) => send({ messageType: "notification", channelID, version: randomUUID(), headers: { encoding: "aes128gcm" }, data: body.toString("base64url") });
      channels.set(channelID, { key: bytes(key), deliver });
      send({ messageType, status: 200, channelID, pushEndpoint: `${origin}/${channelID}` });
    }
  }));

  return {
    host, faults, bodies, plaintexts,
    firefoxPreferences: {
      "dom.push.serverURL": `ws://127.0.0.1:${sockets.address().port}/`,
      "dom.push.testing.allowInsecureServerURL": true,
      "dom.push.connection.enabled": true,
      "permissions.default.desktop-notification": 1,
      "alerts.useSystemBackend": false,
    },
    /**
     * @param {Buffer} key The relay's VAPID key.
     * @param {(plaintext: string) => unknown} deliver
     */
    subscribe(key, deliver) {
      const id = randomUUID(), privateKey = createECDH("prime256v1"), authSecret = randomBytes(16).toString("base64url");
      const p256dh = privateKey.generateKeys("base64url");
      channels.set(id, {
        key,
        deliver(body) {
          plaintexts.push(require("http_ece").decrypt(body, { version: "aes128gcm", privateKey, authSecret }).toString());
          return deliver(plaintexts.at(-1));
        },
      });
      return { endpoint: `${origin}/${id}`, keys: { p256dh, auth: authSecret } };
    },
    /** Takes the pushes of every subscription, and delivers none. */
    mute: () => channels.forEach((channel) => (channel.deliver = () => {})),
    /** Takes pushes, and delivers them when the returned function is called. */
    hold() {
      const deliveries = [];
      held = deliveries;
      return async () => {
        held = undefined;
        for (const deliver of deliveries) await deliver();
      };
    },
    /**
     * Delivers pushes without answering the relay, until a test ends or the returned function is called.
     * @param {import("node:test").TestContext} t
     */
    stopAnswering(t) {
      answers = false;
      const resume = () => (answers = true);
      t.after(resume);
      return resume;
    },
    /** Ends every subscription without telling the browser. */
    forget: () => channels.clear(),
    close() {
      sockets.clients.forEach((socket) => socket.terminate());
      sockets.close();
      server.close().closeAllConnections();
    },
  };
}
