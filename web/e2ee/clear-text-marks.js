// Clear-text marks: shown on clear text in an encrypted conversation. Nodes choose the dates, numbers and senders of such
// messages, so only the order of their arrival at this device decides.

import { fetchPage, isEdit, isUnencrypted, messagesOf, sharedBy } from "../client/encryption-port.js";
import { isSame } from "./chat-rows.js";
import { isEncrypted } from "./streams.js";

/** @import { Conv, Events } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { EncryptedConversations } from "./encrypted-conversations.js" */
/** @import { Vault } from "./vault.js" */

/** Number of older messages that are loaded before a conversation becomes encrypted. */
const PAGE = 50;

export class Marks {
  #chat;
  #vault;
  #conversations;
  /** Messages that have arrived before their conversation was encrypted. @type {WeakSet<Events["message"]>} */
  #unmarked = new WeakSet();

  /** @param {ChatPort} chat @param {Vault} vault @param {EncryptedConversations} conversations */
  constructor(chat, vault, conversations) {
    this.#chat = chat;
    this.#vault = vault;
    this.#conversations = conversations;
  }

  /** Makes a conversation encrypted. Stores its newest messages first, so that they get no mark. @param {Conv} conv */
  async begin(conv) {
    const before = messagesOf(this.#chat).completeFrom(conv);
    if (before) {
      await fetchPage(this.#chat, conv, { limit: PAGE, ...(before < Infinity && { before }) }).catch(
        (/** @type {unknown} */ error) =>
          console.warn("rookery: cannot load the messages before the encryption:", error),
      );
    }
    // The first encrypted message makes another attempt.
    await this.#conversations
      .add(conv)
      .catch((error) => console.warn("rookery: cannot store that a conversation is encrypted:", error));
  }

  /** Reads once for each conversation what the following calls of `open` need. @param {readonly Events["message"][]} messages */
  async prepare(messages) {
    const convs = [...new Set(messages.flatMap((message) => (isEncrypted(message) ? [] : message.conv)))];
    const areEncrypted = await Promise.all(convs.map((conv) => this.#conversations.has(conv)));
    const clear = new Set(convs.filter((_, i) => !areEncrypted[i]));
    for (const message of messages) {
      if (isEncrypted(message)) clear.delete(message.conv);
      else if (clear.has(message.conv)) this.#unmarked.add(message);
    }
  }

  /** Returns the content of an unencrypted message, or nothing if it must not be shown. @param {Events["message"]} message */
  async open(message) {
    const { kind = "", body = "", mid, reply_to: target, client } = message;
    const conv = /** @type {Conv} */ (message.conv);
    // Settings of conversations are never encrypted.
    if (kind === ".state" || this.#unmarked.has(message) || !(await this.#conversations.has(conv)))
      return { kind, body };
    const marked = { kind, body, client: { ...client, unencrypted: true } };
    try {
      const known = await messagesOf(this.#chat).findAny({ conv, mid, kind, reply_to: target });
      if (known && !isUnencrypted(known) && !sharedBy(known) && isSame(known, message))
        return { kind, body, client: known.client };
      // Everybody who can write in the name of a user could otherwise replace the text of an encrypted message.
      return isEdit({ kind }) && target && (await this.#hasNoMark(conv, target)) ? undefined : marked;
    } catch (error) {
      console.warn("rookery: cannot compare a message with the stored ones:", error);
      return marked;
    }
  }

  /** Whether this device has a message, and shows it without a mark. @param {Conv} conv @param {string} mid */
  async #hasNoMark(conv, mid) {
    if (await this.#vault.get("mids", mid)) return true;
    const row = await messagesOf(this.#chat).findAny({ conv, mid });
    return !!row && !isUnencrypted(row);
  }
}
