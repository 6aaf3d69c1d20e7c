// Calls `blindpost hook` as Claude Code or Codex does.

import { spawn } from "node:child_process";
import { work } from "./app-rig.mjs";
import { binary, until } from "./rig.mjs";

/**
 * Returns a function that waits for the hook's end, and returns its output.
 * A headless run rings at once, whoever sits at this computer.
 */
export function hook(t, laptop, event, { agent = "claude", attended = false } = {}) {
  const env = { HOME: work, CLAUDE_CODE_SESSION_ATTENDED: attended ? "1" : "0" };
  const args = ["hook", "--agent", agent, "--headless=on", "--replies", ...laptop.state];
  // A run of Codex is headless if the hook's parent is called `codex exec`.
  const asCodex = () => spawn("/bin/sh", ["-c", '"$@"; exit $?', "exec", binary, ...args], { env, argv0: "codex" });
  const child = agent === "codex" ? asCodex() : spawn(binary, args, { env });
  let output = "", closed = false;
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  child.on("close", () => (closed = true));
  t.after(() => child.kill("SIGKILL"));
  child.stdin.end(JSON.stringify({ hook_event_name: "PermissionRequest", session_id: "5d1c-7e42", cwd: "/srv/shop", ...event }));
  return async () => (await until(() => closed, Boolean), output);
}

export const EDIT = {
  tool_name: "Edit",
  tool_input: {
    file_path: "/srv/shop/cart/checkout.go",
    old_string: "if err != nil {\n\tlog.Print(err)\n\treturn retry(ctx, 3)\n}",
    new_string: "if err != nil {\n\tlog.Print(err)\n\treturn retry(ctx, maxAttempts)\n}",
    replace_all: false,
  },
};
