// Runs the backends of examples/own-app in Python and Node against the local stack, with the guide's commands.
// `make test-npm` builds what it needs.

import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { startPhone, startRelay, tls, work } from "./app-rig.mjs";
import { memoryStore } from "./fakes.mjs";
import { api, run, startLocalStack, TrustingSocket } from "./npm-rig.mjs";
import { pushService } from "./push-service.mjs";
import { root, startProgram, until } from "./rig.mjs";

const block = (heading, language = "sh") => run(`${root}.ci/block`, `${root}docs/relay/clients.md`, heading, language);
const environment = [`PATH=${root}bin:${process.env.PATH}`, "PORT=0", "PYTHONUNBUFFERED=1"];

const BACKENDS = [
  {
    language: "Python",
    command: block("Start the backend"),
    overlapping: ["python3", "-c", `
import sys, threading
sys.path.insert(0, "examples/own-app/python")
from blindpost import Blindpost, BlindpostError
def fail(method):
    try:
        relay.call(method)
    except BlindpostError as error:
        sys.stdout.write(f"{method}: {error.reason}\\n")
relay = Blindpost(*sys.argv[1:])
waiting = [threading.Thread(target=fail, args=["pair"]) for _ in range(2)]
for thread in waiting: thread.start()
relay.call("status")
print("ready")
for thread in waiting: thread.join()
fail("status")
relay.close()`],
  },
  {
    language: "Node",
    command: block("The same in Node"),
    overlapping: ["node", "--input-type=module", "-e", `
import { Blindpost } from "./examples/own-app/node/blindpost.mjs";
const relay = new Blindpost(process.argv.slice(1));
const fail = (method) => relay.call(method).catch((error) => console.log(method + ": " + error.reason));
const waiting = [fail("pair"), fail("pair")];
await relay.call("status");
console.log("ready");
await Promise.all(waiting);
await fail("status");
await relay.close();`, "--"],
  },
];

function startBackend(t, command, relay) {
  return startProgram("env", t, ...environment, `relay=${relay}`, "sh", "-c", `echo "pid $$"; exec ${command}`);
}

