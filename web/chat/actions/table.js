// Table of actions on messages. Menu, selection, viewer and gallery name the messages, and get their buttons from here.

import { t } from "../i18n/translation.js";
import { confirmDeleteMessages, confirmEraseMessages } from "../messages/deletion.js";
import { setDraftReply } from "../messages/draft-reply.js";
import { questionOf } from "../messages/file-questions.js";
import { isForwardable, kindOf } from "../messages/kinds/table.js";
import { formOf, isUnreadable, mediaOf, writtenText } from "../messages/message-text.js";
import { canSend } from "../messages/permissions.js";
import { publicName, publicText } from "../messages/public-text.js";
import { emit } from "../ui/element.js";
import { isWithinEraseTime } from "../ui/erase-time.js";
import { closeLayers } from "../ui/layers.js";
import { nicknameOf } from "../ui/names.js";
import { ask } from "../ui/sheet.js";
import { copy, toastError } from "../ui/toast.js";
import { canCopyPhotos, copyPhoto } from "./copied-photo.js";
import { canShareFiles, saveFiles, shareFiles } from "./saved-files.js";

/** @import { GroupTalk, Message } from "../../client/rookery.js" */
/** @import { Context } from "../messages/message-row.js" */

/**
 * Screen that offers actions.
 *
 * @typedef {Pick<Context, "chat" | "talk" | "me" | "nameOf" | "request"> & PlaceFields} Place
 * @typedef {object} PlaceFields
 * @property {Element} [view] Element in the open conversation, whose input takes replies and edits. Missing in a gallery.
 * @property {readonly Message[]} [album] Pictures that were sent with a single message. A deletion offers to take them, too.
 * @property {(messages: readonly Message[]) => void} [select] Begins a selection.
 * @property {() => void} [done] Called when an action is carried out, and not if the user cancels it.
 */

/**
 * @typedef {object} Action
 * @property {string} icon
 * @property {(messages: readonly Message[], place: Place) => string} label
 * @property {(message: Message, place: Place) => boolean} accepts
 * @property {"all" | "some"} [many] With several messages: whether it needs all to be accepted, or takes the accepted
 *   ones. Missing for an action on one message.
 * @property {(messages: readonly Message[]) => boolean} [isPossible] Further condition for the accepted messages together.
 * @property {boolean} [danger]
 * @property {(messages: readonly Message[], place: Place) => unknown} run Results in `false` if it is not carried out yet.
 */
/** @typedef {keyof typeof ACTIONS} ActionName */
/** An action for given messages. Also an entry of a menu. @typedef {{ name: ActionName, label: string, icon: string, danger?: boolean, run: () => void }} Offer */

/** @param {Message} message */
const hasContent = (message) => !message.change && !message.erased && !isUnreadable(message);
/** Whether a node has the message, and this device its content. @param {Message} message */
export const isSent = (message) => !!message.mid && hasContent(message);
/** @param {Message} message @param {Place} place */
const isShown = (message, { request }) => isSent(message) && !(request && kindOf(message).isWithheld);
/** @param {Message} message @param {Place} place */
const hasFile = (message, { request }) => !request && !!mediaOf(message);
/** @param {Message} message @param {Place} place */
const isPinned = ({ mid }, { talk }) => talk.pins.value.some((pin) => pin.message.mid === mid);
/** @param {object} detail */
const openSheet = (detail) => emit(document.body, "open-sheet", detail);

