// Message port: all that the encryption can do with the stored messages of a chat.

import { readErasures } from "./messages/erasures.js";
import { forOlderTabs } from "./messages/older-tabs.js";
import { MessageStore } from "./messages/store.js";

/** @import { Conv } from "./rookery.js" */
/** @import { Storage } from "./messages/tables.js" */
/** @import { History, PageRange } from "./sources/history.js" */
/**
 * @typedef {Pick<MessageStore, "ingest" | "find" | "findAny" | "findAll" | "before" | "withRelations" | "relations" | "all" | "summary"
 *   | "summaries" | "conversations" | "completeFrom" | "deletions" | "isGone">} Messages
 */
/** A program can use the encryption of a node with its copy of an older library, whose chat has neither part. @typedef {{ user: string, data: any, talk(conv: Conv): any, messages?: Messages, history?: Pick<History, "fetch"> }} AnyChat */

/** Message stores for the data of older libraries. @type {WeakMap<object, Messages>} */
const adapted = new WeakMap();

/** Returns the messages of the present user. @param {AnyChat} chat @returns {Messages} */
export function messagesOf(chat) {
  const messages = chat.messages ?? adapted.get(chat.data) ?? new MessageStore(storageOf(chat), chat);
  if (!chat.messages) adapted.set(chat.data, messages);
  return messages;
}

/** Returns the erasures of messages that are not stored, page by page. @param {AnyChat} chat @param {Conv} [conv] Default: all. */
export const erasuresOf = (chat, conv) => readErasures(chat.messages ? chat.data : storageOf(chat), conv);

/** Loads a page of the nodes' history, and stores it. @param {AnyChat} chat @param {Conv} conv @param {PageRange} range @returns {ReturnType<History["fetch"]>} */
export const fetchPage = (chat, conv, range) => chat.history?.fetch(conv, range) ?? chat.talk(conv).fetch(range);

/** Adapts the data of 0.4.0 and before. Their views need flags, and 0.2.0 has no deletions. @param {AnyChat} chat @returns {Storage} */
function storageOf(chat) {
  const { data } = chat;
  const lacking = Object.fromEntries(
    ["revisions", "cuts", "deleted", "purges"].flatMap((table) => (table in data.tables ? [] : [[table, new Map()]])),
  );
  const log = () => data.log ?? { era: 0, head: 0 };
  return {
    store: data.store,
    unstored: new Set(),
    locks: undefined,
    indexChanges: () => [],
    load: async () => {},
    get tables() {
      return { ...lacking, ...data.tables };
    },
    get isClosed() {
      return data !== chat.data;
    },
    get idle() {
      return data.idle;
    },
    get position() {
      return data.position;
    },
    get log() {
      return log();
    },
    get era() {
      return log().era;
    },
    get blocked() {
      return data.blocked ?? [];
    },
    async commit(changes, signal) {
      await data.commit(forOlderTabs(changes.filter(({ table }) => !(table in lacking))), signal);
      return true;
    },
  };
}
