// Filter of the conversation list: all chats, or the unread ones.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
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
    const button = (/** @type {string} */ text, /** @type {boolean} */ isOn) => {
      const onclick = (/** @type {Event} */ { currentTarget }) => {
        this.isOn = isOn;
        for (const each of this.element.children) each.ariaPressed = String(each === currentTarget);
        refresh();
      };
      return el("button", { type: "button", text, "aria-pressed": !isOn, onclick });
    };
    this.element.append(button(t("All", {}, "chats"), false), button(t("Unread", {}, "chats"), true));
  }
}
