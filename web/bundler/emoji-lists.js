// Emoji lists: all emoji of Unicode with their names and keywords from its CLDR, as one file for each language.

import { createHash } from "node:crypto";
import { createRequire } from "node:module";
import { EMOJI_LANGUAGES, listName, TONES } from "../chat/emoji/rules.js";

/** @import { Emoji } from "../chat/emoji/rules.js" */
/** @typedef {{ emoji: string, name: string, emoji_version: string, skin_tone_support: boolean }} Listed */
/** @typedef {Record<string, { default?: string[], tts?: string[] } | undefined>} Annotations */

const require = createRequire(import.meta.url);

/** Folders of the packages with the data, for their licences. */
export const EMOJI_SOURCES = ["node_modules/cldr-annotations-full", "node_modules/unicode-emoji-json"];

const JOINER = "\u200d";
/** Part of an emoji that takes a skin tone. The hands between two people take none. */
const SKIN = /(?<!\u200d(?=🤝))(\p{Emoji_Modifier_Base})\ufe0f?/gu;
/** Distance from a capital letter to its regional indicator. Two of these are a flag. */
const INDICATOR_OFFSET = 0x1f1e6 - 0x41;

/** Returns all emoji in the order of keyboards. @param {string} language @returns {Emoji[]} */
export function emojiList(language) {
  /** @type {{ slug: string, emojis: Listed[] }[]} */
  const groups = require("unicode-emoji-json/data-by-group.json");
  /** @type {Annotations} */
  const annotations = require(`cldr-annotations-full/annotations/${language}/annotations.json`).annotations.annotations;
  const regions = new Intl.DisplayNames(language, { type: "region" });
  return groups.flatMap(({ slug, emojis }) =>
    emojis.map(({ emoji, name: english, emoji_version, skin_tone_support }) => {
      const { name, keywords } = describe(emoji.replaceAll("\ufe0f", ""), annotations, regions);
      return {
        emoji,
        group: slug,
        name: name || english,
        keywords: [...keywords, english].join(" "),
        version: Number(emoji_version),
        ...(skin_tone_support && { toned: emoji.replace(SKIN, `$1${TONES[1]}`) }),
      };
    }),
  );
}

/**
 * Returns name and keywords. CLDR has none for flags and some sequences: they get those of their region or parts.
 *
 * @param {string} emoji @param {Annotations} annotations @param {Intl.DisplayNames} regions
 */
function describe(emoji, annotations, regions) {
  if (/\p{Regional_Indicator}/u.test(emoji)) {
    const code = String.fromCharCode(...Array.from(emoji, (each) => Number(each.codePointAt(0)) - INDICATOR_OFFSET));
    return { name: regions.of(code), keywords: [code] };
  }
  const parts = (annotations[emoji] ? [emoji] : emoji.split(JOINER)).map((part) => annotations[part]);
  return {
    name: parts.flatMap((part) => part?.tts ?? []).join(", "),
    keywords: parts.flatMap((part) => part?.default ?? []),
  };
}

/** Returns the served files, and the hash that all their names have. */
export function emojiFiles() {
  const texts = EMOJI_LANGUAGES.map((language) => JSON.stringify(emojiList(language)));
  const hash = createHash("sha256").update(texts.join()).digest("hex").slice(0, 8).toUpperCase();
  return { hash, files: texts.map((text, index) => ({ name: listName(EMOJI_LANGUAGES[index], hash), text })) };
}
