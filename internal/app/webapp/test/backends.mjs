// Runs the backends of examples/own-app in Python and Node against the local stack, with the commands of the guide and the recipes.
// `make test-npm` builds what it needs.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { startPhone, startRelay, tls } from "./app-rig.mjs";
import {
  block, blockOf, environment, fetchEvent, forgetState, pairPhone, recipe, startBackend, startChild, startPython, startServer, startWebServer,
} from "./backend-rig.mjs";
import { memoryStore } from "./fakes.mjs";
import { api, startLocalStack, TrustingSocket } from "./npm-rig.mjs";
import { pushService } from "./push-service.mjs";
import { root, startProgram, until } from "./rig.mjs";
import "./pairing-recipes.mjs";
import "./will-scenarios.mjs";

const chatBlock = blockOf("examples/chat/README.md");
const childOf = (pid) => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
const answersOf = (backend) => [...backend.stdout().matchAll(/Answer: ['"](.*)['"]/g)].map(([, text]) => text);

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

test("the guide prints the Python backend as it is", () => {
  const source = readFileSync(`${root}examples/own-app/python/backend.py`, "utf8");
  for (const heading of ["Pair, and get an answer", "Tell the phone of an outage or a suspension"]) assert.ok(source.includes(block(heading, "python")), heading);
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
      ...overlapping, "--relay", "ws://127.0.0.1:1", "--state", ".blindpost/state.json");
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
relay = Blindpost("--relay", "ws://127.0.0.1:1", "--state", ".blindpost/state.json")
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
  await until(program.stdout, (all) => all === "refused\n[]\nclosed\n"); // Python's warning about the fork can split a line of the merged output
  program.input("");
});

test("live messages arrive through API Gateway although the child ends right after them", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { phone, received } = await pairPhone(t, stack.url);

  const sent = [];
  for (let round = 0; round < 5; round++) {
    const child = startChild(t, stack.url);
    await fetchEvent(child, "connected");
    for (let i = 0; i < 10; i++) await child.call("send", { phone, kind: "token", body: { n: sent.push(sent.length) - 1 }, live: true });
    await child.close();
    await until(() => received.length, (count) => count === sent.length);
  }
  assert.deepEqual(received.map(({ n }) => n), sent);
});

const GIVING_UP = {
  interrupted: `
def give_up():
    signal.signal(signal.SIGALRM, signal.default_int_handler)
    signal.setitimer(signal.ITIMER_REAL, 0.2)
    try:
        relay.call("next")
    except KeyboardInterrupt:
        print("given up")
call = relay.call`,
  cancelled: `
def give_up():
    try:
        asyncio.run(asyncio.wait_for(relay.call_async("next"), 0.2))
    except asyncio.TimeoutError:
        print("given up")
def call(method, **params):
    return asyncio.run(relay.call_async(method, **params))`,
};

for (const [how, definitions] of Object.entries(GIVING_UP)) {
  test(`Python: a next that is ${how} loses no event, and a forgotten ack is still reported`, async (t) => {
    forgetState();
    const stack = await startLocalStack(t, "127.0.0.1:1");
    const { client } = await pairPhone(t, stack.url);
    const program = startPython(t, stack.url, `${definitions}
give_up()
print(call("next", timeout=0))
give_up()
wait_for_all_responses()
event = call("next")
print(event["body"]["text"])
try:
    call("next")
except BlindpostError as error:
    print(error.reason)
call("ack", id=event["id"])
give_up()
wait_for_all_responses()
print(call("next")["type"])`);
    await program.says(/None\ngiven up\n/);
    await client.sendLive("answer", { text: "one" });
    await until(program.output, (all) => /ack_first\ngiven up\n|Traceback/.test(all));
    await client.close();
    assert.equal(await program.status(), 0, program.output());
    assert.equal(program.output(), "given up\nNone\ngiven up\none\nack_first\ngiven up\npresence\n");
  });
}

test("Python: a next gets the event of a task whose cancellation is still on its way", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { client } = await pairPhone(t, stack.url);
  const program = startPython(t, stack.url, `
async def main():
    waiting = asyncio.create_task(relay.call_async("next"))
    await asyncio.sleep(0)
    print("ready")
    wait_for_all_responses()  # this blocks the loop, so the task cannot take its event
    waiting.cancel()
    print((await relay.call_async("next"))["body"]["text"])
asyncio.run(main())`);
  await program.says(/ready/);
  await client.sendLive("answer", { text: "one" });
  assert.equal(await program.status(), 0, program.output());
  assert.equal(program.output(), "ready\none\n");
});

