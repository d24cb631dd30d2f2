// The list of conversations, with a search field and the archive.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { layerSwitch, openAddress } from "../ui/layers.js";
import { profileNameOf } from "../ui/names.js";
import { pastedAddress } from "../ui/pending-link.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { toastError } from "../ui/toast.js";
import { isNamed, searchWords } from "../people/search-words.js";
import { unseen } from "../stories/inbox.js";
import { RequestSection } from "./request-section.js";
import { TalkRow } from "./talk-row.js";
import { isUnread, UnreadFilter } from "./unread-filter.js";
import { LinkState } from "./connection-state.js";
import { emptyState, skeleton } from "../ui/placeholders.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").Conversation} Conversation */
/** @typedef {import("./message-results.js").MessageResults} MessageResults */

export class TalkList extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);

  /** @type {Map<string, TalkRow>} */
  #rows = new Map();
  /** @type {Conv | undefined} */
  #current;
  #archive = false;
  #filter = "";
  #setArchiveLayer = layerSwitch({ isList: true, close: (isBack) => this.#showArchive(false, isBack) });
  #setSearchLayer = layerSwitch({
    isList: true,
    close: () => {
      this.#search.blur();
      this.#clearSearch();
    },
  });
  /** Found messages, while the search field has a text. @type {Promise<MessageResults> | undefined} */
  #results;

  #search = el("input", {
    type: "search",
    placeholder: t("Search"),
    "aria-label": t("Search"),
    autocomplete: "off",
    enterKeyHint: "search",
  });
  #title = el("h1", { text: t("Chats") });
  #ownAvatar = el("button", {
    type: "button",
    class: "icon-button face",
    "aria-label": t("Settings"),
    title: t("Settings"),
  });
  #back = el("button", { type: "button", class: "icon-button", "aria-label": t("Back to all chats") }, icon("back"));
  #requests = new RequestSection(() => this.#show());
  #unread = new UnreadFilter(() => this.#show());
  #chats = el("ul", { class: "talks" });
  #list = el("div", {}, this.#requests.element, this.#chats);
  #more = el("div", { class: "more" });
  /** Place of the found messages. The stored list of the first paint must not keep their texts. */
  #found = el("div", { "data-unstored": "" });
  /** People of the directory, below an empty list. @type {HTMLElement | undefined} */
  #suggested;
  /** Place of a prompt. It comes later than the conversations, so it stands below them, where it moves none. */
  offer = el("div", { class: "offer", "data-unstored": "" });
  /** Place of the line that says that this device cannot be notified. The same holds for it. */
  statusLine = el("div", { class: "status-line", role: "status", "data-unstored": "" });
  #skeleton = skeleton("items", 8);
  /** Whether the list has been up to date once. Until then, an empty one may still get chats. */
  #isLoaded = false;
  /** The modules of these two load after the list. */
  steps = document.createElement("first-steps");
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
        class: "icon-button new-talk",
        "aria-label": t("New chat"),
        title: t("New chat"),
        onclick: sheet("new-talk"),
      },
      icon("pen"),
    );
    const header = el(
      "header",
      { class: "bar" },
      this.#ownAvatar,
      this.#back,
      titleBlock(chat, this.#title),
      add,
      menuButton(),
    );
    this.replaceChildren(
      header,
      el("search", {}, el("label", { class: "search-field" }, icon("search"), this.#search), this.#unread.element),
      el("nav", { "aria-label": t("Chats") }, this.#stories, this.#list, this.#more, this.#found, this.steps),
      this.statusLine,
      this.offer,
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
    this.#search.addEventListener("input", () => this.#find());
    this.#found.addEventListener("open-hit", (event) =>
      emit(this, "open-talk", /** @type {CustomEvent} */ (event).detail),
    );
    this.#search.addEventListener("keydown", (event) => this.#searchKey(event));
    this.#list.addEventListener("contextmenu", (event) => {
      event.preventDefault();
      // The menu key of a keyboard gives no place of a pointer. A long touch has already opened the menu.
      const at = event.clientX || event.clientY ? { x: event.clientX, y: event.clientY } : undefined;
      if (!document.querySelector(".menu")) this.#menu(/** @type {Element} */ (event.target), at);
    });
    // The first touch comes later than this part.
    import("../ui/long-press.js").then(
      ({ onLongPress }) => onLongPress(this.#list, (target, at) => this.#menu(target, at)),
      () => {
        // app.js reports the missing module. The menu still opens with `contextmenu`.
      },
    );
    for (const part of [this.#list, this.#more, this.#found])
      part.addEventListener("keydown", (event) => this.#key(event));
    const narrow = matchMedia("(width < 700px)");
    const isCovered = () => narrow.matches && this.#current !== undefined;
    this.drawFrom([chat.conversations, chat.blocked, chat.link], () => this.#show(), isCovered);
    this.listen(narrow, "change", () => this.#show());
    this.watch(unseen, () => this.#rows.forEach((row) => row.showStory()));
    this.watch(chat.me, (me) => {
      if (!me) return;
      this.watch(chat.person(me.user), ({ user, name, avatar: picture }) =>
        this.#ownAvatar.replaceChildren(avatar({ title: name || user, id: user, avatar: picture, size: 36 })),
      );
    });
    // A narrow window shows the list in the place of the conversation, so the list is its main landmark.
    const setRole = () => {
      this.role = narrow.matches ? "main" : null;
      header.role = narrow.matches ? "none" : null;
    };
    setRole();
    this.listen(narrow, "change", setRole);
    // `14:05` becomes `Yesterday` at midnight.
    this.onNewDay(() => this.#rows.forEach((row) => row.showTime()));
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
      if (!unread || isUnread(list[index])) return list[index]?.conv;
    }
    return undefined;
  }

  /** @param {boolean} archive */
  #showArchive(archive, movesFocus = true) {
    this.#archive = archive;
    this.#show();
    if (movesFocus) this.#list.querySelector("a")?.focus();
  }

  #visible({ requests, chats } = this.#sections()) {
    return [...this.#requests.visible(requests), ...chats];
  }

  #sections() {
    const words = searchWords(this.#filter);
    const blocked = this.chat.blocked.value;
    const isWaiting = (/** @type {Conversation} */ { conv, request }) => request && !blocked.has(conv.slice(2));
    const found = this.chat.conversations.value.filter(({ title, conv, archived }) =>
      words.length ? isNamed({ conv, title }, words, profileNameOf(this.chat, conv)) : archived === this.#archive,
    );
    // The open conversation stays while the user reads it.
    const shown =
      words.length || !this.#unread.isOn
        ? found
        : found.filter((each) => isUnread(each) || each.conv === this.#current);
    return { requests: shown.filter(isWaiting), chats: shown.filter((each) => !isWaiting(each)) };
  }

  /** @param {HTMLElement} parent @param {readonly Conversation[]} conversations */
  #placeRows(parent, conversations) {
    let place = parent.firstElementChild;
    for (const conversation of conversations) {
      const row = this.#rows.get(conversation.conv) ?? new TalkRow(this.chat);
      this.#rows.set(conversation.conv, row);
      row.show(conversation, conversation.conv === this.#current);
      if (row === place) place = place.nextElementSibling;
      else parent.insertBefore(row, place);
    }
  }

  #show() {
    const all = this.chat.conversations.value;
    const { requests, chats } = this.#sections();
    const convs = new Set(this.#visible({ requests, chats }).map(({ conv }) => conv));
    for (const [conv, row] of this.#rows) {
      if (convs.has(/** @type {Conv} */ (conv))) continue;
      row.remove();
      this.#rows.delete(conv);
    }
    this.#placeRows(this.#requests.list, this.#requests.visible(requests));
    this.#placeRows(this.#chats, chats);
    this.#requests.show(requests.length, chats.length > 0);
    this.#title.textContent = this.#archive ? t("Archive") : t("Chats");
    this.#back.hidden = !this.#archive;
    this.#setArchiveLayer(this.#archive);
    this.#stories.classList.toggle("away", this.#archive || this.#filter !== "");
    this.#ownAvatar.hidden = this.#archive;
    const archived = all.filter((each) => each.archived);
    const more = [];
    this.#unread.element.hidden = !all.length || this.#filter !== "";
    if (this.#unread.isOn && !this.#unread.element.hidden && !convs.size) more.push(this.#unread.empty);
    // The secret of a link must not reach the nodes as a word to find.
    if (pastedAddress(this.#filter)) more.push(this.#linkEntry());
    else if (this.#filter) more.push(this.#peopleEntry());
    else if (!this.#archive && archived.length) more.push(this.#archiveEntry(archived));
    this.#isLoaded ||= this.chat.link.value.state === "live";
    if (!all.length && !this.#filter)
      more.push(...(this.#isLoaded ? [this.#empty(), this.#suggestions()] : [this.#skeleton]));
    // Inserting the skeleton again would restart its delay.
    if (more[0] !== this.#skeleton || !this.#skeleton.isConnected) this.#more.replaceChildren(...more);
    this.classList.toggle("unloaded", this.#skeleton.isConnected);
    this.#markSuggestions();
  }

  #markSuggestions() {
    this.#more.classList.toggle("with-suggestions", !!this.#more.querySelector(".suggested > ul"));
  }

  /** On iOS, links open only the browser, so the user pastes them into the installed app. */
  #linkEntry() {
    return el(
      "button",
      { type: "button", class: "item accent", onclick: () => this.#openLink() },
      icon("link"),
      el("span", { class: "item-text", text: t("Open this link") }),
    );
  }

  /** Opens the link in the search field. Returns whether there is one. */
  #openLink() {
    const address = pastedAddress(this.#filter);
    if (!address) return false;
    this.#clearSearch();
    openAddress(new URL(address).hash);
    return true;
  }

  #clearSearch() {
    this.#search.value = "";
    this.#find();
  }

  /** Filters the chats at once. The messages follow when the user pauses. */
  #find() {
    const text = (this.#filter = this.#search.value.trim());
    this.#setSearchLayer(text !== "");
    this.#show();
    if (!text) {
      this.#withResults((results) => results.end());
      this.#results = undefined;
      return;
    }
    this.#results ??= import("./message-results.js").then(({ MessageResults }) => {
      const results = new MessageResults(this.chat);
      this.#found.append(results.element);
      return results;
    });
    this.#withResults((results) => {
      results.hasOtherResults = this.#rows.size > 0;
      results.find(pastedAddress(text) ? "" : text);
    });
  }

  /** @param {(results: MessageResults) => unknown} use */
  #withResults(use) {
    this.#results?.then(use).catch(toastError);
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
      this.#markSuggestions();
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
    const unread = archived.reduce((sum, each) => sum + (isUnread(each) ? 1 : 0), 0);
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
    return emptyState(
      "message",
      t("No chats yet"),
      t("Find someone by their user name, or invite a friend with your link."),
      el("button", { type: "button", class: "button primary", text: t("Start chatting"), onclick: begin }),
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
      this.#clearSearch();
    } else if (event.key === "ArrowDown") {
      event.preventDefault();
      this.#entries()[0]?.focus();
    } else if (event.key === "Enter" && this.#filter && !this.#openLink()) this.#submitSearch();
  }

  /** Opens the first found chat, or searches the messages at once. The key of a phone only searches. */
  #submitSearch() {
    const isPhone = matchMedia("(pointer: coarse)").matches;
    // A stranger can have the name that the user has typed.
    const first = this.#sections().chats[0] ?? this.#visible()[0];
    if (first && !isPhone) return this.#leaveSearch(first.conv);
    // The keyboard would cover the results.
    if (isPhone) this.#search.blur();
    this.#withResults((results) => results.findNow());
  }

  /** Returns the rows between which the arrow keys move. */
  #entries() {
    const buttons = this.#filter
      ? [this.#more, this.#found].flatMap((part) => [...part.querySelectorAll("button")])
      : [];
    return [...this.#list.querySelectorAll("a"), ...buttons];
  }

  /** @param {Conv} conv */
  #leaveSearch(conv) {
    this.#clearSearch();
    emit(this, "open-talk", { conv });
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if ((event.key !== "ArrowDown" && event.key !== "ArrowUp") || event.altKey) return;
    const links = this.#entries();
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
customElements.define("talk-list", TalkList);

/** Returns the title with the state of the connection, and a button that connects at once. @param {Chat} chat @param {Node} title */
function titleBlock(chat, title) {
  const label = t("Try now");
  const onclick = () => chat.reconnect();
  return el(
    "div",
    { class: "list-title" },
    title,
    Object.assign(new LinkState(), { chat }),
    el(
      "button",
      { type: "button", class: "icon-button try-now", title: label, "aria-label": label, onclick },
      icon("refresh"),
    ),
  );
}

function menuButton() {
  const button = el(
    "button",
    { type: "button", class: "icon-button", "aria-label": t("Menu"), title: t("Menu") },
    icon("more"),
  );
  button.addEventListener("click", async () => (await import("../messages/talk-menu.js")).openListMenu(button));
  return button;
}
