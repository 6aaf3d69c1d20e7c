// Runs `blindpost agent --json` as a child process, and makes calls to it.
// Copy this file into your project. docs/spec/backend.md lists the methods and the events.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** A call has failed. `reason` is a word such as "queue_full". */
export class BlindpostError extends Error {
  /** @param {{message: string, data: {reason: string, event?: any}}} error */
  constructor({ message, data }) {
    super(message);
    this.name = "BlindpostError";
    this.data = data;
    this.reason = data.reason;
  }
}

/**
 * Returns the flags for a will, which the phones get once the child has had no connection for `after` seconds.
 * A start without them withdraws the will. If it is not in force, `next` returns a warning with the reason "no_will".
 * @param {{after: number, body: Record<string, unknown>}} will
 */
export function willFlags({ after, body }) {
  return ["--will-after", `${after}s`, "--will-body", JSON.stringify(body)];
}

/** The child process. Calls may overlap. */
export class Blindpost {
  #child;
  /** @type {Promise<void>} */
  #ended;
  /** @type {BlindpostError | undefined} The failure of each call, once the child has ended. */
  #stopped;
  /** @type {Map<number, {resolve: (result: any) => void, reject: (error: Error) => void}>} */
  #waiting = new Map();
  #lastID = 0;

  /**
   * @param {string[]} flags such as ["--relay", URL, "--state", FILE]
   * @param {string} [program]
   */
  constructor(flags, program = "blindpost") {
    this.#child = spawn(program, ["agent", "--json", ...flags], { stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdin.on("error", () => {}); // the child has ended, so "close" fails the calls
    this.#child.on("error", (error) => this.#stop(`blindpost agent could not start: ${error.message}`));
    createInterface({ input: this.#child.stdout }).on("line", (line) => this.#settle(line));
    this.#ended = new Promise((resolve) => {
      this.#child.on("close", () => {
        this.#stop("blindpost agent has ended");
        resolve();
      });
    });
  }

  /**
   * Resolves with the result of a call, or rejects with a BlindpostError.
   * Do not give up a `next` with Promise.race: it still takes the following event. Pass its `timeout` instead.
   * @param {string} method
   * @param {Record<string, unknown>} [params]
   * @returns {Promise<any>}
   */
  call(method, params = {}) {
    return new Promise((resolve, reject) => {
      if (this.#stopped) throw this.#stopped;
      const id = ++this.#lastID;
      const line = JSON.stringify({ jsonrpc: "2.0", id, method, params });
      this.#waiting.set(id, { resolve, reject });
      this.#child.stdin.write(`${line}\n`);
    });
  }

  /** Ends the child. Sends that still wait get five seconds. */
  close() {
    this.call("next", { timeout: 0 }).catch(() => {}); // this ends a waiting next, which would take those seconds too
    this.#child.stdin.end();
    return this.#ended;
  }

  /** @param {string} line */
  #settle(line) {
    let reply;
    try {
      reply = JSON.parse(line);
    } catch {
      return; // a child that is killed can leave half a line
    }
    const call = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if (reply.error) call?.reject(new BlindpostError(reply.error));
    else call?.resolve(reply.result);
  }

  /** @param {string} message */
  #stop(message) {
    this.#stopped ??= new BlindpostError({ message, data: { reason: "stopped" } });
    for (const { reject } of this.#waiting.values()) reject(this.#stopped);
    this.#waiting.clear();
  }
}
