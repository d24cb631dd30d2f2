// Request to the worker that reads the text of an export.

import { startWorker } from "../../../client/internal.js";
import { language } from "../../i18n/translation.js";
import { readChatFile } from "./chat-file.js";

/** @import { Archive, ArchivedMessage } from "../archive.js" */

/**
 * Like `readChatFile`. Reads in this thread if the worker does not start, for example after an upgrade of the nodes.
 *
 * @param {Blob} file @param {Parameters<typeof readChatFile>[1]} options @param {AbortSignal} [signal]
 * @returns {Promise<Archive | undefined>}
 */
export function readInWorker(file, options, signal) {
  signal?.throwIfAborted();
  const worker = startWorker(new URL("import-worker.js", import.meta.url));
  if (!worker) return readChatFile(file, options);
  const sources = [...options.files];
  // Functions cannot be sent. Several paths of one file must keep one object.
  const copies = new Map(sources.map(([, source]) => [source, { name: source.name }]));
  const files = new Map(sources.map(([path, source]) => [path, copies.get(source)]));
  /** @type {ArchivedMessage[]} */
  const messages = [];
  return new Promise((resolve, reject) => {
    signal?.addEventListener("abort", () => reject(signal.reason));
    worker.onerror = () => resolve(readChatFile(file, options));
    worker.onmessage = ({ data: { batch, archive, error } }) => {
      if (batch) messages.push(...batch);
      else if (error) reject(error);
      else resolve(archive && { ...archive, messages, files: usedFiles(archive, options.files) });
    };
    worker.postMessage({ file, options: { ...options, files }, language });
  }).finally(() => worker.terminate());
}

/** Returns the files of an archive in the form that can be opened. @param {Archive} archive @param {Archive["files"]} all */
function usedFiles({ files }, all) {
  const byName = new Map([...all.values()].map((source) => [source.name, source]));
  return new Map([...files].map(([path, { name }]) => [path, byName.get(name)]));
}
