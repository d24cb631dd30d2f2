/** `rookery/encryption`: a chat with end-to-end encryption. */

import type { Chat, ChatOptions, Message, Store } from "../client/rookery.js";
import type { Encryption, SealOptions } from "./parts/seal.js";

export * from "./parts/seal.js";

export interface EncryptedChatOptions extends Omit<ChatOptions, "seal">, SealOptions {
  /** Keeps the keys of this device. Needed outside a browser, and must differ from `store`. */
  keyStore?: Store;
  /** Whether received messages wait in the store until `messages` has delivered them. Default: false. */
  stream?: boolean;
}

export interface EncryptedChat {
  /** `chat.close()` also ends the encryption and `messages`. */
  readonly chat: Chat;
  readonly encryption: Encryption;
  /**
   * Resolves as soon as this device can send. Rejects with a `Refusal` if that needs a person: after a wrong password, with
   * too many devices, without a store, or before an approval. Waits while no node answers.
   * An unreadable `keyStore` also closes the chat.
   */
  readonly ready: Promise<void>;
  /**
   * Decrypted messages of other users in all conversations, from the first start of this device on. Needs `stream`, and
   * has one reader, so use it in one tab only. A message counts as handled when the loop asks for the next one, unless the
   * chat is closed by then. Until then, it comes again after a restart.
   *
   * Left out are blocked users, silent kinds such as reactions, and messages that were erased meanwhile. An unreadable
   * message comes when its content has arrived. With `neverClearText`, all clear text has `client.unencrypted`. Throws a `Refusal` when the session ends.
   */
  readonly messages: AsyncIterable<Message>;
}

export function openEncryptedChat(options: EncryptedChatOptions): EncryptedChat;
