// Copied photo: puts the picture of a message on the clipboard.

import { AREA_MAX, drawPicture, SIDE_MAX } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { toast, toastError } from "../ui/toast.js";

/** @import { Chat, Message } from "../../client/rookery.js" */

/** The only type of picture that all clipboards take. */
const PNG = "image/png";

/** Whether the browser can copy pictures. */
export const canCopyPhotos = () => "ClipboardItem" in globalThis && !!navigator.clipboard?.write;

/** Copies a photo, and says so. @param {Chat} chat @param {Message} message */
export async function copyPhoto(chat, message) {
  const file = chat.openFile(message);
  const picture = file.then(asPng);
  // Safari allows the write only during the click, so the item gets its content later.
  const write = navigator.clipboard.write([new ClipboardItem({ [PNG]: picture })]);
  const [opened, drawn, written] = await Promise.allSettled([file, picture, write]);
  if (opened.status === "rejected") toastError(opened.reason);
  else if (drawn.status === "rejected") toast(t("This photo cannot be copied. Save it instead."));
  else toast(written.status === "rejected" ? t("The browser does not allow copying here.") : t("Copied"));
}

/** @param {Blob} photo */
async function asPng(photo) {
  if (photo.type === PNG) return photo;
  const bitmap = await createImageBitmap(photo);
  const { width, height } = bitmap;
  const scale = Math.min(1, SIDE_MAX / Math.max(width, height), Math.sqrt(AREA_MAX / (width * height)));
  const [w, h] = [width, height].map((side) => Math.max(1, Math.floor(side * scale)));
  return drawPicture({ w, h, quality: 1, type: PNG }, (context) => context.drawImage(bitmap, 0, 0, w, h)).finally(() =>
    bitmap.close(),
  );
}
