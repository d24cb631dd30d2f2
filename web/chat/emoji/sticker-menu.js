// Sticker menu: adds a sticker of a conversation to the user's collection.

import { t } from "../i18n/translation.js";
import { openMenu } from "../ui/menu.js";
import { toast, toastError } from "../ui/toast.js";
import { notesOf, readStickers, sendSticker, STICKERS_MAX } from "./stickers.js";

/** @import { Chat, Message } from "../../client/rookery.js" */

/** @param {Chat} chat @param {Message} sticker @param {Element} at */
export function openStickerMenu(chat, sticker, at) {
  openMenu(at, [{ label: t("Add to my stickers"), icon: "add", run: () => void add(chat, sticker).catch(toastError) }]);
}

/** @param {Chat} chat @param {Message} sticker */
async function add(chat, sticker) {
  if ((await readStickers(chat)).length >= STICKERS_MAX)
    return toast(t("Your sticker collection is full. Remove a sticker first."));
  await sendSticker(notesOf(chat), await chat.openFile(sticker), { ttl: 0 });
  toast(t("Added to your stickers"));
}
