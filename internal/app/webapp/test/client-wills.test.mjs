// The npm package's Client hands out wills and alarms, and one end for each will.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decryptPush } from "../client/index.js";
import { NOW, acknowledged, answerWith, inBrowser, presenceList, pushOf, question, setUp } from "./client-rig.mjs";
import { AGENT, until } from "./fake-agent.mjs";
import { frames, results } from "./fakes.mjs";
import { seeded } from "./seeded.mjs";

const MINUTE = 60000;
const DAY = 86400000;
const SUBSCRIBED = { subscription: JSON.stringify({ endpoint: "https://push.invalid/1", keys: {} }) };

const will = (text = "will") => ({ ...question(text), kind: "will", ts: NOW - 400 * DAY });
const end = (since = NOW - 10 * MINUTE) => ({ ...question("end"), kind: "will_end", offline_since: since });

/** A phone, with a relay that has a mailbox for it and answers requests for presence. */
async function phone(t, record) {
  const s = await setUp(t, record);
  const got = [];
  const relay = { isComputerOnline: false };
  let counter = 0;
  let number = 0;
  const socket = () => s.sockets.at(-1);
  const list = () => socket().post(relay.isComputerOnline ? presenceList(AGENT) : presenceList());
  const sealCounted = (payload) => s.agent.seal(++counter, payload);
  const seal = (payload) => (["will", "alarm"].includes(payload.kind) ? s.agent.sealAlarm(payload) : sealCounted(payload));
  const post = (sealed) => socket().post({ ...frames.message(AGENT, sealed), ...frames.delivery(++number, number - 1) });

  /** Admits the latest connection. The answer to its first request for presence overtakes the backlog. */
  async function admit() {
    number = 0;
    socket().post(frames.challenge);
    await until(() => socket().sent.length > 0);
    socket().onsent = ({ probe }) => probe && queueMicrotask(list);
    socket().post({ 3: { 1000: 1, 1001: new Uint8Array(65) } });
    await until(() => socket().sent.some(({ probe }) => probe));
  }
  async function start(options) {
    const client = s.newClient({ onMessage: (payload) => void got.push(payload), ...options });
    await client.connect();
    await admit();
    await until(() => client.status === "connected");
    return client;
  }
  /** Waits until the client has handled all earlier frames, and has saved that. */
  async function settle() {
    const marker = question("marker");
    post(seal(marker));
    await until(() => got.some(({ id }) => id === marker.id));
    for (let isSaved = false; !isSaved; isSaved = JSON.parse(await s.store.get()).state.unread.length === 0) await s.advance(200);
  }
  return {
    ...s, got, relay, seal, sealCounted, post, admit, start, settle, socket,
    arrive: (...payloads) => payloads.forEach((payload) => post(seal(payload))),
    announce(isOnline) {
      relay.isComputerOnline = isOnline;
      socket().post({ 16: { 1: AGENT, 2: isOnline ? 1 : 2 }, ...frames.delivery(0, number) });
    },
    /** Returns the texts that onMessage has got since the last call. */
    async take() {
      await settle();
      await s.advance(4000); // a request for presence that was put off leaves
      await settle();
      return got.splice(0).map(({ text }) => text ?? "own end").filter((text) => text !== "marker");
    },
    pushed: (payload) => decryptPush(s.store, pushOf(seal(payload))),
    probes: () => socket().sent.filter(({ probe }) => probe).length,
  };
}

test("a will of any age and the computer's end arrive whole, and a second end is dropped", async (t) => {
  const p = await phone(t);
  await p.start();
  const sent = [will(), end()];
  p.arrive(...sent, end());
  await p.settle();
  assert.deepEqual(p.got.slice(0, -1), sent);
  p.announce(true);
  assert.deepEqual([await p.take(), p.errors], [["will", "end"], []]);
});

test("the client ends a will when the computer comes online, and drops the computer's ends", async (t) => {
  const p = await phone(t);
  await p.start();
  p.arrive(will());
  assert.deepEqual([await p.take(), p.probes()], [["will"], 1]);
  p.announce(true);
  await until(() => p.got.length > 0);
  const [{ id, ...rest }] = p.got;
  assert.deepEqual([id.length, rest], [36, { v: 1, kind: "will_end", ts: NOW }]);
  p.arrive(end(), end());
  p.announce(false);
  p.announce(true);
  assert.deepEqual([await p.take(), p.errors], [["own end"], []]);
});

test("a phone whose clock is days slow drops the computer's end too", async (t) => {
  const p = await phone(t);
  await p.start();
  p.arrive(will());
  p.announce(true);
  await p.settle();
  p.arrive({ ...end(NOW + 6 * DAY), ts: NOW + 6 * DAY + 10 * MINUTE });
  assert.deepEqual(await p.take(), ["will", "own end"]);
});

