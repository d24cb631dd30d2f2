// One conversation: its bar, the messages and the input.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { onDrop } from "../media/file-input.js";
import { talkAvatar } from "../ui/avatar.js";
import { botMarkOf } from "../ui/bot-mark.js";
import { CallButtons } from "../calls/buttons.js";
import { canCall } from "../ui/platform.js";
import { ComposeBox } from "./compose-box.js";
import { showDelays } from "./delay-notice.js";
import { presence } from "../ui/dates.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { EncryptionNote, KeyNotice } from "../encryption/encryption-card.js";
import { encryption } from "../encryption/encryption.js";
import { HistoryNote, HistoryNotice } from "../encryption/group-history.js";
import { LeftOutNotice } from "../encryption/left-out-notice.js";
import { icon } from "../ui/icon.js";
import { fullName, importedName, isRequest, namesakesOf, needsUserName, plainName, shortName } from "../ui/names.js";
import { cleanName } from "../ui/namesakes.js";
import { toastError } from "../ui/toast.js";
import { RequestCard } from "../requests/request-card.js";
import { MessageList } from "./message-list.js";
import { canSend } from "../messages/permissions.js";
import { PinBar } from "./pin-bar.js";
import { TimerButton } from "./timer-button.js";
import { LinkState } from "../list/connection-state.js";
import "../payments/card.js";
import "../stories/quote.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").GroupTalk} GroupTalk */

/** Most members whose names stand below the title of their group. */
const NAMED_MAX = 12;

