// Acknowledged delivery between a real browser, the binary and an agent. phone.test.mjs
// runs these, each with a relay of its own.

import assert from "node:assert/strict";
import { renderers, signal } from "./renderers.mjs";
import { launch, open, until } from "./rig.mjs";
import { scriptedAgent } from "./scripted-agent.mjs";

/** @import { TestContext } from "node:test" */

const numbered = (words, count) => Array.from({ length: count }, (_, i) => `${words} ${i + 1}.`);

export async function pasteCode(tab, code) {
  await tab.fill("#link", code);
  await tab.press("#paste button");
}

async function pairWithAgent(t, s, tab) {
  const agent = await scriptedAgent(t, await s.relay.says(/"url":"([^"]+)"/));
  await pasteCode(tab, agent.code);
  await tab.press("#pair");
  await agent.next("hello");
  return {
    ...agent,
    type: (body) => agent.send("notification", { body }),
    /** Each has its text as its only answer. */
    ask: (questions) => agent.send("inbox_update", {
      clarifications: questions.map((question, i) => ({ request_id: question, created_at: 1000 - i, question, suggested_answers: [question], choices_only: true })),
    }),
    answers: () => agent.received.filter(({ kind }) => kind === "clarification_response").map(({ answer }) => answer),
  };
}

async function say(tab, words) {
  await tab.openRequest(words);
  await tab.press(".choice");
  await until(() => tab.texts("#outcome-title"), ([title]) => title === words);
}

/**
 * The browser's network process answers the relay's pings while the page cannot run.
 * @param {TestContext} t
 * @param {object} s The stage.
 * @param {string} name Of the browser. This test starts its own, with a profile on disk.
 */
export async function stoppedRenderer(t, s, name) {
  const browser = await launch(name);
  let stopped = [];
  t.after(() => (signal(stopped, "SIGKILL"), browser.close()));
  const first = await open(browser, s.url), agent = await pairWithAgent(t, s, first);
  agent.type("before");
  await first.openHistory();
  await first.shows("#activity .text", "before");
  await s.has({ waiting: 0 });

  stopped = renderers(browser.process().pid);
  signal(stopped, "SIGSTOP");
  const lines = numbered("while stopped", 20);
  lines.forEach(agent.type);
  await until(s.sums, ({ waiting }) => waiting >= lines.length);
  const during = await s.sums(); // by now the pongs have come
  signal(stopped.splice(0), "SIGKILL");
  assert.deepEqual([during.connections, during.waiting >= lines.length], [2, true], "a pong confirms nothing");
  await s.has({ connections: 1 });

  // Chromium may give the first new tab its spare renderer, which was killed too, and that tab never opens.
  const second = await open(browser, s.url).catch((error) => (error.name === "TimeoutError" ? open(browser, s.url) : Promise.reject(error)));
  agent.type("after");
  await second.openHistory();
  await second.shows("#activity .text", "after");
  assert.deepEqual(await second.notifications(), ["before", ...lines, "after"]);
  await s.has({ waiting: 0 });
}

// Runs in the page. Later connections carry text, and mistreat frames by a fixed pattern.
function badGateway() {
  const faults = (globalThis.faults = { handshake: 0, refused: 0, repeated: 0, swapped: 0 });
  let auths = 0, sent = 0, received = 0;
  globalThis.WebSocket = class extends WebSocket {
    set onmessage(handle) {
      this.refuse = () => setTimeout(() => handle({ data: '{"message":"Too Many Requests"}' }));
      super.onmessage = ({ data }) => {
        const pass = () => handle({ data: btoa(String.fromCharCode(...new Uint8Array(data))) });
        if (++received % 3 !== 0) return pass();
        faults.swapped++;
        setTimeout(pass, 100);
      };
    }

    send(text) {
      const frame = Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
      if (frame[0] === 0x12) { // Auth: the first pairs, the third is the first of the client
        if (![1, 3].includes(++auths)) return super.send(frame);
        faults.handshake++;
        return this.refuse();
      }
      if (++sent % 3 === 0) {
        faults.refused++;
        return this.refuse();
      }
      super.send(frame);
      faults.repeated++;
      setTimeout(() => super.send(frame), 200);
    }
  };
}

/**
 * @param {TestContext} t
 * @param {object} s The stage.
 */
export async function faultyGateway(t, s) {
  const tab = await s.open();
  await tab.page.evaluate(badGateway);
  const agent = await pairWithAgent(t, s, tab);
  const up = numbered("up", 12), down = numbered("down", 12);
  agent.ask(up);
  down.forEach(agent.type);
  for (const words of up) await say(tab, words);
  await tab.openHistory();
  await until(() => tab.texts(".badge"), (badges) => badges.filter((badge) => badge === "Sent").length === up.length);
  await until(agent.answers, (answers) => answers.includes(up.at(-1)));
  await tab.shows("#activity .text", down.at(-1));
  await s.has({ waiting: 0 });
  assert.deepEqual(agent.answers(), up);
  assert.deepEqual(await tab.notifications(), down);
  const faults = await tab.page.evaluate(() => globalThis.faults);
  assert.ok(Object.values(faults).every((count) => count > 0), JSON.stringify(faults));
  await tab.close();
}

/**
 * @param {TestContext} t
 * @param {object} s The stage, whose relay keeps three messages for a recipient.
 */
export async function fullMailbox(t, s) {
  const tab = await s.open(), agent = await pairWithAgent(t, s, tab);
  const questions = numbered("waits", 4);
  agent.ask(questions);
  await tab.openRequest(questions[0]);
  await s.has({ waiting: 0 });
  agent.hangUp();
  await tab.shows(".request .note", "The computer is offline");
  for (const words of questions.slice(0, 3)) await say(tab, words);
  await tab.openRequest(questions[3]);
  await tab.press(".choice");
  await tab.shows("#returned", "queue_full");
  assert.deepEqual(await tab.texts(".choice"), [questions[3]], "the card of the refused answer is back");
  await tab.openHistory();
  const badges = await until(() => tab.texts(".badge"), (all) => all.length === 4 && !all.includes("Sending…"));
  assert.deepEqual(badges, ["Not sent", "Sent", "Sent", "Sent"]);
  await tab.shows("#activity .note", "queue_full");
  await tab.close();
}

// Runs in the page. It sets Auth.acks, which comes before the last two fields of that frame, to false. The relay
// then answers like one that skips the field.
function withoutOffer() {
  globalThis.WebSocket = class extends WebSocket {
    send(frame) {
      super.send(frame[0] === 0x12 && frame.slice(-9, -6).join() === "192,62,1" ? frame.with(-7, 0) : frame);
    }
  };
}

/**
 * @param {TestContext} t
 * @param {object} s The stage.
 */
export async function plainRelay(t, s) {
  const tab = await s.open();
  await tab.page.evaluate(withoutOffer);
  const agent = await pairWithAgent(t, s, tab);
  agent.ask(["from the page"]);
  await say(tab, "from the page");
  await agent.next("clarification_response");
  await tab.openHistory();
  await tab.shows(".badge", "Sent");

  // The page is loaded again before it has opened what the relay takes for delivered.
  const backlog = numbered("late", 5);
  await tab.page.evaluate(() => void (crypto.subtle.decrypt = () => new Promise(() => {})));
  backlog.forEach(agent.type);
  await until(() => tab.page.evaluate(() => localStorage.length), (n) => n >= 5);
  await s.has({ waiting: 0 });
  await tab.page.reload();
  await tab.shows("#activity .text", backlog.at(-1));
  assert.deepEqual(await tab.notifications(), backlog);
  await tab.close();
}
