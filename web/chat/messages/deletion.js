// Deletion: the questions before messages are deleted, and before a chat is cleared or deleted.

import { t } from "../i18n/translation.js";
import { el, emit } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";

/** @import { Chat, Conv, GroupTalk, Message, Talk } from "../../client/rookery.js" */

/**
 * Returns whether messages were deleted.
 *
 * @param {Talk} talk @param {readonly Message[]} messages
 * @param {readonly Message[]} [album] Pictures that were sent with a single message. The user can choose all of them.
 */
export async function confirmDeleteMessages(talk, messages, album = []) {
  const count = messages.length;
  const chosen = await askWhich(messages, album, {
    title:
      count > 1
        ? t("{count, plural, one {Delete # message for yourself?} other {Delete # messages for yourself?}}", { count })
        : album.length > 1
          ? t("Delete for yourself?")
          : t("Delete this message for yourself?"),
    text:
      count > 1
        ? t("The selection is deleted on all your devices. Other people keep their copies. You cannot undo this.")
        : t("It is deleted on all your devices. Other people keep it. You cannot undo this."),
  });
  if (!chosen) return false;
  return carryOut(async () => {
    // Each deletion can replace the list of stars.
    for (const message of chosen) await talk.deleteForMe(message);
  });
}

/** Deletes for everyone. Waits for no connection. @type {typeof confirmDeleteMessages} */
export async function confirmEraseMessages(talk, messages, album = []) {
  const count = messages.length;
  const chosen = await askWhich(messages, album, {
    title:
      count > 1
        ? t("{count, plural, one {Delete # message for everyone?} other {Delete # messages for everyone?}}", { count })
        : album.length > 1
          ? t("Delete for everyone?")
          : t("Delete this message for everyone?"),
    text:
      count > 1
        ? t("They are deleted on all devices. The others see that messages were deleted.")
        : t("It is deleted on all devices. The others see that a message was deleted."),
  });
  // A message shows that its erasure waits, and the event `undone` reports a refusal.
  void Promise.allSettled((chosen ?? []).map((message) => talk.erase(message)));
  return !!chosen;
}

/** Returns the messages to delete. @param {readonly Message[]} messages @param {readonly Message[]} album @param {{ title: string, text: string }} question */
async function askWhich(messages, album, question) {
  const isAlbum = album.length > 1;
  const all = { value: "all", label: t("Delete all {count, number}", { count: album.length }), danger: true };
  const given = { value: "given", label: isAlbum ? t("Delete this one") : t("Delete"), danger: true };
  const answer = await ask({ ...question, choices: isAlbum ? [all, given] : [given] });
  return answer ? (answer === "all" ? album : messages) : undefined;
}

/** The notes to oneself contain the sticker collection. @param {Chat} chat @param {Conv} conv */
const stickerWarning = (chat, conv) =>
  conv === `u:${chat.me.value?.user}`
    ? el("p", {}, el("b", { text: t("Your stickers are kept in this chat, and are deleted with it.") }))
    : undefined;

/** @param {Chat} chat @param {Conv} conv */
export async function confirmClearChat(chat, conv) {
  const answer = await ask({
    title: t("Clear this chat?"),
    text: t(
      "All messages, also starred ones, are deleted on all your devices. Other people keep theirs. You cannot undo this.",
    ),
    content: stickerWarning(chat, conv),
    choices: [{ value: "clear", label: t("Clear chat"), danger: true }],
  });
  if (answer) await carryOut(() => chat.talk(conv).clear(), t("Chat cleared"));
}

/** Returns whether the chat was deleted. @param {Chat} chat @param {Conv} conv */
export async function confirmDeleteChat(chat, conv) {
  const talk = /** @type {Talk & Partial<GroupTalk>} */ (chat.talk(conv));
  const answer = await ask({
    title: t("Delete this chat?"),
    text:
      talk.group && talk.group.value.myRole !== "gone"
        ? t(
            "The chat and its messages are deleted on all your devices. You cannot undo this. Deleting does not leave the group: the chat returns with the next message.",
          )
        : t(
            "The chat and its messages are deleted on all your devices. Other people keep theirs. You cannot undo this.",
          ),
    content: stickerWarning(chat, conv),
    choices: [{ value: "delete", label: t("Delete chat"), danger: true }],
  });
  if (!answer) return false;
  if (Object(document.querySelector("talk-view")).conv === conv) emit(document.body, "close-talk");
  return carryOut(() => talk.delete(), t("Chat deleted"));
}

/** Shows the result of a deletion. Returns whether it has succeeded. @param {() => Promise<unknown>} run @param {string} [done] */
async function carryOut(run, done) {
  try {
    await run();
  } catch (error) {
    toastError(error);
    return false;
  }
  const { encryption } = await import("../encryption/encryption.js");
  if (encryption.value?.device.value.state === "waiting")
    toast(t("Deleted here. Your other devices follow when you have approved this one."));
  else if (done) toast(done);
  return true;
}
