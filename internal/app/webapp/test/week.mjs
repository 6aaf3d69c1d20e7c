// A week of made-up traffic from a laptop with coding agents and from a home server.

import { EDIT, hook } from "./agent-hook.mjs";
import { pairScripted } from "./app-rig.mjs";

const HOUR = 3600e3;

export const REPORT = `## The nightly import is done

It took **14 minutes**, and skipped two files:
- \`prices-eu.csv\` has no header
- \`stock.csv\` is *empty*

| Table | Rows | Change |
| --- | --: | --: |
| products | 18,204 | +31 |
| prices | 91,377 | -6 |

> The next run is at 03:00. See [the log](https://ci.example/runs/7).`;

/** @returns The home server's notifications, the oldest first. */
function notifications() {
  const all = [];
  const add = (hoursAgo, source, body, more) => all.push({ created_at: Date.now() - Math.round(hoursAgo * HOUR), source, body, ...more });
  for (let day = 6; day >= 0; day--) {
    add(day * 24 + 6.1, "backups", `The backup has finished: ${41 + day} GB in ${12 + day} minutes.`);
    for (const hour of [0.4, 3.7, 11.2, 14.9]) add(day * 24 + hour, "doorbell", "Motion at the gate", { priority: "low" });
    add(day * 24 + 9.3, "updates", `${day + 2} packages can be upgraded.`);
  }
  for (const [i, source] of ["certificates", "printer", "washing machine", "router"].entries()) add(30 + i * 25, source, "Its job is done.");
  add(2.6, "monitoring", "/srv is 98 % full.", { title: "The disk is filling up", priority: "high", url: "https://grafana.example/d/disk" });
  add(0.2, "import", REPORT, { format: "markdown" });
  return all.sort((a, b) => a.created_at - b.created_at);
}

/** Leaves three requests open, and the last day's notifications unread. */
export async function fillWeek(t, { relay, laptop, tab }) {
  await tab.openSettings();
  await tab.press("#to-add");
  const nas = await pairScripted(t, tab, relay.url, "nas");
  const all = notifications();
  const recent = all.filter(({ created_at: at }) => at > Date.now() - 7 * HOUR);
  const send = async (notes) => {
    nas.send("notifications", { notes });
    await tab.shows("#unread", `${notes.length} new`);
  };
  await send(all.filter((note) => !recent.includes(note)));
  await tab.press("#read-all");
  await tab.lacks("#read-all");
  await tab.openSource("doorbell");
  await tab.press("#mute");
  await tab.home();
  await send(recent);

  const deploy = laptop.run("ask", "Deploy 91c0 to production?", "--detail", "2 commits since 77d3\nMigrations: none");
  await tab.approve("Deploy 91c0");
  await deploy.status();
  const drop = hook(t, laptop, { tool_name: "Bash", tool_input: { command: "git push --force origin main", description: "Publish the rebased branch" } });
  await tab.openRequest("git push");
  await tab.press(".request .no");
  await drop();
  await laptop.run("ask", "Restart the staging database?", "--timeout", "2s").status();

  await tab.home();
  const open = [
    () => laptop.run("ask", "Deploy 4f2a to production?", "--timeout", "10m"),
    () => hook(t, laptop, { tool_name: "Bash", tool_input: { command: "npm test -- cart", description: "Run the cart's tests" } }),
    () => hook(t, laptop, EDIT),
  ];
  for (const [i, ask] of open.entries()) {
    ask();
    await tab.shows("#count", `${i + 1} waiting`);
  }
}
