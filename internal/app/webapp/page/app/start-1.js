// Imports the module that index.html names, and reloads the page if that fails: a request was
// throttled, or the server has been upgraded and no longer has that release.
//
// This file is outside the release's folder so that every release serves it, and browsers cache it
// for good. Never change it. Add start-2.js instead.

const PAUSES = [1000, 3000, 8000]; // milliseconds before each new attempt
const FAILURES = "blindpost-failed-loads";

try {
  await import(document.querySelector("meta[name=boot]")?.getAttribute("content") ?? "");
  sessionStorage.removeItem(FAILURES);
} catch {
  // A page remembers a failed import, so only a reload tries again. It keeps a pairing link.
  const failures = Number(sessionStorage.getItem(FAILURES)), pause = PAUSES[failures];
  sessionStorage.setItem(FAILURES, String(pause ? failures + 1 : 0));
  document.getElementById("starting")?.replaceChildren(`The app has not loaded completely. ${pause ? "Trying again…" : "Check the network, and open it again."}`);
  if (pause) setTimeout(() => location.reload(), pause);
}
