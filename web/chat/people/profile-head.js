// Top of the sheets about a person or a group: picture, name, and the main actions as large buttons.

import { avatar } from "../ui/avatar.js";
import { botMark } from "../ui/bot-mark.js";
import { bdi, el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { changeMuting, isMuted } from "../messages/talk-menu.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */

/**
 * @param {{ title: string, id: string, avatar?: string, group?: boolean, lines: readonly string[], picture?: Element, isBot?: boolean }} about
 *   `picture` is shown instead of the avatar.
 * @param {(Node | false | undefined)[]} actions
 */
export function profileHead({ title, id, avatar: image, group, lines, picture, isBot }, ...actions) {
  return el(
    "div",
    { class: "profile-head" },
    picture ?? avatar({ title, id, avatar: image, size: 112, group }),
    el("h3", {}, bdi(title)),
    isBot && botMark(),
    ...lines.filter(Boolean).map((text) => el("p", { text, dir: "auto" })),
    actions.length ? el("div", { class: "profile-actions" }, ...actions) : null,
  );
}

/**
 * @param {string} image
 * @param {string} label
 * @param {(event: Event) => void} run
 */
export function largeButton(image, label, run) {
  return el(
    "button",
    { type: "button", class: "large-button", "data-for": label, onclick: run },
    icon(image),
    el("span", { text: label }),
  );
}

/**
 * Button that mutes a conversation for a chosen time, or ends the muting.
 *
 * @param {Chat} chat
 * @param {Conv} conv
 */
export function muteButton(chat, conv) {
  const muted = isMuted(chat, conv);
  return largeButton(muted ? "bell-off" : "bell", muted ? t("Unmute") : t("Mute"), (event) =>
    changeMuting(chat, conv, /** @type {Element} */ (event.currentTarget)),
  );
}
