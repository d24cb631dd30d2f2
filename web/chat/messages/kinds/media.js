// Kind `media`: a photo, video, sticker, voice message or other file. Export and import carry the file itself.

import { t } from "../../i18n/translation.js";
import { FORMS, formOf, isSticker, lengthOf, mediaOf } from "../message-text.js";
import { PREVIEW_MAX, exportedText, previewLine } from "./text.js";

/** @import { MediaFile, Message } from "../../../client/rookery.js" */
/** @import { Kind } from "./table.js" */

/** @param {Message} message Accepted by this kind. */
const fileIn = (message) => /** @type {MediaFile} */ (mediaOf(message));

/** @type {Kind} */
export const media = {
  accepts: (message) => !!mediaOf(message),
  preview(message, nameOf) {
    if (isSticker(message)) return t("Sticker");
    const file = fileIn(message);
    const form = formOf(file);
    const name = form === "file" || form === "audio" ? file.name : undefined;
    const label =
      form === "voice" && file.ms ? t("Voice message, {length}", { length: lengthOf(file.ms) }) : FORMS[form][2]();
    return file.text === undefined ? (name ?? label).slice(0, PREVIEW_MAX) : previewLine(message, file.text, nameOf);
  },
  sign(message) {
    const [icon, emoji] = FORMS[formOf(fileIn(message))];
    return isSticker(message) ? { icon: "smile" } : { icon, emoji };
  },
  searchText: (message) => [fileIn(message).text, fileIn(message).name].filter(Boolean).join(" "),
  forward: (message) => JSON.stringify(fileIn(message)),
  isEditable: true,
  isWithheld: true,
  export(message) {
    const { text, name = "", type, size, w, h, ms, wave, sticker } = fileIn(message);
    return { text, file: { name, type, size, w, h, ms, wave, sticker } };
  },
  import: (fields) => (fields.file || exportedText(fields) ? { text: exportedText(fields) } : undefined),
};
