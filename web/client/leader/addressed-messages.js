// Addressed messages: a bot that only writes has no keys of its group. So the author of a command or a reply passes that
// one message on, in the direct conversation.

import { addresseesOf } from "../model/addressees.js";
import { ADDRESSED } from "../conversations/presses.js";

/** @import { Client } from "../chat.js" */
/** @import { OutboxRow } from "../storage/data.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "emit" | "talk">} Host */

/** Passes on a message that the cluster has accepted as `mid`. @param {Host} chat @param {OutboxRow} row @param {string} mid */
export async function passOn(chat, { conv, cid, kind, body = "", reply_to, ttl_s, bots: shown }, mid) {
  const bots = shown ?? (await botsOf(chat, conv));
  if (!Object.values(bots ?? {}).includes("write")) return;
  // A command goes on even if its quote cannot be loaded.
  const answered = reply_to
    ? await chat
        .talk(conv)
        .find(reply_to)
        .catch(() => undefined)
    : undefined;
  for (const [place, bot] of addresseesOf(bots, kind === "text" ? body : "", answered?.from).entries()) {
    const draft = { kind: ADDRESSED, body: JSON.stringify({ conv, mid, kind, body, reply_to }), ttl: ttl_s };
    // A second tab that passes it on uses the same `cid`.
    void chat.talk(`u:${bot}`).post(draft, { cid: `${cid}-bot-${place}` });
  }
}

/** Asks the encryption, which knows the bots by their signed device chains. @param {Host} chat @param {string} conv */
export function botsOf(chat, conv) {
  /** @type {Promise<OutboxRow["bots"]> | undefined} */
  let asked;
  chat.emit("addressing", conv, (/** @type {typeof asked} */ task) => (asked = task));
  return asked;
}
