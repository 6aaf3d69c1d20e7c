// Checks examples/aelos against Signal K's own packages. Their parser turns NMEA sentences into the boat's input, and their
// schema validates what the viewer gets. `make test-examples` installs them, and runs this against both relays.
//
//   node signalk.mjs AELOS-PROGRAM SECRET-FILE CA-FILE RELAY-URL

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const require = createRequire(new URL("../../../.tools/signalk/", import.meta.url));
const Parser = require("@signalk/nmea0183-signalk");
const { validateDelta } = require("@signalk/signalk-schema");

const HELLO = { name: "test", version: "2.0.0", self: "vessels.urn:mrn:imo:mmsi:211234560", roles: ["master"] };
const SENTENCES = [
  "!AIVDO,1,1,,A,139Lg00P1T0fvS0O;qH3Q2n00000,0", // this boat's own AIS report
  "$SDDBT,13.5,f,4.1,M,2.2,F",
  "$GPRMC,101500,A,5430.000,N,01015.000,E,5.2,84.0,120826,,,A",
  "$IIDBT,13.8,f,4.2,M,2.3,F",
  "$WIMWV,45.0,R,12.0,N,A",
  "$GPGSV,1,1,01,07,40,083,46",
  "!AIVDM,1,1,,A,139Lg0@P1T0gvS0O;qH3Q2n00000,0", // another vessel's, with another position
];
const RMC_TIME = "2026-08-12T10:15:00.000Z";
const SOME_READINGS = {
  "": { value: { mmsi: "211234560" }, $source: "NMEA0183.AI", timestamp: undefined },
  "environment.depth.belowTransducer": { value: 4.2, $source: "NMEA0183.II", timestamp: undefined },
  "navigation.position": { value: { latitude: 54.5, longitude: 10.25 }, $source: "NMEA0183.GP", timestamp: RMC_TIME },
  "navigation.magneticVariation": { value: null, $source: "NMEA0183.GP", timestamp: RMC_TIME },
};

const [program, secretFile, caFile, relay] = process.argv.slice(2);
const isGateway = new URL(relay).pathname === "/prod";
const dial = isGateway ? ["-base64", `${relay}?p=/v1/aelos`] : ["-ca", caFile, new URL("/v1/aelos", relay).href];
const cwd = mkdtempSync(join(tmpdir(), "signalk-"));
process.on("exit", () => rmSync(cwd, { recursive: true }));

/** @param {string} sentence */
function withChecksum(sentence) {
  const sum = Buffer.from(sentence.slice(1)).reduce((a, b) => a ^ b);
  return `${sentence}*${sum.toString(16).toUpperCase().padStart(2, "0")}`;
}

/** @param {string[]} args */
function run(...args) {
  return execFileSync(program, args, { cwd, encoding: "utf8" }).trim();
}

/** @param {string[]} args */
function start(...args) {
  const child = spawn(program, args, { cwd, stdio: ["pipe", "pipe", "inherit"], timeout: 60_000 });
  process.on("exit", () => child.kill());
  return child;
}

/**
 * Returns the last value of each path, with its source and timestamp.
 * @param {{updates: {$source?: string, timestamp?: string, values: {path: string, value: unknown}[]}[]}[]} deltas
 */
function latest(deltas) {
  const updates = deltas.flatMap((delta) => delta.updates);
  return new Map(updates.flatMap(({ $source, timestamp, values }) => values.map(({ path, value }) => [path, { value, $source, timestamp }])));
}

const parser = new Parser();
const deltas = SENTENCES.map((sentence) => parser.parse(withChecksum(sentence)));
assert.equal(deltas[0].context, HELLO.self);
assert.equal(deltas.at(-1).context, "vessels.urn:mrn:imo:mmsi:211234561");

const boatKey = run("key", "boat.key");
const viewerKey = run("key", "viewer.key");
writeFileSync(join(cwd, "boat.token"), run("token", secretFile, "marina", "tern"));
writeFileSync(join(cwd, "viewer.token"), run("token", secretFile, "marina", "tern", "ana"));
const boat = start("boat", ...dial, "boat.token", "boat.key", viewerKey);
const viewer = start("view", "-json", ...dial, "viewer.token", "viewer.key", boatKey);
const boatExit = once(boat, "exit");

// A snapshot shows that the boat samples. The input is repeated until one snapshot has all of it, because one can be lost:
// on a slow machine the viewer repeats its handshake, and on API Gateway the answer can overtake a snapshot of the old session.
const input = [HELLO, ...deltas].map((message) => `${JSON.stringify(message)}\n`).join("");
const expected = latest(deltas.slice(0, -1));
const snapshots = [];
for await (const line of createInterface({ input: viewer.stdout })) {
  snapshots.push(JSON.parse(line));
  if (latest(snapshots.slice(-1)).size >= expected.size) break;
  boat.stdin.write(input);
}
boat.stdin.end();
assert.deepEqual(await boatExit, [0, null], "the boat's exit status and signal");
viewer.kill();

assert.deepEqual(snapshots[0].updates, []);
for (const snapshot of snapshots) {
  const { ts, ...delta } = snapshot;
  assert.ok(Number.isInteger(ts), "ts is an integer");
  assert.deepEqual(validateDelta(delta).errors, []);
}
assert.equal(validateDelta({ updates: [{ $source: "a b", values: [] }] }).valid, false, "the schema refuses a wrong delta");

const got = latest(snapshots);
assert.equal(got.size, expected.size);
for (const [path, { value }] of expected) assert.deepEqual(got.get(path)?.value, value, path);
for (const [path, reading] of Object.entries(SOME_READINGS)) assert.deepEqual(got.get(path), reading, path);
console.log(`Signal K: ${got.size} readings in ${snapshots.length} valid snapshots through ${relay}`);
