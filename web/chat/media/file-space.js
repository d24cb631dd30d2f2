// Space for files: which received files this device loads in the background, and whether its storage is short.

import { live, loadFiles, statedSize } from "../../client/internal.js";

/** @import { Chat, MediaFile } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Choices for the largest file that is loaded without a tap, in bytes. The second one is the default. */
export const SIZE_LIMITS = [10e6, 100e6, Infinity];
/** Key of that choice in the table `self`. The library looks for missing files when it changes. */
const SETTING = "keepFiles";
/** Space that stays free for messages: a share of the quota, up to a number of bytes. */
const RESERVE_SHARE = 0.1;
const RESERVE_MAX = 300e6;

/** Set when a received file is larger than the free space that the browser reports. Smaller ones are still loaded. */
export const hasSkippedFile = live(false);

/** @param {Chat} chat */
export const sizeLimit = (chat) => Number(/** @type {Client} */ (chat).tables.self.get(SETTING) ?? SIZE_LIMITS[1]);

/** @param {Chat} chat @param {number} bytes */
export const setSizeLimit = (chat, bytes) =>
  /** @type {Client} */ (chat).data.commit([{ table: "self", key: SETTING, row: `${bytes}` }]);

/** Returns the files of the user on this device. @param {Chat} chat */
export const deviceFiles = async (chat) => (await loadFiles()).filesOf(chat);

/**
 * Returns the bytes that further files can take. Negative if space is short, and infinite if the browser does not tell.
 * Chromium reports free space even on a full disk, so only a failed write is certain.
 */
export async function freeSpace() {
  const { quota, usage = 0 } = (await navigator.storage?.estimate?.().catch(console.warn)) ?? {};
  return quota ? quota - usage - Math.min(RESERVE_MAX, quota * RESERVE_SHARE) : Infinity;
}

/** Returns the bytes that a received file may take now, or 0. @param {Chat} chat @param {MediaFile} file */
export async function spaceFor(chat, file) {
  const size = statedSize(file);
  if (Object(navigator).connection?.saveData || size > sizeLimit(chat)) return 0;
  const free = await freeSpace();
  if (size <= free) return Math.min(free, sizeLimit(chat));
  hasSkippedFile.set(true);
  return 0;
}

/** Deletes the files of a conversation from this device. @param {Chat} chat @param {import("../../client/rookery.js").Conv} conv */
export async function freeFiles(chat, conv) {
  const files = await deviceFiles(chat);
  await files.copies.free(conv);
  hasSkippedFile.set(false);
  files.spaceFreed();
}
