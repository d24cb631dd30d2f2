// Actions on one message: reactions, reply, copy, forward, edit, star, pin, select, delete.

import { t } from "../i18n/translation.js";
import { canShare, saveFile, shareFile } from "../media/media-files.js";
import { exactTime } from "../ui/dates.js";
import { el, emit } from "../ui/element.js";
import { openMenu } from "../ui/menu.js";
import { confirmDeleteMessage } from "../messages/deletion.js";
import { TICKS } from "../messages/message-row.js";
import { kindOf } from "../messages/kinds/table.js";
import { isUnreadable, mediaOf, writtenText } from "../messages/message-text.js";
import { canSend } from "./permissions.js";
import { ask } from "../ui/sheet.js";
import { copy, toastError } from "../ui/toast.js";
import { isForwardable } from "./forwarded-messages.js";
import { liftMessage } from "./lifted-message.js";
import { SelectionBar } from "./selection-bar.js";

/** @typedef {import("../messages/message-row.js").MessageRow} MessageRow */
/** @typedef {import("../messages/message-row.js").Context} Context */
/** @typedef {Element | { x: number, y: number }} Place */

const QUICK = ["👍", "❤️", "😂", "😮", "😢", "🙏"];
/** Nodes refuse to delete older messages for everyone, by their default setting. */
const ERASE_MS = 48 * 3_600_000;

/**
 * @param {MessageRow} row
 * @param {Context} context
 * @param {Place} at
 */
export function openMessageMenu(row, context, at) {
  const { message } = row;
  const { talk, me } = context;
  if (message.change) return;
  const deleteForMe = {
    label: t("Delete for me"),
    icon: "trash",
    danger: true,
    run: () => void confirmDeleteMessage(talk, message, row.album),
  };
  if (message.erased || isUnreadable(message)) return openAtRow(row, at, [deleteForMe]);
  const text = writtenText(message);
  if (!message.mid) {
    openAtRow(row, at, [
      text !== "" && { label: t("Copy"), icon: "copy", run: () => void copy(text) },
      message.state === "refused" && { label: t("Try again"), icon: "refresh", run: () => talk.again(message) },
      { label: t("Delete"), icon: "trash", danger: true, run: () => void talk.discard(message) },
    ]);
    return;
  }
  const own = message.from === me;
  const canWrite = canSend(talk, "text");
  const media = context.request ? undefined : mediaOf(message);
  const kind = kindOf(message);
  const isShown = !(context.request && kind.isWithheld);
  const erasable = !message.sharedBy && (own ? Date.now() - message.at < ERASE_MS : groupOf(talk)?.myRole === "admin");
  const progress = message.state === "received" ? "" : ` · ${TICKS[message.state][1]}`;
  openAtRow(row, at, [
    canSend(talk, ".reaction") && quickReactions(row, context, at),
    canWrite && { label: t("Reply"), icon: "reply", run: () => emit(row, "reply-to", message) },
    media && { label: t("Save"), icon: "save", run: () => void saveFile(context.chat, message) },
    media &&
      canShare(media) && {
        label: t("Share"),
        icon: "export",
        run: () => void shareFile(context.chat, message).catch(toastError),
      },
    text !== "" && { label: media ? t("Copy caption") : t("Copy"), icon: "copy", run: () => void copy(text) },
    isShown &&
      isForwardable(message) && {
        label: t("Forward"),
        icon: "share",
        run: () => emit(row, "open-sheet", { name: "forward", messages: row.album }),
      },
    own &&
      canWrite &&
      isShown &&
      kind.isEditable &&
      !media?.wave && {
        label: !media ? t("Edit") : text ? t("Edit caption") : t("Add a caption"),
        icon: "edit",
        run: () => emit(row, "edit-message", message),
      },
    ...entriesOfAllKinds(row, context),
    "-",
    !own &&
      !message.sharedBy && {
        label: t("Report"),
        icon: "flag",
        run: () => emit(row, "open-sheet", { name: "report", conv: talk.conv, messages: row.album }),
      },
    deleteForMe,
    erasable && { label: t("Delete for everyone"), icon: "trash", danger: true, run: () => void erase(row, context) },
    el("p", { class: "note", text: `${exactTime(message.at)}${progress}` }),
  ]);
}

/** Opens a menu at the mouse, or else below the lifted message. @param {MessageRow} pressed @param {Place} at @param {Parameters<typeof openMenu>[1]} entries */
function openAtRow(pressed, at, entries) {
  let row = pressed;
  // The first row of an album shows all of its pictures.
  while (row.matches(".inside")) row = /** @type {MessageRow} */ (row.previousElementSibling);
  const bubble = row.querySelector(".bubble");
  if (bubble && (at === bubble || matchMedia("(hover: none)").matches))
    return liftMessage(row, openMenu(bubble, entries));
  openMenu(at, entries).addEventListener("close", () => row.classList.remove("held"));
  row.classList.add("held");
}

/** @param {MessageRow["message"]} message @param {Context} context */
function pinEntry(message, { talk, request }) {
  if (request || message.blocked || !canSend(talk, ".pin")) return;
  const isPinned = talk.pins.value.some((pin) => pin.message.mid === message.mid);
  return {
    label: isPinned ? t("Unpin") : t("Pin for everyone"),
    icon: "pin",
    run: () => void talk.pin(message, !isPinned).catch(toastError),
  };
}

/** @param {MessageRow} row @param {Context} context */
function entriesOfAllKinds(row, context) {
  const { message } = row;
  const list = row.closest("message-list");
  const hasInfo = message.from === context.me || !!message.poll || message.reactions.length > 0;
  return [
    {
      label: message.starred ? t("Remove star") : t("Star", {}, "verb"),
      icon: "star",
      run: () => void context.talk.star(message, !message.starred).catch(toastError),
    },
    pinEntry(message, context),
    { label: t("Select"), icon: "check", run: () => row.isConnected && list?.after(new SelectionBar(row, context)) },
    hasInfo && {
      label: t("Info"),
      icon: "info",
      run: () => emit(row, "open-sheet", { name: "message-info", message }),
    },
  ];
}

/**
 * @param {MessageRow} row
 * @param {Context} context
 * @param {Place} at
 */
export function openReactions(row, context, at) {
  openMenu(at, [quickReactions(row, context, at)]);
}

/**
 * A row of the most used reactions, and a button for all others.
 *
 * @param {MessageRow} row
 * @param {Context} context
 * @param {Place} at
 */
function quickReactions(row, { chat, talk, me }, at) {
  const { message } = row;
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

/**
 * @param {MessageRow} row
 * @param {Context} context
 */
async function erase({ message, album }, { talk }) {
  const one = { value: "one", label: album.length > 1 ? t("Delete this one") : t("Delete"), danger: true };
  const answer = await ask({
    title: album.length > 1 ? t("Delete for everyone?") : t("Delete this message for everyone?"),
    text: t("It is deleted on all devices. The others see that a message was deleted."),
    choices:
      album.length > 1
        ? [{ value: "all", label: t("Delete all {count, number}", { count: album.length }), danger: true }, one]
        : [one],
  });
  if (answer)
    await Promise.all((answer === "all" ? album : [message]).map((each) => talk.erase(each))).catch(toastError);
}

/** @param {import("../../client/rookery.js").Talk} talk */
function groupOf(talk) {
  const { group } = /** @type {Partial<import("../../client/rookery.js").GroupTalk>} */ (talk);
  return group?.value;
}