test("a will that has waited in the mailbox while the computer is back gets one end", async (t) => {
  for (const [name, ends, want, maxProbes] of [["the computer's", [end()], "end", 1], ["which has expired", [], "own end", 3]]) {
    await t.test(name, async (t) => {
      const p = await phone(t);
      p.relay.isComputerOnline = true;
      await p.start();
      p.arrive(will(), ...ends);
      assert.deepEqual(await p.take(), ["will", want]);
      assert.ok(p.probes() <= maxProbes, `${p.probes()} requests for presence, want at most ${maxProbes}`);
    });
  }
});

test("the computer's end is preferred if it has arrived, although the relay's list is handled before it", async (t) => {
  const p = await phone(t);
  await p.start();
  p.arrive(will(), end());
  p.socket().post(presenceList(AGENT));
  assert.deepEqual([await p.take(), p.probes()], [["will", "end"], 1]);
});

test("a list in the middle of a backlog does not end a later will", async (t) => {
  const p = await phone(t);
  await p.start();
  p.arrive(will("first"));
  p.socket().post(presenceList(AGENT));
  p.arrive(will("second"));
  assert.deepEqual(await p.take(), ["first", "own end", "second"]);
});

test("a will is not ended by what the client knew before it came", async (t) => {
  const p = await phone(t);
  p.relay.isComputerOnline = true;
  const client = await p.start();
  p.relay.isComputerOnline = false; // the event is lost
  p.arrive(will());
  assert.deepEqual([await p.take(), client.isComputerOnline], [["will"], false]);
});

test("the client asks again if its request for presence is lost", async (t) => {
  const p = await phone(t);
  p.relay.isComputerOnline = true;
  await p.start();
  const answer = p.socket().onsent;
  p.socket().onsent = undefined;
  p.arrive(will());
  await until(() => p.probes() === 2);
  p.socket().onsent = answer;
  assert.deepEqual(await p.take(), ["will", "own end"]);
});

test("a will ends the previous one, whose end is lost or comes late", async (t) => {
  for (const ends of [[end()], [end(NOW - DAY), end()]]) {
    await t.test(`with ${ends.length} ends`, async (t) => {
      const p = await phone(t);
      await p.start();
      p.arrive(will("first"), will("second"), ...ends);
      assert.deepEqual(await p.take(), ["first", "own end", "second", "end"]);
    });
  }
});

test("the client drops the computer's ends of two wills that it has ended", async (t) => {
  const p = await phone(t);
  await p.start();
  p.arrive(will("first"), will("second"));
  p.announce(true);
  await p.settle();
  p.arrive(end(NOW - DAY), end()); // the computer lost its connection before the first had left, and has held it
  assert.deepEqual(await p.take(), ["first", "own end", "second", "own end"]);
});

test("a copy of a will does not follow its end, and a copy of an end does not end the next will", async (t) => {
  const p = await phone(t);
  await p.start();
  const first = will("first");
  p.arrive(first, end(), first, will("second"), end());
  assert.deepEqual(await p.take(), ["first", "end", "second"]);
});

for (const how of ["a restart", "another tab"]) {
  test(`a will has one end across ${how}`, async (t) => {
    const p = await phone(t);
    let client = await p.start();
    async function replace() {
      if (how === "a restart") await client.close();
      client = await p.start();
    }
    const payload = will();
    p.arrive(payload);
    assert.deepEqual(await p.take(), ["will"]);
    p.relay.isComputerOnline = true;
    await replace();
    assert.deepEqual(await p.take(), ["own end"]);
    await replace();
    p.arrive(payload, end());
    assert.deepEqual([await p.take(), p.errors], [[], []]);
  });
}

test("a tab that has lost the store ends no will", async (t) => {
  const p = await phone(t);
  const first = await p.start();
  p.arrive(will());
  await p.take();
  const firstSocket = p.socket();
  await p.start();
  firstSocket.post(presenceList(AGENT));
  await until(() => first.status === "replaced");
  p.announce(true);
  assert.deepEqual([await p.take(), p.errors], [["own end"], []]);
});

test("the client's end is repeated with its id if the handler fails", async (t) => {
  const p = await phone(t);
  const failed = [];
  await p.start({
    onMessage({ kind, id }) {
      if (kind !== "will_end") return;
      failed.push(id);
      throw new Error("crash");
    },
  });
  p.arrive(will());
  p.announce(true);
  await until(() => p.errors.includes("handler_failed"));
  await p.start();
  await p.settle();
  assert.deepEqual(p.got.slice(0, -1).map(({ id }) => id), failed);
});

test("a will that was seen only in a push gets one end", async (t) => {
  const p = await phone(t);
  const sent = [will(), end()];
  for (const payload of sent) assert.deepEqual(await p.pushed(payload), payload);
  p.relay.isComputerOnline = true;
  await p.start();
  p.arrive(end(), end()); // a full mailbox has dropped the will
  assert.deepEqual(await p.take(), ["end"]);

  p.arrive(will("withdrawn"));
  assert.deepEqual(await p.take(), ["withdrawn", "own end"]);
  p.arrive(end(NOW + 8 * DAY));
  assert.deepEqual(await p.take(), ["end"], "the end of a later absence is not taken for that of the withdrawn will");
});

