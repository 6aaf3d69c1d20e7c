// The network between a phone and its relay, as a TCP proxy that can fail or be slow, and that counts round trips and bytes.

import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { connect, createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { work } from "./app-rig.mjs";

const MAX_ROUNDS = 40;
/** In milliseconds: how long a start may take, and for how long nothing must happen before a round ends. */
const PATIENCE = 120000;
const QUIET_TIME = 80;

/** A process may end while it is read. */
function attempt(read, otherwise) {
  try {
    return read();
  } catch {
    return otherwise;
  }
}

/** @returns {string[]} The state of a process or thread, its parent's id, and so on; see proc_pid_stat(5). */
const statOf = (folder) => attempt(() => readFileSync(`${folder}/stat`, "utf8").replace(/^.*\) /s, "").split(" "), []);

/** @returns {string[]} The browser's processes and the relay's, and the computers' background processes. */
function ourProcesses() {
  const parents = new Map(readdirSync("/proc").filter(Number).map((pid) => [pid, statOf(`/proc/${pid}`)[1]]));
  const descends = (pid) => parents.get(pid) === String(process.pid) || (parents.has(pid) && descends(parents.get(pid)));
  return [...parents.keys()].filter((pid) => descends(pid) || attempt(() => readFileSync(`/proc/${pid}/cmdline`, "utf8"), "").includes(work));
}

/** Whether a thread of a process runs, or waits for a CPU or the disk. */
const isBusy = (pid) => attempt(() => readdirSync(`/proc/${pid}/task`), []).some((thread) => /[RD]/.test(statOf(`/proc/${pid}/task/${thread}`)[0] ?? ""));

/**
 * @param {import("node:test").TestContext} t
 * @param {{host: string}} relay Its host may change.
 */
export async function network(t, relay) {
  const sockets = new Set();
  let mode = "up";
  /** While round trips are counted: what happens when the current one ends. */
  let held;
  let lastActive = 0;
  let bytes = 0;
  /** The speed towards the phone in bytes per millisecond, and when the link has carried all that it was given. */
  let rate = Infinity;
  let freeAt = 0;
  /** In milliseconds: what each round trip takes. */
  let latency = 0;
  let connections = 0;

  const server = createServer((client) => {
    sockets.add(client.on("error", () => {}).on("close", () => sockets.delete(client)));
    if (mode === "refusing") return client.destroy();
    if (mode === "silent") return client.resume();
    connections++;
    let sending = Promise.resolve();
    let waiting = 0;
    /** Runs a step at that time, and after all earlier steps. */
    const at = (due, step) => {
      if (waiting === 0 && due <= performance.now()) return step();
      waiting++;
      sending = sending.then(() => pause(due - performance.now())).then(step).then(() => waiting--);
    };
    const isCounted = held !== undefined;
    const later = (step) => {
      if (!isCounted || !held) return step();
      lastActive = performance.now();
      held.push(step);
    };
    // The first round trip is TCP's handshake.
    later(() => at(performance.now() + latency, () => {
      if (client.destroyed) return;
      const upstream = connect(relay.host.split(":")[1], "127.0.0.1").setNoDelay();
      client.setNoDelay().on("close", () => upstream.destroy()).pipe(upstream);
      upstream.on("error", () => {}).on("close", () => later(() => at(performance.now() + latency, () => client.end())));
      upstream.on("data", (data) => later(() => {
        if (isCounted) bytes += data.length;
        freeAt = Math.max(freeAt, performance.now()) + data.length / rate;
        at(freeAt + latency, () => client.write(data));
      }));
    }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const cut = () => sockets.forEach((socket) => socket.destroy());
  t.after(() => server.close() && cut());
  const host = `127.0.0.1:${server.address().port}`;

  async function idle(end) {
    lastActive = performance.now();
    while (performance.now() - lastActive < QUIET_TIME && Date.now() < end) {
      await pause(10);
      if (ourProcesses().some(isBusy)) lastActive = performance.now();
    }
  }

  return {
    host,
    url: `wss://${host}/v1/ws`,
    app: `https://${host}/app/`,
    connections: () => connections,
    /** @param {number} kilobits Per second, from the relay. */
    throttle(kilobits) {
      rate = kilobits / 8;
    },
    /** @param {number} milliseconds How long each round trip takes, also on the connections that are open. */
    delay(milliseconds) {
      latency = milliseconds;
    },
    /** @param {"up" | "refusing" | "silent"} next All connections end. */
    set(next) {
      mode = next;
      cut();
    },
    /**
     * Holds all that the relay sends on new connections until every process is idle, and counts how often it has to
     * let go. So the count does not depend on the machine's speed. TCP's slow start and DNS are not counted.
     * @param {() => void} start
     * @param {() => Promise<boolean>} isDone
     */
    async count(start, isDone) {
      held = [];
      bytes = 0;
      let rounds = 0;
      start();
      for (const end = Date.now() + PATIENCE; Date.now() < end && rounds < MAX_ROUNDS;) {
        await idle(end);
        if (await isDone()) break;
        if (held.length > 0) rounds++;
        held.splice(0).forEach((step) => step());
      }
      const result = { rounds: await isDone() ? rounds : Infinity, bytes };
      const rest = held;
      held = undefined;
      rest.forEach((step) => step());
      return result;
    },
  };
}
