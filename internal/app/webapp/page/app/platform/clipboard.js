// Carries a pairing link through the clipboard, which a browser may lack, refuse, or leave unanswered.

import { inTime, within } from "./timeouts.js";

// In milliseconds. Before it reads, iOS waits for a tap on its own button.
const WRITE_PATIENCE = 3000;
const READ_PATIENCE = 20000;

/**
 * @param {string} link
 * @returns {Promise<boolean>} Whether it has been copied.
 */
export async function copyLink(link) {
  if (!navigator.clipboard) return false;
  return within(WRITE_PATIENCE, navigator.clipboard.writeText(link).then(() => true), false);
}

/** @returns {Promise<string>} It rejects with words for the person. */
export function copiedLink() {
  return inTime(READ_PATIENCE, navigator.clipboard.readText()).catch((cause) => {
    throw new Error("The app cannot read the clipboard. Paste the link into the field below instead.", { cause });
  });
}
