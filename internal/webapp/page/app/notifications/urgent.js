// Finds the alarms and urgent notifications that the user has not seen, and decides which of the system's
// notifications must stay for them when the app opens.

import { isCopy } from "../record/notifications.js";
import { isTagOf, ownTagOf } from "./content.js";
import { slotOf } from "./slot.js";

/** @import { Computer } from "../computer/computer.js" */
/** @import { Entry } from "../record/record.js" */

/** @typedef {{computer: Computer, entry: Entry}} Urgent */

/** The tags of the system's notifications that never stand for a high priority. */
const NEVER_URGENT = /^(request:|source:|computer:|more:routine|more:request)/;

/**
 * @param {Computer[]} computers
 * @returns {Urgent[]} The newest first. Every alarm has a high priority.
 */
export function unseenUrgent(computers) {
  /** @type {(entry: Entry) => boolean} */
  const isUnseen = ({ priority, unread, noticed }) => priority === "high" && unread === true && !noticed;
  const all = computers.flatMap((computer) => computer.state.log.filter(isUnseen).map((entry) => ({ computer, entry })));
  return all.reverse().sort((a, b) => b.entry.at - a.entry.at);
}

/**
 * @param {Notification} notification
 * @param {Computer[]} senders The computers that may have caused it.
 * @returns {boolean} Whether the page has received what the push has announced.
 */
function hasArrived(notification, senders) {
  /** @type {(id: string) => boolean} */
  const isStored = (id) => senders.some(({ state }) => isCopy(state, { noteId: id }) || state.log.some(({ tag }) => tag === id));
  const { ids } = slotOf(notification);
  if (ids.length > 0 && !ids.includes("")) return ids.every(isStored);
  return senders.every(({ isUpToDate, status }) => isUpToDate || status === "out");
}

/**
 * @param {Notification[]} shown
 * @param {Computer[]} computers
 * @returns {Notification[]} Those that may stand for something urgent that the user has not seen.
 */
export function notificationsToKeep(shown, computers) {
  return shown.filter((notification) => {
    const { tag } = notification;
    if (NEVER_URGENT.test(tag)) return false;
    const sender = computers.find(({ state }) => isTagOf(state, tag));
    const senders = sender ? [sender] : computers;
    if (!hasArrived(notification, senders)) return true;
    const unseenTags = unseenUrgent(senders).map(({ computer, entry }) => ownTagOf(computer.state, entry));
    const isSummary = !sender || slotOf(notification).count > 1;
    return isSummary ? unseenTags.length > 0 : unseenTags.includes(tag);
  });
}
