// Bounds the waits for the browser. Its promises for a permission, a subscription, the clipboard or the storage may
// never settle, above all in an app that has been in the background.

export const RESTART = "close it completely and open it again";

/** @type {<T>(patience: number, work: Promise<T>, otherwise: T) => Promise<T>} A failure gives `otherwise` too. */
export const within = (patience, work, otherwise) => inTime(patience, work).catch(() => otherwise);

/**
 * @template T
 * @param {number} patience In milliseconds.
 * @param {Promise<T>} work
 * @returns {Promise<T>} It rejects with a TimeoutError if the work takes longer.
 */
export function inTime(patience, work) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new DOMException("the browser has not answered", "TimeoutError")), patience);
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
