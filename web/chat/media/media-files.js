// Files of messages in this page: addresses of loaded pictures, saving, and texts about files.

import { el } from "../ui/element.js";
import { formOf, mediaOf } from "../messages/message-text.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").MediaFile} MediaFile */
/** @typedef {import("../../client/rookery.js").Message} Message */

/** Pictures that stay in memory. */
const KEPT = 120;
/** Time in which the browser begins to save a file. */
const SAVE_MS = 60_000;

/** Addresses of loaded pictures by `fileKey`, the one used last at the end. @type {Map<string, string>} */
const addresses = new Map();

/** Key of the file that a message shows now. An edit can replace a received one, and an own one gets its id late. @param {Message} message */
export const fileKey = (message) =>
  message.state === "received" ? `${message.key} ${mediaOf(message)?.id}` : message.key;

/**
 * Address of a picture that is already loaded.
 *
 * @param {Message} message
 */
export function knownAddress(message) {
  const key = fileKey(message);
  const address = addresses.get(key);
  if (address) {
    addresses.delete(key);
    addresses.set(key, address);
  }
  return address;
}

/**
 * Loads a picture, and returns its address.
 *
 * @param {Chat} chat
 * @param {Message} message
 * @param {Parameters<Chat["openFile"]>[1]} [options]
 */
export async function loadAddress(chat, message, options) {
  const known = knownAddress(message);
  if (known) return known;
  const blob = await chat.openFile(message, options);
  // The viewer and the conversation can load the same picture at the same time.
  const address = knownAddress(message) ?? URL.createObjectURL(blob);
  addresses.set(fileKey(message), address);
  for (const [key, old] of addresses) {
    if (addresses.size <= KEPT) break;
    URL.revokeObjectURL(old);
    addresses.delete(key);
  }
  return address;
}

/**
 * Address of the small picture that is a part of the message.
 *
 * @param {Pick<MediaFile, "thumb">} file
 */
export function thumbAddress({ thumb }) {
  if (!thumb) return undefined;
  const type = thumb.startsWith("_9j_") ? "jpeg" : "webp";
  return `data:image/${type};base64,${thumb.replaceAll("-", "+").replaceAll("_", "/")}`;
}

/**
 * Saves a file of a message to the user's disk.
 *
 * @param {Chat} chat
 * @param {Message} message
 * @param {Parameters<Chat["openFile"]>[1]} [options]
 */
export async function saveFile(chat, message, options) {
  const file = mediaOf(message);
  if (!file) return;
  try {
    const address = URL.createObjectURL(await chat.openFile(message, options));
    el("a", { href: address, download: fileName(file, message.at) }).click();
    setTimeout(() => URL.revokeObjectURL(address), SAVE_MS);
  } catch (error) {
    if (!options?.signal?.aborted) toastError(error);
  }
}

/** Whether the browser can give a file to other apps. @param {MediaFile} file */
export const canShare = (file) =>
  !!navigator.canShare?.({ files: [new File([], fileName(file, 0), { type: file.type })] });

/** Offers the file of a message to other apps. @param {Chat} chat @param {Message} message */
export async function shareFile(chat, message) {
  const file = mediaOf(message);
  if (!file) return;
  const content = await chat.openFile(message);
  const files = [new File([content], fileName(file, message.at), { type: content.type })];
  const share = () =>
    navigator.share({ files }).catch((error) => {
      // The browser also rejects when the user closes its dialog.
      if (error.name !== "AbortError") toast(t("This file cannot be shared here. Save it instead."));
    });
  // A click allows the dialog only for some seconds, and a download can take longer.
  const isLate = navigator.userActivation?.isActive === false;
  if (!isLate || (await ask({ title: t("The file is ready"), choices: [{ value: "share", label: t("Share") }] })))
    await share();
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

/** Size of a file for people: `340 KB`, `2.4 MB`. @param {number} bytes */
export function sizeOf(bytes) {
  if (bytes < 1_000) return t("{size, plural, other {# bytes}}", { size: bytes });
  const power = Math.min(4, Math.floor(Math.log10(bytes) / 3));
  const value = bytes / 1_000 ** power;
  const size = value < 10 ? Math.round(value * 10) / 10 : Math.round(value);
  if (power === 1) return t("{size} KB", { size });
  if (power === 2) return t("{size} MB", { size });
  return power === 3 ? t("{size} GB", { size }) : t("{size} TB", { size });
}

/**
 * Size and type of a file. Not all clients tell the size of a compressed one.
 *
 * @param {MediaFile} file
 */
export function factsOf(file) {
  const size = file.pack ? file.unpacked : file.size;
  return [size === undefined ? "" : sizeOf(size), extensionOf(file)].filter(Boolean).join(" · ");
}

/** Short type of a file for its picture: `PDF`, `ZIP`. @param {Pick<MediaFile, "name" | "type">} file */
export function extensionOf({ name = "", type }) {
  const end = /\.([a-z0-9]{1,5})$/i.exec(name)?.[1] ?? /^\w+\/([a-z0-9]{1,4})$/.exec(type)?.[1] ?? "";
  return end.toUpperCase();
}

/** Whether `decode()` of a picture has failed. @param {unknown} error */
export const isUndecodable = (error) => error instanceof DOMException && error.name === "EncodingError";

/** Reports a video that the browser cannot show. @param {HTMLVideoElement} video @param {() => void} run */
export function onUnplayable(video, run) {
  video.addEventListener("error", run);
  // Without the codec of the picture, browsers play the sound and report no error.
  video.addEventListener("loadedmetadata", () => {
    if (!video.videoWidth) run();
  });
}
