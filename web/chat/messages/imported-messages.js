// Imported messages: shown with their first author and time, instead of the user who has imported them.

import { clientFieldsOf } from "../../client/internal.js";
import { authorOf } from "./message-text.js";

/** @typedef {import("../../client/rookery.js").Message} Message */

/**
 * Data of an imported message, as `import` in its `client`. In lists of people, an empty name is the user who has
 * imported the message.
 *
 * @typedef {object} Import
 * @property {string} id Id of the message in its export.
 * @property {number} at Time at which it was written, in milliseconds since 1970.
 * @property {string} [from] Name of the author. Missing if the importing user has written it.
 * @property {true} [edited]
 * @property {[emoji: string, people: string[]][]} [reactions]
 * @property {string[][]} [votes] People who have chosen each option of a poll.
 * @property {import("../archive/archive.js").UnnamedVotes} [unnamed]
 */

/** Each message has one result, so that rows know whether it has changed. @type {WeakMap<Message, Message>} */
const known = new WeakMap();

/**
 * Returns a message as it was written. Messages that were not imported stay the same.
 *
 * @param {Message} message
 * @returns {Message}
 */
export function asWritten(message) {
  const data = importOf(message);
  if (!data) return message;
  let result = known.get(message);
  if (!result) {
    const from = authorOf(message);
    result = {
      ...message,
      from,
      at: data.at,
      edited: message.edited || data.edited === true,
      state: from === message.from ? message.state : "received",
      reactions: merged(message.reactions, data.reactions, message.from),
      poll: message.poll && {
        ...message.poll,
        options: message.poll.options.map((option, index) => ({
          ...option,
          users: union(option.users, usersOf(data.votes?.[index], message.from)),
        })),
      },
    };
    known.set(message, result);
  }
  return result;
}

/**
 * Import data of a message. Other programs can have written it.
 *
 * @param {Pick<Message, "conv" | "client" | "at">} message
 * @returns {Import | undefined}
 */
export function importOf({ conv, client, at }) {
  const data = clientFieldsOf({ client }).import;
  // Between two people, nobody else can have written a message.
  if (!conv.startsWith("g:") || !data?.at || data.at > at) return undefined;
  return { ...data, id: data.id ?? "", at: data.at, unnamed: unnamedVotes(data.unnamed) };
}

/** Without voters, the counts mean nothing. @param {{ voters?: number, counts?: number[] }} [unnamed] */
export const unnamedVotes = ({ voters, counts = [] } = {}) => (voters ? { voters, counts } : undefined);

/**
 * @param {Message["reactions"]} present
 * @param {Import["reactions"]} imported
 * @param {string} importer
 */
function merged(present, imported, importer) {
  if (!imported) return present;
  const reacted = new Set(present.flatMap(({ users }) => users));
  /** @type {Map<string, readonly string[]>} */
  const all = new Map();
  for (const [emoji, people] of imported) {
    // A user who reacts again has only the newer reaction.
    const users = usersOf(people, importer).filter((user) => !reacted.has(user));
    if (users.length) all.set(emoji, users);
  }
  for (const { emoji, users } of present) all.set(emoji, union(all.get(emoji) ?? [], users));
  return [...all].map(([emoji, users]) => ({ ...present.find((reaction) => reaction.emoji === emoji), emoji, users }));
}

/** @param {readonly string[] | undefined} people @param {string} importer */
function usersOf(people, importer) {
  return (people ?? []).map((name) => (name ? `~${name}` : importer));
}

/** @param {readonly string[]} a @param {readonly string[]} b */
function union(a, b) {
  return [...new Set([...a, ...b])];
}
