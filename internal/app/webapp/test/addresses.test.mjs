// Which addresses in plain text and in Markdown become links, and where they end.

import assert from "node:assert/strict";
import { test } from "node:test";
import { splitAtLinks } from "../page/app/text/addresses.js";
import { parse } from "../page/app/text/markdown-parser.js";
import { seeded } from "./seeded.mjs";

const SITE = "https://a.example";

const linksOf = (node) => (typeof node === "object" ? node.address ?? Object.values(node).flatMap(linksOf) : []);
const markdownLinks = (text) => linksOf(parse(text));
const plainLinks = (text) => splitAtLinks(text).filter(({ isLink }) => isLink).map((piece) => piece.text);

function assertLinks(text, plain, markdown = plain) {
  assert.deepEqual({ text, plain: plainLinks(text), markdown: markdownLinks(text) }, { text, plain, markdown });
}

/** Puts each address in the place of the @ of each sentence. */
function assertWhole(paths, sentences) {
  for (const address of paths.map((path) => SITE + path)) {
    for (const sentence of sentences) assertLinks(sentence.replace("@", address), [address]);
  }
}

test("an address stays whole, without the sentence's punctuation", () => {
  assertWhole([
    "", "/", ":8443/runs/812", "/a?x[]=1&t=YQ==", "/compare/v1...v2", "/web/2020/https://b.example/", "/r?x=(1,5]&y=2", "/a)/b",
    "/wiki/Go_(game)", "/wiki/Го_(игра)", "/wiki/Москва", "/wiki/東京", "/wiki/서울", "/wiki/हिन्दी", "/wiki/Café", "/wiki/C++",
    "/wiki/Moore's_law", "/wiki/Bose–Einstein", "/wiki/Category:日本", "/wiki/となりのトトロ", "/wiki/ダ・ヴィンチ", "/item/北京", "/s?q=東京",
    "/2024年報告.pdf", "/資料（1）.pdf", "/s?q=iPhone手机&page=2", "/posts/使用Go实现RPC/", "/API设计Guide.md", "/wiki/第1回NHK", "/wiki/Ottawa—Vanier",
  ], [
    "@", "See @.", "@, and", "@: 404", "@?!", "@...", "(see @).", "[@]", "<@>", '"@"', "['@','b']", "**@**", "«@»", "@—it failed", "@⚠️",
    "请看@。CI失败", "@，然后", "（@）", "「@」を", "@（3/5）", "@……",
  ]);
});

test("words may follow an address without a space", () => {
  assertWhole(["", "/", "/runs/812", "/docs/", "/a?t=YQ==", "/Go_(game)", "/Go语言入门/"], ["詳細は@を見てCIを再実行", "请访问@查看详情", "@에서 확인"]);
  assertWhole(["/runs/812"], ["@耗时3.5秒", "@于2027-01-02失败", "@のmain.goを確認", "@,请查看", "@(失败)", "@✅完成", "@,затем", "ดู@ครับ"]);
  assertWhole(["/a?t=YQ=="], ["@(失败)", "@ครับ", "@页面", "@(см. выше)"]);
  assertWhole(["/"], ["打开@登录"]);
  assertWhole(["/", "/runs/812"], ["@ℹ️", "@\u3164"]);
  assertLinks(`${SITE}/1或${SITE}/2`, [`${SITE}/1`, `${SITE}/2`]);
});

test("an asterisk ends an address only in Markdown", () => {
  assertLinks(`${SITE}/?q=a*b*`, [`${SITE}/?q=a*b*`], [`${SITE}/?q=a`]);
});

test("asterisks that close an emphasis are no part of an address", () => {
  assertWhole(["", "/item/7", "/s?q=a", "/wiki/Go_(game)"], [
    "**The price has changed at @**", "***See @***", "**See @.**", "**See @**: now", "(**see @**)", "*See @*", "*See @*.", "*See @.*",
    "* *See @*", "*Note:* a *new price at @*", "*A **new** price at @*", "a\n*See @*\nb", "**价格 @**已变",
  ]);
  assert.deepEqual(plainLinks(`**See\n${SITE}/7**`), [`${SITE}/7`]);
  assert.deepEqual(plainLinks(`*See ${SITE}/docs/*`), [`${SITE}/docs/`]);
  assert.deepEqual(plainLinks(`*See ${SITE}/7* and ${SITE}/?q=a*`), [`${SITE}/7`, `${SITE}/?q=a*`]);
});

test("in plain text, an address keeps an asterisk that closes no emphasis, and a bar", () => {
  const sentences = [
    "@", "See @.", "* See @", "*Note:* see @", "**Note** @", "**See @ now**", "*See\n@", "2 * 3 or 2*3 at @", "*.log and src/*a at @",
    "*/5 * * * * @", "count(*) at @", 'allow "*" at @',
  ];
  for (const address of ["/?q=error*", "/web/*/example.com/*", "/?q=a**b", "/?q=a|b"].map((path) => SITE + path)) {
    for (const sentence of sentences) assert.deepEqual(plainLinks(sentence.replace("@", address)), [address], sentence);
  }
});

test("an address that was cut stays text", () => {
  for (const end of ["/ru…", "/a.…", "/…/812", "/ru… [cut: 6 more characters]"]) assertLinks(SITE + end, []);
  for (const end of ["/ru … 12", "/ru\n[… the middle is left out …]\n12"]) assert.deepEqual(plainLinks(SITE + end), [], end);
});

test("in Markdown, an ellipsis before the text's end is punctuation", () => {
  for (const sentence of ["Opening @… done", "- Opening @…\n- Done", "**@…**", "@ … done", "@ and so on…", "@。然后…"]) {
    assert.deepEqual(markdownLinks(sentence.replace("@", SITE)), [SITE], sentence);
  }
});

test("an address that was cut stays text in each part of Markdown, and one in a whole line stays a link", () => {
  const omission = "\n[… the middle is left out …]\n12";
  for (const start of ["", "# ", "- a\n- ", "> - ", "a|b\n-|-\nc|", "**", "[run]("]) {
    assert.deepEqual(markdownLinks(`${start}${SITE}/ru…`), [], start);
    assert.deepEqual(markdownLinks(`${start}${"語 ".repeat(50)}${SITE}/ru${omission}`), [], start);
    assert.deepEqual(markdownLinks(start + SITE + omission), [SITE], start);
  }
});

test("an address that would lead elsewhere than it says stays text", () => {
  for (const text of [`${SITE}@b.example/`, "https://b\u0430nk.example/", "https://www.пример.рф", `${SITE}\u200b.org`, "http://0x7f.1/", "https://", "ftp://a.example"]) {
    assertLinks(text, []);
  }
  for (const end of ["/a\u200bb", "\\@b.example"]) assert.deepEqual(plainLinks(SITE + end), [], end);
});

test("plain text keeps every character", () => {
  const pieces = [SITE, "http://", ..."/ \n()[]'*.,…。（東をa7😀\u0301\u200b\\", "\ud83d"];
  for (let seed = 1; seed <= 1000; seed++) {
    const random = seeded(seed);
    const text = SITE + Array.from({ length: random.below(30) }, () => random.pick(pieces)).join("");
    assert.equal(splitAtLinks(text).map((piece) => piece.text).join(""), text, `seed ${seed}`);
  }
});

test("a long address is not shortened", () => {
  assertWhole([`/?signature=${"a(b)".repeat(5000)}`], [`@${".".repeat(20000)}`]);
});
