// Reads the notices of the relay's operator, which come only as pushes and are not encrypted end to end.

import { pushOf } from "./push.js";

/** @import { OperatorNotice } from "./index.js" */

/** @type {(value: any) => boolean} */
const isPayload = (value) => value?.v === 1;

/**
 * @param {any} data
 * @returns {OperatorNotice | undefined}
 */
export function readOperatorNotice(data) {
  // An app may attach a decrypted message to a notification of its own, and pass the tap's event here. The computer
  // chooses that message's members, so it could give them the form of a notice.
  if ([data, data?.data, data?.notification, data?.notification?.data].some(isPayload)) return undefined;
  const { c: ciphertext, operator_notice: json } = pushOf(data);
  if (ciphertext || json === undefined) return undefined;
  try {
    const { id, title = "", text, data: appData = "" } = JSON.parse(json);
    // The relay is not trusted, so only these strings are copied.
    const notice = { operatorId: id, operatorTitle: title, operatorText: text, operatorData: appData };
    return Object.values(notice).every((member) => typeof member === "string") ? notice : undefined;
  } catch {
    return undefined;
  }
}