const childOf = (pid) => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
const answersOf = (backend) => [...backend.stdout().matchAll(/Answer: ['"](.*)['"]/g)].map(([, text]) => text);

function forgetState() {
  rmSync(`${work}/blindpost-data`, { recursive: true, force: true });
}

test("the guide prints the Python backend as it is", () => {
  assert.ok(readFileSync(`${root}examples/own-app/python/backend.py`, "utf8").includes(block("Pair, and get an answer", "python")));
});

for (const { language, command, overlapping } of BACKENDS) {
  test(`${language}: pairs, answers, and loses no message when either process is killed`, async (t) => {
    forgetState();
    const stack = await startLocalStack(t, "127.0.0.1:1");
    const first = startBackend(t, command, stack.url);
    const code = decodeURIComponent(await first.says(/Open \S+#(\S+)\n/));
    const questions = [];
    const client = new api.Client({ store: memoryStore(), WebSocket: TrustingSocket, onMessage: ({ text }) => questions.push(text) });
    t.after(() => client.close());
    assert.equal(await client.pair(code), await first.says(/show ([\d ]+)\?/));
    first.type("y");
    await until(() => questions, (all) => all.length === 1);
    await client.send("answer", { text: "Tee, süß 🍵" });
    await until(() => questions, (all) => all.length === 2);
    assert.deepEqual([questions, answersOf(first)], [["Tea or coffee?", "Anything else?"], ["Tee, süß 🍵"]]);
    first.interrupt();
    assert.equal(await first.status(), 0, first.output());

    const backlog = Array.from({ length: 24 }, (_, i) => `answer ${i}`);
    await Promise.all(backlog.map((text) => client.send("answer", { text })));
    const second = startBackend(t, command, stack.url);
    await second.says(/answer 2['"]/);
    await second.kill();

    const third = startBackend(t, command, stack.url);
    const pid = await third.says(/^pid (\d+)/);
    await third.says(/Open /);
    await until(() => [...answersOf(second), ...answersOf(third)], (all) => all.includes("answer 8"));
    process.kill(childOf(pid), "SIGKILL");
    assert.equal(await third.status(), 1, third.output());
    await third.says(/blindpost agent has ended/);

    const fourth = startBackend(t, command, stack.url);
    const answers = await until(() => [second, third, fourth].flatMap(answersOf), (all) => all.includes(backlog.at(-1)));
    assert.deepEqual([...new Set(answers.filter((text) => text.startsWith("answer")))], backlog);
    fourth.interrupt();
    await fourth.status();
  });

  test(`${language}: fails all waiting calls and later ones when the child is killed`, async (t) => {
    forgetState();
    const program = startProgram("env", t, ...environment, "sh", "-c", 'echo "pid $$"; exec "$@"', "sh",
      ...overlapping, "--relay", "ws://127.0.0.1:1", "--state", "blindpost-data/state.json");
    await program.says(/ready/);
    process.kill(childOf(await program.says(/^pid (\d+)/)), "SIGKILL");
    assert.equal(await program.status(), 0, program.output());
    await program.says(/pair: stopped\npair: stopped\nstatus: stopped\n/);
  });

  test(`${language}: the page in Chromium pairs and answers`, async (t) => {
    forgetState();
    const service = await pushService(tls);
    t.after(service.close);
    const stack = await startLocalStack(t, service.host);
    const phone = await startPhone(t, "chromium", service);
    const backend = startBackend(t, command, stack.url);
    const tab = await phone.open(await backend.says(/Open (\S+)\n/));
    await tab.shows("#digits", await backend.says(/show ([\d ]+)\?/));
    backend.type("y");
    await tab.shows("#question", "Tea or coffee?");
    await tab.fill("input", "Tea");
    await tab.press("#answer");
    await backend.says(/Answer: ['"]Tea['"]/);
    await tab.shows("#question", "Anything else?");
    await tab.close();
    backend.interrupt();
    assert.equal(await backend.status(), 0, backend.output());
  });
}

test("Python: a forked worker neither takes the parent's responses nor keeps the child alive", async (t) => {
  forgetState();
  const program = startProgram("env", t, ...environment, "python3", "-c", `
import os, sys
sys.path.insert(0, "examples/own-app/python")
from blindpost import Blindpost
relay = Blindpost("--relay", "ws://127.0.0.1:1", "--state", "blindpost-data/state.json")
reported, report = os.pipe()
if os.fork() == 0:
    try:
        relay.call("status")
    except RuntimeError:
        print("refused")
    relay.close()
    os.write(report, b"x")
    sys.stdin.read()
    os._exit(0)
os.read(reported, 1)
print(relay.call("status")["phones"])
relay.close()
print("closed")`);
  await program.says(/refused\n\[\]\nclosed\n/);
  program.input("");
});

test("live messages arrive through API Gateway although the child ends right after them", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { Blindpost } = await import(`${work}/examples/own-app/node/blindpost.mjs`);
  const startChild = () => {
    const child = new Blindpost(["--relay", stack.url, "--state", "blindpost-data/state.json"], `${root}bin/blindpost`);
    t.after(() => child.close());
    return child;
  };
  const fetchEvent = (child, type) => until(() => child.call("next"), (event) => event.type === type);
  const received = [];
  const client = new api.Client({ store: memoryStore(), WebSocket: TrustingSocket, onMessage: ({ n }) => received.push(n) });
  t.after(() => client.close());
  const first = startChild();
  const digits = await client.pair((await first.call("pair")).code);
  const { phone } = await fetchEvent(first, "pairing");
  await first.call("approve", { phone, digits });
  // A message without an ack would delay the end of each child, and so hide a loss.
  const hello = await fetchEvent(first, "message");
  await first.call("ack", { id: hello.id });
  await first.close();

  const sent = [];
  for (let round = 0; round < 5; round++) {
    const child = startChild();
    await fetchEvent(child, "connected");
    for (let i = 0; i < 10; i++) await child.call("send", { phone, kind: "token", body: { n: sent.push(sent.length) - 1 }, live: true });
    await child.close();
    await until(() => received.length, (count) => count === sent.length);
  }
  assert.deepEqual(received, sent);
});

test("a private relay ends the first start with the guide's text", async (t) => {
  forgetState();
  const relay = await startRelay(t, "--admission", "list");
  const backend = startBackend(t, BACKENDS[0].command, relay.url);
  assert.equal(await backend.status(), 1);
  await backend.says(/leave out/);
  const printed = backend.output().replace(/skald\/\w+/, "skald/3fa9c2d1…");
  assert.ok(printed.endsWith(block("Start the backend", "text")), printed);
});
