// Page of the settings: the space that the files of each chat use on this device, and the limit for large files.

import { t } from "../i18n/translation.js";
import { deviceFiles, freeFiles, setSizeLimit, SIZE_LIMITS, sizeLimit } from "../media/file-space.js";
import { sizeOf } from "../media/media-files.js";
import { talkAvatar } from "../ui/avatar.js";
import { el } from "../ui/element.js";
import { fullTitle } from "../ui/names.js";
import { ask } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { attempt, radioRow } from "./settings-controls.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */

/** @param {import("./settings-sheet.js").SettingsSheet} sheet */
export function openStoragePage(sheet) {
  const { chat } = sheet;
  const chats = el("section", { class: "card" });
  const show = async () => {
    const sizes = [...(await (await deviceFiles(chat)).copies.sizes())].sort(([, a], [, b]) => b - a);
    const total = sizes.reduce((sum, [, size]) => sum + size, 0);
    refill(
      chats,
      el("h3", { text: t("Files on this device: {size}", { size: sizeOf(total) }) }),
      ...sizes.map(([conv, size]) => chatRow(chat, conv, size, show)),
    );
  };
  const limits = SIZE_LIMITS.map((bytes) => {
    const label = bytes < Infinity ? t("Up to {size}", { size: sizeOf(bytes) }) : t("All files");
    return radioRow(
      "file-size",
      `${bytes}`,
      label,
      "",
      bytes === sizeLimit(chat),
      () => void setSizeLimit(chat, bytes),
    );
  });
  sheet.showPage(
    t("Storage"),
    el("p", {
      class: "note inset",
      text: t("The server deletes files after some weeks. This device keeps its own copies."),
    }),
    el(
      "section",
      { class: "card", role: "radiogroup", "aria-label": t("Media auto-download") },
      el("h3", { text: t("Media auto-download") }),
      ...limits,
    ),
    chats,
  );
  void attempt(show);
}

/** @param {Chat} chat @param {Conv} conv @param {number} size @param {() => Promise<void>} freed */
function chatRow(chat, conv, size, freed) {
  const title = conv === `u:${chat.me.value?.user}` ? t("Notes to yourself") : fullTitle(chat, conv);
  const label = t("Delete files");
  const free = async () => {
    const isAgreed = await ask({
      title: t("Delete the files of {name} from this device?", { name: title }),
      text: t("The messages stay. Old files are lost, unless your backup or another device has them."),
      choices: [{ value: "free", label: t("Delete"), danger: true }],
    });
    if (isAgreed) await attempt(() => freeFiles(chat, conv).then(freed));
  };
  return el(
    "div",
    { class: "item", role: "group", "aria-label": title },
    talkAvatar(chat, {
      conv,
      title,
      avatar: chat.conversations.value.find((each) => each.conv === conv)?.avatar,
      size: 40,
    }),
    el("span", { class: "item-text" }, el("b", { text: title, dir: "auto" }), el("small", { text: sizeOf(size) })),
    el("button", { type: "button", class: "button plain", text: label, "data-for": conv, onclick: free }),
  );
}
