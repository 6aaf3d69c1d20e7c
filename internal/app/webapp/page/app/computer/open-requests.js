// Works out from a computer's record which of its requests wait for an answer.

import { answeredRequests, computerTime, keyOf } from "../record/record.js";
import { isExpired } from "../record/requests.js";

/** @import { Announced } from "../record/announcements.js" */
/** @import { State } from "../record/record.js" */
/** @import { Request } from "../record/requests.js" */
/** @import { Bodies } from "./bodies.js" */

/**
 * @typedef {object} Open A request that waits for an answer.
 * @property {string} key
 * @property {number} created
 * @property {string} title
 * @property {string} source
 * @property {Request} [request] It is absent while the body is missing.
 * @property {number} [progress] How much of the body has come, from 0 to 1. At 1 it is being checked.
 * @property {boolean} [damaged]
 * @property {string} [replace]
 * @property {boolean} seen The person has touched its screen.
 * @property {number} reminders How often the computer has rung again while it was not opened.
 * @property {number} [rangAt] When it has last rung, by its own clock.
 */

/** @type {(state: State) => Set<string>} The keys of all requests in the record, answered or not. */
export const listedKeys = ({ requests = [], announced = [] }) => new Set([...requests, ...announced].map(keyOf));

/**
 * @param {State} state
 * @param {Bodies} bodies
 * @param {boolean} isListed The computer's own list is current, so the phone's clock does not expire requests.
 * @param {number} now
 * @returns {Open[]}
 */
export function openRequests(state, bodies, isListed, now) {
  const { requests = [], announced = [] } = state;
  const time = computerTime(state, now);
  const answered = answeredRequests(state);
  /** @type {(item: Request | Announced) => boolean} */
  const isOpen = (item) => !answered.has(keyOf(item)) && (isListed || !isExpired(item, time));
  const { openedRequests = [], seenRequests = [] } = state;
  return [
    ...requests.filter(isOpen).map((request) => ({ ...request, request, seen: seenRequests.includes(request.key), reminders: 0 })),
    ...announced.filter(isOpen).map(({ id, created, title, source, size, replace, rangAt, reminders = 0 }) => {
      const { request, have = 0, damaged } = bodies.get(id) ?? {};
      const noticed = { seen: seenRequests.includes(id), reminders: openedRequests.includes(id) ? 0 : reminders, rangAt };
      return { key: id, created, title: request?.title ?? title, source, request, progress: have / size, damaged, ...(replace && { replace }), ...noticed };
    }),
  ];
}
