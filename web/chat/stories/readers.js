// List of the people who get an own story, with those who have seen it.

import { avatar } from "../ui/avatar.js";
import { clockTime, sameDay } from "../ui/dates.js";
import { bdi, el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { reasonOf } from "../ui/toast.js";
import { t } from "../i18n/translation.js";
import { fullName, plainName } from "../ui/names.js";
import { isBeingDeleted } from "./actions.js";

/** @typedef {import("./inbox.js").Story & { refusal?: object }} Copy */

/**
 * @param {import("../../client/rookery.js").Chat} chat
 * @param {readonly Copy[]} copies
 * @param {(isOpen: boolean) => void} changed Called when the list is opened or closed.
 * @param {boolean} [isOpen]
 */
export function readersPanel(chat, copies, changed, isOpen = false) {
  const readers = copies
    .map((copy) => {
      const user = copy.conv.slice(2);
      return { copy, user, seen: copy.seen?.[user] ?? 0 };
    })
    .sort((a, b) => b.seen - a.seen);
  const count = readers.filter(({ seen }) => seen).length;
  const isWaiting = isBeingDeleted(chat, copies);
  const list = el(
    "ul",
    { class: "list", "aria-label": t("People who get this story"), tabIndex: 0 },
    ...readers.map(({ copy, user, seen }) => {
      const person = chat.person(user).value;
      return el(
        "li",
        { class: "item" },
        avatar({ title: plainName(person), id: user, avatar: person.avatar, size: 40 }),
        el(
          "span",
          { class: "item-text" },
          el("b", {}, bdi(fullName(chat, user))),
          el("small", { text: stateOf(copy, seen) }),
        ),
      );
    }),
  );
  const panel = el(
    "div",
    { class: "story-readers" },
    el(
      "button",
      {
        type: "button",
        "aria-expanded": isOpen,
        "data-for": "readers",
        onclick: (/** @type {Event} */ event) => {
          const open = panel.classList.toggle("open");
          /** @type {HTMLElement} */ (event.currentTarget).ariaExpanded = String(open);
          changed(open);
        },
      },
      icon(isWaiting ? "clock" : "eye"),
      isWaiting ? t("Deleting for everyone…") : t("Seen by {count} of {total}", { count, total: copies.length }),
    ),
    list,
  );
  panel.classList.toggle("open", isOpen);
  return panel;
}

/** A story lasts one day, so it was seen today or yesterday. @param {number} at */
function seenText(at) {
  const time = clockTime(at);
  const isToday = at > Date.now() || sameDay(at, Date.now());
  return isToday ? t("Seen today at {time}", { time }) : t("Seen yesterday at {time}", { time });
}

/** @param {Copy} copy @param {number} seen */
function stateOf({ mid, refusal }, seen) {
  if (seen) return seenText(seen);
  if (refusal) return reasonOf(refusal);
  return mid ? t("Not seen yet") : t("Waiting to be sent");
}
