// Thumbnails: the small picture that is a part of a message.

import { el } from "../ui/element.js";
import { mediaOf } from "./message-text.js";

/** @import { MediaFile, Message } from "../../client/rookery.js" */

/** @param {Pick<MediaFile, "thumb">} file */
export function thumbAddress({ thumb }) {
  if (!thumb) return undefined;
  const type = thumb.startsWith("_9j_") ? "jpeg" : "webp";
  return `data:image/${type};base64,${thumb.replaceAll("-", "+").replaceAll("_", "/")}`;
}

/** Returns no picture for an erased message, for that of a blocked person, and in a message request. @param {Message} message @param {{ request?: boolean }} [context] */
export function thumbnailOf(message, { request } = {}) {
  const file = !request && !message.blocked && mediaOf(message);
  const src = file && thumbAddress(file);
  return src ? el("img", { class: "thumbnail", alt: "", src, draggable: false }) : undefined;
}
