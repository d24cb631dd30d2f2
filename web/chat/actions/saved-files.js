// Saved files: gives the files of messages to the user's disk, to the browser's viewer, or to other apps.

import { blobUrl } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { formOf, mediaOf } from "../messages/message-text.js";
import { el } from "../ui/element.js";
import { isIos } from "../ui/platform.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";
import { claimsPdf, isViewable, viewPdf } from "./pdf-viewer.js";

/** @import { Chat, MediaFile, Message } from "../../client/rookery.js" */

/** Time in which the browser begins to save a file. */
const SAVE_MS = 60_000;
/** Pause between two downloads. Chromium drops those beyond ten in a second. */
const PAUSE_MS = 150;

/**
 * Saves the file of a message to the user's disk. Shows a failure.
 *
 * @param {Chat} chat @param {Message} message @param {Parameters<Chat["openFile"]>[1]} [options]
 */
export async function saveFile(chat, message, options) {
  try {
    download(await namedFileOf(chat, message, options));
  } catch (error) {
    if (!options?.signal?.aborted) toastError(error);
  }
}

/** Shows a PDF file if that is safe, and saves any other file. Shows a failure. @type {typeof saveFile} */
export async function viewOrSaveFile(chat, message, options) {
  try {
    const file = await namedFileOf(chat, message, options);
    if (claimsPdf(fileIn(message)) && (await isViewable(file))) await viewPdf(file);
    else download(file);
  } catch (error) {
    if (!options?.signal?.aborted) toastError(error);
  }
}

/** Saves the files one by one. A missing file does not keep the others back. @param {Chat} chat @param {readonly Message[]} messages */
export async function saveFiles(chat, messages) {
  if (messages.length === 1) return saveFile(chat, messages[0]);
  // Safari on iOS keeps only one of several downloads. Its dialog for sharing saves all.
  if (isIos() && canShareFiles(messages)) return shareFiles(chat, messages);
  toast(t("{count, plural, one {Saving # file…} other {Saving # files…}}", { count: messages.length }));
  let failed = 0;
  for (const message of messages) {
    await namedFileOf(chat, message).then(download, (error) => {
      console.warn("cannot save a file:", error);
      failed += 1;
    });
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
  if (failed)
    toast(
      t("{count, plural, one {# file could not be saved.} other {# files could not be saved.}}", { count: failed }),
    );
}

/** Whether the browser can give these files to other apps. @param {readonly Message[]} messages */
export const canShareFiles = (messages) =>
  !!navigator.canShare?.({
    files: messages.map(fileIn).map((file) => new File([], fileName(file, 0), { type: file.type })),
  });

/** Offers files to other apps. @param {Chat} chat @param {readonly Message[]} messages */
export async function shareFiles(chat, messages) {
  const isOne = messages.length === 1;
  if (!isOne) toast(t("Preparing…"));
  /** @type {File[]} */
  const files = [];
  for (const message of messages) files.push(await namedFileOf(chat, message));
  // A click allows the dialog only for some seconds, and a download can take longer.
  const isLate = navigator.userActivation?.isActive === false;
  const title = isOne ? t("The file is ready") : t("The files are ready");
  if (isLate && !(await ask({ title, choices: [{ value: "share", label: t("Share") }] }))) return;
  await navigator.share({ files }).catch((error) => {
    // The browser also rejects when the user closes its dialog.
    if (error.name === "AbortError") return;
    toast(
      isOne
        ? t("This file cannot be shared here. Save it instead.")
        : t("These files cannot be shared together. Select fewer files."),
    );
  });
}

/** @param {Message} message Has a file. */
const fileIn = (message) => /** @type {MediaFile} */ (mediaOf(message));

/** @param {Chat} chat @param {Message} message @param {Parameters<Chat["openFile"]>[1]} [options] */
async function namedFileOf(chat, message, options) {
  const content = await chat.openFile(message, options);
  return new File([content], fileName(fileIn(message), message.at), { type: content.type });
}

/** @param {File} file */
function download(file) {
  const address = blobUrl(file);
  el("a", { href: address, download: file.name }).click();
  setTimeout(() => URL.revokeObjectURL(address), SAVE_MS);
}

/**
 * Name for a saved file. Pictures from a camera or the clipboard often have none.
 *
 * @param {MediaFile} file
 * @param {number} at
 */
function fileName(file, at) {
  if (file.name) return file.name;
  const day = new Date(at).toISOString().slice(0, 19).replace("T", " ").replaceAll(":", ".");
  const end =
    file.type
      .split("/")[1]
      ?.replace(/[+;].*/, "")
      .replace("jpeg", "jpg") ?? "bin";
  return `Rookery ${formOf(file)} ${day}.${end}`;
}
