// Files of messages in this page: addresses of loaded pictures, and texts about files.

import { blobUrl, hasOriginal } from "../../client/internal.js";
import { mediaOf } from "../messages/message-text.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").MediaFile} MediaFile */
/** @typedef {import("../../client/rookery.js").Message} Message */

/** Pictures that stay in memory. */
const KEPT = 120;

/** Addresses of loaded pictures by `addressKey`, the one used last at the end. @type {Map<string, string>} */
const addresses = new Map();

/** Key of the file that a message shows now. An edit can replace a received one, and an own one gets its id late. @param {Message} message */
export const fileKey = (message) =>
  message.state === "received" ? `${message.key} ${mediaOf(message)?.id}` : message.key;

/** The smaller file takes the place of a photo that is not shrunk yet. @param {Message} message */
const addressKey = (message) => `${fileKey(message)} ${hasOriginal(message)}`;

/**
 * Address of a picture that is already loaded.
 *
 * @param {Message} message
 */
export function knownAddress(message) {
  const key = addressKey(message);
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
  const address = knownAddress(message) ?? blobUrl(blob);
  addresses.set(addressKey(message), address);
  for (const [key, old] of addresses) {
    if (addresses.size <= KEPT) break;
    URL.revokeObjectURL(old);
    addresses.delete(key);
  }
  return address;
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
