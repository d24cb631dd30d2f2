// Addressees: the bots that get a message of a group, although they only write. Sender and input share this rule.

/** @import { Row } from "./row.js" */

const COMMAND = /^\/\w+@([a-z0-9._-]{1,64})/i;

/** Whether a message can be meant for a bot, by its form. @param {string} conv @param {Pick<Row, "kind" | "body" | "reply_to" | "client">} message */
export function canAddress(conv, { kind = "text", body, reply_to, client }) {
  const isTyped = (kind === "text" || kind === "media") && !client?.forwarded && !client?.import;
  return conv[0] === "g" && isTyped && !!(reply_to || body?.startsWith("/"));
}

/**
 * Returns the bots for which a message is meant: the one that its command names, and the author of the message that it answers.
 *
 * @param {Readonly<Record<string, string>> | undefined} bots Access of the bots in the group.
 * @param {string} text @param {string} [answered] Author of the answered message.
 */
export function addresseesOf(bots, text, answered) {
  const named = COMMAND.exec(text)?.[1].toLowerCase();
  return Object.keys(bots ?? {}).filter((user) => bots?.[user] === "write" && [named, answered].includes(user));
}
