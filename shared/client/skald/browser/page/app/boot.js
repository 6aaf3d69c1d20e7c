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

// Without its styles the app would not mark what is suspicious in a request. start-1.js tries again.
const hasStyles = () => getComputedStyle(document.documentElement).getPropertyValue("--ink") !== "";
if (!hasStyles() && document.readyState !== "complete") await new Promise((resolve) => addEventListener("load", resolve));
if (!hasStyles()) throw new Error("the style sheet has not loaded");

for (const batch of BATCHES) await Promise.all(batch.map((module) => import(module)));
