// Origin erasure: deletes all that the browser stores for this address, so that a later owner of the domain finds nothing.

import { closeInTray } from "../notifications/tray.js";

/** Returns the users whose chats this browser stores at this address. */
export async function storedUsers() {
  const names = (await indexedDB.databases()).flatMap(({ name }) => name ?? []);
  return (await Promise.all(names.map(userOf))).flatMap((user) => user ?? []);
}

/** A failed sign-in leaves a database without a session. @param {string} name @returns {Promise<string | undefined>} */
async function userOf(name) {
  const database = await result(indexedDB.open(name));
  try {
    if (!database.objectStoreNames.contains("rows")) return undefined;
    return (await result(database.transaction("rows").objectStore("rows").get(["self", "session"])))?.[1]?.user;
  } finally {
    database.close();
  }
}

/** Tries all kinds of storage, and then rejects with the first failure. */
export async function eraseOrigin() {
  const results = await Promise.allSettled([eraseWorkers().finally(eraseCaches), eraseDatabases()]);
  const clear = () => [localStorage, sessionStorage].forEach((storage) => storage.clear());
  clear();
  // The sign-in form can store values until the page ends.
  addEventListener("pagehide", clear);
  for (const each of results) if (each.status === "rejected") throw each.reason;
}

async function eraseWorkers() {
  for (const registration of (await navigator.serviceWorker?.getRegistrations()) ?? []) {
    try {
      await (await registration.pushManager?.getSubscription())?.unsubscribe();
      await closeInTray(registration, () => true);
    } catch (error) {
      // The subscription also ends with its registration.
      console.warn("cannot end the notifications:", error);
    }
    await registration.unregister();
  }
}

async function eraseCaches() {
  for (const name of await caches.keys()) await caches.delete(name);
}

async function eraseDatabases() {
  for (const { name = "" } of await indexedDB.databases()) await result(indexedDB.deleteDatabase(name));
}

/** @template T @param {IDBRequest<T>} request @returns {Promise<T>} */
const result = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
