// Filter of the conversation list: all chats, or the unread ones.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { layerSwitch } from "../ui/layers.js";
import { emptyState } from "../ui/placeholders.js";

/** @param {import("../../client/rookery.js").Conversation} conversation */
export const isUnread = ({ unread, markedUnread }) => unread > 0 || !!markedUnread;

export class UnreadFilter {
  isOn = false;
  element = el("div", { class: "filters" });
  /** Shown in the place of an empty list. */
  empty = emptyState("ticks", t("No unread chats"));

  /** @param {() => void} refresh Shows the list again. */
  constructor(refresh) {
    const setLayer = layerSwitch({ isList: true, close: () => choose(false) });
    const choose = (/** @type {boolean} */ isOn) => {
      this.isOn = isOn;
      setLayer(isOn);
      all.ariaPressed = String(!isOn);
      unread.ariaPressed = String(isOn);
      refresh();
    };
    const button = (/** @type {string} */ text, /** @type {boolean} */ isOn) =>
      el("button", { type: "button", text, "aria-pressed": !isOn, onclick: () => choose(isOn) });
    const all = button(t("All", {}, "chats"), false);
    const unread = button(t("Unread", {}, "chats"), true);
    this.element.append(all, unread);
  }
}
