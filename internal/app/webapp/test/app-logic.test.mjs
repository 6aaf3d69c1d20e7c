// The parts of the web app that need no browser.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { changeFor, fateOf } from "../page/app/record/record.js";
import { homeRelay, readInvitation, uniqueName } from "../page/app/computer/pairing-link.js";
import { readRequests } from "../page/app/record/requests.js";
import { cut, runs, visible } from "../page/app/text/characters.js";

test("in code, only printable ASCII and the line break go unmarked", () => {
  const unmarked = [];
  for (let point = 0; point <= 0x10ffff; point += point < 0x10000 ? 1 : 97) {
    if (runs(String.fromCodePoint(point), "code")[0].kind === "plain") unmarked.push(point);
  }
  assert.deepEqual(unmarked, [10, ...Array.from({ length: 95 }, (_, i) => 32 + i)]);
});

test("prose names what is invisible, and leaves scripts and emoji alone", () => {
  for (const hidden of "\x00\x1b\x85\xad\u061c\u115f\u200b\u200d\u2028\u202e\u2066\u2800\u3164\ufe0f\ufeff\ud800\u{e0041}") {
    assert.match(visible(`a${hidden}b`), /^a⟨[A-Z+\d]+⟩b$/);
  }
  for (const plain of ["Grüße\nשלום 你好 Việt", "⚠\ufe0f 👩🏽\u200d💻"]) assert.equal(visible(plain), plain);
  assert.equal(visible("⚠\ufe0f\ufe0f"), "⚠\ufe0f⟨U+FE0F⟩");
  assert.equal(visible(`a${"\u0301".repeat(4)}`), `a${"\u0301".repeat(3)}⟨U+0301⟩`);
});

test("a cut is marked, and splits no character", () => {
  assert.deepEqual([cut("😀😀", 2), cut("😀😀😀", 1)], ["😀😀", "😀… [cut: 2 more characters]"]);
});

test("a request shows every argument, whatever its type", () => {
  const read = (item) => readRequests({ approvals: [null, { request_id: 1 }, { request_id: "1", ...item }], elicitations: "none" }, "laptop");
  const [request, ...others] = read({ summary: { a: 1 }, agent_label: "laptop", tool_name: "ask", arguments: { n: null, empty: "", command: ["rm", "x"] } });
  assert.deepEqual([others, request.source, request.rounded, JSON.parse(request.title)], [[], "", false, { a: 1 }]);
  assert.deepEqual(request.fields.map(({ label, text }) => [label, text.replace(/\s/g, "")]), [["command", '["rm","x"]'], ["n", "null"], ["empty", ""]]);
  assert.equal(read({ arguments: "rm x" })[0].fields[0].text, "rm x");
  assert.equal(read({ arguments: JSON.parse('{"ids":[9007199254740993]}') })[0].rounded, true);
});

test("only the computer's first ack of that very response settles it", () => {
  const after = (...acks) => fateOf(acks.reduce(
    (state, ack) => ({ ...state, ...changeFor({ kind: "ack", ...ack }, state) }),
    { log: [{ ref: "r", status: "accepted" }] },
  ).log[0]);
  assert.equal(after({ ref_id: "r" }, { ref_id: "r", accepted: "true" }, { ref_id: "s", accepted: true }, { accepted: true }), "sent");
  assert.equal(after({ ref_id: "r", accepted: true }, { ref_id: "r", accepted: false }), "settled");
  assert.equal(after({ ref_id: "r", accepted: false }), "late");
  assert.deepEqual([{ status: "sending" }, { status: "sending", heldBy: "a closed window" }, { status: "refused" }].map(fateOf), ["sending", "failed", "failed"]);
});

test("a code is used only for the app's own relay", async () => {
  const agent = "11".repeat(32), home = homeRelay("", "https://relay.example/x/app/#pair=1");
  const namespace = createHash("sha256").update("skald-namespace-v1\0").update(agent, "hex").digest("hex");
  const code = (url) => JSON.stringify({ v: 1, relay_url: url, namespace_id: namespace, agent_ed25519_pub: agent, agent_x25519_pub: agent, pairing_token: agent });
  const link = `https://relay.example/x/app/#pair=${Buffer.from(code(home)).toString("base64url")}&name=my%20laptop`;
  assert.equal(home, "wss://relay.example/x/v1/ws");
  assert.equal((await readInvitation(` ${link.slice(0, 80)}\n${link.slice(80)}\n`, home, [])).name, "my laptop");
  for (const [bare, name] of [[link, "my laptop"], [code(home), ""]]) {
    for (const pasted of [`"${bare}"`, `${bare}.`, `Code: <${bare}>`, bare.replace(/.{50}/g, "> $&\r\n"), bare.replaceAll('"', "”")]) {
      const read = await readInvitation(pasted, home, []);
      assert.deepEqual([read.code, read.name], [code(home), name]);
    }
  }
  assert.equal((await readInvitation(code("wss://localhost:8443"), home, [])).relay, home);
  assert.equal((await readInvitation(code("wss://relay.example"), home, [])).relay, "wss://relay.example/v1/ws");
  assert.equal((await readInvitation(code(`${home}?p=/v1/ws`), home, [{ agent: "another", relay: home }])).relay, `${home}?p=/v1/ws`);
  for (const [input, paired, words] of [
    [code("wss://other.example/x/v1/ws"), [], /serves only/],
    [code("wss://relay.example/y/v1/ws"), [{ agent: "another", relay: home }], /serves only/],
    [code("javascript:1"), [], /names no relay/],
    [link.slice(0, 120), [], /cut or damaged/],
    ["https://relay.example/", [], /not a pairing link/],
  ]) await assert.rejects(readInvitation(input, home, paired), words);
  await assert.rejects(readInvitation(code("ws://localhost:21843"), "ws://localhost:9000/v1/ws", []), /--public-url ws:\/\/localhost:9000\/v1\/ws$/);
});

test("no two computers have one name", () => {
  assert.deepEqual([uniqueName(" desk\n", ["desk", "desk (2)"]), uniqueName("", [])], ["desk (3)", "Computer"]);
});

test("the longest name that a computer can have is proposed whole", () => {
  for (const name of ["n".repeat(48), "😀".repeat(64)]) assert.equal(uniqueName(name, []), name);
  assert.equal(uniqueName("n".repeat(65), []), "n".repeat(64));
});
