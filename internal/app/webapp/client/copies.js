// Recognises the second copy of a stored message. A computer that has lost the relay's result sends the message again
// with a new counter, so the relay may store it twice, and only its id shows that. A will or an alarm has no counter, so
// its id is also all that shows when the relay repeats it.

/** @import { Payload } from "./index.js" */
/** @import { State } from "./vault.js" */

/** More than twice what a mailbox holds. Each write of the store has them all, at 39 bytes each. */
const MAX_IDS = 512;
/** A UUID has 36 characters. The bound keeps a computer that sends other ids from inflating the store. */
const MAX_ID_LENGTH = 64;

/** @type {(id: unknown) => boolean} */
const isId = (id) => typeof id === "string" && id !== "" && id.length <= MAX_ID_LENGTH;

/**
 * Checks what was encrypted with the key of alarms. No counter guards that key against replays, so it must carry no other kind.
 * @param {Payload} payload
 */
export function checkUncounted({ kind, id }) {
  if (!["will", "alarm"].includes(kind) || !isId(id)) throw new Error("it is neither a will nor an alarm");
}

/** @type {(state: State, payload: Payload) => boolean} */
export const isCopy = ({ recentIds = [] }, { id }) => recentIds.includes(id);

/** @type {(state: State, payload: Payload) => Partial<State>} The change that remembers a message. */
export const remembered = ({ recentIds = [] }, { id }) => (isId(id) ? { recentIds: [...recentIds, id].slice(-MAX_IDS) } : {});
