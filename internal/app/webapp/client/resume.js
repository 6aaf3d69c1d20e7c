// The browser's signs that a connection may have died, or that a new one may succeed.

/**
 * Calls `resumed` when the browser comes online or shows the page. Other runtimes have no such events.
 * @param {() => void} resumed
 * @returns {() => void} Stops listening.
 */
export function onResume(resumed) {
  const { document } = globalThis;
  const visibilityChanged = () => {
    if (!document.hidden) resumed();
  };
  globalThis.addEventListener?.("online", resumed);
  document?.addEventListener("visibilitychange", visibilityChanged);
  return () => {
    globalThis.removeEventListener?.("online", resumed);
    document?.removeEventListener("visibilitychange", visibilityChanged);
  };
}
