// Menus and selection of the open conversation: puts the actions at the pressed message.

import { openActionMenu, openReactions } from "../actions/menu.js";
import { SelectionBar } from "../actions/selection-bar.js";
import { t } from "../i18n/translation.js";
import { preview } from "../messages/kinds/table.js";
import { MessageRow } from "../messages/message-row.js";
import { liftMessage } from "./lifted-message.js";
import { picturesOf } from "./subject.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { Anchor } from "../actions/menu.js" */
/** @import { Item } from "../actions/selection-bar.js" */
/** @import { Context } from "../messages/message-row.js" */
/** @import { Subject } from "./subject.js" */

/** Opens the menu at the mouse, or else below the lifted message. @param {Subject} subject @param {Context} context @param {Anchor} at */
export function openMessageMenu({ row, message, picture }, context, at) {
  const view = row.closest("message-list");
  const rows = row.parentElement;
  if (!view || !rows) return;
  const select = (/** @type {readonly Message[]} */ messages) => {
    const area = {
      element: rows,
      items: () => [...rows.children].flatMap((each) => (each instanceof MessageRow ? itemsOf(each, context) : [])),
      messages: () => context.talk.messages.value,
      focus: () => /** @type {HTMLElement | null} */ (rows.closest(".scroll"))?.focus({ preventScroll: true }),
    };
    view.after(new SelectionBar(area, context, messages));
  };
  const place = { ...context, view, album: row.album, select };
  const bubble = row.querySelector(".bubble");
  const isLifted = bubble && (at === bubble || matchMedia("(hover: none)").matches);
  const menu = openActionMenu(message, place, isLifted ? bubble : at);
  if (isLifted) liftMessage(row, menu, picture);
  if (picture || !isLifted) markWhileOpen(picture ?? row, menu);
}

/** @param {Subject} subject @param {Context} context @param {Anchor} at */
export function openMessageReactions({ message, picture }, context, at) {
  const menu = openReactions(message, context, at);
  if (picture) markWhileOpen(picture, menu);
}

/** @param {Element} element @param {HTMLElement} menu */
function markWhileOpen(element, menu) {
  element.classList.add("held");
  menu.addEventListener("close", () => element.classList.remove("held"));
}

/** Returns the row, and each picture of its album. @param {MessageRow} row @param {Context} context @returns {Item[]} */
function itemsOf(row, { nameOf, me }) {
  const line = row.querySelector(":scope > .line");
  if (!line) return [];
  const pictures = picturesOf(row);
  const count = pictures.length;
  const label = () => (count ? t("Select all {count, number}", { count }) : preview(row.message, nameOf, me));
  return [
    { element: row, holder: line, messages: row.album, label },
    ...pictures.map(({ picture, message }, index) => ({
      element: picture,
      holder: picture,
      messages: [message],
      label: () =>
        t("{name}, {place, number} of {count, number}", {
          name: preview(message, nameOf, me),
          place: index + 1,
          count,
        }),
    })),
  ];
}
