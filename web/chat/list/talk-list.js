// The list of conversations, with a search field and the archive.

import { t, tNodes } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { shortTime } from "../ui/dates.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { authorPrefix, previewNodes } from "../messages/message-nodes.js";
import { authorOf } from "../messages/message-text.js";
import { labelled, TICKS } from "../messages/message-row.js";
import { unseen } from "../stories/inbox.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").Conversation} Conversation */

export class TalkList extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);

  /** @type {Map<string, TalkRow>} */
  #rows = new Map();
  /** @type {Conv | undefined} */
  #current;
  #archive = false;
  #filter = "";

  #search = el("input", { type: "search", placeholder: t("Search"), "aria-label": t("Search"), autocomplete: "off" });
  #title = el("h1", { text: t("Chats") });
  #ownAvatar = el("button", {
    type: "button",
    class: "icon-button face",
    "aria-label": t("Settings"),
    title: t("Settings"),
  });
  #back = el("button", { type: "button", class: "icon-button", "aria-label": t("Back to all chats") }, icon("back"));
  #list = el("ul", { class: "talks" });
  #more = el("div", { class: "more" });
  /** People of the directory, below an empty list. @type {HTMLElement | undefined} */
  #suggested;
  /** Its module loads after the list. */
  #stories = document.createElement("story-strip");

  connectedCallback() {
    const { chat } = this;
    // The stored list of the first paint has no chat.
    if (!chat) return;
    const sheet = (/** @type {string} */ name) => () => emit(this, "open-sheet", { name });
    this.#ownAvatar.addEventListener("click", sheet("settings"));
    this.#back.addEventListener("click", () => this.#showArchive(false));
    const add = el(
      "button",
      {
        type: "button",
        class: "icon-button",
        "aria-label": t("New conversation"),
        title: t("New conversation"),
        onclick: sheet("new-talk"),
      },
      icon("pen"),
    );
    const header = el("header", { class: "bar" }, this.#ownAvatar, this.#back, this.#title, add);
    this.replaceChildren(
      header,
      el("search", {}, el("label", { class: "search-field" }, icon("search"), this.#search)),
      el("nav", { "aria-label": t("Conversations") }, this.#stories, this.#list, this.#more),
    );
    this.#list.addEventListener("click", (event) => {
      const target = /** @type {Element} */ (event.target);
      const row = target.closest(".avatar.story") && target.closest("talk-row");
      if (!(row instanceof TalkRow)) return;
      // The rest of the row opens the conversation.
      event.preventDefault();
      event.stopPropagation();
      emit(this, "open-story", { user: row.conversation.conv.slice(2) });
    });
    this.#search.addEventListener("input", () => {
      this.#filter = this.#search.value.trim().toLowerCase();
      this.#show();
    });
    this.#search.addEventListener("keydown", (event) => this.#searchKey(event));
    this.#list.addEventListener("contextmenu", (event) => {
      event.preventDefault();
      // The menu key of a keyboard gives no place of a pointer. A long touch has already opened the menu.
      const at = event.clientX || event.clientY ? { x: event.clientX, y: event.clientY } : undefined;
      if (!document.querySelector(".menu")) this.#menu(/** @type {Element} */ (event.target), at);
    });
    // The first touch comes later than this part.
    import("../conversation/gestures.js").then(
      ({ onLongPress }) => onLongPress(this.#list, (target, at) => this.#menu(target, at)),
      () => {
        // app.js reports the missing module. The menu still opens with `contextmenu`.
      },
    );
    this.#list.addEventListener("keydown", (event) => this.#key(event));
    this.watch(chat.conversations, () => this.#show());
    this.watch(chat.link, () => this.#show());
    this.watch(unseen, () => this.#rows.forEach((row) => row.showStory()));
    this.watch(chat.me, (me) => {
      if (!me) return;
      this.watch(chat.person(me.user), ({ user, name, avatar: picture }) =>
        this.#ownAvatar.replaceChildren(avatar({ title: name || user, id: user, avatar: picture, size: 36 })),
      );
    });
    // A narrow window shows the list in the place of the conversation, so the list is its main landmark.
    const narrow = matchMedia("(width < 700px)");
    const setRole = () => {
      this.role = narrow.matches ? "main" : null;
      header.role = narrow.matches ? "none" : null;
    };
    setRole();
    this.listen(narrow, "change", setRole);
    // `14:05` becomes `Yesterday` at midnight.
    this.repeat(600_000, () => this.#rows.forEach((row) => row.showTime()));
  }

  /** The open conversation. @param {Conv | undefined} conv */
  set current(conv) {
    this.#current = conv;
    const conversation = this.chat.conversations.value.find((each) => each.conv === conv);
    if (conversation && !conversation.archived) this.#archive = false;
    if (this.isConnected) this.#show();
  }

  /** Puts the cursor into the search field. */
  search() {
    this.#search.focus();
    this.#search.select();
  }

  /**
   * The conversation above or below the open one.
   *
   * @param {1 | -1} step
   * @param {boolean} unread Whether to skip conversations without unread messages.
   * @returns {Conv | undefined}
   */
  neighbour(step, unread) {
    const list = this.#visible();
    const now = list.findIndex(({ conv }) => conv === this.#current);
    const start = now < 0 && step < 0 ? list.length : now;
    for (let index = start + step; index >= 0 && index < list.length; index += step) {
      if (!unread || list[index]?.unread) return list[index]?.conv;
    }
    return undefined;
  }

  /** @param {boolean} archive */
  #showArchive(archive) {
    this.#archive = archive;
    this.#show();
    this.#list.querySelector("a")?.focus();
  }

  #visible() {
    const words = this.#filter;
    return this.chat.conversations.value.filter(({ title, conv, archived }) =>
      words ? title.toLowerCase().includes(words) || conv.slice(2).startsWith(words) : archived === this.#archive,
    );
  }

  #show() {
    const all = this.chat.conversations.value;
    const list = this.#visible();
    const convs = new Set(list.map(({ conv }) => conv));
    for (const [conv, row] of this.#rows) {
      if (convs.has(/** @type {Conv} */ (conv))) continue;
      row.remove();
      this.#rows.delete(conv);
    }
    let place = this.#list.firstElementChild;
    for (const conversation of list) {
      let row = this.#rows.get(conversation.conv);
      if (!row) {
        row = new TalkRow(this.chat);
        this.#rows.set(conversation.conv, row);
      }
      row.show(conversation, conversation.conv === this.#current);
      if (row === place) place = place.nextElementSibling;
      else this.#list.insertBefore(row, place);
    }
    this.#title.textContent = this.#archive ? t("Archive") : t("Chats");
    this.#back.hidden = !this.#archive;
    this.#stories.classList.toggle("away", this.#archive || this.#filter !== "");
    this.#ownAvatar.hidden = this.#archive;
    const archived = all.filter((each) => each.archived);
    const more = [];
    if (this.#filter) more.push(this.#searchEntry(), this.#peopleEntry());
    else if (!this.#archive && archived.length) more.push(this.#archiveEntry(archived));
    if (!all.length && !this.#filter && this.chat.link.value.state === "live")
      more.push(this.#empty(), this.#suggestions());
    this.#more.replaceChildren(...more);
  }

  #searchEntry() {
    const words = this.#search.value.trim();
    const search = () => emit(this, "open-sheet", { name: "search", words });
    return el(
      "button",
      { type: "button", class: "item accent", onclick: search },
      icon("search"),
      el("span", { class: "item-text", text: t("Search messages for “{words}”", { words }) }),
    );
  }

  /** The words may be those of an encrypted message, so the cluster gets them only after this choice. */
  #peopleEntry() {
    const words = this.#search.value.trim();
    return el(
      "button",
      { type: "button", class: "item accent", onclick: () => emit(this, "open-sheet", { name: "new-talk", words }) },
      icon("person"),
      el("span", { class: "item-text", text: t("Find people called “{words}”", { words }) }),
    );
  }

  #suggestions() {
    if (this.#suggested) return this.#suggested;
    const section = el("div", { class: "suggested" });
    const fill = async () => {
      if (!(await signInOptions()).directory) return;
      const { suggestedPeople } = await import("./suggested-people.js");
      section.append(...(await suggestedPeople(this.chat)));
    };
    fill().catch(() => {
      // The list works without suggestions. Its next change asks again.
      this.#suggested = undefined;
    });
    this.#suggested = section;
    return section;
  }

  /** @param {readonly Conversation[]} archived */
  #archiveEntry(archived) {
    const unread = archived.reduce((sum, each) => sum + (each.unread ? 1 : 0), 0);
    return el(
      "button",
      { type: "button", class: "item archive", onclick: () => this.#showArchive(true) },
      icon("archive"),
      el("span", { class: "item-text", text: t("Archive") }),
      el("span", { class: "note", text: unread || archived.length }),
    );
  }

  #empty() {
    const begin = () => emit(this, "open-sheet", { name: "new-talk" });
    return el(
      "div",
      { class: "empty" },
      icon("message"),
      el("b", { text: t("No conversations yet") }),
      el("span", { text: t("Write to somebody whose user name you know, or send a friend your link.") }),
      el("button", { type: "button", class: "button primary", text: t("New chat"), onclick: begin }),
      el("button", {
        type: "button",
        class: "button plain",
        text: t("Invite by link"),
        onclick: () => void import("../people/invite-links.js").then(({ inviteByLink }) => inviteByLink(this.chat)),
      }),
    );
  }

  /** @param {KeyboardEvent} event */
  #searchKey(event) {
    if (event.key === "Escape" && this.#search.value) {
      event.stopPropagation();
      this.#search.value = "";
      this.#filter = "";
      this.#show();
    } else if (event.key === "ArrowDown") {
      event.preventDefault();
      this.#list.querySelector("a")?.focus();
    } else if (event.key === "Enter") {
      const first = this.#visible()[0];
      if (first && this.#filter) this.#leaveSearch(first.conv);
    }
  }

  /** @param {Conv} conv */
  #leaveSearch(conv) {
    this.#search.value = "";
    this.#filter = "";
    emit(this, "open-talk", { conv });
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if ((event.key !== "ArrowDown" && event.key !== "ArrowUp") || event.altKey) return;
    const links = [...this.#list.querySelectorAll("a")];
    const now = links.indexOf(/** @type {HTMLAnchorElement} */ (document.activeElement));
    event.preventDefault();
    if (now === 0 && event.key === "ArrowUp") this.#search.focus();
    else links[now + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
  }

  /**
   * @param {Element} target
   * @param {{ x: number, y: number }} [point]
   */
  #menu(target, point) {
    const row = target.closest("talk-row");
    if (!(row instanceof TalkRow)) return;
    const at = point ?? row;
    void import("../messages/talk-menu.js").then(({ openTalkMenu }) =>
      openTalkMenu(this.chat, row.conversation.conv, at),
    );
  }
}

/**
 * One conversation in the list. While it is visible, it watches the presence of the other user, or the name of the user
 * who wrote the last message of a group.
 */
class TalkRow extends LiveElement {
  /** @type {Conversation} */
  conversation = /** @type {any} */ (undefined);
  #chat;
  #time = el("time");
  #online = false;
  #current = false;
  #isVisible = false;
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
    const changed = this.conversation !== conversation || this.#current !== current;
    this.conversation = conversation;
    this.#current = current;
    if (!changed) return;
    this.#render();
    this.#watchPerson();
  }

  showTime() {
    const { last } = this.conversation;
    this.#time.textContent = last ? shortTime(last.at) : "";
  }

  /** Shows whether the person has a story that the user has not seen. */
  showStory() {
    const { conv } = this.conversation;
    this.querySelector(".avatar")?.classList.toggle("story", conv.startsWith("u:") && unseen.value.has(conv.slice(2)));
  }

  #watchPerson() {
    if (!this.#chat) return;
    const { conv, last } = this.conversation;
    const group = conv.startsWith("g:");
    const user = (this.#isVisible && (group ? last?.from : conv.slice(2))) || "";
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

  #render() {
    const { conv, title, avatar: picture, last, unread, typing, draft, mutedUntil, pinned } = this.conversation;
    const me = this.#chat.me.value?.user ?? "";
    const group = conv.startsWith("g:");
    const nameOf = (/** @type {string} */ user) =>
      user.startsWith("~") ? user.slice(1) : (this.#chat.person(user).value?.name || user).split(" ")[0] || user;
    const muted = mutedUntil > Date.now();
    const image = avatar({ title, id: conv.slice(2), avatar: picture, group });
    image.classList.toggle("online", this.#online);

    const text = el("span", { class: "last" });
    if (typing.length) {
      const nodes = group ? tNodes("{name} is typing", { name: bdi(nameOf(typing[0] ?? "")) }) : [t("typing")];
      text.append(el("span", { class: "typing" }, ...nodes));
    } else if (draft && !this.#current)
      text.append(el("span", { class: "draft" }, t("Draft:"), " "), bdi(draft.slice(0, 200)));
    else if (last) {
      const author = authorOf(last);
      if (author === me && last.state !== "received" && !last.erased) {
        const [name, label] = TICKS[last.state];
        const tick = labelled(name, label);
        tick.classList.add(last.state);
        text.append(tick);
      } else if (group && !last.change) text.append(...authorPrefix(author === me ? t("You") : nameOf(author)));
      text.append(el("bdi", {}, ...previewNodes(last, nameOf, me)));
    } else text.append(t("No messages yet"));
    this.showTime();
    const marks = el("span", { class: "marks" });
    if (muted) marks.append(labelled("bell-off", t("Muted")));
    if (pinned) marks.append(labelled("pin", t("Pinned")));
    if (unread) {
      marks.append(
        el(
          "span",
          { class: muted ? "badge quiet" : "badge" },
          unread > 999 ? "999+" : unread,
          el("span", { class: "unseen" }, " ", t("{count, plural, other {unread}}", { count: unread })),
        ),
      );
    }
    const focused = this.contains(document.activeElement);
    this.classList.toggle("current", this.#current);
    this.replaceChildren(
      el(
        "a",
        { href: `#${conv}`, class: "item", draggable: false, "aria-current": this.#current ? "page" : undefined },
        image,
        el(
          "span",
          { class: "item-text" },
          el(
            "span",
            { class: "top" },
            el("b", { text: conv === `u:${me}` ? t("Notes to yourself") : title, dir: "auto" }),
            this.#time,
          ),
          el("span", { class: "bottom" }, text, marks),
        ),
      ),
    );
    this.showStory();
    if (focused) this.querySelector("a")?.focus();
  }
}
customElements.define("talk-row", TalkRow);
customElements.define("talk-list", TalkList);
