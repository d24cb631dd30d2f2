// Pushed rings: the service worker stores each call that it shows, so that a tab can give the call its line.

/** Table in the library's database. Only `calls/journal.js` reads it. */
export const PUSHED_RINGS = "pushedRings";

/** @param {string} database @param {string} conv @param {number} at Time of the ring, by the cluster's clock. */
export async function storePushedRing(database, conv, at) {
  const opening = indexedDB.open(database);
  // The user has signed out: an empty database must not take the place of the next one.
  opening.onupgradeneeded = () => opening.transaction?.abort();
  await new Promise((resolve, reject) => {
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      const transaction = opening.result.transaction("rows", "readwrite");
      transaction.objectStore("rows").put({ conv, at }, [PUSHED_RINGS, conv, `${at}`]);
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
      opening.result.close();
    };
  });
}
