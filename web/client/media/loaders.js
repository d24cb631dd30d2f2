// Loaders: the modules about files, which load with their first use.

export const loadFiles = () => import("./files.js");

const importSend = () => import("./send.js");
/** @type {Promise<unknown>} */
let lastImport = Promise.resolve();

/** Resolves in the order of the calls, in which the uploads begin. Chromium resolves simultaneous imports in any order. */
export const loadSend = () => (lastImport = lastImport.then(importSend, importSend));
