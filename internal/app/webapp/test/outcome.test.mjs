// What the screen after an answer shows, and which outcomes keep the app from updating.

import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../page/app/screens/request.js";
import { listed, request } from "./fake-computer.mjs";

async function answered(t, answer) {
  const s = await listed(t);
  const { inline, item } = request("Deploy?");
  await s.send("inbox_new", { requests: [inline] });
  const isPending = () => Boolean(outcomeOf(s.computer, item.id, s.open()[0]).isPending);
  assert.equal(isPending(), true);
  const { id } = await s.answer(answer);
  return { s, item, id, isPending };
}

test("a yes is pending while it waits for another phone", async (t) => {
  const { s, item, id, isPending } = await answered(t, { yes: true });
  await s.send("inbox_state", { open: [item], acks: [{ ref_id: id, outcome: "counted" }] });
  assert.equal(isPending(), true);
  await s.send("inbox_state", { open: [] });
  assert.equal(isPending(), false);
});

test("an answer whose effect is unknown is called delivered", async (t) => {
  const { s, item, id } = await answered(t, { yes: false, text: "not today" });
  await s.send("inbox_state", { open: [], acks: [{ ref_id: id, outcome: "passed" }] });
  const { label, reply } = outcomeOf(s.computer, item.id);
  assert.deepEqual({ label, reply }, { label: "Delivered", reply: "not today" });
});

for (const digits of [undefined, "12345 67890"]) {
  test(`an unconfirmed answer is pending ${digits ? "as long as it has digits to compare" : "for a minute"}`, async (t) => {
    const { s, isPending } = await answered(t, { yes: true, digits });
    assert.equal(isPending(), true);
    await s.pass(61);
    assert.equal(isPending(), Boolean(digits));
  });
}
