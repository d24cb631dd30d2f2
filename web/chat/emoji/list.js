// Emoji list: loads the emoji that this device can draw, with their names in the user's language.

import { ENGLISH, languageSetting, matchLanguage } from "../i18n/language.js";
import { el } from "../ui/element.js";
import { EMOJI_LANGUAGES, listName } from "./rules.js";

/** @import { Emoji } from "./rules.js" */

/** Hash in the names of the lists. The bundler defines the constant. @type {string} */
const HASH = /** @type {any} */ (globalThis).EMOJI_HASH;
/** First edition of the emoji that the font of a device may lack. */
const RECENT_VERSION = 13;
/** Size of a sample, in pixels. */
const SIZE = 16;

/** @type {Emoji[] | undefined} */
let loaded;

export async function loadEmoji() {
  const language = matchLanguage([languageSetting() ?? "", ...navigator.languages], EMOJI_LANGUAGES);
  try {
    return (loaded ??= await fetchList(language));
  } catch {
    // The service worker has this list without a connection, too.
    return fetchList(ENGLISH);
  }
}

/** @param {string} language */
async function fetchList(language) {
  const answer = await fetch(`/chat/assets/${listName(language, HASH)}`);
  if (!answer.ok) throw new Error(`status ${answer.status}`);
  return drawable(await answer.json());
}

/** Leaves out the editions that would be empty boxes. The first emoji of each is its sample. @param {Emoji[]} list */
function drawable(list) {
  // A browser that hides the content of canvases tells nothing about its font.
  if (!isDrawn("😀")) return list;
  /** @type {Record<number, boolean>} */
  const versions = {};
  return list.filter(({ emoji, version }) => version < RECENT_VERSION || (versions[version] ??= isDrawn(emoji)));
}

/** Whether the font has one coloured glyph for an emoji. @param {string} emoji */
function isDrawn(emoji) {
  const context = el("canvas", { width: SIZE, height: SIZE }).getContext("2d", { willReadFrequently: true });
  if (!context) return false;
  context.font = `${SIZE}px "Apple Color Emoji", "Segoe UI Emoji", "Noto Color Emoji", sans-serif`;
  context.fillText(emoji, 0, SIZE);
  const hasColour = context.getImageData(0, 0, SIZE, SIZE).data.some((value, index) => index % 4 < 3 && value > 64);
  return hasColour && context.measureText(emoji).width < 1.5 * context.measureText("😀").width;
}
