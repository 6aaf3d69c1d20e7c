// Which screen is open, and the way back from it.
//
// A computer's screen leads back to the settings, and every other one to the inbox. The browser's history has one entry
// for the inbox and one for whatever is open above it. That entry holds the route, which thereby survives a reload.

/**
 * @typedef {object} Route
 * @property {"home" | "request" | "history" | "settings" | "computer" | "add" | "scanning" | "confirm" | "install"} view
 * @property {string} [agent] The computer that is shown, or that of a request or a source.
 * @property {string} [key] Of the request.
 * @property {string} [source] The history shows only this source's notifications.
 * @property {string} [entry] The tag of the notification to scroll to.
 * @property {string} [item] Or its key in the history, because the notifications of earlier releases may have no tag.
 */

/** @type {Route} */
export const HOME = { view: "home" };

/** The other screens depend on something that a reload loses, such as a pairing link. */
const RESTORABLE = ["request", "history"];

/** @returns {Route} */
const storedRoute = () => (RESTORABLE.includes(history.state?.view) ? history.state : HOME);

export class Navigation {
  route = storedRoute();
  #moved;
  /** Whether a call of history.back() is under way. Until it ends, the history must not be changed. */
  #isGoingBack = false;
  /** @type {CloseWatcher | undefined} */
  #watcher;

  /** @param {(from: Route) => void} moved Is called after each change of the route. */
  constructor(moved) {
    this.#moved = moved;
    history.scrollRestoration = "manual";
    addEventListener("popstate", () => this.#traversed());
  }

  /** @param {Route} route */
  go(route) {
    const from = this.route;
    this.route = route;
    this.#record();
    this.#watchBackButton();
    this.#moved(from);
  }

  back() {
    this.go(this.route.view === "computer" ? { view: "settings" } : HOME);
  }

  #traversed() {
    const wasOurs = this.#isGoingBack;
    this.#isGoingBack = false;
    // A link with a fragment fires this event too, and the handler of hashchange follows it.
    if (location.hash) return;
    if (wasOurs) this.#record();
    else if (this.route.view === "computer") this.back();
    else this.go(storedRoute());
  }

  #record() {
    if (this.#isGoingBack) return;
    const hasEntry = Boolean(history.state?.view);
    if (this.route.view !== "home") {
      history[hasEntry ? "replaceState" : "pushState"](this.route, "");
    } else if (hasEntry) {
      this.#isGoingBack = true;
      history.back();
    }
  }

  // Chrome's Back skips the entries of a page that has not been touched, as after a tap on a
  // notification. A CloseWatcher gets Android's Back in any case.
  #watchBackButton() {
    const Watcher = Reflect.get(globalThis, "CloseWatcher");
    this.#watcher?.destroy();
    this.#watcher = Watcher && this.route.view !== "home" ? new Watcher() : undefined;
    if (this.#watcher) this.#watcher.onclose = () => this.back();
  }
}