test("the guide's Node command starts once under nodemon, and again after an edit", async (t) => {
  forgetState();
  const nodemon = recipe("Restart after each edit").trim();
  const args = block("The same in Node").trim().replace(/^node /, "");
  assert.equal(nodemon, `npx nodemon --signal SIGINT ${args}`);
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { client } = await pairPhone(t, stack.url);
  const server = await startServer(t, `nodemon --verbose --signal SIGINT ${args}`, stack.url);
  await server.says(/watching \d+ files/);
  await client.send("answer", { text: "one" });
  await server.says(/Answer: "one"/);
  appendFileSync("examples/own-app/node/page.mjs", "\n");
  await server.says(/page\.mjs[^]*Open /);
  assert.deepEqual([...server.output().matchAll(/files triggering change check: ([\w./-]+)/g)].map(([, file]) => file), ["examples/own-app/node/page.mjs"]);
});

test("the recipe's web server asks and gets answers, also after a reload", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { client, received } = await pairPhone(t, stack.url);
  const server = await startWebServer(t, stack.url);
  const address = await server.says(/Listening at: (\S+)/);
  async function ask(text) {
    const response = await fetch(`${address}/ask`, { method: "POST", body: new URLSearchParams({ text }) });
    assert.equal(await response.text(), '{"asked":1}\n');
    await until(() => received, (all) => all.some((payload) => payload.text === text));
    await client.send("answer", { text });
    await server.says(new RegExp(`Answer: '${text}'`));
  }
  await ask("Tea");
  // The reloader misses an edit that comes before its first look at the file.
  await until(() => {
    appendFileSync("examples/own-app/python/server.py", "\n");
    return server.output();
  }, (all) => all.includes("Worker reloading"));
  await server.says(/Worker reloading[^]*Booting worker/);
  await ask("Milk");
  assert.doesNotMatch(server.output(), /server stops/);
});

const SERVER_ENDS = [
  { event: "its child is killed", signal: "SIGKILL", target: ({ worker }) => childOf(worker), isClean: false },
  { event: "gunicorn gets SIGTERM", signal: "SIGTERM", target: ({ master }) => master, isClean: true },
  { event: "all its processes get SIGTERM, as from systemd", signal: "SIGTERM", target: ({ group }) => -group, isClean: true },
  { event: "gunicorn gets SIGINT", signal: "SIGINT", target: ({ master }) => master, isClean: true },
];

