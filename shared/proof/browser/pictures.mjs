// Takes the manual's pictures from the real app, relay and commands: make pictures

import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { EDIT, hook } from "./agent-hook.mjs";
import { computer, startPhone, startRelay, tls } from "./app-rig.mjs";
import { pushService } from "./push-service.mjs";
import { root } from "./rig.mjs";

/** Each scene fills the screen of a paired phone, and returns the height of its picture, docs/pictures/NAME.png. */
const SCENES = {
  async card({ laptop, tab }) {
    laptop.run("ask", "Deploy 4f2a to production?", "--detail", "3 commits since 91c0\nMigrations: none", "--timeout", "10m");
    await tab.ready(".yes");
    return bottomOf(tab, ".request");
  },
  async edit({ laptop, tab, t }) {
    hook(t, laptop, EDIT);
    await tab.ready(".yes");
    return bottomOf(tab, ".request");
  },
  async history({ laptop, tab }) {
    const ask = laptop.run("ask", "Deploy 4f2a to production?");
    await tab.press(".yes");
    await ask.status();
    await laptop.run("ask", "Restart the staging database?", "--timeout", "2s").status();
    await tab.shows(".missed", "Restart");
    assert.equal(await laptop.run("notify", "Backup failed: the disk is full", "--priority", "high", "--url", "https://ci.example/runs/7").status(), 0);
    await tab.shows(".link", "ci.example");
    return bottomOf(tab, "#activity");
  },
};

const bottomOf = (tab, selector) => tab.page.$eval(selector, (e) => Math.ceil(e.getBoundingClientRect().bottom) + 12);

await test("pictures", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  mkdirSync(`${root}docs/pictures`, { recursive: true });
  for (const [name, scene] of Object.entries(SCENES).filter(([each]) => new RegExp(process.env.APP_TEST_ONLY ?? "").test(each))) {
    await t.test(name, async (t) => {
      const relay = await startRelay(t, "--web-push-hosts", service.host), laptop = computer(t, relay.url, "laptop"), pairing = await laptop.invite();
      await phone.permit(relay.app, "granted");
      const tab = await phone.open(pairing.link);
      await tab.pair(pairing);
      await tab.pushIsOn();
      await tab.press("#back");
      await tab.page.setViewport({ width: 375, height: 812 });
      await tab.page.evaluate(() => void (document.documentElement.style.colorScheme = "light"));
      const height = await scene({ laptop, tab, t });
      await tab.page.screenshot({ path: `${root}docs/pictures/${name}.png`, clip: { x: 0, y: 0, width: 375, height }, captureBeyondViewport: false });
      await tab.close();
    });
  }
});
