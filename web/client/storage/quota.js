// Quota: recognises a full store. `media/files.js` cannot take this from the write queue, whose earlier version an open page has.

/** Whether a write has failed for lack of space. Only IndexedDB has a name for this cause. @param {unknown} error */
export const isFull = (error) => /quota|full|space/i.test(`${Object(error).name} ${Object(error).message}`);
