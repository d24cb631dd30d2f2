// Key store: chooses the place of the keys, and refuses places in which they would be lost, or which belong to another user.

import { indexedDbStore, memoryStore } from "../client/encryption-port.js";
import { readEntry } from "./device-chain.js";

/** @import { Store } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */

export const SHARED_STORE = "the chat uses the store of the keys. Give `openSeal` a store of its own";
const NO_STORE = "there is no place for the keys: give `openSeal` a store";
const NO_CHAT_STORE = "the stored keys belong to a device whose data is missing: give `openChat` its `store`";
const OTHER_USER = "the store of the keys belongs to another user: give each user a separate one, or erase it";
/** Key of the user's name in the table `self` of an application's store. */
const OWNER = "owner";

/**
 * Returns the store for the keys of a signed-in user. `sharedAs`: its name for the other tabs, if they use it, too.
 *
 * @param {ChatPort} chat @param {string} user @param {string} name Name of the browser's database, which includes the user.
 * @param {Store} [given] Store of the application. @returns {{ store: Store, sharedAs?: string }}
 */
export function keyStoreOf({ data, options, storageState }, user, name, given) {
  const isInMemory = "isTemporary" in (data.store ?? {});
  if (given) return { store: checked(given, user, isInMemory && !options.store) };
  if (!("indexedDB" in globalThis || "document" in globalThis)) return { store: checked(undefined, user, false) };
  // A chat in memory is another device, whose keys would replace the stored ones. The chat decides: a second test of the
  // database could have another result.
  if (isInMemory) return { store: memoryStore() };
  /** @type {Store} */
  const store = indexedDbStore(name, undefined, (failure) => storageState?.report(store, failure));
  return { store, sharedAs: name };
}

/**
 * Returns a store that fails to read, and so gets no keys, unless the given one is fit for them. Its first write names the user.
 *
 * @param {Store | undefined} store @param {string} user @param {boolean} isNewDevice Whether the chat goes on without its data.
 * @returns {Store}
 */
function checked(store, user, isNewDevice) {
  let isFit = false;
  let hasOwner = false;
  const fit = async () => {
    if (!store) throw new Error(NO_STORE);
    if (isFit) return store;
    if (await rowIn(store, "self", "session")) throw new Error(SHARED_STORE);
    if (isNewDevice && (await rowIn(store, "self", "keys"))) throw new Error(NO_CHAT_STORE);
    const owner = await rowIn(store, "self", OWNER);
    if (owner ? owner !== user : await hasForeignKeys(store, user)) throw new Error(OTHER_USER);
    hasOwner ||= !!owner;
    isFit = true;
    return store;
  };
  return {
    read: async (table, range) => (await fit()).read(table, range),
    async write(rows) {
      // A write of its own could fail in a full store, and with it the reads.
      await (await fit()).write(hasOwner ? rows : [...rows, { table: "self", key: OWNER, row: user }]);
      hasOwner = true;
    },
    erase: async () => (isFit ? store?.erase() : undefined),
  };
}

/** Whether the keys in a store without an owner are in the chain of another user. Releases up to 0.6.0 store no owner. @param {Store} store @param {string} user */
async function hasForeignKeys(store, user) {
  const { publicKey } = (await rowIn(store, "self", "keys")) ?? {};
  const hasKey = (/** @type {any} */ row) =>
    /** @type {string[]} */ (row?.chain ?? []).some((entry) => readEntry(entry).key === publicKey);
  if (!publicKey || hasKey(await rowIn(store, "chains", user))) return false;
  return (await store.read("chains", { from: "", to: "\uffff" })).some(hasKey);
}

/** @param {Store} store @param {string} table @param {string} key @returns {Promise<any>} */
const rowIn = async (store, table, key) => (await store.read(table, { from: key, to: key }))[0];
