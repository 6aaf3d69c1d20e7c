// The first five minutes: from `make run` to the user's own approved request, in a Chromium that ignores no
// certificate error. It takes the fixed ports of `make run`, so it needs the network namespace of .ci/loopback.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { test } from "node:test";
import { startPhone, tls, work } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { binary, root, startProgram, until } from "./rig.mjs";

test("after make run, two pasted commands lead to a request that rings and is approved", async (t) => {
  const service = await pushService(tls);
  t.after(() => service.close());
  const phone = await startPhone(t, "chromium", service, { checksCertificates: true });

  // The program is not on the PATH, and each command runs in another directory.
  const home = mkdtempSync(`${work}/`);
  const variables = [`HOME=${home}`, `XDG_CONFIG_HOME=${home}`, `PATH=${home}`];
  const paste = (line) => startProgram("env", t, ...variables, "/bin/sh", "-c", `cd "$0" && exec ${line}`, mkdtempSync(`${work}/`));
  t.after(() => execFileSync("env", [...variables, binary, "daemon", "stop"], { stdio: "pipe" }));

  const recipe = execFileSync("make", ["--dry-run", "--old-file=build", "run", `BIN=${binary}`], { cwd: root, encoding: "utf8" });
  const relay = paste(`${recipe.match(/^.* serve .*$/m)[0]} --web-push-hosts ${service.host}`);
  const address = await relay.says(/"try":"([^"]+)"/);
  await assert.rejects(phone.open(await relay.says(/"app":"([^"]+)"/)), /ERR_CERT_/);

  const demo = await phone.open(address);
  await demo.shows("#pair-command", "--relay");
  await demo.inspect("trial");
  const [pairCommand] = await demo.texts("#pair-command");
  await demo.press("#pair-demo");
  await demo.approve("May I delete 3 old backups?");
  await demo.close();

  const pairing = paste(pairCommand);
  const link = await pairing.says(/^(http:\S+#pair=\S+)\n/m);
  const tab = await phone.open(link);
  await tab.pair(pairing);
  assert.doesNotMatch(pairing.output(), /cannot\s+ring|Careful/);

  await tab.shows("#hint-remedy", "Allow notifications");
  await phone.permit(link, "granted");
  await tab.page.$eval("#hint-remedy", (button) => button.click());
  await tab.pushIsOn();
  await tab.home();
  await phone.lock(tab);

  const ask = paste(await pairing.says(/Try it: `([^`]+)`/));
  await until(() => phone.notifications(link), (shown) => shown.some((text) => text.includes("Does this reach you?")));
  await until(() => service.bodies.length, (pushes) => pushes > 0);
  await tab.page.bringToFront();
  await tab.approve("Does this reach you?");
  assert.equal(await ask.status(), 0, ask.output());
  assert.match(ask.output(), /^blindpost ask: approved on .*\n$/);
  assert.doesNotMatch(relay.output(), /"level":"ERROR"/);
  assert.deepEqual(service.faults, []);
  await tab.close();
});
