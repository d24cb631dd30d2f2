// Tests of the search in the scripts of all languages of the chat.

import assert from "node:assert/strict";
import { test } from "node:test";
import { hasAll, wordsOf } from "../../client/search/search.js";
import { excerptOf, isSearchable } from "../list/search-excerpt.js";
import { isNamed, searchWords } from "../people/search-words.js";

const excerpt = (text, search) =>
  excerptOf(text, wordsOf(search))
    .map((part) => (part.isFound ? `[${part.text}]` : part.text))
    .join("");

test("other spellings of a word are found and marked", () => {
  for (const [search, marked] of [
    ["alvarez", "Sr. [Álvarez]"],
    ["sao coracao", "[Coração] de [Sa\u0303o] Paulo"],
    ["l'oeuvre", "Voilà [l’œuvre]"],
    ["STRASSE", "Große [Straße] 1"],
    ["елка", "Наша [Ёлка]"],
    ["احمد", "يا [أَحْـمَد]"],
    ["مدرسه", "ال[مدرسة]"],
    ["علي", "[علی]"],
    ["19", "[١٩] [۱۹] [१९] [１９]"],
    ["जरूर", "कल [ज़रूर]"],
    ["jumat", "hari [Jum'at]"],
    ["がいど", "[ガイド]と[ｶﾞｲﾄﾞ]"],
    ["京", "去北[京]吧"],
    ["❤", "a [❤️]"],
    [".*", "a[.*]b"],
  ]) {
    const text = marked.replace(/[[\]]/g, "");
    assert.ok(isSearchable(search) && hasAll(text, wordsOf(search)), search);
    assert.equal(excerpt(text, search), marked);
  }
});

test("marks that make another word count", () => {
  for (const [one, other] of [
    ["कुल", "कल"],
    ["かき", "かぎ"],
    ["パン", "バン"],
  ]) {
    assert.ok(!hasAll(one, wordsOf(other)) && !hasAll(other, wordsOf(one)), one);
  }
});

test("one letter of an alphabet starts no search in messages", () => {
  for (const text of ["", "a", "e\u0301", "я", "''"]) assert.ok(!isSearchable(text), text);
});

test("an excerpt begins near the found word, also in a text without spaces", () => {
  for (const filler of ["Grüße ", "今天天气很好", "x"]) {
    assert.match(excerpt(`${filler.repeat(500)}京`, "京"), /^… .{20,40}\[京\]$/);
  }
});

test("a conversation is found by its title or user name, but not by the id of its group", () => {
  const finds = (conv, text) => isNamed({ conv, title: "José Álvarez" }, searchWords(text));
  assert.deepEqual([finds("g:x7", "alvarez jose"), finds("u:x7", "@x7"), finds("g:x7", "x7")], [true, true, false]);
});
