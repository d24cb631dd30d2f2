// Outgoing messages of an import: the draft that the cluster gets for each message of an archive.

/** @import { Draft, MediaFile } from "../../client/rookery.js" */
/** @import { Import } from "../messages/imported-messages.js" */
/** @import { Archive, ArchivedMessage } from "./archive.js" */

/** Largest text of a message, in bytes of JSON. An encrypted content has at most 20 KiB. */
const TEXT_MAX = 20_000;
/** The same for a caption. Its message also has a thumbnail of up to 11 KB. */
const CAPTION_MAX = 8_000;
/** Largest additional data, in bytes. Nodes accept 1 KiB. */
const DATA_MAX = 1_000;

const sizeOf = (/** @type {string} */ text) => new TextEncoder().encode(text).length;

/** A caption is JSON inside JSON. @param {string} text @param {boolean} isCaption */
const fits = (text, isCaption) =>
  isCaption ? sizeOf(JSON.stringify(JSON.stringify(text))) <= CAPTION_MAX : sizeOf(JSON.stringify(text)) <= TEXT_MAX;

/**
 * Divides messages that are too long to be encrypted.
 *
 * @param {readonly ArchivedMessage[]} messages
 * @returns {ArchivedMessage[]}
 */
export function divideLongMessages(messages) {
  return messages.flatMap((message) => {
    // No character takes more than 7 bytes.
    if (message.text.length <= CAPTION_MAX / 8) return [message];
    const { id, from, at } = message;
    const [first = "", ...others] = partsOf(message);
    return [
      { ...message, text: first },
      ...others.map((text, index) => ({ id: `${id}-part${index + 2}`, from, at, text })),
    ];
  });
}

/** @param {ArchivedMessage} message */
function partsOf({ text, file }) {
  const parts = [];
  let rest = text;
  for (let isCaption = file !== undefined; !fits(rest, isCaption); isCaption = false) {
    let end = Math.min(rest.length, TEXT_MAX);
    while (!fits(rest.slice(0, end), isCaption)) end = Math.floor(end * 0.9);
    const gap = Math.max(rest.lastIndexOf("\n", end), rest.lastIndexOf(" ", end));
    // Half of an emoji is no text.
    const place = gap > end / 2 ? gap : /[\ud800-\udbff]/.test(rest.charAt(end - 1)) ? end - 1 : end;
    parts.push(rest.slice(0, place));
    rest = rest.slice(place).replace(/^[ \n]/, "");
  }
  return [...parts, rest];
}

/** Returns the stored name for each id of `people`. It is empty for the importing user. @param {Archive["people"]} people @param {string} [me] */
export function namesIn(people, me) {
  const nameOf = (/** @type {string} */ person) => people.find(({ id }) => id === person)?.name ?? person;
  // A name without visible letters would be taken for the user's own.
  return (/** @type {string} */ person) => (person === me ? "" : nameOf(person).slice(0, 100) || "?");
}

/** Returns the body of a message with a file. @param {MediaFile} file @param {string} text */
export const mediaBody = (file, text) => JSON.stringify({ ...file, ...(text && { text }) });

/**
 * Returns the message for the cluster.
 *
 * @param {ArchivedMessage} message
 * @param {{ people: Archive["people"], me?: string, file?: MediaFile, replyTo?: string, now: number }} context `me`: `id`
 *   of the importing user in `people`.
 * @returns {Draft}
 */
export function draftFor(message, { people, me, file, replyTo, now }) {
  const { id, from, at, text, edited, forwarded, expiresAt, reactions = [], poll } = message;
  const nameOf = namesIn(people, me);
  /** @type {Import} */
  const data = {
    id,
    at: Math.min(at, now),
    ...(from !== me && { from: nameOf(from) }),
    ...(edited && { edited }),
    ...(reactions.length && {
      reactions: reactions.map(
        ({ emoji, people: users }) => /** @type {[string, string[]]} */ ([emoji, users.map(nameOf)]),
      ),
    }),
    ...(poll && { votes: poll.options.map((option) => option.people.map(nameOf)) }),
    ...(poll?.unnamed && { unnamed: poll.unnamed }),
  };
  for (const name of /** @type {const} */ (["votes", "reactions", "unnamed"])) {
    if (sizeOf(JSON.stringify(data)) > DATA_MAX) delete data[name];
  }
  const content = file
    ? { kind: "media", body: mediaBody(file, text) }
    : poll
      ? {
          kind: "poll",
          body: JSON.stringify({
            question: poll.question,
            options: poll.options.map((option) => option.text),
            many: poll.many,
            ...(poll.closed && { closed: true }),
          }),
        }
      : (message.content ?? { body: text });
  return {
    ...content,
    client: { import: data, ...(forwarded && { forwarded }) },
    ...(replyTo && { replyTo }),
    // The timer of the conversation is not for earlier messages.
    ttl: expiresAt ? Math.min(Math.max(Math.round((expiresAt - now) / 1_000), 5), 2_592_000) : 0,
  };
}

/** Whether a message has more votes or reactions than its draft can hold. @param {ArchivedMessage} message @param {Archive["people"]} people */
export function losesReactions(message, people) {
  const { reactions = [], poll, at } = message;
  if (!reactions.length && !poll) return false;
  const kept = Object(draftFor(message, { people, now: at }).client).import;
  return Boolean((reactions.length && !kept.reactions) || (poll && !kept.votes));
}
