// The browser's signs that a connection may have died, that a new one may succeed, or that nobody is looking.

/**
 * Listens to the browser. Other runtimes have no such events.
 * @param {{online(): void, hidden(): void, shown(): void}} on
 * @returns {() => void} Stops listening.
 */
export function watchPage({ online, hidden, shown }) {
  const { document } = globalThis;
  const visibilityChanged = () => (document.hidden ? hidden() : shown());
  globalThis.addEventListener?.("online", online);
  document?.addEventListener("visibilitychange", visibilityChanged);
  return () => {
    globalThis.removeEventListener?.("online", online);
    document?.removeEventListener("visibilitychange", visibilityChanged);
  };
}
