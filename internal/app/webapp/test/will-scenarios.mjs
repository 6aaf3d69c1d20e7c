// Runs the will of examples/own-app, and the operator's notices to its page, against the local stack. backends.mjs imports it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { startPhone, tls, work } from "./app-rig.mjs";
import { block, fetchEvent, forgetState, newPhone, pairPhone, startBackend, startChild, startWebServer } from "./backend-rig.mjs";
import { run, startLocalStack } from "./npm-rig.mjs";
import { pushService } from "./push-service.mjs";
import { root, startProgram, until } from "./rig.mjs";

const GUIDE = "Tell the phone of an outage or a suspension";
const OFFLINE = "The computer is offline.";
const BACKENDS = { Python: block("Start the backend").trim(), Node: block("The same in Node").trim() };

/** Waits until the local stack's trace has so many rows that match. Their last column may go on in further lines. */
const traced = (stack, pattern, count) => until(() => stack.stdout().replaceAll(/\n.{26} {14}/g, " "), (rows) => rows.match(pattern)?.length >= count);

/** The stack starts with a slow clock, because a computer holds back the end of its will while its own clock is behind. */
async function startStack(t, pushHost) {
  const stack = await startLocalStack(t, pushHost);
  stack.type("pass -8m");
  await traced(stack, /^done$/gm, 1);
  return stack;
}

/** Ends the computers once the relay has their wills, and lets the time of those pass. */
async function pullPlugs(stack, ids, kill) {
  await traced(stack, /alarm_command.*wrote .*alarm/g, ids.length);
  await kill();
  await until(() => invoke(stack, { do: "show", ids }), ({ results }) => results.every(({ who }) => who[0].connections === 0));
  stack.type("pass 2m");
  await traced(stack, /job skald\.will/g, 1);
  stack.type("pass 6m");
  await traced(stack, /^done$/gm, 3);
}

async function invoke(stack, request) {
  const response = await fetch(`http://${new URL(stack.url).host}/2015-03-31/functions/Control/invocations`, { method: "POST", body: JSON.stringify(request) });
  return response.json();
}

test("a closed page rings when the computer's plug is pulled, when it is back, and for the notice of a suspension", async (t) => {
  forgetState();
  const service = await pushService(tls);
  t.after(service.close);
  const stack = await startStack(t, service.host);
  const phone = await startPhone(t, "chromium", service);
  const backend = startBackend(t, BACKENDS.Python, stack.url);
  const id = await backend.says(/This computer is (\S+)\n/);
  const link = await backend.says(/Open (\S+)\n/);
  const { origin, port } = new URL(link);
  const page = `${origin}/`;
  await phone.permit(page, "granted");
  const first = await phone.open(link);
  await first.shows("#digits", await backend.says(/show ([\d ]+)\?/));
  backend.type("y");
  await first.shows("#question", "Tea or coffee?");
  await first.press("#push");
  await first.shows("#note", "Notifications are on");
  await first.lacks("#operator");
  await first.close();

  await pullPlugs(stack, [id], backend.kill);
  await phone.notified(page, `Own app: ${OFFLINE}`);

  // The backend serves the page too, so another one must do that while it is off.
  const host = startProgram("python3", t, "-um", "http.server", port, "--bind", "127.0.0.1", "--directory", "examples/own-app/web");
  await host.says(/Serving HTTP/);
  const second = await phone.open(page);
  await second.shows("#absence", OFFLINE); // although the question before it has no answer
  await second.page.reload();
  await second.shows("#absence", OFFLINE);
  await second.shows("#question", "Tea or coffee?");
  await second.inspect("own-app-will");
  await second.close();

  const restarted = startBackend(t, BACKENDS.Python, stack.url);
  await until(() => phone.notifications(page), (all) => all.at(-1).startsWith("Own app: The computer is back. It went offline on "));
  const third = await phone.open(page);
  await third.shows("#absence", "The computer is back.");
  await third.close();

  await invoke(stack, { do: "suspend", ids: [id] });
  const notify = block(GUIDE).replace("localhost:21844", new URL(stack.url).host).replace('"ID"', `"${id}"`);
  for (let i = 0; i < 2; i++) {
    const curl = startProgram("sh", t, "-c", notify);
    assert.equal(await curl.says(/\{.*\]\}/), block(GUIDE, "text").trim().replace("ID", id));
  }
  await phone.notified(page, "Notice from the operator: Not from your computer: Your payment has failed.");
  const fourth = await phone.open(page);
  await fourth.shows("#operator li", "Your payment has failed.");

  // An open page shows a notice at once. One that imitates the computer stays in the operator's box, as text.
  await invoke(stack, { do: "notify", ids: [id], notice: { id: "will", title: "Own app", text: `<b>${OFFLINE}</b>` } });
  await fourth.shows("#operator li", `Own app: <b>${OFFLINE}</b>`);
  await phone.push(page, service.plaintexts.at(-1)); // a copy
  const imitation = `Notice from the operator: Not from your computer: Own app: <b>${OFFLINE}</b>`;
  const shown = await until(() => phone.notifications(page), (all) => all.filter((text) => text === imitation).length === 2);
  assert.equal(shown.length, 5, shown.join("\n"));
  await fourth.page.reload();
  await fourth.shows("#absence", "The computer is back.");
  assert.deepEqual(await fourth.texts("#notices li"), [`Own app: <b>${OFFLINE}</b>`, "Your payment has failed."]);
  await fourth.inspect("own-app-notices");
  const withoutBody = await fourth.page.evaluate(async () => (await import("./board.js")).textOf({ kind: "will" }));
  await fourth.close();

  // The last message of the recipe for files has no text, and a will needs none.
  restarted.interrupt();
  await restarted.status();
  await invoke(stack, { do: "resume", ids: [id] });
  const child = startChild(t, stack.url);
  await child.call("send", { phone: (await child.call("status")).phones[0].phone, kind: "file" });
  const later = await until(async () => (await phone.notifications(page)).slice(shown.length), (all) => all.length > 0);
  assert.deepEqual([later[0], withoutBody], ["Own app: A message is waiting.", OFFLINE]);
});

