// What the record keeps of a pairing that has ended, for a page that starts without a connection.

import assert from "node:assert/strict";
import { test } from "node:test";
import { describeAnswer } from "../page/app/record/outcomes.js";
import { until } from "./fake-agent.mjs";
import { listed, request } from "./fake-computer.mjs";
import { frames } from "./fakes.mjs";

/** The pairing ends with a refusal, while one request is open and the answer to another has not reached the relay. */
async function ended(t, code) {
  const s = await listed(t);
  await s.send("inbox_new", { requests: [request("Answered?").inline, request("Open?").inline] });
  s.alive = false;
  await s.answer({ yes: true });
  await s.computer.wake();
  const socket = s.sockets.at(-1);
  socket.post(frames.challenge);
  await until(() => socket.sent.length > 0);
  socket.post(frames.authError(code));
  socket.close();
  await until(() => s.computer.status === "out");
  await s.pass(1);
  return s;
}

for (const code of ["unauthorized", "not_found"]) {
  test(`after the refusal ${code}, no request waits and no answer is sent`, async (t) => {
    const s = await ended(t, code);
    await s.reload();
    assert.deepEqual([s.open(), s.record.held, s.computer.isSending], [[], [], false]);
    assert.deepEqual([s.missed(), describeAnswer(s.record.log[0]).label], [["Open?: "], "Outcome unknown"]);
  });
}

test("a trial that pairs again in the same page sends no answer of the pairing that has ended", async (t) => {
  const s = await ended(t, "unauthorized");
  s.alive = true;
  await s.computer.sleep(); // pairAgain presents its code meanwhile
  await s.connect();
  assert.deepEqual(s.heard.map(({ kind }) => kind), ["inbox_request"]);
});