test("a push has content until onMessage has finished with its will", async (t) => {
  const p = await phone(t);
  const blocked = await p.start({ onMessage: () => new Promise(() => {}) });
  const payload = will();
  p.arrive(payload);
  p.announce(true);
  await until(() => blocked.isComputerOnline && acknowledged(p.socket()) === 1);
  assert.deepEqual(await p.pushed(payload), payload);
  await p.start();
  assert.deepEqual(await p.take(), ["will", "own end"]);
  assert.equal(await p.pushed(payload), undefined);
});

test("a phone whose clock is fast reads the pushed end of a will that follows its own end", async (t) => {
  const p = await phone(t);
  const client = await p.start();
  p.arrive(will());
  p.announce(true);
  assert.deepEqual(await p.take(), ["will", "own end"]);
  await client.close();
  for (const later of [will(), end(NOW - MINUTE)]) assert.deepEqual(await p.pushed(later), later);
});

test("a hidden page lets a will and the computer's end ring", async (t) => {
  const browser = inBrowser(t);
  const p = await phone(t, SUBSCRIBED);
  const client = await p.start();
  document.hidden = true;
  browser.visibilitychange();
  await p.advance(1000);
  const sent = client.send("answer");
  await until(() => p.sockets.length === 2);
  await p.admit();
  const sealed = [will(), end()].map(p.seal);
  p.post(sealed[0]);
  p.announce(true);
  await until(() => client.isComputerOnline);
  await client.connect(); // it ends after the steps that are waiting
  p.post(sealed[1]);
  answerWith(p.socket(), results.accepted);
  await p.advance(6000);
  await sent;
  await p.advance(1000);
  await until(() => !p.socket().open);
  assert.equal(acknowledged(p.socket()), 0);
  assert.deepEqual(await Promise.all(sealed.map(async (each) => (await decryptPush(p.store, pushOf(each))).text)), ["will", "end"]);

  document.hidden = false;
  browser.visibilitychange();
  await until(() => p.sockets.length === 3);
  await p.admit();
  sealed.forEach(p.post);
  assert.deepEqual([await p.take(), p.errors], [["will", "end"], []]);
});

test("an alarm of any age arrives once, and has no end", async (t) => {
  const p = await phone(t);
  const alarm = { ...will("alarm"), kind: "alarm", alarm: "nas", within_ms: DAY };
  assert.deepEqual(await p.pushed(alarm), alarm);
  await p.start();
  p.arrive(alarm, alarm);
  p.announce(true);
  assert.deepEqual([await p.take(), await p.pushed(alarm), p.errors], [["alarm"], undefined, []]);
});

test("the key of wills carries no other kind, and nothing whose copy cannot be recognised", async (t) => {
  const p = await phone(t);
  await p.start();
  for (const payload of [question("unlock"), end(), ...[undefined, "", "x".repeat(65)].map((id) => ({ ...will(), id }))]) {
    const sealed = p.agent.sealAlarm(payload);
    await assert.rejects(decryptPush(p.store, pushOf(sealed)), { code: "warning" });
    p.post(sealed);
  }
  assert.deepEqual([await p.take(), p.errors], [[], Array(5).fill("warning")]);
});

test("a program's own messages with these kinds pass unchanged", async (t) => {
  const p = await phone(t);
  await p.start();
  const kinds = ["will", "alarm", "will_end", "will_end"];
  for (const kind of kinds) p.post(p.sealCounted({ ...question(kind), kind }));
  p.announce(true);
  assert.deepEqual(await p.take(), kinds);
});

test("wills and ends alternate, whatever is lost, repeated or restarted", async (t) => {
  for (let seed = 1; seed <= Number(process.env.SEEDS ?? 10); seed++) {
    await t.test(`seed ${seed}`, async (t) => {
      const { below } = seeded(seed);
      const p = await phone(t);
      let client = await p.start();
      const wills = [];
      const sometimes = async (step) => below(2) === 0 && step();
      async function restart() {
        await p.settle();
        await client.close();
        client = await p.start();
      }
      for (let absence = 0; absence < 5; absence++) {
        const since = NOW - DAY + absence * 10 * MINUTE;
        p.relay.isComputerOnline = false;
        await sometimes(() => p.announce(false));
        wills.push(will(`will ${absence}`));
        p.arrive(wills.at(-1));
        await sometimes(restart);
        p.relay.isComputerOnline = true;
        await sometimes(() => p.announce(true));
        await sometimes(restart);
        await sometimes(() => p.arrive(end(since)));
        await sometimes(() => p.arrive(wills[below(wills.length)]));
        await sometimes(() => p.arrive(end(since)));
      }
      p.announce(true);
      const got = (await p.take()).map((text) => text.replace("own ", ""));
      assert.deepEqual([got, p.errors], [wills.flatMap(({ text }) => [text, "end"]), []]);
    });
  }
});
