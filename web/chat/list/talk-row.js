// Row of the conversation list.

import { formatNumber, t, tNodes } from "../i18n/translation.js";
import { unseen } from "../stories/inbox.js";
import { talkAvatar } from "../ui/avatar.js";
import { botMarkOf } from "../ui/bot-mark.js";
import { bdi, el, LiveElement, updateChildren } from "../ui/element.js";
import { shortTime } from "../ui/dates.js";
import { authorPrefix, previewNodes } from "../messages/message-nodes.js";
import { authorOf } from "../messages/message-text.js";
import { labelled, tickOf } from "../messages/message-row.js";
import { importedName, namesakesOf, needsUserName, shortName } from "../ui/names.js";
import { cleanName } from "../ui/namesakes.js";

/** @import { Chat, Conversation } from "../../client/rookery.js" */

/**
 * One conversation in the list. While it is visible, it watches the presence of the other user, or the name of the user
 * who wrote the last message of a group.
 */
export class TalkRow extends LiveElement {
  /** @type {Conversation} */
  conversation = /** @type {any} */ (undefined);
  #chat;
  #time = el("time");
  #top = el("span", { class: "top" });
  #text = el("span", { class: "last" });
  #marks = el("span", { class: "marks" });
  #link = el(
    "a",
    { class: "item", draggable: false },
    el("span", { class: "avatar" }),
    el("span", { class: "item-text" }, this.#top, el("span", { class: "bottom" }, this.#text, this.#marks)),
  );
  /** Values from which the picture was made. */
  #pictured = "";
  #online = false;
  #current = false;
  #isVisible = false;
  /** Shown texts that depend on the names of other people, or on a block. */
  #names = "";
  /** The watched user. */
  #person = "";
  /** @type {(() => void) | undefined} */
  #unwatch;
  #visible = new IntersectionObserver((entries) => {
    this.#isVisible = entries.at(-1)?.isIntersecting === true;
    this.#watchPerson();
  });

  /** @param {Chat} chat */
  constructor(chat) {
    super();
    this.#chat = chat;
  }

  connectedCallback() {
    if (!this.#chat) return;
    this.role = "listitem";
    this.#visible.observe(this);
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.#visible.disconnect();
    this.#isVisible = false;
    this.#watchPerson();
  }

  /**
   * @param {Conversation} conversation
   * @param {boolean} current
   */
  show(conversation, current) {
    const author = conversation.conv[0] === "g" && newestIn(conversation)?.from;
    const names = `${tagOf(this.#chat, conversation)} ${author && shortName(this.#chat, author)} ${isBlocked(this.#chat, conversation.conv)}`;
    const changed = this.conversation !== conversation || this.#current !== current || this.#names !== names;
    this.#names = names;
    this.conversation = conversation;
    this.#current = current;
    if (!changed) return;
    this.#render();
    this.#watchPerson();
  }

  showTime() {
    const newest = newestIn(this.conversation);
    updateChildren(this.#time, newest ? [new Text(shortTime(newest.at))] : []);
  }

  /** Shows whether the person has a story that the user has not seen. */
  showStory() {
    const { conv } = this.conversation;
    this.querySelector(".avatar")?.classList.toggle("story", conv.startsWith("u:") && unseen.value.has(conv.slice(2)));
  }

  #watchPerson() {
    if (!this.#chat) return;
    const { conv } = this.conversation;
    const group = conv.startsWith("g:");
    const user = (this.#isVisible && (group ? newestIn(this.conversation)?.from : conv.slice(2))) || "";
    const person = user === this.#chat.me.value?.user ? "" : user;
    if (person === this.#person) return;
    this.#unwatch?.();
    this.#unwatch = undefined;
    this.#person = person;
    if (!person) return;
    let shown = this.#chat.person(person).value.name;
    this.#unwatch = this.#chat.person(person).subscribe(({ online, name }) => {
      this.#online = online && !group;
      this.querySelector(".avatar")?.classList.toggle("online", this.#online);
      if (name === shown) return;
      shown = name;
      if (group) this.#render();
    });
  }

  /** Changes only the parts that differ, such as a check mark. */
  #render() {
    const { conv, title, avatar, unread, markedUnread, mutedUntil } = this.conversation;
    const muted = mutedUntil > Date.now();
    const pictured = JSON.stringify([title, avatar]);
    // A picture that could not be loaded gets another attempt.
    if (pictured !== this.#pictured || (avatar && !this.querySelector(".avatar > img"))) {
      const image = talkAvatar(this.#chat, { conv, title, avatar });
      image.classList.toggle("online", this.#online);
      this.#link.firstElementChild?.replaceWith(image);
      this.#pictured = pictured;
    }
    this.#showTitle();
    this.showTime();
    this.#time.classList.toggle("unread", unread ? !muted : !!markedUnread);
    updateChildren(this.#text, this.#lastLine().childNodes);
    updateChildren(this.#marks, marksOf(this.conversation, muted).childNodes);
    this.classList.toggle("current", this.#current);
    this.#link.ariaCurrent = this.#current ? "page" : null;
    if (!this.hasChildNodes()) {
      this.#link.href = `#${conv}`;
      this.append(this.#link);
    }
    this.showStory();
  }

  #showTitle() {
    const { conv, title } = this.conversation;
    const tag = tagOf(this.#chat, this.conversation);
    const isNotes = conv === `u:${this.#chat.me.value?.user}`;
    const nodes = [
      el("b", { text: isNotes ? t("Notes to yourself") : cleanName(title), dir: "auto" }),
      botMarkOf(this.#chat, conv),
      tag && el("bdi", { class: "tag", text: tag }),
    ].filter((node) => node instanceof Node);
    const shown = [...this.#top.children].slice(0, -1);
    if (shown.length !== nodes.length || nodes.some((node, index) => !node.isEqualNode(shown[index])))
      this.#top.replaceChildren(...nodes, this.#time);
  }

  /** Returns the line below the title: the last message, or what has happened since. */
  #lastLine() {
    const { conv, last, reaction, typing, draft } = this.conversation;
    const me = this.#chat.me.value?.user ?? "";
    const group = conv.startsWith("g:");
    const nameOf = (/** @type {string} */ user) =>
      user.startsWith("~") ? importedName(user) : shortName(this.#chat, user);
    const text = el("span");
    if (isBlocked(this.#chat, conv)) text.append(t("Blocked"));
    else if (typing.length) {
      const nodes = group ? tNodes("{name} is typing", { name: bdi(nameOf(typing[0] ?? "")) }) : [t("typing")];
      text.append(el("span", { class: "typing" }, ...nodes));
    } else if (draft && !this.#current)
      text.append(el("span", { class: "draft" }, t("Draft:"), " "), bdi(draft.slice(0, 200)));
    else if (reaction) {
      const emoji = bdi(reaction.emoji);
      const nodes = group
        ? tNodes("{name} reacted {emoji} to your message", { name: bdi(nameOf(reaction.from)), emoji })
        : tNodes("Reacted {emoji} to your message", { emoji });
      text.append(el("span", {}, ...nodes));
    } else if (last) {
      const author = authorOf(last);
      const tick = author === me && tickOf(last);
      if (tick) text.append(tick);
      else if (group && !last.change)
        text.append(el("span", {}, ...authorPrefix(author === me ? t("You") : nameOf(author))));
      text.append(el("bdi", {}, ...previewNodes(last, nameOf, me)));
    } else text.append(t("No messages yet"));
    return text;
  }
}
customElements.define("talk-row", TalkRow);

/** Returns the icons and the badge at the end of a row. @param {Conversation} conversation @param {boolean} muted */
function marksOf({ pinned, unread, mentioned, unseen, markedUnread }, muted) {
  const marks = el("span");
  if (muted) marks.append(labelled("bell-off", t("Muted")));
  if (pinned) marks.append(labelled("pin", t("Pinned")));
  if (mentioned || unseen) marks.append(labelled("mention", t("Mentions you or replies to you")));
  if (unread) {
    marks.append(
      el(
        "span",
        { class: muted ? "badge quiet" : "badge" },
        unread > 999 ? `${formatNumber(999)}+` : formatNumber(unread),
        el("span", { class: "unseen" }, " ", t("{count, plural, other {unread}}", { count: unread })),
      ),
    );
  } else if (markedUnread)
    marks.append(el("span", { class: "badge marked" }, el("span", { class: "unseen", text: t("Marked as unread") })));
  return marks;
}

/** @param {Conversation} conversation */
const newestIn = ({ reaction, last }) => reaction ?? last;

/** @param {Chat} chat @param {string} conv */
const isBlocked = (chat, conv) => conv[0] === "u" && chat.blocked.value.has(conv.slice(2));

/** Returns the text beside a title that could be mistaken for another person's name. @param {Chat} chat @param {Conversation} conversation */
function tagOf(chat, { conv, title }) {
  if (conv[0] === "g") return namesakesOf(chat).isShared(conv, title) ? t("Group") : undefined;
  return needsUserName(chat, { conv, title }) ? `@${conv.slice(2)}` : undefined;
}
