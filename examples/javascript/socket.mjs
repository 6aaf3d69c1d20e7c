// A WebSocket that prints each frame: objects travel as JSON, buffers as they are, or as base64 text if the
// relay sends that, as it does through API Gateway.
import { on, once } from "node:events";
import { basename } from "node:path";
import WebSocket from "ws";

/**
 * Returns the command line's arguments, or prints the usage and exits if their number is wrong.
 * @param {...string} names What each argument is.
 * @returns {string[]}
 */
export function args(...names) {
  const given = process.argv.slice(2);
  if (given.length !== names.length) {
    console.error("Usage: node", basename(process.argv[1]), ...names);
    process.exit(2);
  }
  return given;
}

export async function dial(name, url, headers) {
  const ws = new WebSocket(url, { headers });
  const frames = on(ws, "message", { close: ["close"] });
  const shown = (arrow, data) => (console.log(name.padEnd(6), arrow, data.toString("hex")), data);
  let isBase64 = false;
  await once(ws, "open");
  return {
    send(frame) {
      const data = shown("->", Buffer.isBuffer(frame) ? frame : JSON.stringify(frame));
      ws.send(isBase64 && Buffer.isBuffer(data) ? data.toString("base64") : data);
    },
    close: () => ws.close(1000),
    // next returns the next frame that fits, and passes over others.
    async next(fits = () => true) {
      for (;;) {
        const { done, value: [data, binary] = [] } = await frames.next();
        if (done) throw new Error(`the relay has closed the connection of the ${name}`);
        const isJSON = !binary && String(data).startsWith("{");
        isBase64 ||= !binary && !isJSON;
        const frame = isJSON ? JSON.parse(shown("<-", String(data))) : shown("<-", binary ? data : Buffer.from(String(data), "base64"));
        if (isJSON && frame.connectionId) throw new Error(`API Gateway has refused a frame of the ${name}: ${frame.message}`);
        if (fits(frame)) return frame;
      }
    },
  };
}
