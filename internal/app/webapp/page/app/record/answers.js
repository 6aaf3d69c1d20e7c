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

/**
 * @param {Request} shown
 * @param {Answer} answer
 * @returns {string} What the history keeps of the answer. A form's answers follow their questions, unless the title states the only one.
 */
function wordsOf({ card, title }, { text, option, answers = [] }) {
  const chosen = option && card?.options?.find(({ id }) => id === option)?.label;
  const filled = answers.map((list, i) => {
    const question = card?.questions?.[i]?.text;
    if (answers.length === 1 && question === title) return list.join(", ");
    return [question, ...list.map((each) => `→ ${each}`)].join("\n");
  });
  return [chosen, text, ...filled].filter(Boolean).join("\n");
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
  const entry = {
    request: shown.key,
    ref,
    yes,
    dismissed: "",
    source: cut(shown.source, MAX_TITLE),
    ...keepShown(shown),
    ...(answer.digits && { digits: answer.digits }),
    verdict: (VERDICTS[shown.type] ?? ["Declined", "Answered"])[Number(yes)],
    ...(shown.sensitive ? { heldBy: WINDOW } : { answer: wordsOf(shown, answer) }),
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
  const entry = { request, ref, yes: false, dismissed: "", source, verdict: "Rejected" };
  return { kind: "inbox_answer", body: { request_id: request, hash, yes: false, id: ref }, shown: text, entry };
}
