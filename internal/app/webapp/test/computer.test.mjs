// The phone's side of docs/spec/cards.md in Node, against a relay and a computer that the test plays.

import assert from "node:assert/strict";
import { test } from "node:test";
import { describeAnswer, describeLateNo, hasNewEnding } from "../page/app/record/outcomes.js";
import { fateOf } from "../page/app/record/record.js";
import { plain } from "../page/app/text/characters.js";
import { until } from "./fake-agent.mjs";
import { listed, request, stage } from "./fake-computer.mjs";

const DAY = 86400e3;

test("the phone names its features and the counter that it has seen, and asks again for a lost list", async (t) => {
  const s = await stage(t, { record: { admitted: false } });
  await s.connect();
  const [hello, asked] = s.heard.splice(0);
  assert.ok(["cards", "card.approval", "block.code"].every((feature) => hello.features.includes(feature)));
  assert.deepEqual([asked.kind, asked.features, asked.seen, s.computer.isUpToDate], ["inbox_request", hello.features, "0", false]);
  await s.send("notification", { body: "one" });
  await s.pass(3);
  assert.deepEqual(s.take("inbox_request").map(({ seen }) => seen), ["1"]);
  await s.send("inbox_state", { open: [] });
  await s.pass(120);
  assert.deepEqual([s.heard, s.sockets[0].sent.filter(({ probe }) => probe)], [[], []], "an idle phone sends nothing");
});

test("a body is fetched in parts, again after a loss, and shown only with its hash", async (t) => {
  const s = await listed(t), big = request("Big", { text: "x".repeat(30000) }), wanted = () => s.take("inbox_fetch").map(({ wants }) => wants[0].offset);
  await s.send("inbox_new", { requests: [{ ...big.item, title: "Big" }] });
  assert.deepEqual(wanted(), [0]);
  await s.send("inbox_state", { parts: [big.part(0, 10000), big.part(20000), null, { ...big.part(0, 1), data: "%" }] });
  await s.pass(3);
  assert.deepEqual([wanted(), s.cards()], [[10000], []]);
  await s.send("inbox_state", { parts: [{ ...big.part(0, big.item.size - 10000), offset: 10000 }] });
  await s.pass(3);
  assert.deepEqual([wanted(), s.cards(), s.open()[0].damaged], [[0], [], true]);
  await s.send("inbox_state", { parts: [big.part(0, 20000), big.part(10000)] });
  assert.equal(s.open()[0].request.card.blocks[0].text.length, 30000);
  assert.ok(JSON.stringify(s.record).length < 2000, "the body is not in the record");
});

test("an inline body with another hash is no card", async (t) => {
  const s = await listed(t), honest = request("Honest");
  await s.send("inbox_new", { requests: [{ ...honest.inline, body: request("Forged").inline.body }] });
  await s.pass(1);
  assert.deepEqual([s.cards(), s.take("inbox_fetch").length], [[], 1]);
});

test("a computer that sends no bodies costs well under 60 messages a minute", async (t) => {
  const s = await listed(t);
  for (let i = 0; i < 60; i++) {
    await s.send("inbox_new", { requests: [request(`${i}`, { created_at: i, left_ms: 1 }).item] });
    await s.pass(1);
  }
  assert.ok(s.heard.length > 10 && s.heard.length <= 25, `${s.heard.length}`);
});