for (const { event, signal, target, isClean } of SERVER_ENDS) {
  test(`the recipe's web server ends ${isClean ? "cleanly" : "with an error"} when ${event}`, async (t) => {
    forgetState();
    const server = await startWebServer(t, "ws://127.0.0.1:1");
    await server.says(/nothing is listening/); // the worker has begun to receive events
    const pid = async (pattern) => Number(await server.says(pattern));
    const pids = { group: await pid(/^pid (\d+)/), master: await pid(/Listening at: \S+ \((\d+)/), worker: await pid(/worker with pid: (\d+)/) };
    process.kill(target(pids), signal);
    assert.equal(await server.says(/^status (\d+)/m), isClean ? "0" : "4", server.output());
    assert.equal(server.output().includes("The server stops: blindpost agent has ended"), !isClean, server.output());
    assert.equal(server.output().match(/Booting worker/g).length, 1, server.output());
  });
}

test("the recipe's web server finishes a request that outlasts its child when systemd stops it", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  await pairPhone(t, stack.url); // without a phone, the handler would not wait for the form
  const server = await startWebServer(t, stack.url);
  const url = `${await server.says(/Listening at: (\S+)/)}/ask`;
  const first = await fetch(url, { method: "POST", body: new URLSearchParams({ text: "Milk" }) });
  assert.equal(await first.text(), '{"asked":1}\n'); // the child is running, and handles signals
  const headers = { Expect: "100-continue", "Content-Type": "application/x-www-form-urlencoded" };
  const slow = request(url, { method: "POST", headers, agent: false });
  const answered = once(slow, "response");
  await once(slow, "continue");
  const child = childOf(Number(await server.says(/worker with pid: (\d+)/)));
  process.kill(-Number(await server.says(/^pid (\d+)/)), "SIGTERM");
  await until(() => existsSync(`/proc/${child}/fd/0`), (isRunning) => !isRunning);
  await pause(3000); // time for a server that takes the child's end for a failure to exit
  slow.end("text=Tea");
  const [response] = await answered;
  response.resume();
  assert.equal(await server.says(/^status (\d+)/m), "0", server.output());
  assert.doesNotMatch(server.output(), /server stops/);
});

test("the recipe's web server ends, and says why, if another backend has its state", async (t) => {
  forgetState();
  await startChild(t, "ws://127.0.0.1:1").call("status");
  const server = await startWebServer(t, "ws://127.0.0.1:1");
  assert.equal(await server.says(/^status (\d+)/m), "4", server.output());
  assert.match(server.output(), /another process[^]*The server stops/i);
});

test("the recipe's chat streams to blindpost client", async (t) => {
  forgetState();
  cpSync(`${root}examples/chat`, "examples/chat", { recursive: true, filter: (path) => !path.endsWith("node_modules") });
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const backend = startBackend(t, recipe("Stream an answer"), stack.url);
  const code = await backend.says(/Pairing code: (.+)\n/);
  const phone = startBackend(t, chatBlock("Watch it in a terminal"), stack.url);
  phone.type(code);
  const digits = await backend.says(/show ([\d ]+)\?/);
  await phone.says(new RegExp(digits));
  backend.type("y");
  await phone.says(/Connected\./);
  phone.type("Why?");
  await phone.says(/(\[draft\] .*You asked: Why\?[^]*){2}\[answer\] .* The end\./);
  backend.interrupt();
  assert.equal(await backend.status(), 0, backend.output());
});

test("the recipe's files arrive whole in both directions, and ring a phone that is away for the first part and for each file", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1");
  const { client, phone, received } = await pairPhone(t, stack.url);
  const file = randomBytes(1_000_000);
  const upload = file.subarray(0, 50_000);
  writeFileSync("file.bin", file);
  await client.close();
  const program = startPython(t, stack.url, `${recipe("Send files", "python")}
send_file(relay, "${phone}", "file.bin", open("file.bin", "rb").read())
send_file(relay, "${phone}", "second.bin", bytes(100_000))
with open("upload.bin", "wb") as upload:
    while (event := relay.call("next")).get("kind") != "file":
        print(event["type"])
        if event["type"] == "message":
            upload.seek(event["body"]["offset"])
            upload.write(base64.b64decode(event["body"]["data"]))
            relay.call("ack", id=event["id"])`);
  await program.says(/(push[^]*){3}/);
  await client.connect();
  await until(() => received.length, (count) => count >= 26);
  assert.deepEqual(received.map(({ kind }) => kind), [...Array(21).fill("part"), "file", "part", "part", "part", "file"]);
  assert.ok(file.equals(Buffer.concat(received.slice(0, 21).map(({ data }) => Buffer.from(data, "base64")))), "the phone's copy differs");

  const sendFile = new Function(`return ${recipe("From the phone", "js")}`)();
  await sendFile(client, "upload.bin", upload);
  assert.equal(await program.status(), 0, program.output());
  assert.ok(upload.equals(readFileSync("upload.bin")), "the computer's copy differs");
  assert.equal(program.output().match(/push/g).length, 3);
});

