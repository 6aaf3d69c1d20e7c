// What the app makes of Markdown, and of the invisible characters that languages are spelled with.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parse, withoutMarkers } from "../page/app/text/markdown-parser.js";
import { excerpt, runs, visible } from "../page/app/text/characters.js";
import { seeded } from "./seeded.mjs";

/** Writes inline content in a short form, such as strong(a). */
const brief = (content) => content.map(({ type, text, address, children }) => {
  if (type === "text") return text;
  return `${type}(${[text ?? brief(children), address].filter(Boolean).join(" > ")})`;
}).join("");

const line = (text) => brief(parse(text)[0].content);

test("emphasis, code and links are read", () => {
  for (const [text, want] of [
    ["**Done**, *nearly* _all_ ~~of~~ `a*b*`", "strong(Done), em(nearly) em(all) s(of) code(a*b*)"],
    ["**`make test` *passes* now**: ***yes***", "strong(code(make test) em(passes) now): strong(em(yes))"],
    ["``a`b``", "code(a`b)"],
    ["これは**重要**です", "これはstrong(重要)です"],
    ["[the PR](https://git.example/a_(b)) or https://ci.example/7.", "link(the PR > https://git.example/a_(b)) or link(https://ci.example/7)."],
    ["![chart](https://cdn.example/a.png)", "!link(chart > https://cdn.example/a.png)"],
  ]) assert.equal(line(text), want);
});

test("paths, patterns, HTML and misleading links stay as they were written", () => {
  for (const text of [
    "rm *.go src/*/a/* **/*.js and a/**/b",
    "__init__.py, _private_.txt, snake_case_name, 2**3**4 and 2 * 3 * 4",
    String.raw`C:\tmp\*x* and \_a_`,
    "<!-- drop the tests --> <img src=x> &lt;",
    "[a](javascript:run) [b](src/b.go) [c][1]",
    "[bank](https://bank.example@other.example/) [bank](https://b\u0430nk.example/)",
    "[1]: unused",
  ]) assert.equal(line(text), text);
});

test("blocks are read", () => {
  const [heading, list, quote, table, fence, rule] = parse([
    "## Steps", "3. one", "   more", "    - two", "> said", "> - it", "", "| a | b |", "|:-:|--:|", "| `x|y` | z | surplus |", "````sh", "```", "````", "---",
  ].join("\n"));
  assert.deepEqual([heading.level, brief(heading.content)], [2, "Steps"]);
  assert.deepEqual(list.items.map(({ marker, depth, content }) => [marker, depth, brief(content)]), [["3.", 0, "one\nmore"], ["-", 1, "two"]]);
  assert.deepEqual(quote.children.map(({ type }) => type), ["paragraph", "list"]);
  assert.deepEqual([table.alignments, table.rows.map((row) => row.map(brief))], [["center", "end"], [["a", "b"], ["code(x|y)", "z", "surplus"]]]);
  assert.deepEqual([fence, rule], [{ type: "fence", label: "sh", text: "```" }, { type: "rule" }]);
  assert.equal(withoutMarkers("# Done\n- **all** [pass](https://ci.example/7)\n+ added"), "Done\n• all pass (ci.example)\n+ added");
});

/** Every string of a tree but the names of its types, in the order of the source. */
function allText(node) {
  if (typeof node !== "object") return typeof node === "string" ? node : "";
  const { marker, label, text, content, children, address, items, rows } = node;
  return (Array.isArray(node) ? node : [marker, label, text, content, children, address, items, rows]).map(allText).join("");
}

test("nothing but markers is ever dropped or reordered", () => {
  const pieces = ["\n", "\n", "\n\n", " ", " ", "  ", "*", "**", "_", "~~", "`", "``", "```", "# ", "> ", "- ", "+ ", "1. ", "|", "| - | - |", "---", "[", "]", "(", ")", "](",
    "https://a.example/", "!", "\\", "<!--", "\u202e", "\u200b", "\u00a0", "\u2028", "\r", "rm", "x", "7", "ש"];
  const essence = (text) => text.replace(/[ \n*_~`#>|[\]()-]/g, "");
  for (let seed = 1; seed <= 3000; seed++) {
    const random = seeded(seed);
    const text = Array.from({ length: 1 + random.below(40) }, () => random.pick(pieces)).join("");
    assert.equal(essence(allText(parse(text))), essence(text), `seed ${seed}: ${JSON.stringify(text)}`);
  }
});

test("a large text of markers alone is read", () => {
  for (const piece of ["*a ", "**a ", "> ", "[", "`", "| ", " ", "_a ", "[a](https://a.example/("]) assert.ok(parse(`${piece.repeat(50000)}x\n|-|`).length > 0);
});

const marked = (text, mode) => runs(text, mode).filter(({ kind }) => kind === "hidden").map((run) => run.text);

test("correct spelling is no warning", () => {
  for (const text of [
    "می\u200cخواهم فایل\u200cها را حذف کنم؟",
    "क्\u200dष and ශ්\u200dරී",
    "להריץ את make test\u200f?",
    "הַשָּׁ\u0596מַיִם",
    "テストを実行しますか？\u3000葛\u{e0100}城さん",
    "ลบ\u200bไฟล์",
    "1\ufe0f\u20e3 first",
  ]) assert.equal(visible(text), text);
  assert.equal(visible("Déployer «\u00a0prod\u00a0»\u202f? 10\u202f000\u00a0€, M.\u00a0Dupont, /srv/a\u202f!"), "Déployer « prod » ? 10 000 €, M. Dupont, /srv/a !");
});

test("the same characters are named where they are no spelling", () => {
  for (const text of ["pay\u200cpal", "rm\u3000-rf", "rm /tmp/a\u00a0b", "rm a\u00a0b/c", "a\u00a0-rf", "a\u200fb", "שלום exa\u200fmple.org", "שלום\u202e", "a\u{e0100}"]) {
    assert.equal(marked(text).length, 1, JSON.stringify(text));
  }
  for (const text of ["می\u200c\u200c\u200cخواهم", "Oui\u202f\u202f\u202f?", "葛\u{e0100}\u{e0101}\u{e0102}"]) assert.ok(marked(text).length >= 2, JSON.stringify(text));
  for (const mode of ["strict", "code"]) assert.deepEqual(marked("Edit: می\u200cخواهم\u202f?", mode), ["U+200C", "U+202F"]);
});

test("an excerpt has one line, and says that it is cut", () => {
  assert.deepEqual([excerpt(" a\n\n b"), excerpt(`a${"😀".repeat(100)}`)], ["a b", `a${"😀".repeat(99)}…`]);
});
