// Search in messages that only the cluster has: a device stores those that its user has seen there.

import { hasAll, isSilent, project, wordsOf } from "../../client/internal.js";
import { importOf } from "../messages/imported-messages.js";
import { searchText } from "../messages/kinds/table.js";
import { authorOf } from "../messages/message-text.js";

/** @import { Row } from "../../client/internal.js" */
/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {{ mid: string, conv: Conv, from: string, at: number, body: string }} Found */

const PAGE = 200;
/** Messages that are read at most, the newest first. */
const READ_MAX = 5_000;

export class OlderMessages {
  #chat;
  #conv;
  /** Messages that were read for an earlier search. @type {Found[]} */
  #read = [];
  /** Number before which the next page ends. @type {number | undefined} */
  #before;
  #more = true;

  /**
   * @param {Chat} chat
   * @param {Conv} [conv] Searches only there.
   */
  constructor(chat, conv) {
    this.#chat = chat;
    this.#conv = conv;
  }

  /**
   * Finds texts that contain all words, newest first.
   *
   * @param {string} text
   * @param {AbortSignal} [signal]
   */
  async *search(text, signal) {
    const words = wordsOf(text);
    for (let index = 0; !signal?.aborted; index++) {
      if (index === this.#read.length && !(await this.#readPage())) return;
      const message = this.#read[index];
      if (message && hasAll(message.body, words)) yield message;
    }
  }

  /** Reads on until there is another text. Returns false if there is none. */
  async #readPage() {
    const known = this.#read.length;
    while (this.#more && this.#read.length === known && known < READ_MAX) {
      const range = { limit: PAGE, ...(this.#before !== undefined && { before: this.#before }) };
      const page = await (this.#conv
        ? this.#chat.call("GET /v1/conversations/{conv}/messages", { conv: this.#conv, ...range })
        : this.#chat.call("GET /v1/messages", range));
      const { data, messages } = /** @type {import("../../client/internal.js").Client} */ (this.#chat);
      const deletions = messages.hintedDeletions();
      for (const row of /** @type {Row[]} */ (page.messages).reverse()) {
        const { mid = "", n, conv: name, from, at, client } = row;
        if (isSilent(row) || data.blocked.includes(from) || deletions.has({ mid, n, conv: name, at, era: data.era }))
          continue;
        const place = { conv: name, from, at, client: client ?? undefined };
        const text = searchText(project(row, [], { me: "", delivered: 0, read: 0, starred: [] }));
        if (text) {
          this.#read.push({ mid, conv: place.conv, from: authorOf(place), at: importOf(place)?.at ?? at, body: text });
        }
      }
      this.#more = page.more && page.next !== undefined;
      this.#before = page.next;
    }
    return this.#read.length > known;
  }
}
