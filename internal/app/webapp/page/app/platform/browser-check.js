// Finds out whether this browser can be a phone, before a pairing code is spent in it.

import { copyLink } from "./clipboard.js";
import { isAndroid, isInstalled, isIOS } from "./device.js";
import { $, setText } from "./dom.js";

/**
 * @param {"Ed25519" | "X25519"} curve
 * @param {KeyUsage} use
 * @returns {Promise<boolean>}
 */
const has = (curve, use) => crypto.subtle.generateKey(curve, false, [use]).then(() => true, () => false);

/** @returns {Promise<string>} Why the app cannot work here and what to do, or "". */
export async function obstacle() {
  const unspent = "A pairing code is not used up by this.";
  if (!isSecureContext) return `The app needs HTTPS. Open it with an address that begins with https://. ${unspent}`;
  if (!(await has("Ed25519", "sign")) || !(await has("X25519", "deriveBits"))) {
    const remedy = isIOS() ? "Update to iOS 18.4 or later, in Settings, General, Software Update." : "Update it, or open this page in a current Chrome or Firefox.";
    return `This browser lacks the encryption that the app needs (Ed25519 and X25519). ${remedy} ${unspent}`;
  }
  if (!globalThis.indexedDB) {
    const remedy = isIOS()
      ? "Lockdown Mode does that. Turn it off for this site, in Safari's page menu under Website Settings, and reload."
      : "Allow this site to store data, or turn off Lockdown Mode for it, and reload.";
    return `This browser does not let the app store its keys. ${remedy} ${unspent}`;
  }
  return "";
}

/** The browser that another app embeds, such as a QR scanner, has no Safari in its name, and no Add to Home Screen. */
const isEmbeddedInIOS = () => isIOS() && !isInstalled() && !/Safari\//.test(navigator.userAgent);

/**
 * Fills in what the person should know before tapping Pair.
 * @param {string} link For another browser. The address bar does not have it any more.
 */
export function advise(link) {
  const rings = "PushManager" in globalThis && "serviceWorker" in navigator;
  $("no-push").hidden = rings;
  setText($("pair"), rings ? "Pair" : "Pair without notifications");
  $("pair").classList.toggle("primary", rings);
  setText($("copy-out"), "Copy the link");
  $("copy-out").onclick = async () => {
    const copied = await copyLink(link);
    setText($("copy-out"), copied ? "Copied" : "Copying has failed: scan the code with the camera app");
  };
  $("install-advice").hidden = !rings || !isAndroid() || isInstalled();
}

/** Prepares the parts of the pairing screens that depend on the device. */
export function prepareAdvice() {
  $("to-safari").hidden = !isEmbeddedInIOS();
  $("from-clipboard").hidden = !isIOS() || !navigator.clipboard?.readText;
  addEventListener("beforeinstallprompt", (event) => {
    event.preventDefault();
    const buttons = [$("install"), $("install-now")];
    for (const button of buttons) {
      button.hidden = false;
      button.onclick = () => {
        buttons.forEach((each) => (each.hidden = true)); // the event prompts only once
        Reflect.get(event, "prompt").call(event);
      };
    }
  });
  addEventListener("appinstalled", () => ($("install-advice").hidden = true));
}
