// What the page shows. It is stored, because the relay delivers a message once, and a notice only to the service worker.
import { indexedDBStore } from "./node_modules/blindpost-client/client/index.js";

/** @import { OperatorNotice, Payload } from "./node_modules/blindpost-client/client/index.js" */

/**
 * @typedef {object} Board
 * @property {{id: string, text: string}[]} questions Those without an answer, the oldest first.
 * @property {string} absence The last will, or its end.
 * @property {OperatorNotice[]} notices The newest first.
 */

const KEPT_NOTICES = 5;
const EMPTY = JSON.stringify({ questions: [], absence: "", notices: [] });

const store = indexedDBStore("own-app-board");
const changes = new BroadcastChannel("own-app-board");

/** @returns {Promise<Board>} */
export const readBoard = async () => JSON.parse(await store.get() ?? EMPTY);

/**
 * Calls the listener after each change, in whichever tab or worker that was made.
 * @param {() => void} listener
 */
export function watchBoard(listener) {
  new BroadcastChannel(changes.name).onmessage = listener; // a channel does not hear itself
}

/** @param {(board: Board) => Partial<Board>} change It runs again if another tab has written meanwhile. */
async function update(change) {
  for (let isSaved = false; !isSaved;) {
    const stored = await store.get();
    const board = JSON.parse(stored ?? EMPTY);
    isSaved = await store.compareAndSet(stored, JSON.stringify({ ...board, ...change(board) }));
  }
  changes.postMessage("changed");
}

/**
 * Returns the words for a message of the computer, also for one that has no text, or that a push has not carried.
 * @param {Partial<Payload>} [payload]
 */
export function textOf({ kind, text, offline_since: since } = {}) {
  if (kind === "will") return String(text ?? "The computer is offline.");
  if (kind !== "will_end") return String(text ?? "A message is waiting.");
  // An end that the client has inferred from the computer's presence has no time.
  return typeof since === "number" ? `The computer is back. It went offline on ${new Date(since).toLocaleString()}.` : "The computer is back.";
}

/** @param {Payload} payload A crash can repeat it. */
export async function addMessage(payload) {
  const { kind, id } = payload;
  const text = textOf(payload);
  if (kind === "question") await update(({ questions }) => questions.some((each) => each.id === id) ? {} : { questions: [...questions, { id, text }] });
  if (kind === "will" || kind === "will_end") await update(() => ({ absence: text }));
}

/** @param {string} id */
export const removeQuestion = (id) => update(({ questions }) => ({ questions: questions.filter((each) => each.id !== id) }));

/** @param {OperatorNotice} notice The relay can push it twice. */
export function addNotice(notice) {
  const isOther = (/** @type {OperatorNotice} */ each) => JSON.stringify(each) !== JSON.stringify(notice);
  return update(({ notices }) => ({ notices: [notice, ...notices.filter(isOther)].slice(0, KEPT_NOTICES) }));
}

export const clearBoard = () => update(() => JSON.parse(EMPTY));
