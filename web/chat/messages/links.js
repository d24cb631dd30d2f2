// Links in texts: web addresses, mail addresses and phone numbers, without the sentence around them.

import { asciiDigits } from "../../client/internal.js";

/** Letters of the scripts that have no space after a link. */
const UNSPACED = String.raw`\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}`;
/** Character of a web address. Of the punctuation outside ASCII, only that inside words and titles counts. */
const INSIDE = String.raw`(?:(?!\]\()[!#-;=?-~·’–・]|[^\s\p{P}\p{S}\p{Cc}\p{Bidi_Control}\u200b])`;
/** Unspaced letters belong to an address only if the first one begins a part of it, as in `/wiki/東京`. */
const REST = String.raw`(?:(?![${UNSPACED}])${INSIDE})*(?:(?<=[/=#._:+-]|_\()${INSIDE}+)?`;
const WEB = String.raw`(?:https?://|(?<![\w@./-])www\.(?=[\p{L}\p{N}-]{1,63}\.[\p{L}\p{N}]))${REST}`;
const MAIL = String.raw`(?<![\p{sc=Latin}\d@./+-])[a-z\d][\w.+'-]{0,63}@(?:[\p{sc=Latin}\d-]{1,63}\.){1,8}[a-z]{2,24}`;
/** Without the country code, a phone number looks like any other number. */
const PHONE = String.raw`(?<![\w+])\+\p{Nd}(?:\)?[ \u00a0-]?\(?\p{Nd}){7,13}\p{Nd}(?![\p{Nd}a-z@])`;

/** Pattern of a possible link, for the flags `iu`. */
export const LINK = `(?<web>${WEB})|(?<mail>${MAIL})|(?<phone>${PHONE})`;

/** Characters before a link in which the beginning of italics is looked for. */
const ITALICS_MAX = 500;

/**
 * Returns the text and the target of a link.
 *
 * @param {RegExpExecArray} match Match of `LINK`.
 * @returns {{ text: string, link: string } | undefined}
 */
export function linkOf({ groups: { web, mail, phone } = {}, input, index }) {
  if (mail) return { text: mail, link: `mailto:${mail}` };
  if (phone) {
    const digits = asciiDigits(phone).replace(/\(0\)|\D/g, "");
    return digits ? { text: phone, link: `tel:+${digits}` } : undefined;
  }
  const isItalic = /(?:^|[\s(*~])_(?!\s)[^_\n]*$/.test(input.substring(index - ITALICS_MAX, index));
  const text = withoutPunctuation(web, isItalic);
  const link = text.replace(/^(?=www\.)/i, "https://");
  return URL.canParse(link) ? { text, link } : undefined;
}

/** Removes final punctuation, and brackets that the address has not opened. @param {string} address @param {boolean} isItalic */
function withoutPunctuation(address, isItalic) {
  const surplus = (/** @type {string} */ pair) => address.split(pair[1]).length - address.split(pair[0]).length;
  /** @type {Record<string, number>} */
  const foreign = { ")": surplus("()"), "]": surplus("[]"), "}": surplus("{}"), _: Number(isItalic) };
  for (let end = address.length; ; end--) {
    const last = address.charAt(end - 1);
    if (foreign[last] > 0) foreign[last]--;
    else if (!/[(.,;:!?'*~`·’–・]/.test(last)) return address.slice(0, end);
  }
}
