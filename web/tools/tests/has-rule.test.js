// Test of the rule against expensive forms of `:has()`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import stylelint from "stylelint";

const cwd = fileURLToPath(new URL("../..", import.meta.url));

const EXPENSIVE = [
  ".a:has(.b) > * {}",
  ".a:has(.b) .c {}",
  ".a:has(*) + small {}",
  ".a:not(:has(.b)) > .c {}",
  ":is(.a:has(.b) .c, .d) {}",
  ":is(.a:has(.b), .d) .c {}",
  ".a:has(.b) { .c {} }",
  "body:has(> .b) {}",
  ".a, .app.talking:not(:has(.b)) {}",
  ":is(.a, talk-view):has(.b) {}",
  ".app:has(~ .b .c) {}",
  ".a :has(.b) {}",
];
const CHEAP = [
  ".a:has(> .b .c) {}",
  "body > .a:has(.b, .c):hover::after, .d .e {}",
  ".a :is(.b:not(:has(.c)), .d .e) {}",
  ".app:has(~ .b[open]) {}",
];

test("a combinator after `:has()`, and `:has()` on a large part of the page, are refused", async () => {
  const rules = [...EXPENSIVE, ...CHEAP];
  const { results } = await stylelint.lint({ code: rules.join("\n"), codeFilename: `${cwd}chat/new.css`, cwd });
  const refused = results[0].warnings.filter(({ rule }) => rule === "rookery/cheap-has");
  assert.deepEqual(
    refused.map(({ line }) => rules[line - 1]),
    EXPENSIVE,
  );
});
