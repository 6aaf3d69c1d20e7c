// What the app has to know about the device that it runs on.

// An iPad calls itself a Macintosh.
const isIPad = () => /iPad/.test(navigator.userAgent) || (/Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1);

/** @returns {boolean} */
export const isIOS = () => /iPhone/.test(navigator.userAgent) || isIPad();

/** @returns {boolean} */
export const isAndroid = () => /Android/.test(navigator.userAgent);

/** @returns {boolean} */
export const isDesktop = () => !isIOS() && !isAndroid();

/** @returns {boolean} Whether a desktop has another window in front. The page can still count as visible then. */
export const lacksFocus = () => isDesktop() && !document.hasFocus();

/** @type {(userAgent: string) => boolean} Chromium names WebKit too. Chrome on iOS is WebKit, and calls itself CriOS. */
export const isWebKit = (userAgent) => userAgent.includes("AppleWebKit/") && !userAgent.includes("Chrome/");

/** @returns {boolean} Whether the page always learns which notification has brought it forward. */
export const reportsTaps = () => !isWebKit(navigator.userAgent) && !isIOS();

/** @returns {boolean} */
export const isInstalled = () => Reflect.get(navigator, "standalone") === true || matchMedia("(display-mode: standalone)").matches;

/**
 * On iOS only the installed app gets pushes, and it shares no storage with the browser.
 * @returns {boolean}
 */
export const mustInstall = () => isIOS() && !isInstalled();

/** @returns {{platform: string, device_name: string}} The device_info of a hello. */
export function deviceInfo() {
  if (isIOS()) return { platform: "ios", device_name: isIPad() ? "iPad" : "iPhone" };
  if (isAndroid()) return { platform: "android", device_name: "Android" };
  return { platform: "web", device_name: "Browser" };
}
