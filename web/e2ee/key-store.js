// Key store: chooses the place of the keys, and refuses places in which they would be lost.

import { indexedDbStore, memoryStore } from "../client/encryption-port.js";

/** @import { Store } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */

export const SHARED_STORE = "the chat uses the store of the keys. Give `openSeal` a store of its own";
const NO_STORE = "there is no place for the keys: give `openSeal` a store";
const NO_CHAT_STORE = "the stored keys belong to a device whose data is missing: give `openChat` its `store`";

/**
 * Returns the store for the keys of a signed-in user. `sharedAs`: its name for the other tabs, if they use it, too.
 *
 * @param {ChatPort} chat @param {string} name Name of the browser's database. @param {Store} [given] Store of the application.
 * @returns {{ store: Store, sharedAs?: string }}
 */
export function keyStoreOf({ data, options, storageState }, name, given) {
  const isInMemory = "isTemporary" in (data.store ?? {});
  if (given) return { store: checked(given, isInMemory && !options.store) };
  if (!("indexedDB" in globalThis || "document" in globalThis)) return { store: checked(undefined, false) };
  // A chat in memory is another device, whose keys would replace the stored ones. The chat decides: a second test of the
  // database could have another result.
  if (isInMemory) return { store: memoryStore() };
  /** @type {Store} */
  const store = indexedDbStore(name, undefined, (failure) => storageState?.report(store, failure));
  return { store, sharedAs: name };
}

/**
 * Returns a store that fails to read, and so gets no keys, unless the given one is fit for them.
 *
 * @param {Store | undefined} store @param {boolean} isNewDevice Whether the chat goes on without its data. @returns {Store}
 */
function checked(store, isNewDevice) {
  let isFit = false;
  const fit = async () => {
    if (!store) throw new Error(NO_STORE);
    const has = async (/** @type {string} */ key) => (await store.read("self", { from: key, to: key })).length > 0;
    if (!isFit && (await has("session"))) throw new Error(SHARED_STORE);
    if (!isFit && isNewDevice && (await has("keys"))) throw new Error(NO_CHAT_STORE);
    isFit = true;
    return store;
  };
  return {
    read: async (table, range) => (await fit()).read(table, range),
    write: async (rows) => (await fit()).write(rows),
    erase: async () => (isFit ? store?.erase() : undefined),
  };
}