test("the backends in Node and Go declare the will too, and so does the recipe's web server", async (t) => {
  forgetState();
  const stack = await startStack(t, "127.0.0.1:1");
  const phones = [await pairPhone(t, stack.url)];
  const child = startChild(t, stack.url);
  const ids = [(await child.call("status")).computer];
  await child.close();
  const server = await startWebServer(t, stack.url);
  const programs = [
    startBackend(t, `${BACKENDS.Node} --state .blindpost/node.json`, stack.url),
    startProgram(`${root}bin/own-app`, t, "-relay", stack.url, "-listen", "127.0.0.1:0"),
  ];
  for (const program of programs) {
    const code = decodeURIComponent(await program.says(/Open \S+#(\S+)\n/));
    ids.push(`skald/${JSON.parse(code).namespace_id}`);
    phones.push(newPhone(t));
    await phones.at(-1).client.pair(code);
    await program.says(/\(y\/n\)/);
    program.type("y");
  }
  await until(() => phones.every(({ client }) => client.isComputerOnline), Boolean); // the leap in time would end a handshake
  const master = Number(await server.says(/Listening at: \S+ \((\d+)/));
  await pullPlugs(stack, ids, () => {
    process.kill(master, "SIGINT"); // a clean end is an absence too
    return Promise.all(programs.map(({ kill }) => kill()));
  });
  for (const { received } of phones) {
    const will = await until(() => received.find(({ kind }) => kind === "will"), Boolean);
    assert.equal(will.text, OFFLINE);
  }
});

test("both backends report that the will is not in force, as for a seventeenth phone", async (t) => {
  forgetState();
  const stack = await startLocalStack(t, "127.0.0.1:1", "BLINDPOST_CONNECTIONS_PER_IP=0", "BLINDPOST_CONTROL_FRAMES_PER_MINUTE=0");
  const child = startChild(t, stack.url);
  for (let i = 0; i < 17; i++) {
    const { client } = newPhone(t);
    const digits = await client.pair((await child.call("pair")).code);
    await client.close();
    await child.call("approve", { phone: (await fetchEvent(child, "pairing")).phone, digits });
  }
  await child.close();
  for (const command of Object.values(BACKENDS)) {
    const backend = startBackend(t, command, stack.url);
    await backend.says(/^Warning no_will: /m);
    backend.interrupt();
    assert.equal(await backend.status(), 0, backend.output());
  }
});

test("both wrappers pass a will's text as UTF-8, because escapes would count for its 1 KiB", async () => {
  const body = { text: "Котёл недоступен. ".repeat(20) };
  const { willFlags } = await import(`${work}/examples/own-app/node/blindpost.mjs`);
  // In this locale Python cannot encode the text for a command line by itself.
  const inPython = run("env", "LC_ALL=C", "PYTHONUTF8=0", "PYTHONPATH=examples/own-app/python", "python3", "-c", `
import json, subprocess
from blindpost import will_flags
subprocess.run(["printf", "%s\\n", *will_flags(180, json.loads(bytes.fromhex("${Buffer.from(JSON.stringify(body)).toString("hex")}")))])`);
  for (const flags of [willFlags({ after: 180, body }).join("\n"), inPython]) assert.ok(flags.includes(body.text), flags);
});
