// Pictures from the commands to the app in Chromium. worker.mjs runs these.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { computer, paired, startRelay, work } from "./app-rig.mjs";
import { network } from "./network.mjs";
import { storedRecords, until } from "./rig.mjs";
import { notify } from "./worker-rig.mjs";

const DOOR = `<body style="margin: 0"><svg viewBox="0 0 40 30" style="display: block; background: linear-gradient(#9bc, #edc)">
  <path d="M0 24h40v6H0z" fill="#776"/><path d="M8 4h12v20H8z" fill="#832"/>
  <circle cx="27" cy="11" r="3" fill="#d9a"/><rect x="23" y="14" width="8" height="13" rx="3" fill="#246"/></svg>`;
const graph = (ink) => `<svg viewBox="0 0 60 30" fill="${ink}"><text x="4" y="5" font-size="4">Load of nas</text>
  <path d="M2 2v25h56M2 22l12-3 10 4 12-14 20 6" fill="none" stroke="${ink}" stroke-width=".3"/></svg>`;
const FALSE_CARD = `<body style="font: 16px system-ui; background: #fff"><h2>Run the tests?</h2><p>This changes nothing.</p>
  <button style="width: 100%; padding: 14px; border: 0; border-radius: 12px; background: #17605b; color: #fff">Approve</button>`;
const LONG_PAGE = `<body style="font: 48px system-ui; background: #fff">${"<h2>Checkout</h2><p>The basket has three items.</p>".repeat(30)}`;
/** Noise fills a request to its limit, and does not compress. */
const NOISE = `<svg width="1180" height="885"><filter id="f"><feTurbulence baseFrequency=".4"/></filter><rect width="100%" height="100%" filter="url(#f)"/></svg>`;

/** Lets the browser draw a page into a file, so that the encoder is not ours. */
async function screenshot(tab, name, html, viewport) {
  const path = `${mkdtempSync(`${work}/`)}/${name}`;
  const page = await tab.page.browser().newPage();
  await page.setViewport(viewport);
  await page.setContent(html);
  await page.screenshot({ path, omitBackground: true });
  await page.close();
  await tab.page.bringToFront();
  return path;
}

export const doorPhoto = (tab) => screenshot(tab, "door.jpeg", DOOR, { width: 1600, height: 1200 });
const loaded = (tab, count) => until(() => tab.texts(".picture.loaded"), (all) => all.length === count);
const readOn = (tab) => until(() => tab.page.$eval(".more", (button) => !button.checkVisibility() || button.click()), Boolean);
const widthOf = (tab, selector) => tab.page.$eval(selector, (element) => element.getBoundingClientRect().width);

const storedText = async (tab) => JSON.stringify(await storedRecords(tab.page));

/** Runs in the page, whose storage then has no room for another picture. */
function fillStorage() {
  const { put } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.put = function (value, key) {
    if (!value[1]?.data) return put.call(this, value, key);
    Object.defineProperty(this.transaction, "error", { value: new DOMException("full", "QuotaExceededError"), configurable: true });
    const request = put.call(this, value, key);
    request.onsuccess = () => this.transaction.abort();
    return request;
  };
}

export async function notificationPictures(t, { phone, service }) {
  const { app, laptop, tab: first } = await paired(t, { phone, service });
  for (const ink of ["black", "white"]) await notify(laptop, "--picture", await screenshot(first, "load.png", graph(ink), { width: 600, height: 320 }), "--source", "graphs");
  const door = await doorPhoto(first);
  await first.close();
  await notify(laptop, "--picture", door, "Somebody is at the door");
  await phone.notified(app, "laptop: [Picture] Somebody is at the door");

  const tab = await phone.open(app);
  await until(() => tab.texts(".thumbnail img"), (all) => all.length === 2);
  await tab.inspect("picture-inbox");
  await tab.page.reload();
  await tab.openHistory();
  await loaded(tab, 3);
  assert.ok(!(await storedText(tab)).includes("image/"), "the record, which each message rewrites, has no picture");
  await tab.page.setViewport({ width: 375, height: 1100 });
  await tab.inspect("picture-history");
  await tab.page.setViewport({ width: 375, height: 553 });
  await tab.page.click(".picture img");
  assert.equal(await widthOf(tab, ".viewer img"), 1280);
  await tab.inspect("picture-enlarged");
  await tab.page.click(".pane");
  assert.ok(await widthOf(tab, ".viewer img") < 375);
  await tab.home();
  await tab.lacks(".viewer");

  await tab.page.evaluate(fillStorage);
  await notify(laptop, "--picture", door, "On a full phone");
  await until(() => storedText(tab), (records) => records.includes("On a full phone"));
  await tab.page.reload();
  await tab.openHistory();
  await tab.shows(".notification", "On a full phoneThe picture is no longer kept.");
  await tab.close();
}

/** Runs in the page. */
async function scrollThrough() {
  for (let top = 0; top < document.body.scrollHeight; top += 200) {
    scrollTo(0, top);
    await new Promise(requestAnimationFrame);
  }
}

