// Reactions in the conversation list: each entry keeps the newest one of another user to a message of this user.

import { Deletions } from "../deletion/rules.js";
import { isBlocked, isShownReaction, isUnencrypted } from "../kinds.js";

/** @import { Conversation } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Data, TalkRow } from "../data.js" */
/** @import { Row } from "../kinds.js" */
/** @import { Frame } from "../rules/effects.js" */

/** Returns the events of a batch that are such reactions, or take one back. @param {Client} chat @param {Frame[]} batch */
export async function reactionsToUser(chat, batch) {
  const reactions = batch.filter(
    ({ ev, d }) => ev === "message" && d.kind === ".reaction" && d.reply_to && d.from !== chat.user,
  );
  if (!reactions.length) return new Set();
  const sent = new Set(batch.flatMap(({ ev, d }) => (ev === "sent" && !d.erased ? d.mid : [])));
  const areOwn = await Promise.all(
    reactions.map(async ({ d: { conv, reply_to: mid } }) => {
      const { last } = chat.data.talk(conv);
      const target = last?.mid === mid ? last : await chat.talk(conv).storedRowAlone(mid);
      return target ? target.from === chat.user && !target.erased : sent.has(mid);
    }),
  );
  return new Set(reactions.filter((_, i) => areOwn[i]));
}

/** Records one of these reactions in an entry of the list. @param {TalkRow} talk @param {Row} row @param {Data} data */
export function noteReaction(talk, row, data) {
  const { from, body: emoji = "", at, reply_to: mid = "" } = row;
  if (isUnencrypted(row) || isBlocked(row, data) || new Deletions(data).mayHave(mid, row.conv)) return;
  if (isShownReaction(emoji)) talk.reaction = { from, emoji, at, mid };
  else if (talk.reaction?.from === from && talk.reaction.mid === mid) delete talk.reaction;
}

/** Returns the reaction of an entry while no message is newer. @param {TalkRow} talk @param {Data} data @returns {Conversation["reaction"]} */
export function shownReaction({ conv, reaction, last }, data) {
  const isNewest = reaction && last && reaction.at >= last.at;
  return isNewest && !isBlocked({ conv, from: reaction.from }, data) ? reaction : undefined;
}
