// Deletion for the user alone: the questions before a message is deleted, and before a chat is cleared or deleted.

import { t } from "../i18n/translation.js";
import { el, emit } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";

/** @import { Chat, Conv, GroupTalk, Message, Talk } from "../../client/rookery.js" */

/** @param {Talk} talk @param {Message} message @param {readonly Message[]} album Pictures that were sent with the message. */
export async function confirmDeleteMessage(talk, message, album) {
  const sent = album.filter(({ mid }) => mid);
  const isAlbum = sent.length > 1;
  const all = { value: "all", label: t("Delete all {count, number}", { count: sent.length }), danger: true };
  const one = { value: "one", label: isAlbum ? t("Delete this one") : t("Delete"), danger: true };
  const answer = await ask({
    title: isAlbum ? t("Delete for yourself?") : t("Delete this message for yourself?"),
    text: t("It is deleted on all your devices. Other people keep it. You cannot undo this."),
    choices: isAlbum ? [all, one] : [one],
  });
  const chosen = answer === "all" ? sent : [message];
  if (answer) await carryOut(() => Promise.all(chosen.map((each) => talk.deleteForMe(each))));
}

/** Returns whether the messages were deleted. @param {Talk} talk @param {readonly Message[]} messages */
export async function confirmDeleteMessages(talk, messages) {
  const answer = await ask({
    title: t("{count, plural, one {Delete # message for yourself?} other {Delete # messages for yourself?}}", {
      count: messages.length,
    }),
    text: t("The selection is deleted on all your devices. Other people keep their copies. You cannot undo this."),
    choices: [{ value: "delete", label: t("Delete"), danger: true }],
  });
  if (!answer) return false;
  return carryOut(async () => {
    // Each deletion can replace the list of stars.
    for (const message of messages) await talk.deleteForMe(message);
  });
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
