// Chat client for browsers, Node.js, Deno and React Native. `rookery.d.ts` describes the interface.

export { openChat } from "./chat.js";
export { allMessages, sendOnce } from "./archive.js";
export { openConnection } from "./connection.js";
export { indexedDbStore } from "./data.js";
export { Refusal } from "./http.js";
export { memoryStore } from "./memory-store.js";
export { sendReport } from "./report.js";
export { fileOf } from "./media/file.js";

/** @import * as rookery from "./rookery.js" */

// The rest of the media part is loaded with its first use.

/** @type {typeof rookery.prepareFile} */
export const prepareFile = async (file, options) => (await import("./media/prepare.js")).prepareFile(file, options);

/** @type {typeof rookery.storeFile} */
export const storeFile = async (chat, file, options) =>
  (await import("./media/send.js")).storeFile(chat, file, options);

/** @type {typeof rookery.keepFile} */
export const keepFile = async (chat, file) => (await import("./media/send.js")).keepFile(chat, file);