test("an answer names the hash, and only the computer's ack says what it did", async (t) => {
  for (const [outcome, fate, cards] of [["taken", "settled", 0], ["passed", "passed", 0], ["late", "late", 0], ["refused", "refused", 1], ["new", "sent", 0]]) {
    await t.test(outcome, async (t) => {
      const s = await listed(t), one = request("One");
      await s.send("inbox_new", { requests: [one.inline] });
      const sent = await s.answer({ yes: true, option: "always" });
      assert.deepEqual([sent.request_id, sent.hash, sent.yes, sent.option], [one.item.id, one.item.hash, true, "always"]);
      await s.send("inbox_state", { acks: [{ ref_id: "another", outcome: "taken" }] });
      await s.pass(3);
      assert.deepEqual([fateOf(s.record.log[0]), s.cards(), s.take("inbox_request").length], ["sent", [], 1]);
      await s.send("inbox_state", { open: cards ? [one.item] : [], acks: [{ ref_id: sent.id, outcome }] });
      assert.deepEqual([fateOf(s.record.log[0]), s.cards().length, s.missed()], [fate, cards, []]);
    });
  }
});

test("an answer to an item of Skald's list also counts for its announcement", async (t) => {
  const s = await stage(t);
  const one = request("One");
  await s.connect();
  await s.send("inbox_update", { approvals: [{ request_id: one.item.id, created_at: 1, summary: "One" }] });
  await s.answer({ yes: true });
  await s.send("inbox_state", { open: [one.item], parts: [one.part(0)] });
  assert.deepEqual(s.open(), []);
  await s.send("ack", { ref_id: s.record.log[0].ref, accepted: true });
  await s.computer.edits.clearHistory();
  assert.deepEqual(s.open(), []);
  await s.send("inbox_state", { open: [], ended: [{ id: one.item.id, why: "answered" }] });
  assert.deepEqual(s.missed(), []);
});

test("no clock hides a card, and stale announcements show none", async (t) => {
  for (const skew of [90e3, -90e3, 6 * DAY]) {
    await t.test(`${skew} ms`, async (t) => {
      const s = await listed(t, { skew }), open = request("Open", { left_ms: 60e3 });
      await s.connect();
      await s.send("notification", { body: "BACKUP FAILED" });
      for (let i = 0; i < 200; i++) s.post("inbox_new", { ts: Date.now() - skew - 61e3, requests: [request("Stale", { left_ms: 60e3 }).inline] });
      const { writes } = s;
      await s.send("inbox_new", { requests: [open.inline] });
      assert.ok(s.writes - writes < 10, "a backlog takes few writes");
      assert.deepEqual([s.open().length, s.cards(), s.computer.timeLeft(s.open()[0])], [1, ["Open"], 60e3]);
      const before = s.open()[0].request;
      await s.send("inbox_state", { open: [{ ...open.item, left_ms: 1000 }] });
      await s.pass(2);
      assert.ok(s.open()[0].request === before, "only the computer ends it");
      assert.deepEqual([new Set(s.missed()), s.record.log.map(({ text }) => text)], [new Set(["Stale: expired"]), ["BACKUP FAILED"]]);
    });
  }
});

test("the list brings back what a wrong offset has hidden", async (t) => {
  const s = await stage(t, { skew: 90e3 }), one = request("One", { left_ms: 60e3 });
  s.online = false;
  await s.connect();
  await s.send("inbox_new", { requests: [one.inline] });
  assert.deepEqual([s.computer.status, s.open(), s.missed()], ["alone", [], ["One: expired"]]);
  s.online = true;
  await s.connect();
  await s.send("inbox_state", { open: [one.item], parts: [one.part(0)] });
  assert.deepEqual([s.cards(), s.missed()], [["One"], []]);
});

test("the history says why a request has ended", async (t) => {
  const s = await listed(t), all = ["withdrawn", "terminal", "untold"].map((title) => request(title));
  await s.send("inbox_new", { requests: all.map(({ inline }) => inline) });
  await s.send("inbox_state", { ended: [{ id: all[0].item.id, why: "withdrawn" }] });
  assert.deepEqual(s.cards(), ["terminal", "untold"]);
  await s.send("inbox_state", { open: [], ended: [{ id: all[1].item.id, why: "terminal" }] });
  assert.deepEqual(s.missed(), ["withdrawn: withdrawn", "terminal: terminal", "untold: "]);
});

