// Pictures of people and groups: an image if there is one, else initials or a glyph on a colour of their own.

import { el, emit } from "./element.js";
import { icon } from "./icon.js";

/** Name in the storage of the browser for small profile pictures. */
const STORAGE_KEY = "faces";
/** Larger pictures are not stored there. */
const SMALL = 60;
/** Time after which the cluster is told that a picture is still in use, in milliseconds. */
export const KEEP_EVERY = 20 * 86_400_000;

/**
 * Small profile pictures, so that lists show them at once. The key is the field of the profile.
 *
 * @type {Record<string, { at: number, small: string }>}
 */
export const smallAvatars = readSmallAvatars();

function readSmallAvatars() {
  try {
    return JSON.parse(localStorage.getItem(STORAGE_KEY) ?? "{}");
  } catch {
    // The storage is forbidden or damaged. The pictures are loaded again.
    return {};
  }
}

/** Keeps the small pictures for the next start of the page. */
export function storeSmallAvatars() {
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(smallAvatars));
  } catch {
    // The storage is full or forbidden. The pictures are loaded again.
  }
}

/** Nothing of a user stays after the end of the session. */
export function forgetSmallAvatars() {
  for (const name of Object.keys(smallAvatars)) delete smallAvatars[name];
  storeSmallAvatars();
}

/** Pairs of colours, light and dark enough for white initials. */
const TINTS = [
  ["#e4696f", "#c23b4f"],
  ["#d9823b", "#b35a16"],
  ["#b08a2e", "#8a6510"],
  ["#5aa05a", "#33793f"],
  ["#3c9f99", "#167672"],
  ["#4a9bcb", "#2273a5"],
  ["#7086e0", "#4a5ec4"],
  ["#9a7ad8", "#7450b8"],
  ["#cb6fae", "#a54487"],
];

/**
 * @param {{ title: string, id: string, avatar?: string, size?: number, group?: boolean, glyph?: string }} of
 *   `id` is the user name or the group's id: the colour stays the same when the title changes.
 * @returns {HTMLSpanElement}
 */
export function avatar({ title, id, avatar: image, size, group, glyph }) {
  const [light, dark] = TINTS[tintOf(id)] ?? [];
  const letters = glyph ? "" : group ? firstEmoji(title) : initials(title);
  const content = letters || icon(glyph ?? (group ? "group" : "person"));
  const picture = el(
    "span",
    { class: group && letters ? "avatar with-emoji" : "avatar", "aria-hidden": "true" },
    content,
  );
  picture.style.setProperty("--tint-light", light ?? "");
  picture.style.setProperty("--tint", dark ?? "");
  if (size) picture.style.setProperty("--size", `${size}px`);
  const show = (/** @type {string} */ src) => {
    const img = el("img", { alt: "", decoding: "sync", src });
    img.addEventListener("error", () => img.remove());
    picture.querySelector("img")?.remove();
    picture.append(img);
  };
  if (image?.startsWith("media:")) {
    const known = smallAvatars[image];
    if (known) show(known.small);
    const large = (size ?? 0) > SMALL;
    if (!known || large || known.at < Date.now() - KEEP_EVERY)
      emit(document.body, "load-avatar", { avatar: image, large, show });
  } else if (image && /^(https:|data:image\/(gif|jpeg|png|webp)[;,])/.test(image)) show(image);
  return picture;
}

/**
 * Returns the picture of a conversation. The user's notes have a bookmark.
 *
 * @param {import("../../client/rookery.js").Chat} chat
 * @param {{ conv: string, title: string, avatar?: string, size?: number }} of
 */
export function talkAvatar(chat, { conv, ...about }) {
  const notes = conv === `u:${chat.me.value?.user}` && { avatar: undefined, glyph: "bookmark" };
  return avatar({ ...about, id: conv.slice(2), group: conv.startsWith("g:"), ...notes });
}

/**
 * Number of the colour that belongs to a user or group, 0 to 8. `.tint-3` colours a name in a group.
 *
 * @param {string} id
 */
export function tintOf(id) {
  let sum = 7;
  for (const letter of id) sum = (sum * 31 + (letter.codePointAt(0) ?? 0)) % 65_521;
  return sum % TINTS.length;
}

/** @param {string} title */
function firstEmoji(title) {
  const index = title.search(/\p{Emoji_Presentation}|\p{Emoji}\uFE0F/u);
  return index < 0 ? undefined : new Intl.Segmenter().segment(title.slice(index)).containing(0)?.segment;
}

/** @param {string} title */
function initials(title) {
  // `names.js` can add the user name.
  const words = title
    .replace(/ \(@\S+\)$/, "")
    .trim()
    .split(/[\s._-]+/u)
    .filter((word) => /[\p{L}\p{N}]/u.test(word));
  // Two Arabic letters would join and read as a word.
  const hasTwo = words.length > 1 && !/\p{Script=Arabic}/u.test(title);
  const first = hasTwo ? [words[0], words.at(-1)] : words.slice(0, 1);
  return first
    .map((word) => (word ?? "").match(/[\p{L}\p{N}]/u)?.[0] ?? "")
    .join("")
    .toUpperCase();
}
