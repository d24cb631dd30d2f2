// Telegram exports: `result.json` of Telegram Desktop, with one chat or with all chats of an account.

import { list, text } from "./json-values.js";
import { Tally } from "./tally.js";
import { nameFor } from "./text-file.js";
import { t } from "../i18n/translation.js";
import { locationText, parseCoordinates, phoneContactOf, phoneContactText } from "../messages/card-text.js";
import { placeholderFor } from "../messages/missing-files.js";

/** @import { Answers, Archive, ArchivedMessage, Source } from "./archive.js" */
/** Element of `messages`. Each field can have any form. @typedef {Record<string, any>} Entry */
/**
 * @typedef {object} Context
 * @property {Tally} tally
 * @property {ReadonlyMap<string, Source>} files
 * @property {Map<unknown, string>} ids Ids of the messages so far, by Telegram's ids.
 * @property {Set<string>} authors
 * @property {string} title
 */

/** Longest poll as JSON, in characters. An encrypted content has at most 20 KiB. */
const POLL_MAX = 6_000;

/** Content that the import cannot show. */
const UNSUPPORTED = [
  "game_title",
  "giveaway_information",
  "giveaway_results",
  "inline_bot_buttons",
  "invoice_information",
  "paid_stars_amount",
  "rich_message",
  "todo_list",
];

/**
 * Reads an export. Returns `undefined` for other files.
 *
 * @param {unknown} json Parsed file.
 * @param {Answers & { files?: ReadonlyMap<string, Source> }} [options]
 * @returns {Archive | undefined}
 */
export function readTelegram(json, { files = new Map(), chat = 0 } = {}) {
  const root = Object(json);
  const all = [root, ...list(root.chats?.list), ...list(root.left_chats?.list)];
  const chats = all.filter(isReadable);
  if (!chats[chat]) return undefined;
  const { id, name, messages } = chats[chat];
  const title = text(name);
  const tally = new Tally();
  const written = list(messages).filter(({ type }) => type === "message");
  const context = { tally, files, title, ids: new Map(), authors: new Set(written.map(personOf)) };
  let last = written.map(timeOf).find(Boolean) ?? 0;
  for (const entry of messages) {
    if (isNote(entry)) tally.notes++;
    else if (entry?.type === "message" && hasContent(entry)) {
      const at = timeOf(entry);
      if (at) last = at;
      else tally.warn("undated", JSON.stringify(entry));
      addMessage(entry, last, context);
    } else tally.warn("unread", exampleOf(entry));
  }
  for (const skipped of all.filter((each) => !isReadable(each))) {
    for (const entry of list(skipped.messages).filter((each) => !isNote(each)))
      tally.warn("unread", `${text(skipped.name) || t("Unnamed chat")}: ${exampleOf(entry)}`);
  }
  return tally.archive({
    source: "Telegram",
    id: nameFor(`Telegram\n${JSON.stringify(id ?? title)}`),
    title,
    ...(chats.length > 1 && { chats: chats.map((each) => text(each.name) || t("Unnamed chat")) }),
  });
}

/** @param {{ messages?: unknown }} chat */
const isReadable = ({ messages }) =>
  list(messages).some((entry) => entry.type === "message" && timeOf(entry) && hasContent(entry));

/** @param {Entry | null} entry */
const isNote = (entry) => entry?.type === "service" && !personalTextOf(entry);

/** @param {Entry | null} entry */
const exampleOf = (entry) => (entry && personalTextOf(entry)) || JSON.stringify(entry);

/** Text that a person has written in any entry, such as the greeting of a gift or new tasks. @param {Entry} entry */
const personalTextOf = (entry) =>
  [entry.text, entry.gift_text, entry.comment, ...list(entry.items).map((item) => item.text)]
    .map(plainText)
    .filter(Boolean)
    .join("\n");

/** @param {Entry} entry @param {number} at @param {Context} context */
function addMessage(entry, at, { tally, files, title, ids, authors }) {
  const { source, name, isMissing, standIn, ...attached } = attachmentOf(entry, files);
  const writer = text(entry.forwarded_from) || text(entry.author);
  // A sticker has no caption.
  const isSigned = writer && writer !== entry.from && !attached.about?.sticker;
  const body = [standIn, textOf(entry), isSigned && `— ${writer}`].filter(Boolean).join("\n");
  if (isMissing) tally.missing++;
  const card = cardOf(entry);
  const poll = pollOf(entry);
  const author = text(entry.from) || (entry.from === undefined && title) || t("Deleted account");
  const { reactions, isComplete } = reactionsOf(entry, authors);
  if (!isComplete || UNSUPPORTED.some((field) => field in entry))
    tally.warn("partial", `${author}: ${card || poll?.question || body || name}`);
  const replyTo = entry.reply_to_message_id && !entry.reply_to_peer_id && ids.get(entry.reply_to_message_id);
  // Telegram numbers the messages of each account, so the number alone can repeat in the export of another account.
  const id = nameFor(JSON.stringify([entry.id, at, ids.has(entry.id) && tally.messages.length]));
  ids.set(entry.id, id);
  const content = { text: body, ...attached };
  const message = {
    id,
    from: personOf(entry) || author,
    at,
    ...(card || poll ? { text: card, ...(poll && { poll }) } : content),
    ...(replyTo && { replyTo }),
    // Older exports write 1970 for a message that was never edited.
    ...(text(entry.edited).startsWith("2") && { edited: true }),
    ...("forwarded_from" in entry && { forwarded: true }),
    ...(reactions.length && { reactions }),
  };
  tally.add(message, author, source);
  // A card or a poll is a whole message, so the name of a place or the file of a contact follows it.
  const hasMore = card ? body || source : poll && (textOf(entry) || source);
  if (hasMore) tally.add({ id: `${id}-more`, from: message.from, at, ...content }, author, source);
}

