// What the history keeps of pictures, in Node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyOf } from "../page/app/cards/index.js";
import { MAX_PICTURE_CHARACTERS } from "../page/app/record/pictures.js";
import { keepShown, shownOf } from "../page/app/record/retention.js";
import { listed } from "./fake-computer.mjs";

const pictureOf = (length) => ({ type: "image/png", data: "A".repeat(length), width: 4, height: 3 });
const requestWith = (...blocks) => ({ title: "Go?", card: { type: "approval", title: "Go?", blocks } });

test("old pictures leave the history first, and their texts stay", async (t) => {
  const s = await listed(t);
  await s.send("notification", { body: "text" });
  const picture = pictureOf(MAX_PICTURE_CHARACTERS / 10);
  for (let i = 0; i < 12; i++) await s.send("notification", { body: `door ${i}`, picture });
  assert.equal(s.record.log.length, 13);
  assert.deepEqual(s.record.log.filter((entry) => entry.pictureKey && !entry.picture).map(({ text }) => text), ["door 0", "door 1"]);
  assert.equal(s.record.dropped, 0);
});

test("the picture of an answered card takes none of its text's room", () => {
  const request = requestWith({ type: "picture", picture: pictureOf(260_000) }, { type: "code", text: "x".repeat(30_000) });
  const entry = { ref: "answer", ...keepShown(request) };
  assert.deepEqual(shownOf(entry), { request, cut: false });
  assert.deepEqual(bodyOf(shownOf({ ...entry, picture: undefined }).request).blocks, [{ type: "picture" }, request.card.blocks[1]]);
});

test("only a JPEG or PNG with known members is a card's picture", () => {
  const changes = [{}, { type: "image/svg+xml" }, { width: 0 }, { data: 1 }, { url: "https://example.org/" }];
  const types = changes.map((change) => bodyOf(requestWith({ type: "picture", picture: { ...pictureOf(4), ...change } })).type);
  assert.deepEqual(types, ["approval", "unknown", "unknown", "unknown", "unknown"]);
});
