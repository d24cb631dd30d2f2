// Pure rules of stories: their audience, their order, and what they contain.

import { clientFieldsOf, fileOf } from "../../client/internal.js";
import { isWithinEraseTime } from "../ui/erase-time.js";
import { endOf } from "./inbox.js";

/** @import { Conversation, MediaFile } from "../../client/rookery.js" */
/** @import { Story } from "./inbox.js" */

/** Chosen contacts: `all`, all `except` some, or `only` some. @typedef {{ mode: "all" | "except" | "only", users: readonly string[] }} Audience */
/** Stories of one person, oldest first. @typedef {{ user: string, stories: readonly Story[], isUnseen: boolean, isMuted: boolean }} Person */
/** Copies of one own story, one for each contact. @typedef {readonly Story[]} OwnStory */

/** Backgrounds of texts. White text is readable on all of them. */
export const COLOURS = ["#4459dc", "#7450b8", "#a54487", "#c23b4f", "#a84c14", "#33793f", "#167672", "#2f3a56"];
/** Part of the `cid` of own stories, before the number of the contact. */
const MARK = "-story-";

/**
 * Returns the users who get a story.
 *
 * @param {readonly string[]} contacts
 * @param {Audience} audience
 */
export function receivers(contacts, { mode, users }) {
  if (mode === "all") return [...contacts];
  return contacts.filter((user) => users.includes(user) === (mode === "only"));
}

/** Returns the stored audience. Other programs may have written it. @param {unknown} value @returns {Audience} */
export function audienceOf(value) {
  const { mode, users } = /** @type {Partial<Audience>} */ (Object(value));
  if (mode !== "except" && mode !== "only") return { mode: "all", users: [] };
  return { mode, users: Array.isArray(users) ? users.filter((user) => typeof user === "string") : [] };
}

/**
 * Returns ids for the messages of an own story.
 *
 * @param {string} id
 * @param {readonly string[]} users
 */
export const cidsOf = (id, users) =>
  new Map(users.map((user, index) => [/** @type {const} */ (`u:${user}`), `${id}${MARK}${index}`]));

/**
 * Groups the stories of others: people with unseen stories first, then those with the newest story, and muted ones last.
 *
 * @param {Iterable<Story>} stories
 * @param {{ me: string, now: number, isMuted?: (user: string) => boolean }} reader
 * @returns {Person[]}
 */
export function peopleOf(stories, { me, now, isMuted = () => false }) {
  /** @type {Map<string, Story[]>} */
  const people = new Map();
  for (const story of stories) {
    if (story.from === me || endOf(story) <= now) continue;
    people.set(story.from, [...(people.get(story.from) ?? []), story]);
  }
  const newest = (/** @type {Person} */ person) => person.stories.at(-1)?.at ?? 0;
  return [...people]
    .map(([user, list]) => {
      list.sort((a, b) => a.at - b.at);
      return { user, stories: list, isUnseen: list.some((story) => !story.seen?.[me]), isMuted: isMuted(user) };
    })
    .sort(
      (a, b) =>
        Number(a.isMuted) - Number(b.isMuted) || Number(b.isUnseen) - Number(a.isUnseen) || newest(b) - newest(a),
    );
}

/**
 * Groups the user's own stories, oldest first. A story has one message for each contact.
 *
 * @param {Iterable<Story>} stories
 * @param {{ me: string, now: number }} reader
 * @returns {OwnStory[]}
 */
export function ownOf(stories, { me, now }) {
  /** @type {Map<string, Story[]>} */
  const groups = new Map();
  for (const story of stories) {
    if (story.from !== me || endOf(story) <= now) continue;
    const { cid = story.mid } = story;
    const id = cid.slice(0, cid.indexOf(MARK) + 1 || undefined);
    groups.set(id, [...(groups.get(id) ?? []), story]);
  }
  return [...groups.values()].sort(([a], [b]) => (a?.at ?? 0) - (b?.at ?? 0));
}

/**
 * Returns the content: the file of a photo or video, or else a text with its background.
 *
 * @param {Pick<Story, "body" | "client">} story
 * @returns {{ file: MediaFile } | { file?: undefined, text: string, colour: string }}
 */
export function contentOf({ body, client }) {
  const file = fileOf({ kind: "media", body });
  if (file) return { file };
  const { colour } = clientFieldsOf({ client });
  return { text: body, colour: colour && isDark(colour) ? colour : (COLOURS[0] ?? "") };
}

/** Whether white text has a contrast of 4.5 on a colour. @param {string} colour Such as `#4459dc`. */
export function isDark(colour) {
  if (!/^#[0-9a-f]{6}$/i.test(colour)) return false;
  const [red = 0, green = 0, blue = 0] = [1, 3, 5].map((at) => {
    const part = parseInt(colour.slice(at, at + 2), 16) / 255;
    return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  });
  return 1.05 / (0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05) >= 4.5;
}

/** Time for which a text is shown, in milliseconds: enough to read it twice. @param {string} text */
export const readingTime = (text) => Math.min(20_000, Math.max(5_000, text.length * 90));

/** Whether an own story has a copy that is unsent, or that the nodes still erase. @param {OwnStory} story @param {number} now */
export const isDeletable = (story, now) => story.some(({ mid, at }) => !mid || isWithinEraseTime(now - at));