export class TalkView extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);

  #list = new MessageList();
  #compose = new ComposeBox();
  #avatar = el("span", { class: "face" });
  #title = el("b", { dir: "auto" });
  #status = el("small");
  #endDrop = () => {};
  #endDelays = () => {};

  connectedCallback() {
    const { chat, conv } = this;
    const user = conv.startsWith("u:") ? conv.slice(2) : undefined;
    const talk = chat.talk(conv);
    const group = user === undefined ? /** @type {GroupTalk} */ (talk).group : undefined;
    const me = chat.me.value?.user ?? "";
    const about = user === undefined ? { name: "group", conv } : { name: "person", user };
    const open = () => emit(this, "open-sheet", about);
    const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {(at: Element) => void} */ run) =>
      el(
        "button",
        {
          type: "button",
          class: `icon-button ${name}`,
          title: label,
          "aria-label": label,
          onclick: (/** @type {Event} */ event) => run(/** @type {Element} */ (event.currentTarget)),
        },
        icon(name),
      );

    const bar = el(
      "header",
      { class: "bar" },
      // On a phone, the heading of the list is hidden.
      el("h1", { class: "unseen", text: t("Chat") }),
      tool("back", t("Back to the list"), () => emit(this, "close-talk")),
      el(
        "button",
        { type: "button", class: "identity", onclick: open },
        this.#avatar,
        el("span", { class: "item-text" }, this.#title, Object.assign(new LinkState(), { chat }), this.#status),
      ),
      Object.assign(new TimerButton(), { talk }),
      ...(user === me || !canCall() ? [] : [Object.assign(new CallButtons(), { talk })]),
      tool("search", t("Search in this conversation"), () => emit(this, "open-sheet", { name: "search", conv })),
      tool("more", t("Actions"), (at) => void this.#menu(at, open)),
    );

    const members = new Map();
    /** Shown names. The rows render again only if one of them changes. @type {Map<string, string>} */
    const names = new Map();
    const nameOf = (/** @type {string} */ each) => {
      const name = each.startsWith("~") ? importedName(each) : fullName(chat, each, members.get(each));
      names.set(each, name);
      return name;
    };
    /** Shown pictures of authors. Their profiles can arrive later. @type {Map<string, string | undefined>} */
    const avatars = new Map();
    const avatarOf = (/** @type {string} */ each) => {
      const picture = each.startsWith("~") ? undefined : chat.person(each).value.avatar;
      avatars.set(each, picture);
      return picture;
    };
    /** Authors who are shown as bots, or as people. @type {Map<string, boolean>} */
    const bots = new Map();
    const isBot = (/** @type {string} */ each) => {
      bots.set(each, !each.startsWith("~") && !!chat.person(each).value.bot);
      return !!bots.get(each);
    };
    /** The buttons of reactions and polls depend on it. */
    let couldReact = canSend(talk, ".reaction");
    const update = () => {
      const canReact = canSend(talk, ".reaction");
      const request = isRequest(chat, conv);
      const isRenamed = [...names].some(([each, shown]) => nameOf(each) !== shown);
      const isNew =
        [...avatars].some(([each, shown]) => avatarOf(each) !== shown) ||
        [...bots].some(([each, shown]) => isBot(each) !== shown);
      const keysSince = encryption.value?.keysSince.value;
      const old = this.#compose.context;
      if (isRenamed || isNew || canReact !== couldReact || old?.request !== request || old?.keysSince !== keysSince) {
        couldReact = canReact;
        const context = { chat, talk, me, group: group !== undefined, request, nameOf, avatarOf, isBot, keysSince };
        this.#list.context = context;
        this.#compose.context = context;
      }
    };
    update();
    this.#compose.chat = chat;
    this.#list.chat = chat;
    this.replaceChildren(
      bar,
      new PinBar(chat, talk),
      this.#list,
      Object.assign(new KeyNotice(), { chat, conv }),
      this.#compose,
    );

    if (group) {
      this.#compose.before(Object.assign(new LeftOutNotice(), { chat, conv }));
      this.#compose.before(Object.assign(new HistoryNotice(), { chat, conv }));
      this.watch(group, ({ title, icon: picture, members: list }) => {
        for (const member of list) members.set(member.user, member.name);
        update();
        this.#identity(title, picture);
        this.#showStatus();
      });
    } else {
      this.#watchPerson(conv.slice(2));
    }
    this.watch(chat.conversations, update);
    this.watch(encryption, (running) => running && this.watch(running.keysSince, update));
    let namesakes = namesakesOf(chat);
    this.watch(chat.conversations, () => {
      if (namesakes !== namesakesOf(chat)) this.#showStatus();
      namesakes = namesakesOf(chat);
    });
    this.watch(talk.typing, () => this.#showStatus());
    this.watch(chat.link, ({ state }) => {
      this.#list.busy = state === "opening" || state === "catching-up";
    });
    this.onNewDay(() => (this.#list.context = { ...this.#compose.context }));
    this.repeat(60_000, () => this.#showStatus());
    // The library renews the old profiles that a view reads.
    this.repeat(60_000, () => document.hidden || update());

    this.addEventListener("reply-to", (event) => this.#compose.reply(/** @type {CustomEvent} */ (event).detail));
    this.addEventListener("edit-message", (event) => this.#compose.correct(/** @type {CustomEvent} */ (event).detail));
    this.addEventListener("bot-command", (event) => {
      const { text, bot } = /** @type {CustomEvent} */ (event).detail;
      this.#compose.command(text, bot);
    });
    this.addEventListener("reply-to-last", () => {
      const last = this.#list.answerable;
      if (last) this.#compose.reply(last);
    });
    this.addEventListener("message-sent", () => this.#list.newest());
    this.#removeUnreadMark();
    this.#endDelays = showDelays(chat, conv);
    this.#endDrop = onDrop(this, {
      canDrop: () => this.#compose.isOpen,
      run: (files) => void this.#compose.attach(files),
    });
  }

  /** Settings are sent as a whole, so a device that is not up to date would undo changes of the others. */
  #removeUnreadMark() {
    const { chat, conv } = this;
    let isDue = true;
    this.watch(chat.link, ({ state }) => {
      if (state !== "live" || !isDue) return;
      isDue = false;
      if (chat.conversations.value.some((each) => each.conv === conv && each.markedUnread))
        chat.talk(conv).set({ markedUnread: false }).catch(toastError);
    });
  }

  /** @param {string} user */
  #watchPerson(user) {
    const { chat, conv } = this;
    let shown = "";
    const show = () => {
      const person = chat.person(user).value;
      const { avatar: own, bot } = person;
      if (bot) this.querySelector("call-buttons")?.remove();
      const title = user === chat.me.value?.user ? t("Notes to yourself") : cleanName(plainName(person));
      const picture = isRequest(chat, conv) ? undefined : own;
      if (shown !== `${title} ${picture}`) this.#identity(title, picture);
      shown = `${title} ${picture}`;
      this.#showStatus();
    };
    this.watch(chat.person(user), show);
    this.watch(chat.conversations, show);
    this.#compose.before(Object.assign(new RequestCard(), { chat, conv }));
    this.addEventListener("request-accepted", () => {
      // A phone would cover half of the messages with its keyboard.
      if (matchMedia("(hover: hover)").matches) this.#compose.focus();
    });
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.#endDrop();
    this.#endDelays();
  }

  /** Puts the cursor into the input. @override */
  focus() {
    this.#compose.focus();
  }

  /** Whether the user is at a selection, a reply or a correction, which Escape ends. */
  get needsEscape() {
    return this.matches(":focus-within:has(selection-bar, compose-box .banner:not([hidden]))");
  }

  /** Puts the cursor into the input. With a selection, an answer or a correction, it first ends this one. */
  escape() {
    const selection = this.querySelector("selection-bar");
    if (selection) selection.remove();
    else this.#compose.cancel();
    this.#compose.focus();
  }

  /** @param {Parameters<ComposeBox["receive"]>[0]} shared */
  receive(shared) {
    return this.#compose.receive(shared);
  }

  /**
   * Shows a message, for example one that was found by a search.
   *
   * @param {string} mid
   */
  reveal(mid) {
    return this.#list.reveal(mid);
  }

  /**
   * @param {string} title
   * @param {string} [picture]
   */
  #identity(title, picture) {
    const talk = this.chat.talk(this.conv);
    const group = /** @type {Partial<GroupTalk>} */ (talk).group?.value;
    const own = this.conv === `u:${this.chat.me.value?.user}`;
    const image = (/** @type {number} */ size) =>
      talkAvatar(this.chat, { conv: this.conv, title, avatar: picture, size });
    this.#title.textContent = title;
    this.#avatar.replaceChildren(image(40));
    this.#list.beginning = [
      image(88),
      el("b", { text: title, dir: "auto" }),
      !!group?.members.length && group.myRole !== "gone" && el("span", { text: memberCount(group.members) }),
      !!group?.status && el("p", { class: "description", text: group.status, dir: "auto" }),
      group
        ? el("span", {}, Object.assign(new HistoryNote(), { chat: this.chat, conv: this.conv }))
        : el("span", {
            text: own ? t("Only you see the messages that you write here.") : t("This is the beginning of your chat."),
          }),
      Object.assign(new EncryptionNote(), { chat: this.chat, conv: this.conv }),
      // Shown while there is no message.
      !own &&
        canSend(talk, "text") &&
        el("button", {
          type: "button",
          class: "button hello",
          text: t("👋 Say hello"),
          onclick: () => void talk.send("👋"),
        }),
    ].filter((node) => node !== false);
  }

  #showStatus() {
    const { chat, conv } = this;
    const talk = chat.talk(conv);
    const typing = talk.typing.value;
    const me = chat.me.value?.user;
    const nodes = conv.startsWith("g:")
      ? groupStatus(chat, /** @type {GroupTalk} */ (talk).group.value.members, typing)
      : [typing.length ? t("typing") : conv === `u:${me}` ? "" : presence(chat.person(conv.slice(2)).value)];
    if (needsUserName(chat, { conv, title: this.#title.textContent ?? "" }))
      nodes.unshift(bdi(`@${conv.slice(2)}`), nodes[0] ? " · " : "");
    const mark = botMarkOf(chat, conv);
    if (mark) nodes.unshift(mark, " ");
    this.#status.classList.toggle("typing", typing.length > 0);
    const next = el("small", {}, ...nodes.filter(Boolean));
    if (this.#status.textContent !== next.textContent) this.#status.replaceChildren(...next.childNodes);
  }

  /**
   * @param {Element} at
   * @param {() => void} open
   */
  async #menu(at, open) {
    const { chat, conv } = this;
    const { askDisappearing, openTalkMenu } = await import("../messages/talk-menu.js");
    openTalkMenu(chat, conv, at, [
      { label: t("Search"), icon: "search", run: () => emit(this, "open-sheet", { name: "search", conv }) },
      { label: conv.startsWith("g:") ? t("Group info") : t("Contact info"), icon: "info", run: open },
      canSend(chat.talk(conv), ".timer") && {
        label: t("Disappearing messages"),
        icon: "timer",
        run: () => void askDisappearing(chat.talk(conv)),
      },
    ]);
  }
}
customElements.define("talk-view", TalkView);

/** @param {readonly unknown[]} members */
const memberCount = ({ length: count }) =>
  t("{count, plural, one {{count} member} other {{count} members}}", { count });

/**
 * Returns the line below the title of a group: the members who are typing, or else all members or their number.
 *
 * @param {Chat} chat @param {GroupTalk["group"]["value"]["members"]} members @param {readonly string[]} typing
 */
function groupStatus(chat, members, typing) {
  const me = chat.me.value?.user;
  const nameOf = (/** @type {string} */ user) =>
    bdi(shortName(chat, user, members.find((member) => member.user === user)?.name || user));
  if (!typing.length && members.length > NAMED_MAX) return [memberCount(members)];
  if (!typing.length)
    return listNodes(
      members.map(({ user }) => (user === me ? t("you") : nameOf(user))),
      "unit",
    );
  const names = listNodes(typing.map(nameOf), "conjunction");
  return tNodes("{count, plural, one {{names} is typing} other {{names} are typing}}", { count: typing.length, names });
}
