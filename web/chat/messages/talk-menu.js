// Settings of one conversation: mute, pin, archive, and the time after which its messages disappear.

import { t } from "../i18n/translation.js";
import { confirmClearChat, confirmDeleteChat } from "./deletion.js";
import { disappearing } from "./disappearing.js";
import { el, emit } from "../ui/element.js";
import { openMenu } from "../ui/menu.js";
import { duration } from "./duration.js";
import { ask } from "../ui/sheet.js";
import { confirmQueued, toast, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conversation} Conversation */
/** @typedef {import("../../client/rookery.js").GroupTalk} GroupTalk */
/** @typedef {import("../../client/rookery.js").MuteException} MuteException */
/** @typedef {import("../../client/rookery.js").Talk} Talk */
/** @typedef {import("../ui/menu.js").Entry} Entry */

const HOUR = 3_600_000;
/** End of a muting without an end: the year 2100. */
const ALWAYS = 4_102_444_800_000;
/** Times after which messages can disappear, in seconds. */
const DISAPPEAR = [0, 300, 3_600, 86_400, 604_800, 2_592_000];

/**
 * Opens the menu of a conversation.
 *
 * @param {Chat} chat
 * @param {Conversation["conv"]} conv
 * @param {Element | { x: number, y: number }} at Place of the menu.
 * @param {readonly (Entry | false)[]} [before] Further actions at the top.
 */
export function openTalkMenu(chat, conv, at, before = []) {
  const talk = chat.talk(conv);
  const conversation = chat.conversations.value.find((each) => each.conv === conv);
  const { pinned = false, archived = false } = conversation ?? {};
  const set = (/** @type {Parameters<typeof talk.set>[0]} */ state, /** @type {string} */ done) =>
    confirmQueued(chat, talk.set(state), () => toast(done));
  const muted = isMuted(chat, conv);
  openMenu(at, [
    ...before,
    before.length > 0 && "-",
    conversation && unreadEntry(talk, conversation),
    {
      label: pinned ? t("Unpin") : t("Pin"),
      icon: "pin",
      run: () => set({ pinned: !pinned }, pinned ? t("Unpinned") : t("Pinned")),
    },
    {
      label: muted ? t("Unmute") : t("Mute…"),
      icon: muted ? "bell" : "bell-off",
      run: () => changeMuting(chat, conv, at),
    },
    {
      label: archived ? t("Unarchive") : t("Archive", {}, "verb"),
      icon: "archive",
      run: () =>
        confirmQueued(chat, talk.set({ archived: !archived }), () =>
          toast(archived ? t("Unarchived") : t("Archived"), {
            label: t("Undo"),
            run: () => void talk.set({ archived }).catch(toastError),
          }),
        ),
    },
    { label: t("Export chat"), icon: "export", run: () => emit(document.body, "open-sheet", { name: "export", conv }) },
    conversation && "-",
    conversation && conv[0] === "g" && leaveEntry(/** @type {GroupTalk} */ (talk)),
    conversation && {
      label: t("Clear chat"),
      icon: "close",
      danger: true,
      run: () => void confirmClearChat(chat, conv),
    },
    conversation && {
      label: t("Delete chat"),
      icon: "trash",
      danger: true,
      run: () => void confirmDeleteChat(chat, conv),
    },
  ]);
}

/** @param {Talk} talk @param {Conversation} conversation @returns {Entry} */
function unreadEntry(talk, { conv, unread, unseen, markedUnread }) {
  const markRead = () => {
    talk.read();
    if (markedUnread) talk.set({ markedUnread: false }).catch(toastError);
  };
  const markUnread = () => {
    if (Object(document.querySelector("talk-view")).conv === conv) emit(document.body, "close-talk");
    talk.set({ markedUnread: true }).catch(toastError);
  };
  return unread || unseen || markedUnread
    ? { label: t("Mark as read"), icon: "ticks", run: markRead }
    : { label: t("Mark as unread"), icon: "message", run: markUnread };
}

