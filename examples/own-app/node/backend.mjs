// The computer's end of a small app, in Node. docs/relay/clients.md says how to run it.

import { once } from "node:events";
import { createInterface } from "node:readline";
import { Blindpost, willFlags } from "./blindpost.mjs";
import { servePage } from "./page.mjs";

const WILL = willFlags({ after: 180, body: { text: "The computer is offline." } });

const relay = new Blindpost([...WILL, ...process.argv.slice(2)]);
const typed = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/**
 * @param {string} phone
 * @param {string} text
 */
async function ask(phone, text) {
  const sent = relay.call("send", { phone, kind: "question", body: { text } });
  await sent.catch((error) => console.log("Not sent:", error.message)); // such as a full mailbox
}

async function main() {
  console.log("This computer is", (await relay.call("status")).computer);
  const { code } = await relay.call("pair");
  console.log(`Open ${await servePage()}#${encodeURIComponent(code)}`);
  for (;;) {
    const event = await relay.call("next");
    if (event.type === "pairing") {
      if (!event.approved) console.log(`Does the page show ${event.digits}? (y/n)`);
      if (event.approved || (await typed.next()).value === "y") {
        await relay.call("approve", { phone: event.phone, digits: event.digits });
        await ask(event.phone, "Tea or coffee?");
      } else {
        await relay.call("revoke", { phone: event.phone });
      }
    } else if (event.type === "message") {
      if (event.kind === "answer") {
        console.log(`Answer: ${JSON.stringify(event.body.text)}`);
        await ask(event.phone, "Anything else?");
      }
      await relay.call("ack", { id: event.id }); // until now, a crash repeats the message
    } else if (event.type === "disconnected") {
      console.log(event.text);
    } else if (event.type === "warning") {
      console.log(`Warning ${event.reason}: ${event.text}`);
    }
  }
}

try {
  await Promise.race([main(), once(process, "SIGINT")]);
} catch (error) {
  console.error(String(error));
  process.exitCode = 1;
}
await relay.close();
process.exit();
