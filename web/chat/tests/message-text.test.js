// Tests of the texts of messages.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withIsolatedNumbers } from "../messages/digit-groups.js";
import { changeText } from "../messages/change-text.js";
import { preview } from "../messages/kinds/table.js";
import { atMarks, isFewEmoji, partsOf, withoutMarks } from "../messages/message-text.js";
import { paragraphsOf } from "../messages/paragraphs.js";
import { atSpans } from "../messages/spans.js";

/** @param {string} body @param {string[]} mentions */
const special = (body, ...mentions) =>
  partsOf(body, mentions)
    .filter(({ link, user }) => link || user)
    .map(({ text }) => text);

test("a link ends before the punctuation of its sentence", () => {
  assert.deepEqual(special("See https://example.org/a, or http://b.example."), [
    "https://example.org/a",
    "http://b.example",
  ]);
  assert.deepEqual(special("(https://example.org) `https://example.org`"), [
    "https://example.org",
    "https://example.org",
  ]);
});

test("a link keeps a closing bracket that it has opened", () => {
  const link = "https://en.wikipedia.org/wiki/Rook_(bird)";
  assert.deepEqual(special(`(${link})`), [link]);
});

test("a link in brackets ends with them, also if no space follows", () => {
  const [repository, branch] = ["http://git.example/ann/app", "http://git.example/ann/app/src/main"];
  assert.deepEqual(special(`[ann/app (${repository}):main (${branch})]`), [repository, branch]);
});

test("a link ends before the sentence goes on, in each script", () => {
  const link = "https://example.org/map";
  const sentences = [
    "看%，明天见。",
    "看%明天见",
    "地図%を見て",
    "「%」",
    "（%）",
    "“%”",
    "‘%’",
    "„%“",
    "«%»",
    "¿%?",
    "%…",
  ];
  for (const sentence of [
    ...sentences,
    "هنا %، شكرا",
    "%؟",
    "%\u200f",
    "%\u202egpj",
    "देखो %।",
    "%👍",
    "%(公式)",
    "_see %_.",
    "*_%_*",
  ]) {
    assert.deepEqual(special(sentence.replace("%", link)), [link], sentence);
  }
  assert.deepEqual(special(`${link}和${link}、${link}`), [link, link, link]);
  assert.deepEqual(special(`[${link}](${link})`), [link, link]);
});

test("a link keeps its own letters and signs", () => {
  const paths = [
    "lake_fan_",
    "__a/_b_/c*d*e.pdf",
    "?a=1.+b",
    "東京2020タワー",
    "Up_(映画)",
    "?q=map+東京",
    "Москва",
    "القاهرة",
    "दिल्ली",
    "L’été_1–2",
  ];
  for (const link of [...paths.map((path) => `https://example.org/${path}`), "https://例え.example"]) {
    assert.deepEqual(special(`_see_ ${link}, yes`), [link]);
  }
});

test("www, mail addresses and international phone numbers are links", () => {
  const targets = (/** @type {string} */ body) => partsOf(body, []).flatMap(({ link }) => link ?? []);
  for (const [body, target] of [
    ["见www.example.org/map。", "https://www.example.org/map"],
    ["_ann_o'b+x@mail.example.org_.", "mailto:ann_o'b+x@mail.example.org"],
    ["连络ann@example.org吧", "mailto:ann@example.org"],
    ["(+1 (202) 555-0100)", "tel:+12025550100"],
    ["+44 (0)20 7946 0000 2 times", "tel:+442079460000"],
    ["+١٢٠٢٥٥٥٠١٠٠", "tel:+12025550100"],
  ]) {
    assert.deepEqual(targets(body), [target]);
  }
  assert.deepEqual(targets("awww.so.cute www.no www... a@b 2024-01-02 +1 000 000, 1+234567890 +12345678901234567"), []);
});

test("an address without its scheme is a link, unless it reads like a file or two words", () => {
  const targets = (/** @type {string} */ body) => partsOf(body, []).flatMap(({ link }) => link ?? []);
  for (const address of [
    "youtu.be/abc",
    "example.org",
    "t.me/a?b=1",
    "shop.müller.de",
    "a.example.co.uk:8443/b",
    "docs.rs/c",
  ])
    for (const sentence of ["%", "See %.", "(%)", "看%，", "هنا %، شكرا"])
      assert.deepEqual(targets(sentence.replace("%", address)), [`https://${address}`], sentence);
  const words =
    "main.rs README.md node.js/deno notes.txt z.de Fine.It 3.de 1.2.3 a/b.com C:\\a.com e.g. example.org.txt уbank.com";
  assert.deepEqual(targets(words), []);
  for (const start of ["Look.", "1.", "foo.bar/"])
    assert.deepEqual(targets(`${start}https://a.example/b`), ["https://a.example/b"]);
  assert.deepEqual(targets("t.me/a?b=c.org"), ["https://t.me/a?b=c.org"]);
  assert.deepEqual(targets("ann.de@example.org"), ["mailto:ann.de@example.org"]);
});

