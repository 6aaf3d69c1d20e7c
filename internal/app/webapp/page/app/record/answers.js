// Makes the stored message of an answer, with its entry in the history. Phone.submit takes the result.

import { cut } from "../text/characters.js";
import { MAX_TITLE } from "./notifications.js";
import { WINDOW } from "./record.js";
import { response } from "./requests.js";
import { keepShown } from "./retention.js";

/** @import { Entry } from "./record.js" */
/** @import { Answer, Request } from "./requests.js" */

/** @type {Record<string, string[]>} */
const VERDICTS = {
  approval: ["Rejected", "Approved"],
  confirmation: ["Declined", "Confirmed"],
  passkey: ["Declined", "Passkey added"],
  introduction: ["Declined", "Accepted"],
};

/** @type {(words: string) => string} What the history keeps of an answer. It has no mark of a cut, because all is sent. */
function abridged(words) {
  const start = [...words].slice(0, MAX_TITLE).join("");
  return start === words ? words : `${start}…`;
}

/**
 * @param {Request} shown
 * @param {Answer} answer
 */
export function answerMessage(shown, answer) {
  const { yes, text, option, answers } = answer;
  const ref = crypto.randomUUID();
  const { kind, body } = shown.hash
    ? { kind: "inbox_answer", body: { request_id: shown.id, hash: shown.hash, yes, text: text || undefined, option: option || undefined, answers } }
    : response(shown, answer);
  const chosen = option && shown.card?.options?.find(({ id }) => id === option)?.label;
  const words = [chosen, text, ...(answers ?? []).map((list) => list.join(", "))].filter(Boolean).join("\n");
  const entry = {
    request: shown.key,
    ref,
    yes,
    source: cut(shown.source, MAX_TITLE),
    ...keepShown(shown),
    ...(answer.digits && { digits: answer.digits }),
    verdict: (VERDICTS[shown.type] ?? ["Declined", "Answered"])[Number(yes)],
    ...(shown.sensitive ? { heldBy: WINDOW } : { answer: abridged(words) }),
  };
  return { kind, body: { ...body, ...answer.proof, id: ref }, shown: cut(shown.title, MAX_TITLE), entry, inMemory: shown.sensitive };
}

/**
 * A no that takes back a yes.
 * @param {Entry} yes
 * @param {string} hash Of its request.
 */
export function retraction({ request, source, text }, hash) {
  const ref = crypto.randomUUID();
  const entry = { request, ref, yes: false, source, verdict: "Rejected" };
  return { kind: "inbox_answer", body: { request_id: request, hash, yes: false, id: ref }, shown: text, entry };
}
