// Starts the backends of examples/own-app, and reads the blocks of the guide and the recipes.

import { rmSync } from "node:fs";
import { work } from "./app-rig.mjs";
import { memoryStore } from "./fakes.mjs";
import { api, run, TrustingSocket } from "./npm-rig.mjs";
import { root, startProgram, until } from "./rig.mjs";

const { Blindpost } = await import(`${work}/examples/own-app/node/blindpost.mjs`);

const STATE = ".blindpost/own-app.json"; // as in the guide
export const blockOf = (page) => (heading, language = "sh") => run(`${root}.ci/block`, `${root}${page}`, heading, language);
export const block = blockOf("docs/relay/clients.md");
export const recipe = blockOf("docs/relay/backend-recipes.md");
export const environment = [`PATH=${root}bin:${root}.tools/nodemon/node_modules/.bin:${process.env.PATH}`, "PORT=0", "PYTHONUNBUFFERED=1"];

export function startBackend(t, command, relay) {
  return startProgram("env", t, ...environment, `relay=${relay}`, "sh", "-c", `echo "pid $$"; exec ${command}`);
}

export function forgetState() {
  rmSync(`${work}/.blindpost`, { recursive: true, force: true });
}

export function startChild(t, relay) {
  const child = new Blindpost(["--relay", relay, "--state", STATE], `${root}bin/blindpost`);
  t.after(() => child.close());
  return child;
}

export const fetchEvent = (child, type) => until(() => child.call("next"), (event) => event.type === type);

/** Returns a phone that is not paired, and the messages that it gets. */
export function newPhone(t) {
  const received = [];
  const client = new api.Client({ store: memoryStore(), WebSocket: TrustingSocket, onMessage: (payload) => received.push(payload) });
  t.after(() => client.close());
  return { client, received };
}

/** Returns a connected phone that is paired with STATE, which no child holds afterwards. */
export async function pairPhone(t, relay) {
  const { client, received } = newPhone(t);
  const child = startChild(t, relay);
  const digits = await client.pair((await child.call("pair")).code);
  const { phone } = await fetchEvent(child, "pairing");
  await child.call("approve", { phone, digits });
  // A message without an ack would delay the end of each child, and so hide a loss.
  const hello = await fetchEvent(child, "message");
  await child.call("ack", { id: hello.id });
  await child.close();
  return { client, phone, received };
}

/** Runs Python code in which `relay` is a child with STATE that has connected and has no event left. */
export function startPython(t, relay, code) {
  return startProgram("env", t, ...environment, "python3", "-c", `
import asyncio, signal, sys, time
sys.path.insert(0, "examples/own-app/python")
from blindpost import Blindpost, BlindpostError
relay = Blindpost("--relay", "${relay}", "--state", "${STATE}")
while relay.call("next")["type"] != "connected": pass
while event := relay.call("next", timeout=1):
    if event["type"] == "message": relay.call("ack", id=event["id"])
def wait_for_all_responses():  # no public call shows that a request without a caller has its response
    while relay._waiting: time.sleep(0.01)
${code}
relay.close()`);
}

/** Runs a command that starts further processes, and ends them all with the test. */
export async function startServer(t, command, relay) {
  const server = startProgram("setsid", t, "env", ...environment, `relay=${relay}`, "sh", "-c", `echo "pid $$"; sh -c "$0" & wait`, command);
  const group = Number(await server.says(/^pid (\d+)/));
  t.after(() => process.kill(-group, "SIGKILL"));
  return server;
}

/**
 * Runs the recipe's gunicorn, which prints "status N" when it has ended.
 * @param {import("node:test").TestContext} t
 * @param {string} relay
 */
export function startWebServer(t, relay) {
  const gunicorn = recipe("Run beside a web server").trim();
  const command = `PATH=${root}.tools/web-server/bin:$PATH HOME=${work} ${gunicorn} --bind 127.0.0.1:0`;
  return startServer(t, `trap : TERM; ${command}; echo "status $?"; sleep 600`, relay);
}
