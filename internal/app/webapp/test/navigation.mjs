// Moves between the app's screens with the app's own buttons, in any browser.

/** Runs in the page. It takes one step towards a screen, and returns true when that is open. */
function stepTo(screen, words) {
  const { view } = document.body.dataset;
  const find = (selector) => [...document.querySelectorAll(selector)].find((e) => e.checkVisibility() && e.textContent.includes(words));
  const isSource = document.getElementById("muting")?.checkVisibility() === true;
  const isThere = {
    request: () => Boolean(find(".request")),
    source: () => Boolean(find("#muting-origin")),
    computer: () => Boolean(find("#computer-name")),
    history: () => view === "history" && !isSource,
  }[screen] ?? (() => view === screen);
  if (isThere()) return true;
  if (screen === "computer" && view === "settings") {
    find("#computers .title")?.click();
  } else if (view !== "home") {
    document.getElementById("back")?.click();
  } else if (screen === "request") {
    const rows = [...document.querySelectorAll(".waiting")].filter((row) => !row.textContent.includes("Not loaded yet"));
    rows.find((row) => row.querySelector(".title").textContent.includes(words))?.click();
  } else if (screen === "source") {
    find(".source .line > :is(.name, .title)")?.click(); // released apps have the second class
  } else {
    document.getElementById(screen === "computer" ? "to-settings" : `to-${screen}`).click();
  }
  return isThere() || `the app shows ${view}, and not ${screen} ${words}`;
}

/**
 * @param {(script: Function, ...args: unknown[]) => Promise<unknown>} run Runs a function in the page.
 * @param {Function} until From rig.mjs, which imports this file.
 */
export function navigation(run, until) {
  const go = (screen, words = "") => until(() => run(stepTo, screen, words), (result) => result === true);
  return {
    home: () => go("home"),
    openSettings: () => go("settings"),
    /** Opens the screen of the computer whose name contains these words. */
    openComputer: (words) => go("computer", words),
    openHistory: () => go("history"),
    /** Opens the notifications of the source whose name contains these words. */
    openSource: (words) => go("source", words),
    /** Opens the card whose title contains these words. Without words, any card will do. */
    openRequest: (words) => go("request", words),
  };
}