/**
 * Returns the file of an entry, or else the text that stands in for it.
 *
 * @param {Entry} entry @param {Context["files"]} files
 * @returns {Pick<ArchivedMessage, "file" | "about"> & { source?: Source, name?: string, isMissing?: boolean, standIn?: string }}
 */
function attachmentOf(entry, files) {
  const own = pathOf(entry);
  if (!own) return {};
  const isSticker = entry.media_type === "sticker" || /\.tgs$/.test(own);
  // Browsers cannot show an animated sticker as a picture.
  const isAnimated = isSticker && !/\.(webp|png|jpe?g|gif)$/i.test(own);
  const file = isAnimated ? text(entry.thumbnail).normalize("NFC") : own;
  const nameIn = (/** @type {string} */ path) => path.slice(path.lastIndexOf("/") + 1);
  // Files that were chosen one by one have lost their folder.
  const find = (/** @type {string} */ path) => files.get(path) ?? files.get(nameIn(path));
  const source = find(file);
  // A reason in brackets stands for a file that was not exported.
  const name = (!isAnimated && text(entry.file_name)) || (file.startsWith("(") ? "" : nameIn(file));
  if (!source) return { name, isMissing: !find(own), standIn: text(entry.sticker_emoji) || placeholderFor({ name }) };
  const type = !isAnimated && /^[\w.+-]+\/[\w.+-]+$/.exec(text(entry.mime_type))?.[0];
  const voice = entry.media_type === "voice_message" && { ms: countOf(entry.duration_seconds) * 1_000 };
  const about = { name, ...(type && { type }), ...(voice && { voice }), ...(isSticker && { sticker: true }) };
  return { source, name, file, about };
}

/** A poll has no voters in the export. Its counts are zeros unless the exporting user has voted. @param {Entry} entry @returns {ArchivedMessage["poll"]} */
function pollOf({ poll }) {
  const answers = list(poll?.answers);
  if (!answers.length || JSON.stringify(poll).length > POLL_MAX) return undefined;
  const counts = answers.map(({ voters }) => countOf(voters));
  const votes = counts.reduce((sum, count) => sum + count);
  const voters = countOf(poll.total_voters) || votes;
  const options = answers.map((answer) => ({ text: plainText(answer.text), people: [] }));
  const read = { question: plainText(poll.question), many: votes > voters, options, unnamed: { voters, counts } };
  return poll.closed === true ? { ...read, closed: true } : read;
}

/** @param {unknown} value */
const countOf = (value) => Math.max(0, Math.round(Number(scalar(value)))) || 0;

/** Returns the text of the card for a place or a contact. Values that fit no card stay a plain text. @param {Entry} entry */
function cardOf({ location_information: place, contact_information: contact }) {
  if (place) {
    const written = `${scalar(place.latitude)}, ${scalar(place.longitude)}`;
    const valid = parseCoordinates(written);
    return valid ? locationText(valid) : `📍 ${written}`;
  }
  if (!contact) return "";
  const name = `${scalar(contact.first_name)} ${scalar(contact.last_name)}`.trim();
  const phone = scalar(contact.phone_number).trim();
  const body = phoneContactText(name, phone);
  return phoneContactOf({ kind: "text", body }) ? body : `${name} ${phone}`.trim();
}

/** @param {Entry} entry */
const hasContent = (entry) => Boolean(pathOf(entry) || textOf(entry) || cardOf(entry) || pollOf(entry));

/** @param {Entry} entry */
const pathOf = (entry) => text(entry.photo ?? entry.file ?? entry.contact_vcard).normalize("NFC");

/** @param {Entry} entry */
const personOf = (entry) => scalar(entry.from_id) || text(entry.from);

/** @param {unknown} value */
const scalar = (value) => (typeof value === "number" ? String(value) : text(value));

/** Returns 0 for an unreadable time. Older exports have only `date`, in local time. @param {Entry} entry */
function timeOf({ date, date_unixtime: seconds }) {
  const local = /^\d{4}-\d\d-\d\d[T ]\d/.test(text(date)) ? Date.parse(date) : 0;
  return [Number(scalar(seconds)) * 1_000, local].find((at) => at > 1e12 && at < 1e13) ?? 0;
}

/** Text of a message, with the name of its place, and with a poll that fits no message. @param {Entry} entry */
function textOf(entry) {
  const poll = pollOf(entry) ? undefined : entry.poll;
  return [
    plainText(entry.text ?? entry.text_entities),
    plainText(poll?.question),
    ...list(poll?.answers).map((answer) => `• ${plainText(answer.text)} (${scalar(answer.voters) || 0})`),
    text(entry.place_name),
    text(entry.address),
  ]
    .filter(Boolean)
    .join("\n");
}

/** Joins the pieces of a formatted text. The address of a link follows its words. @param {any} pieces */
function plainText(pieces) {
  const address = (/** @type {any} */ piece) =>
    text(piece?.href) && piece.href !== piece.text ? ` (${piece.href})` : "";
  return [pieces]
    .flat()
    .map((piece) => scalar(piece?.text ?? piece) + address(piece))
    .join("");
}

/** Reactions with an emoji and a person. The export names only the latest people. @param {Entry} entry @param {Set<string>} authors */
function reactionsOf(entry, authors) {
  const given = list(entry.reactions);
  const all = given.map(({ emoji, recent }) => ({
    emoji: text(emoji),
    people: list(recent).map((person) => (authors.has(personOf(person)) ? personOf(person) : text(person.from))),
  }));
  const reactions = all.filter(({ emoji, people }) => emoji && people.length);
  const isComplete = all.every(({ emoji, people }, index) => emoji && people.length >= given[index].count);
  return { reactions, isComplete };
}