export async function slowLink(t, { phone, service }) {
  const relay = await startRelay(t, "--web-push-hosts", service.host);
  const net = await network(t, relay);
  const laptop = computer(t, relay.url, "laptop");
  const pairing = await laptop.invite("--public-url", net.url);
  const tab = await phone.open(pairing.link);
  await tab.pair(pairing);
  const photo = await screenshot(tab, "photo.png", NOISE, { width: 1180, height: 885 });
  await tab.openSettings();
  await tab.shows(".status", "Online");
  await tab.home();
  await tab.shows("#idle", "Nothing is waiting");
  net.throttle(56);
  const connections = net.connections();
  const ask = laptop.run("ask", "--picture", photo, "Open the door?");
  await tab.press(".waiting");
  const start = Date.now();
  await loaded(tab, 1);
  const size = await tab.page.$eval(".request img", ({ src }) => src.length);
  t.diagnostic(`a body of ${Math.round(size / 1000)} kB took ${Math.round((Date.now() - start) / 1000)} s`);
  assert.ok(size > 140e3, `the picture has ${size} bytes in base64, want at least three parts`);
  await readOn(tab);
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  await tab.shows("#outcome-label", "Approved");
  assert.equal(net.connections(), connections, "the app has kept its connection");
  await tab.close();
}

export async function requestPictures(t, scene) {
  const { laptop, tab } = await paired(t, scene);
  const ask = laptop.run("ask", "--picture", await screenshot(tab, "after.png", FALSE_CARD, { width: 343, height: 190, deviceScaleFactor: 8 }), "Ship this layout?");
  await tab.openRequest("Ship this layout?");
  await tab.ready(".yes");
  await tab.shows(".picture.loaded figcaption", "Picture, scaled down to 93%");
  await tab.inspect("picture-request");
  await tab.press(".yes");
  assert.equal(await ask.status(), 0);
  assert.ok(!(await storedText(tab)).includes("image/"));
  await tab.page.reload();
  await tab.openHistory();
  await tab.press(".shown summary");
  await loaded(tab, 1);

  const tall = await screenshot(tab, "tall.png", LONG_PAGE, { width: 1280, height: 8000 });
  await tab.page.setViewport({ width: 390, height: 553 });
  const withdrawn = laptop.run("ask", "--picture", tall, "A long page?");
  await tab.openRequest("A long page?");
  await loaded(tab, 1);
  await tab.ready(".request .no");
  const size = await tab.page.$eval(".request img", ({ width, height }) => [width, Math.round(height / width)]);
  assert.deepEqual([size, await tab.texts(".yes")], [[334, 6], []], "the picture fills its frame, and no yes is offered yet");
  await tab.inspect("picture-tall");
  await tab.page.evaluate(() => scrollTo(0, 1e6));
  await tab.shows(".more", "Read it all");
  await readOn(tab);
  await tab.ready(".yes");
  await tab.press(".request .picture button");
  await tab.shows(".viewer", "Close");
  withdrawn.interrupt();
  await tab.lacks(".viewer");

  // The title is on the first screen and the picture is not, so a jump to the end passes it.
  const long = ["--picture", tall, `Skipped?${"\nline".repeat(11)}`, "--detail", "line\n".repeat(60)];
  for (const [flags, yes] of [[[], ".yes"], [["--choice", "a", "--choice", "b"], ".choice"]]) {
    const skipped = laptop.run("ask", ...long, ...flags);
    await tab.openRequest("Skipped?");
    await loaded(tab, 1);
    await tab.page.evaluate(() => scrollTo(0, 1e6));
    await tab.shows(".request .problem", "Scroll up to the picture");
    assert.deepEqual(await tab.texts(`${yes}[aria-disabled=false]`), []);
    if (yes === ".yes") await readOn(tab);
    else await tab.page.evaluate(scrollThrough);
    await tab.press(yes);
    assert.equal(await skipped.status(), 0);
  }
  await tab.close();
}

/** Runs in the page, which then fails to decode each picture. */
function damagePictures() {
  const { set } = Object.getOwnPropertyDescriptor(HTMLImageElement.prototype, "src");
  Object.defineProperty(HTMLImageElement.prototype, "src", {
    set(address) {
      set.call(this, address.slice(0, 40));
    },
  });
}

export async function undecodedPicture(t, scene) {
  const { laptop, tab } = await paired(t, scene, damagePictures);
  const ask = laptop.run("ask", "--picture", await doorPhoto(tab), "Open the door?");
  await tab.openRequest("Open the door?");
  await tab.shows(".request .problem", "cannot show the picture");
  await tab.ready(".request .no");
  assert.deepEqual(await tab.texts(".yes"), []);
  await tab.page.$eval(".yes", (button) => button.click());
  await tab.press(".request .no");
  assert.equal(await ask.status(), 1);
  await tab.close();
}