/** @param {GroupTalk} talk @returns {Entry | false} */
function leaveEntry(talk) {
  const run = () => emit(document.body, "leave-group", talk);
  return talk.group.value.myRole !== "gone" && { label: t("Leave group"), icon: "leave", danger: true, run };
}

/** Opens the menu above the list of conversations. @param {Element} at */
export function openListMenu(at) {
  openMenu(at, [
    { label: t("Calls"), icon: "phone", run: () => emit(at, "open-sheet", { name: "calls" }) },
    { label: t("Starred messages"), icon: "star", run: () => emit(at, "open-sheet", { name: "starred" }) },
  ]);
}

/**
 * Mutes a conversation for a time that the user chooses in a menu, or ends its muting.
 *
 * @param {Chat} chat
 * @param {Conversation["conv"]} conv
 * @param {Element | { x: number, y: number }} at Place of the menu.
 * @param {MuteException} [chosen] Option for a group that the user has just chosen in this menu.
 */
export function changeMuting(chat, conv, at, chosen) {
  /** @type {(mutedUntil: number, done: string, mutedExcept?: MuteException) => void} */
  const set = (mutedUntil, done, mutedExcept) =>
    confirmQueued(chat, chat.talk(conv).set({ mutedUntil, mutedExcept }), () => toast(done));
  if (isMuted(chat, conv)) return set(0, t("Unmuted"));
  const except = chosen ?? "mentions";
  /** @type {(label: string, choice: MuteException) => Entry | false} */
  const option = (label, choice) =>
    conv[0] === "g" && { label, checked: choice === except, run: () => changeMuting(chat, conv, at, choice) };
  const menu = openMenu(at, [
    { label: t("For 8 hours"), run: () => set(Date.now() + 8 * HOUR, t("Muted for 8 hours"), except) },
    { label: t("For a week"), run: () => set(Date.now() + 168 * HOUR, t("Muted for a week"), except) },
    { label: t("Always"), run: () => set(ALWAYS, t("Muted"), except) },
    conv[0] === "g" && "-",
    option(t("Except mentions and replies"), "mentions"),
    option(t("Including mentions and replies"), "nothing"),
  ]);
  if (chosen) /** @type {HTMLElement | null} */ (menu.querySelector("[aria-checked=true]"))?.focus();
}

/**
 * @param {Chat} chat
 * @param {Conversation["conv"]} conv
 */
export function isMuted(chat, conv) {
  return (chat.conversations.value.find((each) => each.conv === conv)?.mutedUntil ?? 0) > Date.now();
}

/**
 * Asks for the time after which the messages of a conversation disappear.
 *
 * @param {Talk} talk
 */
export async function askDisappearing(talk) {
  const now = disappearing(talk);
  const choices = DISAPPEAR.includes(now) ? DISAPPEAR : [...DISAPPEAR, now].sort((a, b) => a - b);
  const list = el(
    "div",
    { class: "choices", role: "radiogroup", "aria-label": t("Time") },
    ...choices.map((seconds) =>
      el(
        "label",
        { class: "item" },
        el("span", { class: "item-text", text: seconds ? t("After {time}", { time: duration(seconds) }) : t("Never") }),
        el("input", { type: "radio", name: "seconds", value: String(seconds), checked: seconds === now }),
      ),
    ),
  );
  const answer = await ask({
    title: t("Disappearing messages"),
    text: t("Messages that are sent from now on disappear for everyone after this time. Earlier messages stay."),
    content: list,
    choices: [{ value: "set", label: t("Set") }],
  });
  if (!answer) return;
  const seconds = Number(list.querySelector("input:checked")?.getAttribute("value"));
  if (seconds !== (talk.timer.value ?? (now ? undefined : 0))) talk.setTimer(seconds).catch(toastError);
}
