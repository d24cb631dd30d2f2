// Tests of the emoji lists, with search, skin tones and recent emoji.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WEB } from "../../bundler/bundle.js";
import { EMOJI_SOURCES, emojiList } from "../../bundler/emoji-lists.js";
import { licencesOf } from "../../bundler/licences.js";
import { EMOJI_LANGUAGES, findEmoji, TONES, withTone } from "../emoji/rules.js";
import { addRecentEmoji, emojiChoices, saveEmojiChoices } from "../ui/emoji-choices.js";

const lists = Object.fromEntries(EMOJI_LANGUAGES.map((language) => [language, emojiList(language)]));
const find = (language, text) => findEmoji(lists[language], text).map(({ emoji }) => emoji);

test("each language finds an animal and a flag by its own words, and by English ones", () => {
  const words = {
    en: ["cat", "Germany"],
    ar: ["قِطة", "المانيا"],
    de: ["KATZE", "deutschl"],
    es: ["gato", "Alemania"],
    fr: ["chat", "Allemagne"],
    hi: ["बिल्ली", "जर्मनी"],
    id: ["kucing", "Jerman"],
    ja: ["ねこ", "ドイツ"],
    pt: ["gato", "Alemanha"],
    ru: ["кошка", "Германия"],
    zh: ["猫", "德国"],
  };
  for (const language of EMOJI_LANGUAGES) {
    const best = [...words[language], "thumbs up"].map((word) => find(language, word)[0]);
    assert.deepEqual(best, ["🐈", "🇩🇪", "👍"], language);
  }
});

test("oddly typed searches work", () => {
  for (const text of ["  Up  THUMBS ", ":thumbs_up:", "👍🏽"]) assert.equal(find("en", text)[0], "👍", text);
  assert.equal(find("fr", "coeur rouge")[0], "❤️");
  assert.deepEqual(find("en", "(.*["), []);
});

test("each emoji is valid in each skin tone, and short enough for a reaction", () => {
  assert.ok(lists.en.length > 1_900);
  const valid = new RegExp("^\\p{RGI_Emoji}$", "v");
  // Node.js knows only the emoji of its own version of Unicode.
  for (const entry of lists.en.filter(({ version }) => version <= Number(process.versions.unicode))) {
    const forms = new Set(TONES.map((_, tone) => withTone(entry, tone)));
    if (entry.toned) assert.equal(forms.size, TONES.length, entry.name);
    // Unicode 17 has added tones to older emoji.
    if (Number(process.versions.unicode) < 17 && /👯|🤼/u.test(entry.emoji)) continue;
    for (const form of forms) assert.ok(valid.test(form) && form.length < 40, entry.name);
  }
});

test("recent emoji are limited, without repetition, and keep the tone", async () => {
  const self = new Map();
  const chat = { tables: { self }, data: { commit: async ([{ key, row }]) => self.set(key, row) } };
  await saveEmojiChoices(chat, { tone: 3 });
  for (const emoji of [...lists.en.slice(0, 30).map((each) => each.emoji), "👍", "🐈", "👍"])
    await addRecentEmoji(chat, emoji);
  const { tone, recent } = emojiChoices(chat);
  assert.deepEqual([tone, recent.length, recent.lastIndexOf("👍"), recent[1]], [3, 24, 0, "🐈"]);
});

test("the data comes with the notice of Unicode", async () => {
  assert.match(await licencesOf(WEB, EMOJI_SOURCES), /Unicode, Inc/);
});
