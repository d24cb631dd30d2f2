// Tests of the checks against the oldest browsers: each refuses a planted feature.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ESLint } from "eslint";
import stylelint from "stylelint";
import { OLDEST, refuseNewerSyntax } from "../../bundler/browser-versions.js";
import { WEB } from "../../bundler/bundle.js";
import { findMissing } from "../browser-support.js";

test("the manual and the notice for old browsers name the checked versions", async () => {
  const { chrome, edge, firefox, safari, ios_saf: ios } = OLDEST;
  assert.deepEqual([edge, ios], [chrome, safari]);
  for (const [path, text] of [
    ["../docs/reference/web-chat.md", `| **everything** | **${chrome}** | **${firefox}** | **${safari}** |`],
    ["chat/browser-check.js", `Chrome or Edge ${chrome}, Firefox ${firefox}, Safari or iOS ${safari},`],
  ])
    assert.ok((await readFile(join(WEB, path), "utf8")).includes(text), path);
});

test("newer syntax is refused", async () => {
  await refuseNewerSyntax("old.js", "class A { static #a = /(?<=\\p{L})a/u; }");
  for (const text of ["{ using file = open(); }", "@sealed class A {}"])
    await assert.rejects(refuseNewerSyntax("new.js", text), /new\.js has syntax/);
});

test("newer globals are refused", async () => {
  const [{ messages }] = await new ESLint({ cwd: WEB }).lintText("requestIdleCallback(alert);", {
    filePath: "chat/new.js",
  });
  assert.match(messages[0].message, /requestIdleCallback is not supported in Safari 17\.5/);
});

test("newer members of the browser's objects are refused, unless the code tests for them", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "rookery-support-"));
  t.after(() => rm(folder, { recursive: true }));
  const file = join(folder, "new.js");
  const lines = [
    'new Audio().setSinkId("");',
    'new Audio().setSinkId?.("");',
    "({ setSinkId() {} }).setSinkId();",
    "document.startViewTransition();",
  ];
  await writeFile(file, lines.join("\n"));
  assert.deepEqual(
    findMissing([file]).map((line) => /:(\d):/.exec(line)[1]),
    ["1", "4"],
  );
});

test("newer styles are refused", async () => {
  const code = "a { anchor-name: --a; color: light-dark(red, blue); }\na:open { color: red; }";
  const { results } = await stylelint.lint({ code, codeFilename: join(WEB, "chat/new.css"), cwd: WEB });
  assert.deepEqual(results[0].warnings.map(({ text }) => text.split(" ")[0]).sort(), ['":open"', '"anchor-name"']);
});
