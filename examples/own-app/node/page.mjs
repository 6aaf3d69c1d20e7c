// Serves the phone's web page. An app of your own has a web server or a static host for that.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";

const WEB = fileURLToPath(new URL("../web", import.meta.url));

/**
 * Returns the page's address. The variable PORT chooses another port than 8080.
 * @returns {Promise<string>}
 */
export async function servePage() {
  const server = createServer(async (request, response) => {
    try {
      const { pathname } = new URL(request.url ?? "/", "http://localhost"); // this also resolves ".."
      const file = pathname === "/" ? "/index.html" : pathname;
      const content = await readFile(WEB + file);
      response.writeHead(200, { "content-type": file.endsWith(".js") ? "text/javascript" : "text/html" }).end(content);
    } catch {
      response.writeHead(404).end();
    }
  });
  await once(server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  return `http://localhost:${port}/`;
}
