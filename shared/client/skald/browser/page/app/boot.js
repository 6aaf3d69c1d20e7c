// Loads the app a few modules at a time. On AWS each request is a Lambda call, and a new account
// runs only ten at once, the relay's own included.

// A module comes after those that it imports. One that is missing here is still loaded by its importer.
const BATCHES = [
  ["../bytes.js", "../transport.js", "./text.js", "./requests.js"],
  ["../frames.js", "../seal.js", "../held.js", "./device.js"],
  ["../inbox.js", "../outbox.js", "./dom.js", "./store.js"],
  ["../link.js", "./card.js", "./invitation.js", "./push.js"],
  ["../pairing.js", "../phone.js", "./computer.js", "./scanner.js"],
  ["./home.js", "./settings.js", "./main.js"],
];
const PAUSES = [1000, 3000, 8000]; // milliseconds before each new attempt
const FAILURES = "blindpost-failed-loads";

try {
  for (const batch of BATCHES) await Promise.all(batch.map((module) => import(module)));
  sessionStorage.removeItem(FAILURES);
} catch {
  // A page remembers a failed import, so only a reload tries again. It keeps a pairing link.
  const failures = Number(sessionStorage.getItem(FAILURES)), pause = PAUSES[failures];
  sessionStorage.setItem(FAILURES, String(pause ? failures + 1 : 0));
  document.getElementById("starting")?.replaceChildren(`The app has not loaded completely. ${pause ? "Trying again…" : "Check the network, and open it again."}`);
  if (pause) setTimeout(() => location.reload(), pause);
}
