// Links in texts: web addresses, mail addresses and phone numbers, without the sentence around them.

import { asciiDigits } from "../../client/internal.js";

/** Letters of the scripts that have no space after a link. */
const UNSPACED = String.raw`\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}`;
/** End of an address in brackets, also without a space after it: `[…](` and `(https://…)`. */
const BRACKET = String.raw`\]\(|\)(?<=\(https?://[^\s()]*\))`;
/** Character of a web address. Of the punctuation outside ASCII, only that inside words and titles counts. */
const INSIDE = String.raw`(?:(?!${BRACKET})[!#-;=?-~·’–・]|[^\s\p{P}\p{S}\p{Cc}\p{Bidi_Control}\u200b])`;
/** Unspaced letters belong to an address only if the first one begins a part of it, as in `/wiki/東京`. */
const REST = String.raw`(?:(?![${UNSPACED}])${INSIDE})*(?:(?<=[/=#._:+-]|_\()${INSIDE}+)?`;
const WEB = String.raw`(?:https?://|(?<![\w@./-])www\.(?=[\p{L}\p{N}-]{1,63}\.[\p{L}\p{N}]))${REST}`;
const MAIL = String.raw`(?<![\p{sc=Latin}\d@./+-])[a-z\d][\w.+'-]{0,63}@(?:[\p{sc=Latin}\d-]{1,63}\.){1,8}[a-z]{2,24}`;
/** Host of an address without `https://` or `www.`. Its ending decides whether it is one. */
const BARE = String.raw`(?<![\p{sc=Latin}\p{sc=Cyrillic}\p{sc=Greek}\p{M}\w@./\\-])(?:[\p{sc=Latin}\d-]{1,63}\.){1,8}(?<ending>[a-z]{2,7})(?![\p{sc=Latin}\w@-]|\.[\p{sc=Latin}\d]|://)`;
/** Its rest. It is no part of the pattern, because a text that is no address can contain a link. */
const BARE_REST = new RegExp(String.raw`(?::\d{2,5})?(?:(?=/|[?#]\w)${REST})?`, "iuy");
/** Without the country code, a phone number looks like any other number. */
const PHONE = String.raw`(?<![\w+])\+\p{Nd}(?:\)?[ \u00a0-]?\(?\p{Nd}){7,13}\p{Nd}(?![\p{Nd}a-z@])`;

/** Pattern of a possible link, for the flags `iu`. */
export const LINK = `(?<web>${WEB})|(?<mail>${MAIL})|(?<bare>${BARE})|(?<phone>${PHONE})`;

/** Frequent endings of domains, besides those of countries. */
const ENDINGS = /^(com|org|net|edu|gov|int|info|biz|app|dev|xyz|site|online|shop|blog|news|social|wiki|cloud|link)$/;
/** Endings of countries that people rather write as those of files. They need a path. */
const FILE_ENDINGS = /^(am|cc|id|in|md|mk|ml|pm|ps|py|rs|sh|so|tf)$/;
/** @type {Intl.DisplayNames | undefined} */
let countries;

/** Characters before a link in which the beginning of italics is looked for. */
const ITALICS_MAX = 500;

/**
 * Returns the text and the target of a link.
 *
 * @param {RegExpExecArray} match Match of `LINK`.
 * @returns {{ text: string, link: string } | undefined}
 */
export function linkOf({ groups: { web, mail, phone, bare, ending } = {}, input, index }) {
  if (mail) return { text: mail, link: `mailto:${mail}` };
  if (phone) {
    const digits = asciiDigits(phone).replace(/\(0\)|\D/g, "");
    return digits ? { text: phone, link: `tel:+${digits}` } : undefined;
  }
  const address = web ?? bareAddress(bare, ending, input, index);
  if (!address) return undefined;
  const isItalic = /(?:^|[\s(*~])_(?!\s)[^_\n]*$/.test(input.substring(index - ITALICS_MAX, index));
  const text = withoutPunctuation(address, isItalic);
  const link = text.replace(/^(?!https?:\/\/)/i, "https://");
  return URL.canParse(link) ? { text, link } : undefined;
}

/** Returns the whole address, if a text is a host. @param {string} host @param {string} ending @param {string} input @param {number} index */
function bareAddress(host, ending, input, index) {
  const end = index + host.length;
  if (!isDomain(host, ending, input[end] === "/")) return undefined;
  BARE_REST.lastIndex = end;
  return host + (BARE_REST.exec(input)?.[0] ?? "");
}

/** A capital letter or a number more likely means a missing space: `Fine.It works`, `3.de`. @param {string} address @param {string} ending @param {boolean} hasPath */
function isDomain(address, ending, hasPath) {
  if (ENDINGS.test(ending)) return true;
  if (!/^[a-z]{2}$/.test(ending) || (!hasPath && (FILE_ENDINGS.test(ending) || /^(\d+|.|www)\.\w+$/i.test(address))))
    return false;
  countries ??= new Intl.DisplayNames("en", { type: "region", fallback: "none" });
  return !!countries.of(ending.toUpperCase());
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
