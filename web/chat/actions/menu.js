// Menu of one message: reactions, and the actions of the table.

import { t } from "../i18n/translation.js";
import { shownStateOf, TICKS } from "../messages/message-row.js";
import { followMessage } from "../messages/present-message.js";
import { exactTime } from "../ui/dates.js";
import { el } from "../ui/element.js";
import { closeMenu, openMenu } from "../ui/menu.js";
import { toastError } from "../ui/toast.js";
import { visibleHeight } from "../ui/viewport.js";
import { canReact, isSent, offersOf } from "./table.js";

/** @import { Message } from "../../client/rookery.js" */
/** @import { Place } from "./table.js" */
/** Button that opens a menu, or a point in the window. @typedef {Element | { x: number, y: number }} Anchor */

const QUICK = ["👍", "❤️", "😂", "😮", "😢", "🙏"];
/** Distance between a menu, its element and the edges, in pixels. */
const GAP = 8;

/** @param {Message} message @param {Place} place @param {Anchor} at */
export function openActionMenu(message, place, at) {
  const offers = offersOf([message], place);
  const last = offers.filter(({ name, danger }) => danger || name === "report");
  const state = shownStateOf(message);
  const progress = state ? ` · ${TICKS[state][1]}` : "";
  return openWhilePresent(message, place, at, [
    canReact(message, place) && quickReactions(message, place, at),
    ...offers.filter((offer) => !last.includes(offer)),
    isSent(message) && "-",
    ...last,
    isSent(message) && el("p", { class: "note", text: `${exactTime(message.at)}${progress}` }),
  ]);
}

/** Shortens a menu that covers its element, so that it fits above or below. It scrolls then. @param {HTMLElement} menu @param {Element} element */
export function uncover(menu, element) {
  const { top, bottom } = element.getBoundingClientRect();
  const [above, below] = [top - 2 * GAP, visibleHeight() - bottom - 2 * GAP];
  if (menu.offsetHeight <= Math.max(above, below)) return;
  menu.style.maxHeight = `${Math.max(above, below)}px`;
  menu.style.top = `${above > below ? GAP : bottom + GAP}px`;
}

/** @param {Message} message @param {Place} place @param {Anchor} at */
export function openReactions(message, place, at) {
  return openWhilePresent(message, place, at, [quickReactions(message, place, at)]);
}

/** Opens a menu that closes when its message goes. @param {Message} message @param {Place} place @param {Anchor} at @param {Parameters<typeof openMenu>[1]} entries */
function openWhilePresent(message, { talk }, at, entries) {
  const menu = openMenu(at, entries);
  if (isSent(message))
    menu.addEventListener(
      "close",
      followMessage(talk, message, (present) => present || closeMenu()),
    );
  return menu;
}

/** A row of the most used reactions, and a button for all others. @param {Message} message @param {Place} place @param {Anchor} at */
function quickReactions(message, { chat, talk, me }, at) {
  const mine = message.reactions.find(({ users }) => users.includes(me))?.emoji;
  const react = (/** @type {string} */ emoji) =>
    void talk.react(message, emoji === mine ? "" : emoji).catch(toastError);
  const choices = mine && !QUICK.includes(mine) ? [mine, ...QUICK.slice(0, 5)] : QUICK;
  return el(
    "div",
    { class: "quick", role: "group", "aria-label": t("React") },
    ...choices.map((emoji) =>
      el("button", {
        type: "button",
        role: "menuitemradio",
        "aria-checked": emoji === mine,
        text: emoji,
        onclick: () => react(emoji),
      }),
    ),
    el("button", {
      type: "button",
      role: "menuitem",
      class: "more-emoji",
      "aria-label": t("Other emoji"),
      text: "+",
      onclick: () =>
        void import("../emoji/reaction-picker.js").then(
          ({ pickReaction }) => pickReaction(chat, at, react),
          toastError,
        ),
    }),
  );
}
