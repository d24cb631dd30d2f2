// One message: its bubble, quote, reactions and check marks. Changes of a group are shown as a line.

import { clientFieldsOf, isUnencrypted } from "../../client/internal.js";
import { formatList, t, tNodes } from "../i18n/translation.js";
import { avatar, tintOf } from "../ui/avatar.js";
import { botMark } from "../ui/bot-mark.js";
import { clockTime, dayName, exactTime, sameDay } from "../ui/dates.js";
import { bdi, el, emit, updateChildren } from "../ui/element.js";
import { questionOf } from "./file-questions.js";
import { icon } from "../ui/icon.js";
import { buttonsNode, linkCommands } from "./bot-buttons.js";
import { changeNodes, runText } from "./change-text.js";
import { authorPrefix, previewNodes, writtenNodes } from "./message-nodes.js";
import { formOf, isFewEmoji, isSticker, isUnreadable, mediaOf } from "./message-text.js";
import { kindOf, preview } from "./kinds/table.js";
import { viewOf } from "./kinds/views.js";
import { GroupQuote, MessageQuote } from "./quote.js";
import { reactionsNode } from "./reactions.js";
import { reasonOf, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/rookery.js").Talk} Talk */
/** @typedef {import("../media/media-box.js").MediaBox} MediaBox */

/**
 * Values that all rows of a conversation share. A new object makes all rows render again. In a message `request`,
 * links stay text and no file is loaded.
 *
 * @typedef {{ chat: import("../../client/rookery.js").Chat, talk: Talk, me: string, group: boolean, request?: boolean,
 *   nameOf: (user: string) => string, avatarOf?: (user: string) => string | undefined,
 *   isBot?: (user: string) => boolean, keysSince?: number }} Context
 */

/**
 * Everything that a row shows. A row renders again only if its content differs. Its marks change in place: see `hasSameContent`.
 *
 * @typedef {object} Shown
 * @property {import("./member-runs.js").Line} message
 * @property {Context} context
 * @property {readonly Message[]} [album] All messages of an album, in the row of the first one. The rows of the others are
 *   empty, and so is their list.
 * @property {Message} [quoted] The answered message, if it is loaded.
 * @property {boolean} first Whether the row begins a block of one person's messages.
 * @property {boolean} last Whether the row ends its block.
 * @property {boolean} timed Whether time and check marks are shown. Otherwise they appear on demand.
 * @property {boolean} day Whether the row is the first one of its day.
 * @property {number} unread Number of unread messages for the line above the row, or 0.
 */

/** Time for which authors send a message again to newer keys, in milliseconds. */
const RESENT_FOR = 30 * 86_400_000;

/** Icon and text for the progress of a message. */
export const TICKS = /** @type {const} */ ({
  waiting: ["clock", t("Waiting to be sent")],
  refused: ["info", t("Not sent")],
  sent: ["tick", t("Sent")],
  delivered: ["ticks", t("Delivered")],
  read: ["ticks", t("Read")],
});

/** The progress of a message, from its beginning to its end. */
const ORDER = ["refused", "waiting", "sent", "delivered", "read", "received"];

/** @type {readonly (keyof Shown)[]} */
const FIELDS = ["message", "context", "album", "quoted", "first", "last", "timed", "day", "unread"];

/** Senders that the line about unreadable messages names. */
const NAMES_MAX = 3;

export class MessageRow extends HTMLElement {
  /** @type {Shown | undefined} */
  #shown;
  /** Pictures, recordings and files stay when the row renders again. @type {MediaBox | undefined} */
  #media;
  /** Whether the user has chosen to see this message of a blocked person, or the lines of this run. */
  #isRevealed = false;
  /** Whether the row is the placeholder for a message that throws. */
  #hasFailed = false;

  /** The message of this row. */
  get message() {
    return /** @type {Shown} */ (this.#shown).message;
  }

  /** Pictures that were sent together with this message, or the message alone. @type {readonly Message[]} */
  get album() {
    const { album, message } = /** @type {Shown} */ (this.#shown);
    const before = this.previousElementSibling;
    // Only the row of the first one knows all of them.
    return album?.length === 0 && before instanceof MessageRow ? before.album : (album ?? [message]);
  }

  /** Puts the focus on the whole message, with one sentence for screen readers. */
  enter() {
    const { message, context } = /** @type {Shown} */ (this.#shown);
    const name = message.from === context.me ? t("You") : context.nameOf(message.from);
    const text = message.run ? runText(message.run) : preview(message, context.nameOf, context.me);
    const facts = [message.change ? text : t("{name}: {text}", { name, text }), exactTime(message.at)];
    const progress = shownStateOf(message);
    if (progress) facts.push(TICKS[progress][1]);
    if (isUnencrypted(message)) facts.push(t("not encrypted"));
    if (message.sharedBy) facts.push(t("Shared by {name}", { name: context.nameOf(message.sharedBy) }));
    this.ariaLabel = formatList(facts);
    this.focus({ preventScroll: true });
  }

  /** @param {Shown} next */
  show(next) {
    const now = this.#shown;
    if (now && FIELDS.every((name) => isEqual(now[name], next[name]))) return;
    this.#shown = next;
    if (now && !this.#hasFailed && hasSameContent(now, next)) return this.#updateMarks(now, next);
    // Rendering replaces the buttons of the row, so the focus moves to the button with the same purpose.
    const focused = this.contains(document.activeElement) ? document.activeElement : undefined;
    this.#render(next);
    if (focused && focused !== this) {
      const buttons = [...this.querySelectorAll("button")];
      // The pictures of an album stay, and their buttons have one purpose.
      const same =
        buttons.find((button) => button === focused) ??
        buttons.find((button) => button.dataset.for === /** @type {HTMLElement} */ (focused).dataset.for);
      (same ?? this).focus({ preventScroll: true });
    }
  }

  /** Changes time, check marks and the end of the block, and leaves the content alone. @param {Shown} before @param {Shown} shown */
  #updateMarks(before, shown) {
    const { message, context, album = [message], last, timed } = shown;
    if (!album.length) return;
    if (last !== before.last) {
      this.classList.toggle("last", last);
      this.querySelector(":scope > .line > :is(.avatar, .no-avatar)")?.replaceWith(authorPicture(shown));
    }
    const meta = this.querySelector(".meta");
    if (!meta) return;
    const hasFiles = this.contains(this.#media ?? null);
    if (hasFiles) this.#media?.show(album, context);
    const next = hasFiles ? albumMetaNode(album, timed) : metaNode(message, timed);
    if (meta.className !== next.className) meta.className = next.className;
    updateChildren(meta, next.childNodes);
  }

  /** A message that throws becomes a placeholder, so that the other rows stay, and an admin can delete it. @param {Shown} shown */
  #render(shown) {
    this.#hasFailed = false;
    try {
      this.#fill(shown);
    } catch (error) {
      this.#hasFailed = true;
      console.error("cannot show a message:", error);
      this.#fill({ ...shown, message: withoutContent(shown.message), album: undefined });
    }
  }

  /** @param {Shown} shown */
  #fill(shown) {
    const { message, context, album, quoted, first, last, timed, day, unread } = shown;
    const isLine = message.change !== undefined || isUnreadable(message);
    const own = message.from === context.me && !isLine;
    const isFolded = message.blocked && !message.erased && !this.#isRevealed;
    const large =
      !isFolded &&
      message.kind === "text" &&
      !message.erased &&
      !message.replyTo &&
      !message.quote &&
      !message.buttons &&
      !message.sharedBy &&
      !isForwarded(message) &&
      isFewEmoji(message.body);
    // Screen readers skip the rows whose picture is in another one.
    this.role = album?.length === 0 ? "none" : "listitem";
    this.tabIndex = -1;
    if (album?.length === 0) {
      this.className = "inside";
      this.removeAttribute("tabindex");
      this.replaceChildren();
      return;
    }
    const all = album ?? [message];
    const media = !isFolded && !(context.request && !own) && mediaOf(message);
    this.className = [
      own && "own",
      first && "first",
      last && "last",
      context.group && !own && "indented",
      large && "large",
      isLine && "change",
      all.some(({ state }) => state === "refused") && "refused",
      media && isSticker(message) && "sticker",
      media && `with-${formOf(media)}`,
    ]
      .filter(Boolean)
      .join(" ");
    this.replaceChildren();
    if (day) this.append(el("div", { class: "day" }, el("span", { text: dayName(message.at) })));
    if (unread) {
      this.append(
        el(
          "div",
          { class: "unread-line" },
          el("span", {
            text: t("{count, plural, one {# unread message} other {{count, number, ::group-off} unread messages}}", {
              count: unread,
            }),
          }),
        ),
      );
    }
    if (message.run) return this.#appendRun(message.run, context);
    if (isLine) return this.append(lineNode(all, context));
    if (isFolded) return this.append(this.#foldedLine());

    const name = own ? t("You") : context.nameOf(message.from);
    const named = context.group && !own && first;
    const bubble = el("div", { class: "bubble" });
    if (named) {
      const isUser = !message.from.startsWith("~");
      const isBot = context.isBot?.(message.from);
      bubble.append(
        el(
          isUser ? "button" : "span",
          {
            type: isUser ? "button" : undefined,
            class: `sender tint-${tintOf(message.from)}${isBot ? " of-bot" : ""}`,
            "data-for": "sender",
            onclick: () => isUser && emit(this, "open-sheet", { name: "person", user: message.from }),
          },
          bdi(name),
          !isUser && labelled("archive", t("imported")),
          isBot && botMark(),
        ),
      );
    } else bubble.append(el("span", { class: "unseen" }, ...authorPrefix(name)));
    if (message.sharedBy && first) bubble.append(sharedNode(context.nameOf(message.sharedBy)));
    if (isForwarded(message) && !message.erased) {
      bubble.append(el("div", { class: "forwarded" }, icon("share"), t("Forwarded")));
    }
    if (message.replyTo && !message.erased) bubble.append(this.#quote(message.replyTo, quoted, context));
    else if (message.quote && !context.group) bubble.append(new GroupQuote(message.quote, context));
    bubble.append(media ? this.#file(all, context, timed) : this.#content(message, context, timed));
    const buttons = buttonsNode(message, context);
    if (buttons) bubble.append(buttons);
    const line = el("div", { class: "line" });
    if (context.group && !own) line.append(authorPicture(shown));
    line.append(bubble);
    this.append(line);
    for (const each of all) {
      this.#addReactions(each, context);
      if (each.state === "refused") this.append(this.#refusal(each, context));
    }
    if (all.some(({ erasure }) => erasure === "refused"))
      this.append(el("div", { class: "refusal", text: t("Not deleted for everyone: it was too late.") }));
  }

  #foldedLine() {
    const reveal = () => {
      this.#isRevealed = true;
      this.#render(/** @type {Shown} */ (this.#shown));
      this.focus({ preventScroll: true });
    };
    const button = el("button", { type: "button", class: "reveal", text: t("Show"), onclick: reveal });
    return el(
      "div",
      { class: "change-line" },
      el("span", {}, icon("block"), t("Message from a blocked person"), button),
    );
  }

  /**
   * @param {readonly Message[]} album
   * @param {Context} context
   * @param {boolean} timed
   */
  #file(album, context, timed) {
    this.#media ??= /** @type {MediaBox} */ (document.createElement("media-box"));
    this.#media.show(album, context);
    const described = album.find((message) => mediaOf(message)?.text);
    const text = described && mediaOf(described)?.text;
    const meta = albumMetaNode(album, timed);
    const words = text && el("span", {}, ...writtenNodes(described, text, context.nameOf));
    if (words) linkCommands(words, described, context);
    return el(
      "div",
      { class: "text" },
      this.#media,
      words ? el("div", { class: "caption", dir: "auto" }, words, meta) : meta,
    );
  }

  /**
   * @param {Message} message
   * @param {Context} context
   * @param {boolean} timed
   */
  #content(message, context, timed) {
    const { me, nameOf, request } = context;
    const meta = metaNode(message, timed);
    if (message.erasure === "waiting")
      return el("div", { class: "text erased" }, icon("clock"), t("Deleting for everyone…"), meta);
    if (message.erased) {
      const text = message.from === me ? t("You deleted this message") : t("This message was deleted");
      return el("div", { class: "text erased" }, icon("block"), text, meta);
    }
    if (request && message.from !== me && kindOf(message).isWithheld) {
      const lines = this.album.map((each) => el("div", { dir: "auto" }, ...previewNodes(each, nameOf, me)));
      return el("div", { class: "text withheld" }, ...lines, el("small", { text: t("Shown after you accept") }), meta);
    }
    const view = viewOf(message, { row: this, context, meta });
    if (message.kind === "text") linkCommands(view, message, context);
    return view;
  }

  /**
   * @param {string} mid
   * @param {Message | undefined} original
   * @param {Context} context
   */
  #quote(mid, original, context) {
    if (!context.request && clientFieldsOf(this.message).story) {
      const quote = document.createElement("story-quote");
      quote.dataset.mid = mid;
      quote.dataset.name = this.message.from === context.me ? t("Story") : t("Your story");
      return quote;
    }
    return new MessageQuote(this.message, original, context);
  }

  /** The reactions to a picture of an album stand on that picture. @param {Message} message @param {Context} context */
  #addReactions(message, context) {
    const pictures = [...this.querySelectorAll("media-picture")];
    const picture = pictures.find((each) => each.getAttribute("data-message") === message.key);
    picture?.querySelector(".reactions")?.remove();
    const reactions = reactionsNode(message, context);
    if (reactions) (picture && this.album.length > 1 ? picture : this).append(reactions);
  }

  /** Adds the line about many joins and leaves, which opens the single ones. @param {readonly Message[]} run @param {Context} context */
  #appendRun(run, context) {
    const lines = el("div");
    const show = () => {
      button.ariaExpanded = String(this.#isRevealed);
      lines.replaceChildren(...(this.#isRevealed ? run.map((each) => lineNode([each], context)) : []));
    };
    const toggle = () => {
      this.#isRevealed = !this.#isRevealed;
      show();
    };
    const button = el("button", { type: "button", "data-for": "run", onclick: toggle }, runText(run), icon("down"));
    show();
    this.append(el("div", { class: "change-line run" }, button), lines);
  }

  /**
   * @param {Message} message
   * @param {Context} context
   */
  #refusal(message, { talk }) {
    const { refusal } = message;
    // An album can have several refusals, and the focus must not move to the answer for another file.
    const button = (/** @type {string} */ text, /** @type {() => void} */ run) =>
      el("button", { type: "button", text, "data-for": `${text} ${message.key}`, onclick: run });
    const question = questionOf(refusal);
    const name = question && mediaOf(message)?.name;
    return el(
      "div",
      { class: "refusal", ...(name && { role: "group", "aria-label": name }) },
      name && el("b", { dir: "auto", text: name }),
      el("span", { text: question ?? (refusal ? reasonOf(refusal) : t("Not sent.")) }),
      question
        ? button(t("Send anyway"), () => talk.again(message, { confirmed: true }))
        : refusal?.reasonCode !== "file_too_large" && button(t("Try again"), () => talk.again(message)),
      refusal?.isDowngrade &&
        button(t("Send unencrypted"), () => void sendUnencrypted(talk, message).catch(toastError)),
      button(t("Delete"), () => void talk.discard(message)),
    );
  }
}
customElements.define("message-row", MessageRow);

/** Sends a refused message as clear text, if the user agrees. @param {Talk} talk @param {Message} message */
async function sendUnencrypted(talk, message) {
  const { ask } = await import("../ui/sheet.js");
  const isAgreed = await ask({
    title: t("Send without encryption?"),
    text: t(
      "This chat is encrypted, but this message cannot be. The server could read it. Your choice is for this message only.",
    ),
    choices: [{ value: "send", label: t("Send unencrypted"), danger: true }],
  });
  if (isAgreed) talk.again(message, { unencrypted: true });
}

/** Mark of a message from before the user joined. @param {string} name Admin who has passed it on. */
function sharedNode(name) {
  const title = t("From before you joined. Only {name} vouches for its text and author.", { name });
  return el(
    "div",
    { class: "forwarded", title },
    icon("clock"),
    el("span", {}, ...tNodes("Shared by {name}", { name: bdi(name) })),
  );
}

/** Returns the line for a change, or for messages that this device cannot read. @param {readonly Message[]} messages @param {Context} context */
function lineNode(messages, context) {
  const [{ change, at }] = messages;
  const nodes = change
    ? changeNodes(change, (user) => bdi(context.nameOf(user)), context.me)
    : [icon("lock"), unreadableText(messages, context)];
  return el("div", { class: "change-line" }, el("span", { title: exactTime(at) }, ...nodes));
}

/** Text in place of messages that this device cannot decrypt. @param {readonly Message[]} messages @param {Context} context */
function unreadableText(messages, { me, nameOf, group, keysSince = 0 }) {
  const count = messages.length;
  const oldest = Math.min(keysSince, Date.now() - RESENT_FOR);
  const awaited = messages.filter(({ from, at, blocked }) => from !== me && !blocked && at >= oldest);
  const names = formatList([...new Set(awaited.map(({ from }) => from))].slice(0, NAMES_MAX).map(nameOf));
  if (names) {
    const waiting = t(
      "{count, plural, =1 {Not readable on this device.} other {{count, number, ::group-off} messages are not readable on this device.}} Waiting for {names}.",
      { count, names },
    );
    // A member cannot know who hides the online status.
    return group ? `${waiting} ${t("You may have to wait until the sender next writes in this group.")}` : waiting;
  }
  return t(
    "{count, plural, =1 {Not readable on this device. It appears only if your backup or another device still has it.} other {{count, number, ::group-off} messages are not readable on this device. They appear only if your backup or another device still has them.}}",
    { count },
  );
}

/** Lists of messages are made for each rendering. @param {unknown} a @param {unknown} b */
function isEqual(a, b) {
  return (
    a === b ||
    (Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((one, index) => one === b[index]))
  );
}

/** Whether two states of a row differ only in what `#updateMarks` changes. @param {Shown} a @param {Shown} b */
function hasSameContent(a, b) {
  const contentOf = (/** @type {Shown} */ { message, album, quoted, first, day, unread }) =>
    JSON.stringify([
      withoutMarks(message),
      album?.map(withoutMarks),
      quoted && withoutMarks(quoted),
      first,
      day,
      unread,
    ]);
  return a.context === b.context && sameDay(a.message.at, b.message.at) && contentOf(a) === contentOf(b);
}

/** Returns a message without the fields that change on its way to the recipients. @param {Message} message */
function withoutMarks(message) {
  // The buttons of other kinds act on their message, which needs its id for that.
  const mid = message.kind === "text" ? undefined : message.mid;
  return { ...message, mid, state: 0, editWaits: undefined, at: 0, expiresAt: 0, progress: 0, gapAfter: 0 };
}

/** Returns the picture beside the last message of a block, or its empty place. @param {Shown} shown */
function authorPicture({ message: { from }, context, last }) {
  if (!last) return el("span", { class: "no-avatar" });
  return avatar({ title: context.nameOf(from), id: from, size: 32, avatar: context.avatarOf?.(from) });
}

/** Time and check marks of files: those of the slowest one. @param {readonly Message[]} album @param {boolean} timed */
function albumMetaNode(album, timed) {
  const slowest = album.reduce((a, b) => (ORDER.indexOf(b.state) < ORDER.indexOf(a.state) ? b : a));
  const hasCaption = album.some((message) => mediaOf(message)?.text);
  return metaNode(slowest, timed || !hasCaption, album.some(isUnencrypted));
}

/** Whether the text was first written in another conversation. @param {Message} message */
function isForwarded(message) {
  return !!clientFieldsOf(message).forwarded;
}

/** Returns a message of an unknown kind, without anything that its sender has chosen. @param {Message} message @returns {Message} */
function withoutContent({ key, mid, conv, from, at, state, erased, starred, blocked, gapAfter, refusal }) {
  const empty = { kind: "", body: "", reactions: [], mentions: [], edited: false };
  return { key, mid, conv, from, at, state, erased, starred, blocked, gapAfter, refusal, ...empty };
}

/**
 * Time and check marks. They stand in the last bubble of a minute, and beside marks such as a star. For the others, the
 * mouse and the menu show them.
 *
 * @param {Message} message
 * @param {boolean} timed
 * @param {boolean} [unencrypted] Whether the row has clear text, although its conversation is encrypted.
 */
function metaNode(message, timed, unencrypted = isUnencrypted(message)) {
  const hasMark = unencrypted || message.formerKeys || message.starred || message.edited;
  const meta = el("span", { class: timed || hasMark ? "meta" : "meta aside unseen" });
  if (unencrypted) meta.append(labelled("lock-open", t("Not encrypted")));
  if (message.formerKeys) meta.append(labelled("key", t("Sent with earlier keys, which no safety number confirms")));
  if (message.starred) meta.append(labelled("star", t("Starred")));
  if (message.expiresAt && !message.erased) meta.append(labelled("timer", t("Disappears")));
  if (message.edited && !message.erased) meta.append(t("edited"), " ");
  meta.append(el("time", { text: clockTime(message.at), title: exactTime(message.at) }));
  const tick = tickOf(message);
  if (tick) meta.append(tick);
  return meta;
}

/** Returns the progress of an own message, or of its edit while that waits. @param {Message} message */
export const shownStateOf = ({ state, editWaits }) =>
  state === "received" ? undefined : editWaits ? "waiting" : state;

/** Returns the check marks or the clock of an own message. @param {Message} message */
export function tickOf(message) {
  const shown = shownStateOf(message);
  if (!shown || message.erased) return undefined;
  const [name, label] = TICKS[shown];
  const tick = labelled(name, label);
  tick.classList.add(shown);
  return tick;
}

/**
 * An icon that screen readers read out.
 *
 * @param {string} name
 * @param {string} label
 */
export function labelled(name, label) {
  const svg = icon(name);
  svg.removeAttribute("aria-hidden");
  svg.setAttribute("role", "img");
  svg.setAttribute("aria-label", label);
  return svg;
}
