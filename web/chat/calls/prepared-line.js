// Prepared line: the message about a missed call, encrypted while the call rings. A closing page has no time to encrypt.

import { notify } from "../../client/internal.js";
import { cidOf } from "./journal-rules.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

export class PreparedLine {
  isSent = false;
  #chat;
  #conv;
  #call;
  /** @type {{ kind: string, body: string } | undefined} */
  #content;

  /** @param {Chat} chat @param {Conv} conv @param {string} call Id of the call. */
  constructor(chat, conv, call) {
    this.#chat = /** @type {Client} */ (chat);
    this.#conv = conv;
    this.#call = call;
  }

  /** @param {boolean} video */
  async encrypt(video) {
    const body = JSON.stringify({ outcome: "missed", video, ms: 0, call: this.#call });
    this.#content = await this.#chat.options.seal?.close(this.#conv, { kind: "call", body });
  }

  /** Sends the line with a request that outlives the page. Without a connection, the outbox must keep a line instead. */
  send() {
    const { link, nodes, data } = this.#chat;
    if (!this.#content || link.value.state !== "live") return;
    const ttl = this.#chat.talk(this.#conv).timer.value || undefined;
    const letter = { to: this.#conv, cid: cidOf(this.#call), ttl_s: ttl, ...this.#content };
    this.isSent = true;
    nodes.call("POST /v1/messages", letter, data.session?.token, { keepalive: true }).catch(console.warn);
  }

  /** Deletes the readable copy of an unsent line. */
  discard() {
    if (this.#content && !this.isSent) void notify(this.#chat, "discarded", this.#content.body);
    this.#content = undefined;
  }
}