/**
 * Returns a connected phone on a relay with the default mailbox and no limit per minute, and a function that runs
 * Python code after the recipe's. There, `send(size)` sends a file, and `fill(size)` does so until the mailbox is full.
 * `stop_after(parts, action)` runs an action when that many parts are stored.
 * @param {import("node:test").TestContext} t
 */
async function prepareFiles(t) {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1", "BLINDPOST_MESSAGES_PER_MINUTE=0");
  const { client, phone, received } = await pairPhone(t, stack.url);
  const runRecipe = (code) => startPython(t, stack.url, `${recipe("Send files", "python")}
import itertools, os
from concurrent.futures import ThreadPoolExecutor
def send(size):
    send_file(relay, "${phone}", "file.bin", os.urandom(size))
def fill(size):
    try:
        while True: send(size)
    except BlindpostError as error:
        assert error.reason == "queue_full", error
def stop_after(parts, action):
    call, stored = relay.call, itertools.count(1)
    def counting(method, **params):
        result = call(method, **params)
        if method == "send" and next(stored) == parts: action()
        return result
    relay.call = counting
def report_ring():
    while (event := relay.call("next", timeout=10)) and event["type"] != "push":
        if event["type"] == "message": relay.call("ack", id=event["id"])
    print("rang" if event else "silent")
${code}`);
  return { client, received, runRecipe };
}

/** @param {ReturnType<typeof startProgram>} program */
async function assertRang(program) {
  assert.equal(await program.status(), 0, program.output());
  assert.match(program.output(), /rang\n$/);
}

const FILLING = {
  "a file of 10 MB": "fill(10_000_000)",
  "five files at once": "list(ThreadPoolExecutor(5).map(fill, [3_000_000] * 5))",
};

for (const [what, code] of Object.entries(FILLING)) {
  test(`the recipe rings a phone that is away if its mailbox fills with ${what}`, async (t) => {
    const { client, runRecipe } = await prepareFiles(t);
    await client.close();
    await assertRang(runRecipe(`${code}\nreport_ring()`));
  });
}

test("the recipe rings a phone that leaves during a large file", async (t) => {
  const { client, received, runRecipe } = await prepareFiles(t);
  const program = runRecipe(`
def wait_for_leaving():
    while (event := relay.call("next")).get("online") is not False:
        if event["type"] == "message": relay.call("ack", id=event["id"])
stop_after(5, wait_for_leaving)
fill(20_000_000)
report_ring()`);
  await until(() => received.length, (count) => count === 5);
  await client.close();
  await assertRang(program);
});

test("the recipe rings a phone that is away although no run of the program finishes a file", async (t) => {
  const { client, runRecipe } = await prepareFiles(t);
  await client.close();
  for (let run = 0; run < 2; run++) {
    await assertRang(runRecipe("stop_after(100, lambda: (report_ring(), os._exit(0)))\nsend(7_000_000)"));
  }
});

test("the recipe sends a phone that is online a file that is larger than its mailbox", async (t) => {
  const { received, runRecipe } = await prepareFiles(t);
  const program = runRecipe("send(10_000_000)");
  assert.equal(await program.status(), 0, program.output());
  await until(() => received.at(-1)?.kind, (kind) => kind === "file");
  assert.equal(Buffer.concat(received.slice(0, -1).map(({ data }) => Buffer.from(data, "base64"))).length, 10_000_000);
});

test("a private relay ends the first start with the guide's text", async (t) => {
  forgetState();
  const relay = await startRelay(t, "--admission", "list");
  const backend = startBackend(t, BACKENDS[0].command, relay.url);
  assert.equal(await backend.status(), 1);
  await backend.says(/leave out/);
  const printed = backend.output().replace(/skald\/\w+/g, "skald/3fa9c2d1…");
  assert.ok(printed.endsWith(block("Start the backend", "text")), printed);
});
