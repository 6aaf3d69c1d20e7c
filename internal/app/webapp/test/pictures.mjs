// Takes the manual's pictures from the real app, relay and commands: make pictures

import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { EDIT, hook } from "./agent-hook.mjs";
import { paired, startPhone, tls } from "./app-rig.mjs";
import { doorPhoto } from "./picture-scenarios.mjs";
import { pushService } from "./push-service.mjs";
import { root } from "./rig.mjs";
import { fillWeek } from "./week.mjs";

/** Runs in an empty page. */
function arrange(screens) {
  document.body.style.cssText = "display: flex; gap: 24px; width: fit-content; margin: 0; padding: 2px";
  return Promise.all(screens.map((png) => {
    const image = Object.assign(new Image(), { src: `data:image/png;base64,${png}` });
    image.style.cssText = "border-radius: 20px; box-shadow: 0 0 0 2px #858d8b";
    document.body.append(image);
    return image.decode();
  }));
}

/** Saves screenshots side by side, on a transparent background that suits a light and a dark page. */
async function saveRow(browser, name, screens) {
  const page = await browser.newPage();
  await page.setViewport({ width: 1280, height: 800 });
  await page.evaluate(arrange, screens.map((png) => Buffer.from(png).toString("base64")));
  await (await page.$("body")).screenshot({ path: `${root}docs/pictures/${name}.png`, omitBackground: true });
  await page.close();
}

const CHANGE = `--- a/cart/checkout.go
+++ b/cart/checkout.go
@@ -41,8 +41,10 @@
 func pay(o *Order) error {
-\tfor try := range 3 {
+\tfor try := range 5 {
 \t\terr := charge(o)
-\t\tif err == nil {
-\t\t\treturn nil
+\t\tif !isTimeout(err) {
+\t\t\treturn err
 \t\t}
+\t\tretries.Add(1)
+\t\tlog.Warn("slow gateway")
 \t\twait(try)
 \t}`;

/** Each scene fills a paired phone, and calls `take` for each of its pictures, docs/pictures/NAME.png. */
const SCENES = {
  async cards(t, { laptop, tab }, take) {
    const deploy = laptop.run("ask", "Deploy 4f2a to production?");
    await tab.openRequest("Deploy");
    await take("card", 260, ".yes");
    await tab.press(".yes");
    await deploy.status();
    // The card shows the directory, and nothing runs, because the answer is no.
    process.chdir("/srv");
    const apply = laptop.run("run", "--ask", "--", "terraform", "apply", "plan.out");
    await tab.openRequest("terraform");
    await take("run", 370, ".yes");
    await tab.press(".request .no");
    await apply.status();
    hook(t, laptop, EDIT);
    await tab.openRequest("Edit");
    await take("edit", 425, ".yes");
  },
  async notification(_t, { laptop }, take) {
    await laptop.run("notify", "--queue", "--priority", "high", "The pool is degraded").status();
    await take("notification", 190, ".urgent .entry");
  },
  async door(_t, { laptop, tab }, take) {
    await laptop.run("notify", "--picture", await doorPhoto(tab), "Somebody is at the door").status();
    await tab.openHistory();
    await take("door", 460, ".loaded > button");
  },
  async alarm(_t, { laptop, relay, tab }, take) {
    const checkIn = () => laptop.run("expect", "nas", "--within", "1m", "The NAS is silent").status();
    await checkIn();
    while (!relay.output().includes("an alarm has fired")) await pause(1000);
    await laptop.run("notify", "--source", "backups", "The backup has finished: 41 GB in 12 minutes.").status();
    await tab.shows("#unread", "1 new");
    await take("alarm-inbox", 300, ".alarm .dismiss");
    await checkIn();
    await tab.openSource("laptop");
    await tab.shows("#activity", "Back: nas");
    await take("alarm", 415, "#mute");
  },
  async week(t, scene, take) {
    const { tab } = scene;
    await fillWeek(t, scene);
    const inbox = await take("inbox", 667, ".waiting");
    await tab.openHistory();
    await tab.press(".shown summary");
    await tab.shows(".shown .code", "git push");
    const history = await take("history", 667, "#search");
    await tab.openRequest("npm test");
    await take("request", 667, ".yes");
    scene.laptop.run("ask", "Merge the fix for slow payments?", "--detail", CHANGE);
    await tab.openRequest("Merge");
    await tab.ready(".yes");
    await saveRow(tab.page.browser(), "overview", [inbox, await tab.page.screenshot(), history]);
  },
};

await test("pictures", async (t) => {
  const service = await pushService(tls);
  t.after(service.close);
  const phone = await startPhone(t, "chromium", service);
  mkdirSync(`${root}docs/pictures`, { recursive: true });
  for (const [title, fill] of Object.entries(SCENES).filter(([each]) => new RegExp(process.env.APP_TEST_ONLY ?? "").test(each))) {
    await t.test(title, async (t) => {
      const scene = await paired(t, { phone, service });
      const { page } = scene.tab;
      await page.setViewport({ width: 375, height: 667 });
      await page.evaluate(() => {
        document.documentElement.style.colorScheme = "light";
        document.body.style.fontFamily = "Roboto"; // as on Android
      });
      await fill(t, scene, async (name, height, control) => {
        await page.setViewport({ width: 375, height });
        await scene.tab.ready(control);
        const png = await page.screenshot({ path: `${root}docs/pictures/${name}.png` });
        await page.setViewport({ width: 375, height: 667 });
        return png;
      });
      await scene.tab.close();
    });
  }
});
