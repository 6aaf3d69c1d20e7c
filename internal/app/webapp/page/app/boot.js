// The first module of the page. The relay links it and all that it imports into two files; see app.go.

import { upgrade } from "./platform/upgrade.js";

void upgrade.start();

// Without its styles the app would not mark what is suspicious in a request. start-1.js tries again.
const hasStyles = () => getComputedStyle(document.documentElement).getPropertyValue("--ink") !== "";
if (!hasStyles() && document.readyState !== "complete") await new Promise((resolve) => addEventListener("load", resolve));
if (!hasStyles()) throw new Error("the style sheet has not loaded");

await import("./main.js");
