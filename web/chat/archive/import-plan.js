// Import plan: the messages that an export adds to a chat, and the placeholders that get their files. Pure rules.

import { gistOfArchived } from "./gist.js";
import { MessageMatch, periodOf } from "./message-match.js";
import { divideLongMessages, namesIn } from "./outgoing-messages.js";

/** @import { Archive, ArchivedMessage } from "./archive.js" */
/** Message of an earlier import. It has no `mid` while it is on its way. @typedef {import("./gist.js").Gist & { mid?: string }} Known */
/** `id` is the one under which a new message is stored. @typedef {{ message: ArchivedMessage, id: string, known?: Known, action: "add" | "fill" | "skip" }} Step */

/** Returns the messages of an export as the chat gets them, and their gists. @param {Archive} archive @param {string} [me] */
export function outgoingOf(archive, me) {
  const [messages, nameOf] = [divideLongMessages(archive.messages), namesIn(archive.people, me)];
  return { messages, gists: messages.map((message) => gistOfArchived(message, nameOf(message.from))) };
}

/** @param {readonly Known[]} known In their order. @param {Archive} archive @param {string} [me] `id` of the user in `people`. */
export function planImport(known, archive, me) {
  const { messages, gists } = outgoingOf(archive, me);
  const match = new MessageMatch(known, gists, archive.source !== "WhatsApp");
  const { partners, overlaps, isSameChat, names } = match;
  const used = new Set(known.map(({ id }) => id));
  /** @type {Step[]} */
  const steps = messages.map((message, index) => {
    const partner = partners[index];
    const lacksFile = message.file !== undefined && (partner?.form === "placeholder" || partner?.form === "text");
    if (partner) return { message, id: partner.id, known: partner, action: lacksFile ? "fill" : "skip" };
    // Equal messages of one minute have the same ids in each export, in whichever order they have come.
    let { id } = message;
    for (let count = 2; used.has(id); count++) id = `${message.id}_${count}`;
    return { message: { ...message, at: match.timeOf(index) }, id, action: "add" };
  });
  const added = steps.filter(({ action }) => action === "add");
  const { last } = periodOf(known);
  const news = {
    messages: added.length,
    files: steps.filter(({ action }) => action === "fill").length,
    older: added.filter(({ message }) => message.at < last).length,
  };
  return { steps, news, overlaps, isSameChat, ownName: names.get("") };
}
