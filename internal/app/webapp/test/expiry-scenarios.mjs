// The relay's warning that a pairing will expire. worker.mjs runs these. The relay's tests show when it is sent.

import assert from "node:assert/strict";
import { startRelay } from "./app-rig.mjs";
import { until } from "./rig.mjs";
import { notify, pairedWith, shownTitles } from "./worker-rig.mjs";

/** Pairs a computer, and returns the warning for its namespace, which it learns from a real push. */
async function pairedForWarning(t, { phone, service }, relay, name) {
  const { laptop, tab } = await pairedWith(t, phone, relay, name);
  await tab.close();
  await notify(laptop, "Hello");
  await phone.notified(relay.app, `${name}: Hello`);
  const { ns, title, body } = JSON.parse(service.plaintexts.at(-1));
  return JSON.stringify({ ns, wake: true, id: "1", expiring: true, title, body });
}

export async function expiryWarnings(t, stage) {
  const { phone, service } = stage;
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const warnings = { nas: await pairedForWarning(t, stage, relay, "nas"), pi: await pairedForWarning(t, stage, relay, "pi") };
  for (const [name, warning] of Object.entries(warnings)) {
    await phone.push(relay.app, warning);
    // The rig's subscription exists only in the page. So the worker finds none, as after Firefox's last push.
    const words = new RegExp(`^Blindpost: Notifications have stopped until you open the app\\. .* pairing with ${name}\\.`);
    await until(() => phone.notifications(relay.app), (all) => all.some((text) => words.test(text)));
  }
  const tab = await phone.open(relay.app);
  await until(() => shownTitles(tab), (titles) => !titles.includes("Blindpost"));
  assert.deepEqual(tab.errors, []);
  await tab.close();
}
