// Answered authors: asks the nodes for the messages that unread replies answer, if this device lacks them. Only the author
// tells whether such a reply concerns the user.

import { isSilent } from "../model/row.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */

/** Maximum number of requests for a conversation at once. The newest replies come first. */
const REQUESTS_MAX = 20;
/** Maximum number of remembered requests. */
const REMEMBERED_MAX = 1_000;

export class AnsweredAuthors {
  #chat;
  /** Requests by `mid`, also finished ones. @type {Map<string, Promise<void>>} */
  #requests = new Map();

  /** @param {Pick<Client, "history" | "messages" | "user">} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Stores the answered messages that are the user's own. Never rejects. @param {Conv} conv */
  async load(conv) {
    const { messages } = this.#chat;
    if (!messages.completeFrom(conv)) return;
    const mids = await messages.unknownAnswered(conv).catch(() => {
      // The next message of the conversation causes another attempt.
      return [];
    });
    if (this.#requests.size > REMEMBERED_MAX) this.#requests.clear();
    const requests = mids.slice(-REQUESTS_MAX).map((mid) => {
      const request = this.#requests.get(mid) ?? this.#request(conv, mid);
      this.#requests.set(mid, request);
      return request;
    });
    await Promise.all(requests);
  }

  /** @param {Conv} conv @param {string} mid */
  async #request(conv, mid) {
    const { history, messages, user } = this.#chat;
    try {
      if (await messages.find(conv, mid)) return;
      const row = await history.find(mid);
      if (row?.conv === conv && row.from === user && !isSilent(row))
        await messages.ingest([{ type: "page", conv, rows: [row] }]);
    } catch {
      // The next message of the conversation causes another attempt.
      this.#requests.delete(mid);
    }
  }
}