test("Skald's list and ours replace each other, and a live one sets the offset", async (t) => {
  const s = await listed(t, { skew: 90e3, record: { offset: undefined } }), card = request("Card");
  await s.send("inbox_new", { requests: [card.inline] });
  await s.send("inbox_update", { ts: Date.now() - 200e3, approvals: [{ request_id: "1", summary: "Skald", expires_at: Date.now() - 190e3 }] }, true);
  assert.deepEqual(s.cards(), ["Skald"]);
  await s.send("inbox_state", { open: [card.item], parts: [card.part(0)] });
  assert.deepEqual(s.cards(), ["Card"]);
});

test("a silent connection is closed within 10 s, but only while something is open", async (t) => {
  const s = await listed(t);
  await s.send("inbox_new", { requests: [request("One").inline] });
  await s.pass(60);
  assert.ok(s.sockets[0].open && s.sockets[0].sent.filter(({ probe }) => probe).length <= 18);
  s.alive = false;
  await s.pass(10);
  assert.deepEqual([s.sockets[0].open, s.sockets.length], [false, 2]);
});

test("a slow link gets time for each part, and a dead one is noticed as quickly as ever afterwards", async (t) => {
  const s = await listed(t);
  const big = request("Big", { text: "x".repeat(260000) });
  await s.send("inbox_new", { requests: [big.item] });
  s.alive = false; // the relay's replies wait behind the parts
  await s.computer.edits.setMuted("cron", true);
  for (let offset = 0; offset < big.item.size; offset += 67000) {
    await s.pass(17); // 120 kB at 56 kbit/s
    assert.ok(s.sockets[0].open, `the connection was closed at offset ${offset}`);
    await s.send("inbox_state", { parts: [big.part(offset, offset + 67000)] });
  }
  const live = s.sockets[0].sent.flatMap(({ envelope }) => envelope?.entries ?? []).filter((entry) => entry.live);
  assert.deepEqual([s.cards(), live.length], [["Big"], 2], "the phone has asked once for the list, and once for the body");
  await s.pass(8);
  assert.equal(s.sockets[0].open, false);
});

test("a large body is asked for again only when it cannot be on its way, and a link that dies meanwhile is closed", async (t) => {
  const s = await listed(t);
  await s.send("inbox_new", { requests: [request("Big", { text: "x".repeat(260000) }).item] });
  await s.pass(20);
  assert.equal(s.take("inbox_fetch").length, 1);
  await s.pass(7);
  assert.equal(s.take("inbox_fetch").length, 1);
  s.alive = false;
  await s.pass(32);
  assert.equal(s.sockets[0].open, false);
});

test("a stored picture that delays the list does not end the connection", async (t) => {
  const s = await listed(t);
  await s.send("inbox_new", { requests: [request("One").inline] });
  s.alive = false;
  await s.connect();
  await s.pass(17);
  assert.ok(s.sockets[1].open);
});

test("an answer that is too large for the relay is reported as not sent, and its card stays", async (t) => {
  const s = await stage(t);
  const one = request("One");
  const answer = { yes: false, text: "x".repeat(30000) };
  s.record.announced = [{ ...one.inline, created: 1, expires: 0, source: "" }];
  await s.computer.start();
  await until(() => s.cards().length > 0);
  await s.answer(answer); // the limit is not known before the first connection
  await s.connect();
  const { label, note } = describeAnswer(s.record.log[0]);
  assert.deepEqual([label, note, s.cards()], ["Not sent", "The answer is too long for this relay. Shorten it, and send it again.", ["One"]]);
  assert.equal(await s.answer(answer), undefined);
  assert.match(s.warnings.at(-1), /too large, so the phone has not sent it/);
  assert.equal((await s.answer({ yes: false, text: "short" })).text, "short");
});

test("a dead subscription does not count as registered", async (t) => {
  const s = await stage(t);
  await s.connect({ 1001: new Uint8Array(65), 1003: 1 });
  assert.deepEqual([s.computer.registered, s.dead], ["", ["subscription"]]);
});

