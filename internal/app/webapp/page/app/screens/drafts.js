// What has been typed or ticked on a card. It is kept in localStorage, which writes at once, so that
// it survives a page that the phone ends without notice. The draft of a sensitive request is kept only in memory.

import { STORE_NAME } from "../platform/store.js";
import { keyOf } from "../record/record.js";

/** @import { Computer } from "../computer/computer.js" */

const PREFIX = `${STORE_NAME}:draft:`;

/** @type {Map<string, unknown[]>} The drafts of this page, including those that are not stored. */
const inMemory = new Map();

/** @type {(computer: Computer, key: string) => string} */
const nameOf = ({ agent }, key) => `${PREFIX}${agent}:${key}`;

/**
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @returns {field is HTMLInputElement}
 */
const isBox = (field) => field.type === "checkbox" || field.type === "radio";

/**
 * @param {string} name
 * @returns {unknown[]}
 */
function read(name) {
  try {
    const values = JSON.parse(localStorage.getItem(name) ?? "[]");
    return Array.isArray(values) ? values : [];
  } catch {
    return [];
  }
}

/**
 * Fills the fields from the request's draft, and stores each change.
 * @param {Computer} computer
 * @param {{key: string, sensitive?: boolean}} request
 * @param {HTMLElement} controls
 */
export function keepDraft(computer, { key, sensitive }, controls) {
  const name = nameOf(computer, key);
  const fields = [...controls.querySelectorAll("input"), ...controls.querySelectorAll("textarea")];
  const values = inMemory.get(name) ?? read(name);
  fields.forEach((field, i) => {
    const value = values[i];
    if (isBox(field)) {
      field.checked = value === true;
    } else if (typeof value === "string" && value) {
      Object.assign(field, { value }).dispatchEvent(new Event("input"));
    }
  });
  controls.addEventListener("input", () => {
    const draft = fields.map((field) => (isBox(field) ? field.checked : Reflect.get(field, "value")));
    inMemory.set(name, draft);
    try {
      if (!sensitive) localStorage.setItem(name, JSON.stringify(draft));
    } catch { /* without room the draft stays only in memory */ }
  });
}

/**
 * Deletes the drafts of requests that have ended, and of computers that are no longer paired. One
 * stays while its answer is on the way, because a refused answer brings the card back.
 * @param {Computer[]} computers
 */
export function sweepDrafts(computers) {
  const listed = new Set(computers.flatMap((computer) => {
    const { requests = [], announced = [] } = computer.state;
    return [...requests, ...announced].map((request) => nameOf(computer, keyOf(request)));
  }));
  for (const name of inMemory.keys()) {
    if (!listed.has(name)) inMemory.delete(name);
  }
  for (const name of Object.keys(localStorage)) {
    if (name.startsWith(PREFIX) && !listed.has(name)) localStorage.removeItem(name);
  }
}
