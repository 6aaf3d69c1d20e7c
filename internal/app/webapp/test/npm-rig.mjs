// Installs the npm package into a copy of examples/own-app outside the checkout, which becomes the working directory.

import { execFileSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { tls, work } from "./app-rig.mjs";
import { require, root, startProgram } from "./rig.mjs";

export const web = `${work}/examples/own-app/web`;
export const run = (program, ...args) => execFileSync(program, args, { encoding: "utf8" });

process.chdir(work);
cpSync(`${root}examples/own-app`, `${work}/examples/own-app`, { recursive: true, filter: (path) => !path.endsWith("node_modules") });
export const tarball = run(`${root}packaging/npm/pack`, "dist").trim();
const [install] = run(`${root}.ci/block`, `${root}docs/relay/clients.md`, "Install the two ends").match(/^npm install .*/m);
run("sh", "-c", `${install} --offline --no-audit --cache npm-cache`);
writeFileSync(`${web}/import.mjs`, "export default (name) => import(name);");
export const { default: importInstalled } = await import(`${web}/import.mjs`);
export const api = await importInstalled("blindpost-client");

export class TrustingSocket extends require("ws") {
  constructor(url) {
    super(url, { ca: tls.cert });
  }
}

export async function startLocalStack(t, pushHost, ...variables) {
  const stack = startProgram("env", t, `TMPDIR=${work}`, "BLINDPOST_TRY_LISTEN=127.0.0.1:0", `BLINDPOST_WEB_PUSH_HOSTS=${pushHost}`,
    ...variables, `${root}bin/local-lambda`, "-control");
  return { ...stack, url: await stack.says(/^Relay: +(\S+)\n/m) };
}
