// HTTPS servers between the phone and the relay, for the tests of the web app.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, request } from "node:https";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { tls } from "./app-rig.mjs";
import { root } from "./rig.mjs";

/** @import { RequestListener } from "node:http" */
/** @import { TestContext } from "node:test" */

/**
 * @param {TestContext} t
 * @param {RequestListener} handler
 */
export async function listen(t, handler) {
  const server = createServer(tls, handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return { server, host: `127.0.0.1:${server.address().port}` };
}

/**
 * Serves the relay below /relay/, and records the paths that browsers ask for.
 * @param {TestContext} t
 * @param {{host: string}} relay Its host may change.
 * @param {(path: string, body: string) => string} [edit] Changes the body of a response.
 * @param {(path: string) => Promise<boolean>} [admit] A request that it refuses gets the status 503.
 * @param {(path: string) => Promise<string | undefined>} [missing] Supplies a script or style sheet that the relay lacks.
 */
export async function proxy(t, relay, edit = (_, body) => body, admit = async () => true, missing = async () => undefined) {
  const target = () => ({ host: "127.0.0.1", port: relay.host.split(":")[1], ca: tls.cert }), requested = [];
  const strip = (url) => (url.startsWith("/relay/") ? url.slice("/relay".length) : "/outside");
  const { server, host } = await listen(t, async ({ url, method }, response) => {
    const path = strip(url);
    requested.push(path);
    if (!await admit(path)) return response.writeHead(503).end();
    try {
      const [answer] = await once(request({ ...target(), method, path }).end(), "response"), original = await text(answer);
      const supplied = answer.statusCode === 404 && await missing(path);
      if (supplied) return response.writeHead(200, { "Content-Type": path.endsWith(".css") ? "text/css" : "text/javascript", "Cache-Control": "no-cache" }).end(edit(path, supplied));
      delete answer.headers["content-length"];
      response.writeHead(answer.statusCode, answer.headers).end(edit(path, original));
    } catch {
      response.destroy();
    }
  });
  server.on("upgrade", ({ url, headers }, client) => {
    const upstream = connect(target()), end = () => [client, upstream].forEach((socket) => socket.destroy());
    upstream.write(`GET ${strip(url)} HTTP/1.1\r\n${Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`);
    client.on("error", end).pipe(upstream).on("error", end).pipe(client);
    t.after(end);
  });
  return { host, requested };
}

/** Is like {@link proxy}, and also serves the app's single modules and styles, which a relay has only in their linked form. */
export function proxyWithSources(t, relay, edit) {
  const source = (path) => readFile(path.replace("/app/", `${root}internal/app/webapp/page/`), "utf8").catch(() => undefined);
  return proxy(t, relay, edit, undefined, async (path) => (path.startsWith("/app/") ? source(path) : undefined));
}
