// Finds the processes that run the pages of one browser. It reads /proc, so it needs Linux.

import { readFileSync, readdirSync } from "node:fs";

/**
 * @param {number} browser The process id of a browser that the test has started.
 * @returns {number[]} Its descendants that are renderers (Chromium) or content processes (Firefox).
 */
export function renderers(browser) {
  const all = readdirSync("/proc").filter((name) => /^\d+$/.test(name)).map(Number)
    .map((pid) => ({ pid, parent: Number(read(pid, "status").match(/^PPid:\s+(\d+)/m)?.[1]) }));
  const below = (ancestor) => all.filter(({ parent }) => parent === ancestor).flatMap(({ pid }) => [pid, ...below(pid)]);
  return below(browser).filter((pid) => /--type=renderer|-contentproc.*[\0 ]tab\b/s.test(read(pid, "cmdline")));
}

/**
 * @param {number[]} pids
 * @param {NodeJS.Signals} name
 */
export function signal(pids, name) {
  for (const pid of pids) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if (error.code !== "ESRCH") throw error; // a browser ends idle processes by itself
    }
  }
}

/**
 * @param {number} pid
 * @param {string} file
 * @returns {string} Empty if the process has ended.
 */
function read(pid, file) {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}
