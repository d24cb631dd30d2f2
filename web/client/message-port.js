// Message port: all that the encryption can do with the stored messages of a chat.

import { readErasures } from "./messages/erasures.js";

/** @import { Conv } from "./rookery.js" */
/** @import { MessageStore } from "./messages/store.js" */
/** @import { Storage } from "./messages/tables.js" */
/** @import { History, PageRange } from "./sources/history.js" */
/**
 * @typedef {Pick<MessageStore, "ingest" | "find" | "findAny" | "findAll" | "before" | "withRelations" | "relations" | "all" | "summary"
 *   | "summaries" | "conversations" | "completeFrom" | "deletions" | "isGone">} Messages
 */

/** Returns the messages of the present user. @param {{ messages: Messages }} chat */
export const messagesOf = (chat) => chat.messages;

/** Returns the erasures of messages that are not stored, page by page. @param {{ data: Storage }} chat @param {Conv} [conv] Default: all. */
export const erasuresOf = (chat, conv) => readErasures(chat.data, conv);

/** Loads a page of the nodes' history, and stores it. @param {{ history: Pick<History, "fetch"> }} chat @param {Conv} conv @param {PageRange} range */
export const fetchPage = (chat, conv, range) => chat.history.fetch(conv, range);
