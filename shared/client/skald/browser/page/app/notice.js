// Turns a push into the text of a notification. It moves no counter and stores nothing: the mailbox
// delivers the same message when the app opens.

import { unhex } from "../bytes.js";
import { readPayload, session } from "../seal.js";
import { asText, isExpired, readRequests } from "./requests.js";
import { cut, visible } from "./text.js";

/** @import { State } from "./computer.js" */

/** @typedef {{title: string, body: string, tag: string}} Notice */

const MAX_BODY = 500; // code points

/**
 * The push has the relay's own title and body too. They are not shown, because a relay could then
 * write what looks like a computer's notification.
 * @type {Notice}
 */
export const GENERIC = { title: "Blindpost", body: "Something is waiting for you. Open the app to see it.", tag: "waiting" };

/**
 * @param {any} push The JSON of a push; docs/protocols.md specifies it.
 * @param {State[]} pairings
 * @param {number} now
 * @returns {Promise<Notice>}
 * @throws {Error} If the message is not one that the computer has encrypted.
 */
export async function noticeFor(push, pairings, now) {
  if (push.test) return { title: "Blindpost", body: "The test notification has arrived.", tag: "test" };
  const state = pairings.find(({ namespace }) => namespace === push.ns);
  if (!state) return GENERIC;
  const name = visible(state.name), generic = { ...GENERIC, title: name };
  if (!push.c) return generic;

  const keys = await session(unhex(state.seed), unhex(state.agent), unhex(state.exchange));
  const { counter, framed } = await keys.open(unhex(push.n), Uint8Array.from(atob(push.c), (c) => c.charCodeAt(0)));
  if (counter <= BigInt(state.seen)) return { ...generic, body: "A message that the app has already received." };
  const payload = await readPayload(framed, now);
  /** @type {(lines: string[]) => string} */
  const body = (lines) => visible(cut(lines.filter(Boolean).join("\n"), MAX_BODY));

  if (payload.kind === "notification") {
    const title = asText(payload.title);
    return { title: name, body: body([title === state.name ? "" : title, asText(payload.body)]), tag: `${push.ns}:${counter}` };
  }
  if (payload.kind !== "inbox_update") return generic;
  const all = readRequests(payload, state.name), open = all.filter((request) => !isExpired(request, now));
  if (open.length === 0) return { ...generic, body: all.length > 0 ? "A request has expired." : "No request is open any more." };
  const more = open.length > 1 ? ` (+${open.length - 1} more)` : "";
  return { title: `${name} asks${more}`, body: body([open[0].title]), tag: `${push.ns}:${open[0].key}` };
}
