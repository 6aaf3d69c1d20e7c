// Base64. The built-in methods are a hundred times as fast as atob and btoa, but React Native lacks them, and so do
// Chrome before 140, Firefox before 133 and iOS before 18.2.

/**
 * @param {string} text
 * @returns {Uint8Array<ArrayBuffer>}
 * @throws {Error} If the text is not base64.
 */
export function fromBase64(text) {
  const builtIn = /** @type {{fromBase64?: (text: string) => Uint8Array<ArrayBuffer>}} */ (Uint8Array);
  return builtIn.fromBase64?.(text) ?? Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

/**
 * @param {Uint8Array | ArrayBuffer} data
 * @returns {string} With padding.
 */
export function toBase64(data) {
  /** @type {Uint8Array & {toBase64?: () => string}} */
  const bytes = new Uint8Array(data);
  return bytes.toBase64?.() ?? btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}