test("a drop for its date is reported once on the page, and in a notification", async (t) => {
  const s = await stage(t, { skew: 8 * DAY }), names = /computer's clock dated it .*2027.* this phone's clock says .*2027/;
  await s.connect();
  for (const body of ["one", "two"]) await s.deliver(s.seal("notification", { body }));
  assert.equal(s.record.log.length, 1);
  for (const words of [s.warnings[0], s.record.log[0].text, (await s.notice("notification", { body: "three" })).body]) assert.match(words, names);
});

test("a push shows its title whatever the clock says", async (t) => {
  const s = await stage(t, { skew: DAY }), one = request("Deploy?", { left_ms: 60e3 });
  const notice = await s.notice("inbox_new", { requests: [one.inline] });
  assert.deepEqual([notice.title, notice.body, notice.tag, notice.expires], ["laptop asks", "Deploy?", `request:ab:${one.item.id}`, Date.now() + 60e3]);
  assert.equal((await s.notice("inbox_new", { requests: [one.inline, request("Newer", { created_at: 2 }).inline], more: 3 })).title, "laptop asks (+4 more)");
  assert.equal((await s.notice("inbox_update", { approvals: [{ request_id: "1", summary: "Old", expires_at: 1 }] })).body, "Old");
  const progress = await s.notice("notification", { body: "50%", source: "ci", priority: "low", replace: "build" });
  const preview = await s.notice("preview", { body: "Failed", priority: "high", replace: "build" });
  assert.deepEqual([progress.title, progress.silent, preview.body, preview.requireInteraction, preview.tag], ["laptop · ci", true, "Failed", true, progress.tag]);
});

test("notifications replace each other, are kept whole, and can be cleared", async (t) => {
  const s = await listed(t), long = `x${"😀".repeat(15000)}`;
  for (const body of [{ body: "10%", replace: "build" }, { body: long }, { body: "90%", replace: "build" }]) await s.send("notification", body);
  await s.send("preview", { body: "ignored" });
  assert.deepEqual(s.record.log.map(({ text, rest = "", unread }) => [text + rest, text.isWellFormed(), unread]), [[long, true, true], ["90%", true, true]]);
  await s.send("inbox_new", { requests: [request("One").inline] });
  await s.answer({ yes: true });
  await s.computer.edits.clearHistory();
  assert.deepEqual([s.record.log.map(({ text }) => text), s.cards()], [["One"], []]);
});

test("a plain notification names only what would garble it", () => {
  for (const text of ["a\tb\u00a0c\u202fd\u3000e", "می\u200cخواهم क्\u200dष", "\u200fשלום\u200e", "🏴\u{e0067}\u{e0062}\u{e007f} 1\ufe0f\u20e3"]) assert.equal(plain(text), text);
  assert.equal(plain("a\r\nb\rc\x1b\u202e\ud800"), "a\nb⟨CR⟩c⟨ESC⟩⟨U+202E⟩⟨U+D800⟩");
});

test("a card's timer may fire after its computer was unpaired", async (t) => {
  const s = await stage(t);
  await s.connect();
  await s.send("inbox_new", { requests: [request("Open", { left_ms: 60e3 }).inline] });
  const [open] = s.open();
  await s.computer.unpair();
  assert.equal(s.computer.timeLeft(open), Infinity);
});

test("a counted yes waits only while its request is listed, and a later ack says how that has ended", async (t) => {
  const s = await listed(t);
  const one = request("One");
  await s.send("inbox_new", { requests: [one.inline] });
  const sent = await s.answer({ yes: true });
  const label = () => describeAnswer(s.record.log[0]).label;
  await s.send("inbox_state", { open: [one.item], acks: [{ ref_id: sent.id, outcome: "counted" }] });
  assert.deepEqual([label(), s.cards()], ["Waiting for another phone", []]);
  await s.send("inbox_state", { open: [] }); // a new process knows nothing of it
  assert.deepEqual([label(), s.computer.waitingYes(one.item.id), s.missed()], ["Ended", undefined, []]);
  await s.send("inbox_state", { acks: [{ ref_id: sent.id, outcome: "taken" }] });
  await s.send("inbox_state", { acks: [{ ref_id: sent.id, outcome: "counted" }] });
  assert.equal(label(), "Approved");
});

