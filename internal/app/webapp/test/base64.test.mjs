// Base64 with the built-in methods, and on a platform that lacks them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBase64, toBase64 } from "../page/base64.js";
import { replaceGlobals } from "./fakes.mjs";

function remove(t, owner, name) {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  delete owner[name];
  t.after(() => Object.defineProperty(owner, name, before));
}

const PLATFORMS = {
  "only the built-in methods": (t) => replaceGlobals(t, { atob: undefined, btoa: undefined }),
  "only atob and btoa": (t) => {
    remove(t, Uint8Array, "fromBase64");
    remove(t, Uint8Array.prototype, "toBase64");
  },
};

for (const [platform, setUp] of Object.entries(PLATFORMS)) {
  test(`with ${platform}, bytes of any length make the round trip`, (t) => {
    setUp(t);
    for (const length of [0, 1, 2, 3, 256, 512 << 10]) {
      const bytes = Uint8Array.from({ length: length + 2 }, (_, i) => i * 7).subarray(1, length + 1);
      const text = Buffer.from(bytes).toString("base64");
      assert.equal(toBase64(bytes), text);
      assert.equal(toBase64(bytes.slice().buffer), text);
      assert.deepEqual(fromBase64(text), bytes);
    }
  });

  test(`with ${platform}, padding is optional, and what is not base64 is refused`, (t) => {
    setUp(t);
    assert.deepEqual(fromBase64("+/8\n"), Uint8Array.of(251, 255));
    for (const text of ["A", "AA=", "-_8=", "AA==AA==", "é", undefined]) assert.throws(() => fromBase64(text), Error, `${text} is accepted`);
  });
}
