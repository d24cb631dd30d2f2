// Search: finds messages that are stored on this device.

import { fileOf } from "./media/file.js";

/** @import { Conv, Message } from "./rookery.js" */
/** @import { Client } from "./chat.js" */
/** @import { History } from "./history.js" */
/** @import { Row } from "./kinds.js" */

/** Number of messages that are read at once. */
const PAGE = 500;

/** Makes texts equal that differ only in case and accents. @param {string} text */
const folded = (text) => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();

/** Finds messages that contain all words, newest first. @param {Client} chat @param {string} text @param {Conv} [within] */
export async function* search(chat, text, within) {
  await chat.ready;
  const words = folded(text).split(/\s+/).filter(Boolean);
  const convs = words.length ? (within ? [within] : [...chat.tables.talks.keys()]) : [];
  const finds = convs.map((conv) => searchOne(chat.talk(conv), words));
  // Merges the findings of all conversations.
  const next = await Promise.all(finds.map((find) => find.next()));
  for (;;) {
    const at = (/** @type {number} */ i) => (next[i].value ? next[i].value.at : 0);
    const newest = next.reduce((best, _, i) => (at(i) > at(best) ? i : best), 0);
    if (!next[newest]?.value) return;
    yield next[newest].value;
    next[newest] = await finds[newest].next();
  }
}

/** @param {History} talk @param {string[]} words @returns {AsyncGenerator<Message, undefined>} */
async function* searchOne(talk, words) {
  /** @type {Row[]} */
  let rows = [];
  while ((rows = await talk.storedBefore(rows.at(-1), PAGE)).length) {
    for (const row of rows) {
      const message = talk.project(row);
      const file = fileOf(message);
      // The body of a call has only names of fields.
      const text =
        message.change || row.kind === "call"
          ? ""
          : folded(file ? `${file.text ?? ""} ${file.name ?? ""}` : message.body);
      if (text && words.every((word) => text.includes(word))) yield message;
    }
  }
}