/** @satisfies {Record<string, Action>} */
const ACTIONS = {
  reply: {
    icon: "reply",
    label: () => t("Reply"),
    accepts: (message, { talk, view }) => !!view && isSent(message) && canSend(talk, "text"),
    run: ([message], { view }) => view && emit(view, "reply-to", message),
  },
  replyPrivately: {
    icon: "person",
    label: () => t("Reply privately"),
    // The author of an imported message can be a name without an account.
    accepts: (message, { talk, view, me, request }) =>
      !!view &&
      !request &&
      "group" in talk &&
      isSent(message) &&
      !message.blocked &&
      message.from !== me &&
      message.from[0] !== "~",
    run([message], { chat }) {
      const talk = chat.talk(`u:${message.from}`);
      setDraftReply(talk, message);
      emit(document.body, "open-talk", { conv: talk.conv, focusesInput: true });
    },
  },
  showInChat: {
    icon: "message",
    label: () => t("Show in chat"),
    accepts: ({ mid }, { view }) => !view && !!mid,
    run([{ conv, mid }]) {
      closeLayers(({ isList, address }) => !isList && !address);
      emit(document.body, "open-talk", { conv, mid });
    },
  },
  save: {
    icon: "save",
    label: () => t("Save"),
    many: "some",
    accepts: hasFile,
    run: (messages, { chat }) => void saveFiles(chat, messages).catch(toastError),
  },
  share: {
    icon: "export",
    label: () => t("Share"),
    many: "some",
    // An unsent photo can still have its location.
    accepts: (message, place) => isSent(message) && hasFile(message, place),
    isPossible: canShareFiles,
    run: (messages, { chat }) => shareFiles(chat, messages),
  },
  copyPhoto: {
    icon: "copy",
    label: () => t("Copy"),
    // An unsent photo can still have its location.
    accepts: (message, place) => isSent(message) && hasFile(message, place) && isPhoto(message),
    isPossible: canCopyPhotos,
    run: ([message], { chat }) => copyPhoto(chat, message),
  },
  copy: {
    icon: "copy",
    label: (messages, place) => (messages.length === 1 && hasFile(messages[0], place) ? t("Copy caption") : t("Copy")),
    many: "some",
    accepts: (message) => hasContent(message) && writtenText(message) !== "",
    run: (messages, place) => copy(textOf(messages, place)),
  },
  forward: {
    icon: "share",
    label: () => t("Forward"),
    many: "all",
    accepts: (message, place) => isShown(message, place) && isForwardable(message),
    run(messages, { done }) {
      openSheet({ name: "forward", messages, done });
      return false;
    },
  },
  edit: {
    icon: "edit",
    label: ([message]) =>
      !mediaOf(message) ? t("Edit") : writtenText(message) ? t("Edit caption") : t("Add a caption"),
    accepts: (message, place) =>
      !!place.view &&
      message.from === place.me &&
      isShown(message, place) &&
      kindOf(message).isEditable &&
      !mediaOf(message)?.wave &&
      canSend(place.talk, "text"),
    run: ([message], { view }) => view && emit(view, "edit-message", message),
  },
  star: {
    icon: "star",
    label: ([{ starred }]) => (starred ? t("Remove star") : t("Star", {}, "verb")),
    accepts: isSent,
    run: ([message], { talk }) => talk.star(message, !message.starred),
  },
  pin: {
    icon: "pin",
    label: ([message], place) => (isPinned(message, place) ? t("Unpin") : t("Pin for everyone")),
    accepts: (message, { talk, view, request }) =>
      !!view && !request && isSent(message) && !message.blocked && canSend(talk, ".pin"),
    run: ([message], place) => place.talk.pin(message, !isPinned(message, place)),
  },
  closePoll: {
    icon: "poll",
    label: () => t("Close poll"),
    accepts: isClosable,
    async run([message], { talk }) {
      const text = t("Nobody can vote or change their vote afterwards. This cannot be undone.");
      const choices = [{ value: "close", label: t("Close poll"), danger: true }];
      return !!(await ask({ title: t("Close this poll?"), text, choices })) && talk.closePoll(message);
    },
  },
  select: {
    icon: "check",
    label: () => t("Select"),
    accepts: (message, { select }) => !!select && isSent(message),
    run: (messages, { select }) => select?.(messages),
  },
  info: {
    icon: "info",
    label: () => t("Info"),
    accepts: (message, { me }) =>
      isSent(message) && (message.from === me || !!message.poll || message.reactions.length > 0),
    run: ([message]) => openSheet({ name: "message-info", message }),
  },
  retry: {
    icon: "refresh",
    label: () => t("Try again"),
    accepts: (message) =>
      !message.mid &&
      message.state === "refused" &&
      !questionOf(message.refusal) &&
      message.refusal?.reasonCode !== "file_too_large",
    run: ([message], { talk }) => void talk.again(message),
  },
  report: {
    icon: "flag",
    label: () => t("Report"),
    accepts: (message, { me }) => isSent(message) && message.from !== me && !message.sharedBy,
    run: (messages, { talk }) => openSheet({ name: "report", conv: talk.conv, messages }),
  },
  discard: {
    icon: "trash",
    label: () => t("Delete"),
    danger: true,
    accepts: ({ mid, change }) => !mid && !change,
    run: ([message], { talk }) => talk.discard(message).then(() => true),
  },
  deleteForMe: {
    icon: "trash",
    label: () => t("Delete for me"),
    danger: true,
    many: "all",
    accepts: isDeletable,
    run: (messages, { talk, album }) => confirmDeleteMessages(talk, messages, album?.filter(isDeletable)),
  },
  erase: {
    icon: "trash",
    label: () => t("Delete for everyone"),
    danger: true,
    many: "all",
    accepts: isErasable,
    run(messages, place) {
      const album = place.album?.filter((message) => isErasable(message, place));
      return confirmEraseMessages(place.talk, messages, album);
    },
  },
};