test("a no that comes too late says that the earlier yes has counted", async (t) => {
  const s = await listed(t);
  const one = request("One");
  await s.send("inbox_new", { requests: [one.inline] });
  const yes = await s.answer({ yes: true });
  await s.send("inbox_state", { open: [one.item], acks: [{ ref_id: yes.id, outcome: "counted" }] });
  await s.computer.rejectInstead(one.item.id);
  assert.equal(describeLateNo(s.record.log), undefined);
  await s.send("inbox_state", { open: [], acks: [{ ref_id: yes.id, outcome: "taken" }, { ref_id: s.record.log[1].ref, outcome: "late" }] });
  assert.equal(describeLateNo(s.record.log).label, "Approved before your no");
});

test("without a connection, a counted yes stops waiting when its request expires", async (t) => {
  const s = await listed(t);
  const one = request("One", { left_ms: 5000 });
  await s.send("inbox_new", { requests: [one.inline] });
  const yes = await s.answer({ yes: true });
  await s.send("inbox_state", { open: [one.item], acks: [{ ref_id: yes.id, outcome: "counted" }] });
  await s.computer.sleep();
  assert.ok(s.computer.waitingYes(one.item.id));
  await s.pass(6);
  assert.equal(s.computer.waitingYes(one.item.id), undefined);
});

test("the end of a yes that has waited is news until it is dismissed", async (t) => {
  const s = await listed(t);
  const news = () => s.record.log.filter((entry) => hasNewEnding(s.record.log, entry)).map((entry) => `${entry.text}: ${describeAnswer(entry).label}`);
  const answers = { Alone: ["taken"], Together: ["counted", "taken"], Overruled: ["counted", "overruled"], Asleep: ["lapsed"], Untold: ["counted", undefined] };
  for (const [title, outcomes] of Object.entries(answers)) {
    const { inline, item } = request(title);
    await s.send("inbox_new", { requests: [inline] });
    const { id } = await s.answer({ yes: true });
    for (const outcome of outcomes) await s.send("inbox_state", { open: outcome === "counted" ? [item] : [], acks: outcome ? [{ ref_id: id, outcome }] : [] });
  }
  assert.deepEqual(news(), ["Together: Approved", "Overruled: Rejected", "Asleep: Not approved", "Untold: Ended"]);
  await s.computer.edits.dismissEnding(s.record.log[1]);
  await s.send("inbox_state", { acks: [{ ref_id: s.record.log[1].ref, outcome: "taken" }] });
  assert.equal(news().length, 3);
});

test("a feature that the app lacks makes it look for a new release", async (t) => {
  const s = await listed(t);
  await s.send("inbox_state", { open: [], lacks: ["alarms"] });
  assert.equal(s.urged, 0, "the computer had the list of an earlier release");
  await s.send("inbox_state", { open: [], lacks: ["alarms", "card.future"] });
  assert.equal(s.urged, 1);
});

test("a request replaces the one that its job has asked before, on the screen too", async (t) => {
  const s = await listed(t);
  const [first, other, second] = [request("First", { replace: "job" }), request("Other"), request("Second", { replace: "job" })];
  const tags = await Promise.all([first, second].map(async ({ inline }) => (await s.notice("inbox_new", { requests: [inline] })).tag));
  assert.equal(tags[0], tags[1]);
  for (const { inline } of [first, other, second]) await s.send("inbox_new", { requests: [inline] });
  assert.deepEqual(s.cards(), ["Other", "Second"]);
});