test("the groups of a long number keep their order in a text from right to left", () => {
  const parts = (/** @type {string} */ text) => withIsolatedNumbers(text, (number) => `[${number}]`).join("");
  for (const number of ["050 123 4567", "050-123-4567", "(050) 123 4567", "٠٥٠ ١٢٣ ٤٥٦٧"])
    for (const words of ["اتصل % شكرا", "מספר %."])
      assert.equal(parts(words.replace("%", number)), words.replace("%", `[${number}]`));
  for (const text of ["Call 050 123 4567", "من 10-20 يوم"]) assert.equal(parts(text), text);
  const message = /** @type {any} */ ({ kind: "text", body: "رقم 050 123 4567", mentions: [] });
  assert.equal(preview(message, String, "ann"), "رقم \u2066050 123 4567\u2069");
});

test("lines with a sign become quotes and lists, and keep their numbers", () => {
  const line = (/** @type {string} */ text, /** @type {number=} */ value) => ({ text, value });
  assert.deepEqual(paragraphsOf("> What?\nBuy:\n- 2 eggs\n* tea\n3. a\n7. b"), [
    { tag: "blockquote", lines: [line("What?")] },
    "Buy:\n",
    { tag: "ul", lines: [line("2 eggs"), line("tea")] },
    { tag: "ol", lines: [line("a", 3), line("b", 7)] },
  ]);
  for (const plain of ["3. Mai", "- 5 °C", ">_<", "*a*\n*b*", "```\n- a\n- b\n> c\n```"]) {
    assert.deepEqual(paragraphsOf(plain), [plain]);
  }
});

test("other schemes and broken addresses stay text", () => {
  assert.deepEqual(special("javascript:alert(1) data:text/html,x ftp://example.org https:// http://[x"), []);
});

test("only mentioned users are marked", () => {
  assert.deepEqual(special("@ann and @bob, write to ann@ann.", "ann"), ["@ann"]);
  assert.deepEqual(special("Ask @dr.kim. Or @dr.kim.", "dr.kim"), ["@dr.kim", "@dr.kim"]);
});

test("the parts of a text are the whole text", () => {
  const body = "@ann: https://example.org/(a) is\nnew, @bob.";
  assert.equal(
    partsOf(body, ["ann", "bob"])
      .map(({ text }) => text)
      .join(""),
    body,
  );
});

test("marks need a partner at the other end of the words", () => {
  /** @type {[string, string][]} */
  const texts = [
    ["*bold* and _italic, ~all~_ of `*it*`", "bold and italic, all of *it*"],
    ["(*now*), *a*b* 2 * 3 * 4 snake_case_name ** *", "(now), a*b 2 * 3 * 4 snake_case_name ** *"],
    ["*one\ntwo* ```\n*x*\n```", "*one\ntwo* *x*\n"],
  ];
  for (const [text, plain] of texts) assert.equal(withoutMarks(text, []), plain);
  const unchanged = ["¯\\_(ツ)_/¯", "__init__", "https://example.org/_a_/b", "@_bob_"];
  for (const text of unchanged) assert.equal(withoutMarks(text, ["_bob_"]), text);
});

test("signs that mark no words stay", () => {
  const texts = [
    ...["*_*", "-_- ok -_-", "*_* wow *_*", "~_~ zzz ~_~", "_._", "*!*", "`->` or `=>`", "```\n+-+\n``` a ```"],
    ...["k7-_Xp3_-9", "int *a, *b; /* both */", "COUNT(*), MAX(*)", "rm *.tmp old*", "~/a and b~", "'*' or '*'"],
    "*️⃣a*️⃣",
  ];
  for (const text of texts) assert.equal(withoutMarks(text, []), text);
  const marked = "*👍* -*a* so—_b_ *c :(* (*d (e)*) _f -_- g_ `.env` *...h*";
  assert.equal(withoutMarks(marked, []), "👍 -a so—b c :( (d (e)) f -_- g .env ...h");
  for (const plain of ["> <", "> ", "* * *\n* * *", "- -\n- -"]) assert.deepEqual(paragraphsOf(plain), [plain]);
});