/** Returns an action, if it is possible for these messages. @param {ActionName} name @param {readonly Message[]} messages @param {Place} place @returns {Offer | undefined} */
export function offerOf(name, messages, place) {
  /** @type {Action} */
  const { icon, label, danger, many, accepts, isPossible, run } = ACTIONS[name];
  const accepted = messages.filter((message) => accepts(message, place));
  const needed = many === "some" ? 1 : messages.length;
  if (!messages.length || (!many && messages.length > 1) || accepted.length < needed) return undefined;
  if (isPossible && !isPossible(accepted)) return undefined;
  const carryOut = async () => (await run(accepted, place)) !== false && place.done?.();
  return { name, icon, danger, label: label(accepted, place), run: () => void carryOut().catch(toastError) };
}

/** Returns the possible actions. Default: all, in the order of a menu. @param {readonly Message[]} messages @param {Place} place @param {readonly ActionName[]} [names] */
export const offersOf = (messages, place, names = /** @type {ActionName[]} */ (Object.keys(ACTIONS))) =>
  names.flatMap((name) => offerOf(name, messages, place) ?? []);

/** A reaction needs an emoji, so `menu.js` has its buttons. @param {Message} message @param {Pick<Place, "talk">} place */
export const canReact = (message, { talk }) => isSent(message) && canSend(talk, ".reaction");

/** @param {Message} message */
function isDeletable({ mid, change }) {
  return !!mid && !change;
}

/** @param {Message} message */
function isPhoto(message) {
  const file = mediaOf(message);
  return !!file && formOf(file) === "photo";
}

/** @param {Message} message @param {Place} place */
function isClosable(message, { talk, me }) {
  if (!isSent(message) || !message.poll || message.poll.closed || !canSend(talk, ".close-poll")) return false;
  return message.from === me || /** @type {Partial<GroupTalk>} */ (talk).group?.value.myRole === "admin";
}

/** @param {Message} message @param {Place} place */
function isErasable(message, { talk, me }) {
  if (!isSent(message) || message.sharedBy) return false;
  const role = /** @type {Partial<GroupTalk>} */ (talk).group?.value.myRole;
  return role === "admin" || (message.from === me && isWithinEraseTime(Date.now() - message.at));
}

/** Texts of several authors begin with their names. @param {readonly Message[]} messages @param {Place} place */
function textOf(messages, { chat, nameOf }) {
  // The user may paste the text into a message, and a nickname is private.
  const authorOf = (/** @type {Message} */ message) =>
    nicknameOf(chat, message.from) ? publicName(chat, message, message.from) : nameOf(message.from);
  const hasOneAuthor = messages.every(({ from }) => from === messages[0].from);
  const lineOf = (/** @type {Message} */ message) => {
    const { text } = publicText(chat, message);
    return hasOneAuthor ? text : t("{name}: {text}", { name: authorOf(message), text });
  };
  return messages.map(lineOf).join("\n");
}
