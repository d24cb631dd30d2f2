// History sender: sends the earlier messages of a group to a new member in parts, the newest first.

import { messagesOf, timeOf } from "../../client/encryption-port.js";
import { loadAll } from "../chat-rows.js";
import { SHARED } from "../content-copies.js";
import { storeText } from "../earlier-messages/answer-files.js";
import { IDS, shortAnswers } from "../earlier-messages/rules.js";
import { CONTENT_MAX } from "../streams.js";
import { HISTORY_MAX, PART_LENGTH, lineOf } from "./rules.js";

/** @import { ChatPort, Row } from "../../client/encryption-port.js" */
/** @import { Channel } from "./channel.js" */
/** @import { Newcomer, Newcomers } from "./newcomers.js" */
/** @import { Setting } from "./rules.js" */

/** Number of messages that are read at once. */
const PAGE = 500;
/** Longest part that needs no file, in bytes. JSON in JSON can double the length. */
const SHORT_MAX = CONTENT_MAX / 4;
/** Room for the kind and the group in a message, in bytes. */
const HEADER_MAX = 128;

export class Sender {
  #chat;
  #channel;
  #newcomers;

  /** @param {ChatPort} chat @param {Channel} channel @param {Newcomers} newcomers */
  constructor(chat, channel, newcomers) {
    this.#chat = chat;
    this.#channel = channel;
    this.#newcomers = newcomers;
  }

  /** Sends the next part, and stores the progress. @param {Newcomer} newcomer @param {Setting} setting */
  async sendPart(newcomer, { on, by, at }) {
    const { conv, user } = newcomer;
    // This fails before any upload while the member has no keys.
    await this.#post(newcomer, { setting: { on, by, at } });
    await this.#newcomers.change(conv, user, (old) => old && { erased: old.erased ?? [] });
    await loadAll(this.#chat, conv);
    const { text, oldest } = await this.#readPart(newcomer);
    const blob = new Blob([text]);
    const file =
      blob.size > SHORT_MAX &&
      (await storeText(this.#chat, blob).catch((error) => {
        // The cluster stores no files, or none of this size.
        if (!/^(not_found|too_large)$/.test(error.code)) throw error;
      }));
    // The member may have been removed during the upload.
    if ((await this.#newcomers.get(conv, user))?.state !== "agreed") return;
    if (file) await this.#post(newcomer, { file });
    else if (text) for (const body of shortAnswers(text, HEADER_MAX)) await this.#post(newcomer, JSON.parse(body));
    const length = (newcomer.length ?? 0) + text.length;
    if (!oldest || !file || length >= HISTORY_MAX) await this.#newcomers.finish(conv, user);
    else await this.#newcomers.change(conv, user, (old) => old?.state === "agreed" && { oldest, length });
  }

  /** Passes the next erasures on. @param {Newcomer} newcomer */
  async sendErasures(newcomer) {
    const erased = newcomer.erased?.slice(0, IDS) ?? [];
    await this.#post(newcomer, { erased });
    await this.#newcomers.change(
      newcomer.conv,
      newcomer.user,
      (old) => old && { erased: old.erased?.slice(erased.length) },
    );
  }

  /** Returns the lines of the next part. `oldest` is missing in the last one. @param {Newcomer} newcomer */
  async #readPart({ conv, oldest, joinedAt = 0 }) {
    const messages = messagesOf(this.#chat);
    let text = "";
    // A part ends between two times, so that the next one begins before the time of its oldest message.
    let page = await messages.before(conv, PAGE, oldest && timeOf(oldest.mid));
    for (; page.length; page = await messages.before(conv, PAGE, timeOf(page.at(-1)?.mid))) {
      const entries = await messages.withRelations(page.filter(({ at }) => at <= joinedAt));
      for (const [i, { row, relations }] of entries.entries()) {
        text += lineOf(
          row,
          relations.sort((a, b) => a.at - b.at || a.seq - b.seq),
          this.#chat.data.era,
        );
        const isLastOfTime = timeOf(entries[i + 1]?.row.mid) !== timeOf(row.mid);
        if (text.length >= PART_LENGTH && isLastOfTime)
          return { text, oldest: { mid: row.mid, n: row.n, seq: row.seq } };
      }
    }
    return { text };
  }

  /** A group can have members that a node has invented, so this is a direct message. @param {Newcomer} newcomer @param {object} fields */
  #post({ conv, user }, fields) {
    return this.#channel.post(`u:${user}`, SHARED, { conv, ...fields });
  }
}