test("a block of code begins with its first line of content", () => {
  for (const [block, shown] of [
    ["\n\n  a\n b\n", "  a\n b\n"],
    ["js\nrun()\n", "run()\n"],
    ["C++ \r\n\r\nrun()", "run()"],
    ["python\n", "python\n"],
    ["\nrust\nis fine", "rust\nis fine"],
    ["milk\neggs", "milk\neggs"],
    ["go home\nnow", "go home\nnow"],
  ])
    assert.equal(withoutMarks(`\`\`\`${block}\`\`\``, []), shown);
});

test("formatting removes no character except the marks around real content", () => {
  const pieces = [..."**__~~``--  \n\n>.(/:'aZ7ü東👍", "```", "> ", "- ", "1. ", "js", "@bob", "https://a.example/_b_"];
  const hasContent = (text) => /[\p{L}\p{N}👍]/u.test(text);
  let [seed, marks] = [113, 0];
  const below = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  /** Returns the pattern of all texts that may be shown like this one. */
  const sourceOf = (body) =>
    atMarks(
      body,
      partsOf(body, ["bob"]),
      (from, to) => [{ text: body.slice(from, to), source: body.slice(from, to) }],
      (mark, inner) => {
        const [text, source] = ["text", "source"].map((name) => inner.map((part) => part[name]).join(""));
        assert.ok(hasContent(text), JSON.stringify(body));
        marks++;
        return [{ text, source: `${mark}${mark === "```" ? "\0" : ""}${source}${mark}` }];
      },
    ).map(({ source }) => source.replace(/[$()*+./?[\\\]^{|}]/g, "\\$&").replaceAll("\0", "( *js *\n)?(\\s*\n)?"));
  for (let round = 0; round < 20_000; round++) {
    const body = Array.from({ length: 1 + below(16) }, () => pieces[below(pieces.length)]).join("");
    const lines = paragraphsOf(body).flatMap((paragraph) => {
      if (typeof paragraph === "string") return paragraph;
      assert.ok(hasContent(paragraph.lines.map(({ text }) => text).join("")), JSON.stringify(body));
      return paragraph.lines.map(({ text, value }) => `${value ? `${value}.` : ">"} ${text}\n`);
    });
    const withOneSign = (text) => text.replace(/^[-*] /gm, "> ").replace(/\n$/, "");
    assert.equal(withOneSign(lines.join("").replace(/\n+$/, "")), withOneSign(body.replace(/\n+$/, "")));
    const source = sourceOf(body).join("");
    if (source.includes("js *")) assert.match(body, new RegExp(`^${source}$`));
    else assert.equal(source.replace(/\\(.)/g, "$1"), body);
  }
  assert.ok(marks > 500, `${marks} marks`);
});

test("up to three emoji are shown large", () => {
  for (const large of ["❤️", "👍🏽", "👨‍👩‍👧‍👦 🇩🇪", "😂😂😂"]) assert.ok(isFewEmoji(large), large);
  for (const normal of ["", "1", "ok 👍", "😂😂😂😂", "#"]) assert.ok(!isFewEmoji(normal), normal);
});

test("a change of a group is told from the point of view of the user", () => {
  const nameOf = (/** @type {string} */ user) => user.toUpperCase();
  /** @type {import("../../client/rookery.js").Events["group"]} */
  const added = { change: "added", by: "ann", users: ["bob", "me"], conv: "g:1", seq: 1, at: 0, title: "" };
  assert.equal(changeText(added, nameOf, "me"), "ANN added BOB and you");
  assert.equal(changeText({ ...added, by: "bob", users: ["bob"] }, nameOf, "me"), "BOB joined by the group link");
});

test("a message for other devices shows nothing of its encrypted body", () => {
  const message = /** @type {any} */ ({ kind: "mls", body: "AAEC", mentions: [] });
  assert.equal(preview(message, String, "ann"), "Not readable on this device");
  assert.equal(preview({ ...message, erased: true }, String, "ann"), "Message deleted");
});

test("spans nest whatever their order, stay inside the text, and switch its marks off", () => {
  const shown = (body, ...spans) =>
    atSpans(
      body,
      spans,
      (from, to) => [body.slice(from, to)],
      (style, inner) => `${style}(${inner.join("")})`,
    ).join("");
  assert.equal(shown("abcdef", [2, 3, "italic"], [0, 3, "bold"]), "bold(abitalic(c))italic(de)f");
  assert.equal(shown("abcd", [1, 1, "code"], [2, 99, "code"], [9, 1, "bold"]), "acode(bcd)");
  assert.equal(shown("a  b\nc", [0, 6, "bold"], [0, 4, "pre"]), "pre(bold(a  b))bold(c)");
  const message = { kind: "text", body: "rm *a* _b_", mentions: [] };
  assert.equal(preview({ ...message, spans: [] }, String, "ann"), message.body);
});
