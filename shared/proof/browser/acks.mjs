// Acknowledged delivery between a real browser, the binary and `blindpost agent`. phone.test.mjs
// runs these, each with a relay of its own.

import assert from "node:assert/strict";
import { renderers, signal } from "./renderers.mjs";
import { launch, open, start, until } from "./rig.mjs";

/** @import { TestContext } from "node:test" */

const numbered = (words, count) => Array.from({ length: count }, (_, i) => `${words} ${i + 1}.`);

async function pairWithAgent(t, s, tab) {
  const agent = start(t, "agent", "--insecure", "--relay", await s.relay.says(/"url":"([^"]+)"/), "--state", `${s.dir}/agent`);
  await tab.fill("#line", await agent.says(/\{"v":1.*\}/));
  await tab.press("#own button");
  agent.type(await agent.says(/\d{5}(?: \d{5}){5}/));
  await agent.says(/is called "Browser"/);
  await tab.shows("#status", "Connected.");
  return agent;
}

async function say(tab, words) {
  await tab.fill("#words", words);
  await tab.press("#chat button");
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
  await first.shows("#log p", "before");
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

  // The first tab holds the phone's lock for as long as it lives, so this one starts only if it was killed.
  // Chromium may give the first new tab its spare renderer, which was killed too, and that tab never opens.
  const second = await open(browser, s.url).catch((error) => (error.name === "TimeoutError" ? open(browser, s.url) : Promise.reject(error)));
  await second.shows("#status", "Connected.");
  agent.type("after");
  await second.shows("#log p", "after");
  assert.deepEqual(await second.texts("#log p"), ["before", ...lines, "after"]);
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
  down.forEach(agent.type);
  for (const words of up) await say(tab, words);
  await until(() => tab.texts(".mine .note"), (notes) => notes.filter((note) => note === "accepted by the relay").length === up.length);
  await agent.says(/up 12\./);
  await tab.shows("#log p", down.at(-1));
  await s.has({ waiting: 0 });
  assert.deepEqual(agent.output().match(/up \d+\./g), up);
  assert.deepEqual(await tab.texts(".message:not(.mine) p"), down);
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
  await s.has({ waiting: 0 });
  await agent.kill();
  await tab.shows("#status", "the agent is away");
  for (const words of numbered("waits", 5)) await say(tab, words);
  const notes = await until(() => tab.texts(".mine .note"), (all) => all.length === 5 && !all.includes("sending"));
  assert.deepEqual(notes.map((note) => note.split(":")[0]), [...Array(3).fill("accepted by the relay"), ...Array(2).fill("refused (queue_full")]);
  await tab.close();
}

// Runs in the page. It sets Auth.acks, the last byte of that frame, to false. The relay then answers
// like one that skips the field.
function withoutOffer() {
  globalThis.WebSocket = class extends WebSocket {
    send(frame) {
      super.send(frame[0] === 0x12 && frame.slice(-3).join() === "192,62,1" ? frame.with(-1, 0) : frame);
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
  await say(tab, "from the page");
  await agent.says(/from the page/);
  await tab.shows(".mine .note", "sent, unconfirmed");

  // The page is loaded again before it has opened what the relay takes for delivered.
  const backlog = numbered("late", 5);
  await tab.page.evaluate(() => void (crypto.subtle.decrypt = () => new Promise(() => {})));
  backlog.forEach(agent.type);
  await until(() => tab.page.evaluate(() => localStorage.length), (n) => n >= 5);
  await s.has({ waiting: 0 });
  await tab.page.reload();
  await tab.shows("#log p", backlog.at(-1));
  assert.deepEqual(await tab.texts("#log p"), ["from the page", ...backlog]);
  await tab.close();
}
