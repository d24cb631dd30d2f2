// Loaders: the modules about files, which load with their first use.

export const loadFiles = () => import("./files.js");
export const loadSend = () => import("./send.js");
