// Quota: recognises a full store. `media/files.js` cannot take this from the write queue, whose earlier version an open page has.

/** Causes of a failed write. On a full disk, Chromium reports a `DataError` for a file, and for a large row. */
const FULL = /quota|full|space|failed to write blobs(?! \(invalid)/i;

/** Whether a write has failed for lack of space. Only IndexedDB has a name for this cause. @param {unknown} error */
export const isFull = (error) => FULL.test(`${Object(error).name} ${Object(error).message}`);
