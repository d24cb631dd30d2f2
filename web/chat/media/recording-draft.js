// Unsent recording of a conversation, which this device stores until the user sends or deletes it.

import { deviceFiles } from "./file-space.js";
import { WebmIndexer } from "./webm-indexer.js";

/** @import { Context } from "../messages/message-row.js" */
/** `isFinished`: whether a WebM file has its index. @typedef {{ file: Blob, ms: number, levels: number[], isFinished?: boolean }} Draft */

/** End of the last task. A chat that opens again waits for the recording that it has left. @type {Promise<unknown>} */
let turn = Promise.resolve();

/**
 * Runs a task that stores or deletes the draft, after the earlier ones.
 *
 * @template T @param {Context} context @param {(draft: { read(): Promise<Draft | undefined>, write(draft?: Draft): Promise<void> }) => Promise<T>} task
 */
export function withDraft({ chat, talk: { conv } }, task) {
  // After a logout, these are still the files of this user.
  const files = deviceFiles(chat);
  const result = turn.then(() =>
    task({
      read: async () => (await files).recording(conv),
      write: async (draft) => (await files).keepRecording(conv, draft),
    }),
  );
  turn = Promise.allSettled([result]);
  return result;
}

/** A stored draft, in the form of a `Recording` that cannot go on. */
export class StoredRecording {
  isPaused = true;
  canResume = false;
  #draft;

  /** @param {Draft} draft */
  constructor(draft) {
    this.#draft = draft;
    this.ms = draft.ms;
    this.levels = draft.levels;
  }

  async listen() {
    return this.#draft.file;
  }

  async finish() {
    // The content of a deleted row can become unreadable.
    const { file: stored, isFinished } = this.#draft;
    const file = new Blob([await stored.arrayBuffer()], { type: stored.type });
    if (isFinished || !file.type.includes("webm")) return file;
    const indexer = new WebmIndexer();
    return indexer.index(file).finally(() => indexer.stop());
  }
}
