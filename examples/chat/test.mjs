// Tests chat.py, with the npm package as the phones. README.md says how to run it.
//   node test.mjs [RELAY-URL]
// Without an address, it starts a relay of its own.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Client } from "blindpost-client";

/** @import { TestContext } from "node:test" */
/** @import { Payload, Store } from "blindpost-client" */

const BACKEND = fileURLToPath(new URL("chat.py", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "chat-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));

test("the chat streams drafts, and each phone gets its whole answer", async (t) => {
  const relay = process.argv[2] ?? (await startRelay(t));
  const backend = start(t, "python3", "-u", BACKEND, "--relay", relay, "--state", join(folder, "chat.json"));
  const stays = await pair(t, backend);
  const away = await pair(t, backend);
  const leaves = await pair(t, backend);
  await scan(t, backend); // nobody answers this prompt, and the chat must go on

  await away.client.send("question", { text: "Away?" });
  await away.client.close();
  await leaves.client.send("question", { text: "Leaving?" });
  await stays.client.send("question", { text: "Staying?" });
  await until("a draft", () => leaves.texts("draft")[0]);
  await leaves.client.close();
  assert.deepEqual(leaves.texts("answer"), [], "the phone must leave before its answer");

  // These phones have no push token, so the relay reports each ring with the outcome no_token.
  const rings = () => [stays, away, leaves].map(({ id }) => backend.output().split(`Push to ${id}`).length - 1);
  await until("two rings", () => rings()[1] && rings()[2]);
  await away.client.connect();
  await leaves.client.connect();

  for (const { phone, prompt } of [{ phone: stays, prompt: "Staying?" }, { phone: away, prompt: "Away?" }, { phone: leaves, prompt: "Leaving?" }]) {
    const answer = await until(`the answer to ${prompt}`, () => phone.texts("answer")[0]);
    assert.deepEqual(phone.texts("answer"), [`You asked: ${prompt}${" la".repeat(240)} The end.`]);
    assert.ok(phone.texts("draft").every((draft) => answer.startsWith(draft)), "each draft must begin the answer");
  }
  assert.ok(new Set(stays.texts("draft")).size > 1, "the drafts must grow");
  assert.deepEqual(rings(), [0, 1, 1]);
  assert.doesNotMatch(backend.output(), /Not sent/);
});

/**
 * Starts a relay whose second listener has no TLS, so that nobody needs its certificate.
 * @param {TestContext} t
 */
async function startRelay(t) {
  const relay = start(t, "blindpost", "serve", "--listen", "127.0.0.1:0", "--try-listen", "127.0.0.1:0",
    "--metrics-listen", "off", "--data-dir", join(folder, "relay"), "--shutdown-spread", "0s");
  return `ws://${await relay.read(/"try":"http:\/\/([^/]+)\//)}/v1/ws`;
}

/**
 * Gives a new phone the pairing code, and waits for the backend's prompt.
 * @param {TestContext} t
 * @param {ReturnType<typeof start>} backend
 */
async function scan(t, backend) {
  /** @type {Payload[]} */
  const received = [];
  const client = new Client({ store: memoryStore(), onMessage: (payload) => received.push(payload) });
  t.after(() => client.close());
  const digits = await client.pair(await backend.read(/Pairing code: (.+)\n/));
  assert.equal(await backend.read(/show ([\d ]+)\?/), digits);
  return { client, received };
}

/**
 * Pairs a phone, as a person at the backend's terminal would.
 * @param {TestContext} t
 * @param {ReturnType<typeof start>} backend
 */
async function pair(t, backend) {
  const { client, received } = await scan(t, backend);
  backend.stdin.write("y\n");
  const id = await backend.read(/Paired: (\w+)\n/);
  await until("the phone's connection", () => client.isComputerOnline);
  const texts = (/** @type {string} */ kind) => received.filter((payload) => payload.kind === kind).map(({ text }) => String(text));
  return { id, client, texts };
}

/** @returns {Store} */
function memoryStore() {
  /** @type {string | undefined} */
  let value;
  return {
    get: async () => value,
    async compareAndSet(expected, next) {
      if (value !== expected) return false;
      value = next;
      return true;
    },
  };
}

/**
 * Runs a program until the test ends. `read` waits for the next match in its output, and returns the first group.
 * @param {TestContext} t
 * @param {string} program
 * @param {string[]} args
 */
function start(t, program, ...args) {
  const child = spawn(program, args);
  const ended = new Promise((resolve) => child.on("close", resolve));
  let output = "";
  let offset = 0;
  child.stdout.on("data", (data) => (output += data));
  child.stderr.on("data", (data) => (output += data));
  t.after(async () => {
    child.kill("SIGINT");
    await ended;
  });

  /** @param {RegExp} pattern */
  async function read(pattern) {
    const match = await until(`${pattern} from ${program}`, () => {
      assert.equal(child.exitCode, null, `${program} has ended:\n${output}`);
      return pattern.exec(output.slice(offset));
    });
    offset += match.index + match[0].length;
    return match[1];
  }
  return { stdin: child.stdin, output: () => output, read };
}

/**
 * Polls until there is a result, for at most a minute.
 * @template T
 * @param {string} what
 * @param {() => T} poll
 */
async function until(what, poll) {
  for (let attempt = 0; attempt < 1200; attempt++) {
    const result = poll();
    if (result) return result;
    await sleep(50);
  }
  throw new Error(`timed out waiting for ${what}`);
}
