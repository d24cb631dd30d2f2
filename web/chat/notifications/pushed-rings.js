// Pushed rings: the service worker stores each call that it shows, so that a tab can give the call its line.

/** Table in the library's database. Only `calls/journal.js` reads it. */
export const PUSHED_RINGS = "pushedRings";

/** Returns the key and the row of a ring. @param {string} conv @param {number} at By the cluster's clock. @returns {[string[], object]} */
export const pushedRing = (conv, at) => [[PUSHED_RINGS, conv, `${at}`], { conv, at }];
