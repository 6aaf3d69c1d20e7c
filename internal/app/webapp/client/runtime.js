// Finds the globals that a runtime such as React Native lacks, before a pairing code is spent on it.

/** Each entry uses a global as the package does, because a polyfill may be incomplete. */
const REQUIRED = {
  "crypto.getRandomValues": () => crypto.getRandomValues(new Uint8Array(1)),
  "crypto.randomUUID": () => crypto.randomUUID(),
  TextEncoder: () => new TextEncoder().encode(""),
  "TextDecoder with the option fatal": () => new TextDecoder("utf-8", { fatal: true }).decode(),
  atob: () => atob(""),
};

/** What happens without each of the globals that only some programs need. */
const OPTIONAL = {
  DecompressionStream: "drops compressed messages, which large ones usually are",
  btoa: "cannot use a relay on AWS",
};

/** @param {() => unknown} use */
function fails(use) {
  try {
    use();
    return false;
  } catch {
    return true;
  }
}

/** @throws {TypeError} If no client can work in this runtime. */
export function requireGlobals() {
  const missing = Object.entries(REQUIRED).filter(([, use]) => fails(use)).map(([name]) => name);
  if (missing.length > 0) throw new TypeError(`This runtime must have ${missing.join(", ")}. Load a polyfill first.`);
}

/** @returns {string[]} */
export function runtimeWarnings() {
  const missing = Object.entries(OPTIONAL).filter(([name]) => !Reflect.get(globalThis, name));
  return missing.map(([name, effect]) => `This runtime has no ${name}, so the client ${effect}. Load a polyfill first.`);
}
