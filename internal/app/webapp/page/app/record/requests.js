// Reads the three lists of an inbox_update into one form, and builds the responses.

/**
 * @typedef {object} Field A part of a request below its title.
 * @property {string} label
 * @property {string} text
 * @property {boolean} code
 *
 * @typedef {object} Request
 * @property {"approval" | "question" | "confirmation" | "input" | "form"} type
 * @property {string} id
 * @property {string} key Tells requests of one computer apart. The published agent uses an id in
 *   several lists, and again after a restart.
 * @property {number} created In Unix milliseconds.
 * @property {number} expires 0 is never.
 * @property {string} source What the computer calls the asker.
 * @property {string} title
 * @property {Field[]} fields
 * @property {boolean} cut The computer has left something out.
 * @property {boolean} [rounded] A number in the arguments is beyond what JavaScript holds exactly.
 * @property {string[]} [choices]
 * @property {boolean} [choicesOnly]
 * @property {string} [fieldName]
 * @property {boolean} [sensitive]
 * @property {import("../cards/index.js").Body} [card] The body of an announced request.
 * @property {string} [hash] Of that body.
 *
 * @typedef {object} Answer
 * @property {boolean} yes False rejects or declines.
 * @property {string} [text] The answer, the value, or the reason for a rejection.
 * @property {string} [option]
 * @property {string[][]} [answers]
 * @property {{assertion?: object, credential?: object, answers?: string[][]}} [proof] What a passkey or an introduction adds to an inbox_answer.
 * @property {string} [digits] Of a new passkey.
 */

/**
 * A value of an unexpected type is shown too, and never as "[object Object]".
 * @param {unknown} value
 * @returns {string}
 */
export const asText = (value) => (typeof value === "string" ? value : value === undefined || value === null ? "" : JSON.stringify(value, null, 2));

/** @type {(value: unknown) => number} */
const asTime = (value) => (Number.isSafeInteger(value) ? Number(value) : 0);

/** @type {(label: string, value: unknown, code: boolean) => Field[]} */
const optional = (label, value, code) => (asText(value) ? [{ label, text: asText(value), code }] : []);

/** @type {(value: unknown) => boolean} */
const hasRounded = (value) => (typeof value === "number" ? Math.abs(value) > Number.MAX_SAFE_INTEGER : typeof value === "object" && Object.values(value ?? {}).some(hasRounded));

/**
 * @param {unknown} args
 * @returns {Field[]} Every argument, the command first.
 */
function argumentFields(args) {
  if (typeof args !== "object" || args === null || Array.isArray(args)) return optional("arguments", args, true);
  return Object.entries(args)
    .sort(([a], [b]) => Number(b === "command") - Number(a === "command"))
    .map(([label, value]) => ({ label, text: typeof value === "string" ? value : JSON.stringify(value, null, 2), code: true }));
}

/** @type {Record<string, (item: any) => Omit<Request, "id" | "key" | "created" | "expires" | "cut">>} */
const READERS = {
  approvals: (item) => ({
    type: "approval",
    source: item.tool_name === "ask" ? "" : asText(item.tool_name),
    title: asText(item.summary),
    fields: [...argumentFields(item.arguments), ...optional("detail", item.detail, true), ...optional("blocks", item.blocks, true)],
    rounded: hasRounded([item.arguments, item.blocks]),
  }),
  clarifications: (item) => ({
    type: "question",
    source: "",
    title: asText(item.question),
    fields: optional("context", item.context, false),
    choices: Array.isArray(item.suggested_answers) ? item.suggested_answers.map(asText) : [],
    choicesOnly: item.choices_only === true,
  }),
  elicitations: (item) => ({
    type: item.is_confirmation === true || typeof item.field_name !== "string" ? "confirmation" : "input",
    source: asText(item.server_name),
    title: asText(item.message),
    fields: [],
    fieldName: asText(item.field_name),
    sensitive: item.sensitive === true,
  }),
};

/**
 * @param {Record<string, any>} update An inbox_update.
 * @param {string} computer The computer's name here. A label that only repeats it is left out.
 * @returns {Request[]} The newest first.
 */
export function readRequests(update, computer) {
  return Object.entries(READERS).flatMap(([list, read]) => {
    /** @type {any[]} */
    const items = Array.isArray(update[list]) ? update[list] : [];
    return items.filter((item) => typeof item?.request_id === "string").map((item) => {
      const own = read(item), created = asTime(item.created_at), label = asText(item.agent_label);
      return {
        ...own,
        id: item.request_id,
        key: `${list}:${created}:${item.request_id}`,
        source: [label !== computer && label, own.source].filter(Boolean).join(" · "),
        created,
        expires: asTime(item.expires_at),
        cut: item.cut === true,
      };
    });
  }).sort((a, b) => b.created - a.created);
}

/**
 * A computer sends Skald's list until the app has named the feature "cards", as after an upgrade of the app. It then
 * announces the same requests, whose key is their id.
 * @param {string} key Of an item of Skald's list, or of an announced request.
 * @returns {string} The key that the request has once it is announced.
 */
export const announcedKey = (key) => key.replace(/^\w+:-?\d+:/, "");

/** @type {(request: {expires: number}, now: number) => boolean} */
export const isExpired = ({ expires }, now) => expires !== 0 && expires <= now;

/**
 * @param {Request} request
 * @param {Answer} answer
 * @returns {{kind: string, body: object}}
 */
export function response({ type, id, fieldName = "" }, { yes, text = "" }) {
  if (type === "approval") {
    return { kind: "approval_response", body: { request_id: id, decision: yes ? "approved" : "rejected", ...(text && { reason: text }) } };
  }
  if (type === "question") return { kind: "clarification_response", body: { request_id: id, answer: text } };
  const content = yes && type === "input" && { content: { [fieldName]: text } };
  return { kind: "elicitation_response", body: { request_id: id, action: yes ? "accept" : "decline", ...content } };
}
