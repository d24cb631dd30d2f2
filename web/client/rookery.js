// Chat client for browsers, Node.js, Deno and React Native. `rookery.d.ts` describes the interface.

export { allMessages, sendOnce } from "./search/archive.js";
export { openChat } from "./chat.js";
export { openConnection } from "./network/connection.js";
export { Refusal } from "./network/http.js";
export { fileOf } from "./model/file.js";
export { sendReport } from "./people/report.js";
export { indexedDbStore } from "./storage/indexed-db.js";
export { memoryStore } from "./storage/memory-store.js";

/** @import * as rookery from "./rookery.js" */

// The rest of the media part is loaded with its first use.

/** @type {typeof rookery.prepareFile} */
export const prepareFile = async (file, options) => (await import("./media/prepare.js")).prepareFile(file, options);

/** @type {typeof rookery.storeFile} */
export const storeFile = async (chat, file, options) =>
  (await import("./media/send.js")).storeFile(chat, file, options);

/** @type {typeof rookery.keepFile} */
export const keepFile = async (chat, file) => (await import("./media/send.js")).keepFile(chat, file);
