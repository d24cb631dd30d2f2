// Encrypted chat: joins a chat and its encryption. `encryption.d.ts` describes the interface.

import { Refusal } from "../client/network/http.js";
import { endOf } from "../client/account/lifecycle.js";
import { openChat } from "../client/rookery.js";
import { messagesOf } from "./message-stream.js";
import { openSeal } from "./parts/seal.js";

export * from "./parts/seal.js";

/** @import * as types from "./encryption.js" */
/** @import { Chat, Seal } from "../client/rookery.js" */
/** @import { Encryption } from "./parts/seal.js" */

/** @type {typeof types.openEncryptedChat} */
export function openEncryptedChat({ keyStore, neverClearText, ...options }) {
  /** @type {Seal["open"]} */
  const open = async (message) => {
    await keysReadable;
    const content = await seal.open(message);
    // The encryption marks clear text only in a conversation that has had an encrypted message.
    const isClear = neverClearText && content && !/^(mls$|\.)/.test(message.kind ?? "");
    return isClear ? { ...content, client: { ...message.client, unencrypted: true } } : content;
  };
  const chat = openChat({ ...options, seal: { close: (...given) => seal.close(...given), open } });
  /** @type {Encryption} */
  let seal;
  try {
    seal = openSeal(chat, keyStore, { ...options, neverClearText });
  } catch (error) {
    void chat.close();
    throw error;
  }
  chat.link.subscribe(({ state }) => state === "closed" && seal.stop());
  // Without its keys, the chat would acknowledge messages that it cannot decrypt.
  const keysReadable = keyStore?.read("self", { from: "", to: "" }).catch((error) => {
    void chat.close();
    const message = `the option \`keyStore\` cannot be read: ${error?.message ?? error}`;
    throw new Refusal({ code: "unavailable", reasonCode: "no_storage", message });
  });
  const ready = Promise.resolve(keysReadable).then(() => untilReady(chat, seal));
  ready.catch(() => {
    // An application can show `link` and `device` instead.
  });
  return { chat, encryption: seal, ready, messages: messagesOf(chat) };
}

/** @param {Chat} chat @param {Encryption} encryption @returns {Promise<void>} */
function untilReady(chat, encryption) {
  /** @type {(() => void)[]} */
  let ends = [];
  /** @type {Promise<void>} */
  const decided = new Promise((resolve, reject) => {
    const check = () => {
      const [link, { state, reason, reasonCode }] = [chat.link.value, encryption.device.value];
      const end = endOf(link);
      if (end) return reject(end);
      // The link knows the cause of a failed login.
      if (link.state !== "live") return;
      if (state === "failed") reject(new Refusal({ code: "unavailable", reasonCode, message: reason }));
      else if (state === "waiting")
        reject(new Refusal({ code: "forbidden", message: "another device of this user must approve this one" }));
      else if (state === "active") resolve();
    };
    ends = [chat.link.subscribe(check), encryption.device.subscribe(check)];
  });
  return decided.finally(() => ends.forEach((end) => end()));
}
