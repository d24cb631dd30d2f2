// Tests of texts in other languages and regions: numbers, lists, isolated names and refusals.

import assert from "node:assert/strict";
import { test } from "node:test";

const MEMBERS = "{count, plural, one {{count} member} other {{count} members}}";
const CATALOGUES = {
  ar: { "Block {name}": "حظر {name}", [MEMBERS]: "{count, plural, two {عضوان} few {{count} أعضاء} other {# عضو}}" },
  es: {},
  pt: { "This is too large.": "Grande demais.", "This group cannot have more members.": "Grupo cheio." },
  zh: {},
};

// The modules read these when they load.
Object.defineProperties(globalThis, {
  CATALOGUES: { value: Object.fromEntries(Object.keys(CATALOGUES).map((tag) => [tag, tag])) },
  caches: { value: { match: async (tag) => Response.json(CATALOGUES[tag]) } },
  navigator: { value: { languages: ["ar-EG", "es-MX", "pt-PT", "en-IN"] } },
});
const { formatList, t, useLanguage } = await import("../i18n/translation.js");
const { lengthOf } = await import("../messages/message-text.js");

test("numbers have the digits and separators of the region", async () => {
  for (const [language, size] of Object.entries({ es: "2.5", pt: "2,5", ar: "٢٫٥" })) {
    await useLanguage(language);
    assert.equal(t("{size} MB", { size: 2.5 }), `${size} MB`);
  }
  assert.deepEqual(
    [2, 3, 100].map((count) => t(MEMBERS, { count })),
    ["عضوان", "٣ أعضاء", "١٠٠ عضو"],
  );
  assert.equal(lengthOf(67_000), "١:٠٧");
  await useLanguage("en");
  assert.equal(t(MEMBERS, { count: 100_000 }), "1,00,000 members");
});

test("a name against the direction of its sentence is isolated", async () => {
  const blocked = () => ["@ann", "ليلى"].map((name) => t("Block {name}", { name }));
  await useLanguage("en");
  assert.deepEqual(blocked(), ["Block @ann", "Block \u2068ليلى\u2069"]);
  await useLanguage("ar");
  assert.deepEqual(blocked(), ["حظر \u2068@ann\u2069", "حظر ليلى"]);
});

test("names in a Chinese list are separated", async () => {
  await useLanguage("zh");
  assert.equal(formatList(["李娜", "王伟", "张敏"]), "李娜、王伟、张敏");
});

test("a refusal is translated by its limit, or else by its code, also at the sign-in", async () => {
  await useLanguage("pt");
  const { refusalText } = await import("../i18n/refusal-text.js");
  const { errorOf } = await import("../account/sign-in-errors.js");
  const refusal = { code: "too_large", message: "English reason" };
  assert.equal(refusalText({ ...refusal, limit: "group_members" }), "Grupo cheio.");
  assert.equal(refusalText({ ...refusal, limit: "unknown" }), "Grande demais.");
  assert.deepEqual(errorOf(refusal), ["Grande demais."]);
});
