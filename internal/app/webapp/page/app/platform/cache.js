// The service worker's copy of the app, from which the page starts with or without a network. A page enters the
// cache only after all the files that it names, and those have their release in their path. So no start mixes releases.

import { APP_URL, STORE_NAME } from "./store.js";

/** A new AWS account may run only five functions at a time, and the page's connection needs one. */
const MAX_FETCHES = 4;

/** @type {(html: string) => string | undefined} The address of a page's first module, which names its release. */
const bootOf = (html) => html.match(/<meta name="boot" content="([^"]+)"/)?.[1];

/** @type {(html: string) => string[]} The scripts, styles and images that a page needs. */
function filesOf(html) {
  const paths = [...html.matchAll(/(?:href|src|content)="([^":]+\.(?:js|css|svg))"/g)].map((match) => match[1]);
  return [...new Set(paths.map((path) => new URL(path, APP_URL).href))].filter((url) => url.startsWith(APP_URL));
}

/** @type {(url: string) => boolean} */
export const isPage = (url) => [APP_URL, `${APP_URL}index.html`].includes(url.split(/[?#]/)[0]);

/** @type {(url: string) => Promise<Response | undefined>} A cache that cannot be read counts as empty. */
const cached = (url) => caches.match(url, { cacheName: STORE_NAME, ignoreVary: true }).catch(() => undefined);

const fetchPage = () => fetch(APP_URL, { cache: "no-cache", redirect: "manual" });

/**
 * @param {Cache} cache
 * @param {string} url
 */
async function keep(cache, url) {
  if (await cached(url)) return;
  const response = await fetch(url);
  // Some hosts answer with their front page for a file that they lack.
  if (!response.ok || response.headers.get("Content-Type")?.startsWith("text/html")) throw new Error("a file of the release is missing");
  await cache.put(url, response);
}

/**
 * @param {Cache} cache
 * @param {string[]} urls
 */
async function keepAll(cache, urls) {
  const queue = urls.values();
  await Promise.all(Array.from({ length: MAX_FETCHES }, async () => {
    for (const url of queue) await keep(cache, url);
  }));
}

export class AppCache {
  /** @type {Promise<void>} The latest look at the host. */
  #checked = Promise.resolve();
  /** The host has asked for a login, which only a page from the network can show. */
  #needsLogin = false;

  /**
   * @param {Request} request
   * @returns {Promise<Response>}
   */
  async file(request) {
    return await cached(request.url) ?? fetch(request);
  }

  /**
   * @param {Request} request A navigation to the app.
   * @returns {{page: Promise<Response>, refreshed: Promise<void>}}
   */
  start(request) {
    const copy = cached(APP_URL);
    const page = copy.then((response) => response ?? fetch(request));
    // A page that has just come from the host is not asked for again.
    const fetched = page.then((response) => response.clone());
    return { page, refreshed: this.refresh(Promise.all([copy, fetched]).then(([old, fresh]) => (old ? fetchPage() : fresh))) };
  }

  /**
   * Fetches the host's release, if it is another. After a failure the cache stays as it is.
   * @param {Promise<Response>} [page]
   */
  refresh(page = fetchPage()) {
    this.#needsLogin = false;
    this.#checked = page.then((response) => this.#store(response)).catch(() => {});
    return this.#checked;
  }

  /**
   * @param {string} boot Of a running page.
   * @returns {Promise<boolean | "login">} Whether a reload would bring another page, which is a release or the host's login.
   */
  async isOutdated(boot) {
    await this.#checked;
    const page = await cached(APP_URL);
    if (page) return bootOf(await page.text()) !== boot;
    return this.#needsLogin ? "login" : false;
  }

  /** @param {Response} response The host's page. */
  async #store(response) {
    const cache = await caches.open(STORE_NAME);
    if (response.type === "opaqueredirect" || [401, 403].includes(response.status)) {
      this.#needsLogin = await cache.delete(APP_URL, { ignoreVary: true });
      return;
    }
    const html = await response.clone().text();
    if (!response.ok || !bootOf(html)) return;

    const before = await (await cached(APP_URL))?.text() ?? "";
    await keepAll(cache, filesOf(html));
    await cache.put(APP_URL, response);
    // A page of the release before may still be loading its files.
    const needed = [APP_URL, ...filesOf(html), ...filesOf(before)];
    for (const request of await cache.keys()) {
      if (!needed.includes(request.url)) await cache.delete(request);
    }
  }
}
