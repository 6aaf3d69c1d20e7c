// How long a client waits for the relay's two frames of a handshake. On AWS each of them waits in the relay's queue.

import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../page/link.js";
import { FakeSocket, fakeClock, frames } from "./fakes.mjs";

const KEY = new Uint8Array(32);
const SESSION = { namespace: KEY, key: KEY, exchange: KEY, sign: async () => new Uint8Array(64) };

function dial(t) {
  const sockets = FakeSocket.install();
  const clock = fakeClock(t);
  const events = [];
  const log = (event) => () => events.push(`${event} at ${clock.elapsed() / 1000} s`);
  connect(SESSION, { admitted: log("admitted"), closed: log("closed") }, undefined, { url: "wss://relay.example" });
  const postAfter = async (ms, frame) => {
    await clock.advance(ms);
    sockets[0].post(frame);
  };
  return { events, postAfter, advance: clock.advance };
}

test("a client logs in while the relay's queue lags by 14 s", async (t) => {
  const { events, postAfter, advance } = dial(t);
  await postAfter(14000, frames.challenge);
  await postAfter(14000, frames.authOk(true));
  await advance(60000);
  assert.deepEqual(events, ["admitted at 28 s"]);
});

test("a client waits 15 s for the challenge", async (t) => {
  const { events, advance } = dial(t);
  await advance(60000);
  assert.deepEqual(events, ["closed at 15 s"]);
});

test("a client waits 15 s for the answer to its Auth, also if the challenge is repeated", async (t) => {
  const { events, postAfter, advance } = dial(t);
  await postAfter(1000, frames.challenge);
  await postAfter(10000, frames.challenge);
  await advance(60000);
  assert.deepEqual(events, ["closed at 16 s"]);
});

test("a challenge that is repeated after the admission starts no deadline", async (t) => {
  const { events, postAfter, advance } = dial(t);
  await postAfter(1000, frames.challenge);
  await postAfter(1000, frames.authOk(true));
  await postAfter(1000, frames.challenge);
  await advance(60000);
  assert.deepEqual(events, ["admitted at 2 s"]);
});
