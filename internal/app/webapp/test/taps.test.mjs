// Which taps belong to a run, and so cannot answer.

import assert from "node:assert/strict";
import { test } from "node:test";
import { TapRun } from "../page/app/screens/tap-guard.js";
import { seeded } from "./seeded.mjs";

const APPROVE = { left: 200, right: 360, top: 500, bottom: 550 };
const REJECT = { ...APPROVE, left: 20, right: 190 };
const tapAt = (timeStamp, clientY = 520) => ({ clientX: 280, clientY, timeStamp });

test("an uneven run of taps covers its button at any pace, and no other button", () => {
  const random = seeded(1);
  for (let interval = 100; interval <= 2500; interval += 100) {
    const run = new TapRun();
    run.add(tapAt(0));
    let time = interval;
    for (let count = 0; count < 50; count++) {
      run.add(tapAt(time, count % 3 === 2 ? 560 : 520)); // every third one misses the button
      time += interval * (0.85 + random.below(30) / 100);
      assert.deepEqual([run.covers(APPROVE, time), run.covers(REJECT, time)], [true, false], `${interval} ms`);
    }
  }
});

test("a pause ends the run, and the time spent reading a page is not its rhythm", () => {
  for (const times of [[0], [0, 300, 600], [0, 900, 1800], [0, 10000, 20000]]) {
    const run = new TapRun();
    for (const time of times) run.add(tapAt(time));
    assert.deepEqual([run.covers(APPROVE, times.at(-1) + 1400), run.covers(APPROVE, times.at(-1) + 1500)], [true, false], `${times}`);
  }
});
