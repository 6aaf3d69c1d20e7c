// The service worker starts the page from its cache, and looks for a newer release meanwhile. A page that stays in
// memory has it look again. If there is one, the page starts again at a moment when nothing is lost by that.

const RELOADED = "blindpost-upgraded-at";
// In milliseconds.
/** While a deployment rolls out, two releases may answer in turn. */
const MIN_INTERVAL = 10000;
const LOOK_INTERVAL = 3600000;
/** A computer that is newer than the app's host says with each list that the app lacks something. */
const URGENT_LOOK_INTERVAL = 60000;
/** After a touch the page stays for this long, so that nothing moves under a finger. */
const REST_TIME = 3000;

/** @type {(time: number) => number} The clock is that of the wall, which runs while the phone sleeps, and may be set back. */
const since = (time) => Math.abs(Date.now() - time);

export class Upgrade {
  /** @type {boolean | "login"} See AppCache.isOutdated. */
  #isOutdated = false;
  #lookedAt = Date.now();
  #urgedAt = 0;
  #touchedAt = 0;

  /** It must be called before the app takes a pairing link or a tapped notification out of the address. */
  async start() {
    const address = location.href;
    for (const type of ["pointerdown", "keydown", "click", "wheel"]) addEventListener(type, () => (this.#touchedAt = Date.now()), { capture: true, passive: true });
    await this.#ask(navigator.serviceWorker?.controller, false);
    // Under a request, a new release waits for `advance`. A login cannot wait, because the request may never load without it.
    const mustWait = document.body.dataset.view === "request" && this.#isOutdated !== "login";
    if (this.#touchedAt === 0 && !mustWait) this.reloadIfOutdated(address);
  }

  /**
   * The page calls it when it comes back to the screen, and every second while it is there.
   * @param {boolean} canReload Nothing would be lost.
   */
  advance(canReload) {
    if (since(this.#lookedAt) >= LOOK_INTERVAL) void this.#look();
    if (canReload && since(this.#touchedAt) >= REST_TIME) this.reloadIfOutdated();
  }

  /** A computer needs a feature that this release lacks. */
  urge() {
    if (since(this.#urgedAt) < URGENT_LOOK_INTERVAL) return;
    this.#urgedAt = Date.now();
    void this.#look();
  }

  async #look() {
    this.#lookedAt = Date.now();
    // The page that has installed the worker has no controller.
    const registration = await navigator.serviceWorker?.getRegistration().catch(() => undefined);
    await this.#ask(registration?.active, true);
  }

  /**
   * @param {ServiceWorker | null | undefined} worker
   * @param {boolean} refresh Whether the worker has to ask the host first. It does that by itself when a page loads.
   */
  async #ask(worker, refresh) {
    if (!worker) return;
    const { port1, port2 } = new MessageChannel();
    worker.postMessage({ boot: document.querySelector("meta[name=boot]")?.getAttribute("content"), refresh }, [port2]);
    this.#isOutdated = await new Promise((resolve) => (port1.onmessage = ({ data }) => resolve(data)));
    port1.close();
  }

  /** @param {string} [address] Where the new release starts. */
  reloadIfOutdated(address) {
    if (!this.#isOutdated) return;
    this.#isOutdated = false;
    if (since(Number(sessionStorage.getItem(RELOADED))) < MIN_INTERVAL) return;
    sessionStorage.setItem(RELOADED, String(Date.now()));
    if (address) history.replaceState(null, "", address);
    location.reload();
  }
}

export const upgrade = new Upgrade();
