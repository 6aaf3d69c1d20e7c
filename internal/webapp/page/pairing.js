// Presents a pairing token over a network that may lose the Auth or its answer.

import { connect } from "./link.js";
import { connectionError } from "./transport.js";

const PAUSES = [250, 1000, 2000]; // milliseconds between attempts

/** @type {Record<string, string>} */
const REFUSALS = {
  pairing_closed: "This pairing code is used up or has expired. Ask the agent for a new one.",
  not_found: "This relay does not know the agent. Open this page on the relay that the agent uses.",
};

/**
 * An Auth without an answer may or may not have spent the token. The role client cannot tell which,
 * because a relay refuses a pending key like an unknown one. So the token is presented again first.
 * @param {object} session From seal.js. Every attempt has the same key.
 * @param {Uint8Array} token
 * @param {{url: string}} [relay] For connect.
 * @returns {Promise<boolean>} True if the relay has confirmed the pairing, false if its
 *   confirmation may have been lost. The caller goes on in the role client either way.
 * @throws {Error} If the phone is certainly not paired.
 */
export async function present(session, token, relay) {
  let maybeSpent = false;
  for (let attempt = 0; ; attempt++) {
    const { admitted, refusal, authSent, cause } = await presentOnce(session, token, relay);
    if (admitted) return true;
    maybeSpent ||= authSent && !refusal;
    if (refusal || attempt === PAUSES.length) {
      if (maybeSpent && refusal !== "not_found") return false;
      const words = REFUSALS[refusal ?? ""];
      throw words ? new Error(words) : connectionError("The pairing", refusal, cause);
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSES[attempt]));
  }
}

/**
 * @param {object} session
 * @param {Uint8Array} token
 * @param {{url: string}} [relay]
 * @returns {Promise<{admitted: boolean, refusal?: string, authSent: boolean, cause?: Error}>}
 */
function presentOnce(session, token, relay) {
  return new Promise((resolve) => {
    let admitted = false;
    const link = connect(session, {
      admitted() {
        admitted = true;
        link.close(1000);
      },
      /** @type {(refusal: string | undefined, authSent: boolean, cause?: Error) => void} */
      closed: (refusal, authSent, cause) => resolve({ admitted, refusal, authSent, cause }),
    }, token, relay);
  });
}
