// Gallery of a conversation, as a page of the sheet about a person or group: pictures and videos, files, and links.

import { affectsErasure, findMessages, isDeletion, isEdit } from "../../client/internal.js";
import { openActionMenu, uncover } from "../actions/menu.js";
import { claimsPdf } from "../actions/pdf-viewer.js";
import { viewOrSaveFile } from "../actions/saved-files.js";
import { SelectionBar } from "../actions/selection-bar.js";
import { dateFormat, exactTime, shortTime } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { onLongPress } from "../ui/long-press.js";
import { preview } from "../messages/kinds/table.js";
import { asWritten } from "../messages/imported-messages.js";
import { fileTile } from "./file-tile.js";
import { factsOf } from "./media-files.js";
import { MediaPicture } from "./media-picture.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { webLinksIn } from "../messages/preview-card.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { isVisual } from "./viewer.js";
import { formatList, t } from "../i18n/translation.js";
import { emptyState } from "../ui/placeholders.js";

/** @import { Change, Client } from "../../client/internal.js" */
/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Pictures in the sheet itself. */
const FIRST = 4;
/** Entries that are added at once. */
const PAGE = 60;
/** Interval in which the results of an incomplete page are shown, in milliseconds. */
const SHOW_EVERY = 200;

const month = dateFormat({ month: "long", year: "numeric" });

const VIEWS = /** @type {const} */ ({
  media: {
    kind: "visual",
    has: isVisual,
    label: t("Media"),
    image: "photo",
    empty: t("Photos and videos from this chat appear here."),
  },
  files: {
    kind: "file",
    has: isDocument,
    label: t("Files"),
    image: "file",
    empty: t("Files from this chat appear here."),
  },
  links: {
    kind: "link",
    has: hasLinks,
    label: t("Links"),
    image: "link",
    empty: t("Links from this chat appear here."),
  },
});

/** The newest pictures, and a button that opens the gallery. */
export class GalleryCard extends LiveElement {
  /** Set before the element is connected. @type {Context} */
  context = /** @type {any} */ (undefined);
  /** Shows the sheet again. */
  back = () => {};
  #shown = "";

  connectedCallback() {
    this.className = "card";
    this.watch(this.context.talk.messages, (list) => {
      const newest = list.filter(isVisual).slice(-FIRST).reverse();
      const shown = newest.map(({ key }) => key).join();
      if (shown === this.#shown && this.childElementCount) {
        // Their progress may have changed.
        this.querySelectorAll("media-picture").forEach((picture, index) => {
          const message = newest[index];
          if (picture instanceof MediaPicture && message) picture.show(message, this.context);
        });
        return;
      }
      this.#shown = shown;
      this.replaceChildren(
        el(
          "button",
          { type: "button", class: "item", "data-for": "gallery", onclick: () => this.#open() },
          icon("photo"),
          el("span", { class: "item-text" }, el("b", { text: t("Media, files and links") })),
          icon("forward"),
        ),
        newest.length
          ? el("div", { class: "gallery-first" }, ...newest.map((message) => pictureOf(message, this.context)))
          : "",
      );
    });
  }

  #open() {
    const gallery = Object.assign(new Gallery(), { context: this.context });
    showPage(/** @type {HTMLElement} */ (this.closest("dialog > *")), t("Media, files and links"), this.back, gallery);
  }
}
customElements.define("gallery-card", GalleryCard);

class Gallery extends LiveElement {
  /** @type {Context} */
  context = /** @type {any} */ (undefined);
  /** @type {keyof typeof VIEWS} */
  #view = "media";
  #tabs = el("div", { class: "segments", role: "group", "aria-label": t("Show") });
  #content = el("div");
  #end = el("div", { class: "note padded", role: "status" });
  /** Elements stay while older messages are added below them. @type {Map<string, HTMLElement>} */
  #entries = new Map();
  /** Results of the query, newest first. @type {Message[]} */
  #found = [];
  /** Messages that have changed since the query began, by id. Undefined after a deletion. @type {Map<string, Message | undefined>} */
  #changed = new Map();
  /** @type {SelectionBar | undefined} */
  #selection;
  /** Missing after the last result. @type {AsyncGenerator<Message> | undefined} */
  #query;
  #cancel = new AbortController();
  /** @type {Promise<boolean> | undefined} */
  #loading;
  #near = new IntersectionObserver((entries) => entries.at(-1)?.isIntersecting && void this.#loadOlder(), {
    rootMargin: "600px",
  });
  /** @type {import("./viewer.js").Series} */
  #series = { list: () => this.#messages(), earlier: () => this.#loadOlder() };

  connectedCallback() {
    const { chat, talk } = this.context;
    this.replaceChildren(el("div", { class: "gallery-tabs" }, this.#tabs), this.#content, this.#end);
    this.#open(this.#view);
    this.watch(talk.messages, () => this.#show());
    const isOutdating = (/** @type {Change} */ change) =>
      change.row?.conv === talk.conv && (isDeletion(change) || affectsErasure(change) || isEdit(change.row));
    this.onDisconnect(
      /** @type {Client} */ (chat).on("changed", (changes) => this.#follow(changes.filter(isOutdating))),
    );
    this.onDisconnect(() => {
      this.#cancel.abort();
      this.#near.disconnect();
      this.#selection?.remove();
    });
    onLongPress(this.#content, (target) => void this.#openMenu(target));
    this.#content.addEventListener("contextmenu", (event) => {
      const target = /** @type {Element} */ (event.target);
      if (!this.#messageAt(target)) return;
      event.preventDefault();
      void this.#openMenu(target);
    });
  }

  /** Reads single messages again, so that the user keeps the place in a long gallery. @param {Change[]} changes */
  #follow(changes) {
    const mids = new Set(changes.map(({ row }) => (isEdit(row) ? row.reply_to : row.mid)));
    // The whole chat was cleared.
    if (mids.has(undefined)) return this.#open(this.#view);
    for (const mid of mids)
      void this.context.talk
        .find(mid)
        // The message is not on this device, and no node answers.
        .catch(() => undefined)
        .then((message) => {
          this.#changed.set(mid, message);
          if (message) this.#entries.delete(message.key);
          this.#show();
        });
  }

  /** Links keep the menu of the browser. @param {Element} target */
  #messageAt(target) {
    return this.#view === "links"
      ? undefined
      : this.#messages().find(({ key }) => this.#entries.get(key)?.contains(target));
  }

  /** @param {Element} target */
  async #openMenu(target) {
    const shown = this.#messageAt(target);
    const entry = shown && this.#entries.get(shown.key);
    if (!entry) return;
    // Results of the query follow neither stars nor reactions.
    const message = shown.mid ? await this.context.talk.find(shown.mid).catch(() => shown) : shown;
    // A long press also causes the event `contextmenu`.
    if (!message || !entry.isConnected || entry.matches(".held")) return;
    const select = (/** @type {readonly Message[]} */ messages) => this.#select(messages);
    const menu = openActionMenu(asWritten(message), { ...this.context, select }, entry);
    uncover(menu, entry);
    entry.classList.add("held");
    menu.addEventListener("close", () => entry.classList.remove("held"));
  }

  /** @param {readonly Message[]} first */
  #select(first) {
    const { nameOf, me } = this.context;
    const itemOf = (/** @type {Message} */ message) => {
      const element = this.#entries.get(message.key);
      const label = () => formatList([preview(message, nameOf, me), exactTime(message.at)]);
      return element ? { element, holder: element, messages: [message], label } : [];
    };
    const area = {
      element: this.#content,
      items: () => this.#messages().map(asWritten).flatMap(itemOf),
      messages: () => this.#messages(),
      focus: () => this.#tabs.querySelector("button")?.focus({ preventScroll: true }),
    };
    this.#selection = new SelectionBar(area, this.context, first);
    this.closest(".sheet-body")?.after(this.#selection);
  }

  /** Begins a query. @param {keyof typeof VIEWS} view */
  #open(view) {
    const { chat, talk } = this.context;
    const { kind, has } = VIEWS[view];
    this.#cancel.abort();
    this.#cancel = new AbortController();
    this.#view = view;
    this.#found = [];
    this.#changed.clear();
    this.#selection?.remove();
    this.#loading = undefined;
    this.#entries.clear();
    this.#query = findMessages(/** @type {Client} */ (chat), {
      within: talk.conv,
      kind,
      matches: has,
      signal: this.#cancel.signal,
    });
    this.#showTabs();
    this.#show();
    void this.#loadOlder();
  }

  /** Adds a page of results. Resolves with whether there were any. */
  #loadOlder() {
    return (this.#loading ??= this.#query ? this.#load(this.#query, this.#cancel.signal) : Promise.resolve(false));
  }

  /** @param {AsyncGenerator<Message>} query @param {AbortSignal} signal */
  async #load(query, signal) {
    const found = this.#found;
    const before = found.length;
    let failure = "";
    this.#end.textContent = t("Loading older messages…");
    // The next result can need a node.
    const timer = setInterval(() => found.length > before && this.#show(), SHOW_EVERY);
    try {
      for (let next; found.length < before + PAGE && !(next = await query.next()).done;) found.push(next.value);
    } catch {
      failure = t("Without a connection, only messages on this device are shown.");
    }
    clearInterval(timer);
    if (signal.aborted) return false;
    if (found.length < before + PAGE) this.#query = undefined;
    this.#loading = undefined;
    this.#end.textContent = failure;
    this.#show();
    // The browser tells again whether the end of the page is near.
    this.#near.disconnect();
    if (this.#query) this.#near.observe(this.#end);
    return found.length > before;
  }

  /** Returns the results, oldest first. The open chat adds new and unsent messages. */
  #messages() {
    const found = this.#found.toReversed().filter(({ mid = "" }) => !this.#changed.has(mid));
    const changed = [...this.#changed.values()].filter((message) => !!message);
    const all = [...found, ...changed, ...this.context.talk.messages.value];
    const distinct = new Map(all.map((message) => [message.mid ?? message.key, message]));
    return [...distinct.values()].filter(VIEWS[this.#view].has).sort((a, b) => a.at - b.at);
  }

  #showTabs() {
    const tabs = Object.entries(VIEWS).map(([name, { label }]) =>
      el("button", {
        type: "button",
        text: label,
        "aria-pressed": name === this.#view,
        "data-for": name,
        onclick: () => this.#open(/** @type {keyof typeof VIEWS} */ (name)),
      }),
    );
    refill(this.#tabs, ...tabs);
  }

  #show() {
    /** @type {Map<string, HTMLElement[]>} */
    const months = new Map();
    for (const message of this.#messages().map(asWritten).reverse()) {
      const known = this.#entries.get(message.key);
      if (known instanceof MediaPicture && known.message !== message) known.show(message, this.context);
      const entry = known ?? this.#entryOf(message);
      this.#entries.set(message.key, entry);
      const name = month.format(message.at);
      if (!months.get(name)?.push(entry)) months.set(name, [entry]);
    }
    const focused = this.#content.contains(document.activeElement) && document.activeElement;
    this.#content.replaceChildren(
      ...[...months].flatMap(([name, entries]) => [
        el("h3", { class: "heading", text: name }),
        el("div", { class: this.#view === "media" ? "gallery-grid" : "list" }, ...entries),
      ]),
    );
    if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
    const { image, empty } = VIEWS[this.#view];
    if (months.size) this.#end.querySelector(".empty")?.remove();
    else if (!this.#query && !this.#end.textContent) this.#end.append(emptyState(image, "", empty));
  }

  /** @param {Message} message */
  #entryOf(message) {
    if (this.#view === "media") return Object.assign(pictureOf(message, this.context), { series: this.#series });
    return this.#view === "files" ? this.#fileOf(message) : this.#linksOf(message);
  }

  /** @param {Message} message */
  #fileOf(message) {
    const file = /** @type {import("../../client/rookery.js").MediaFile} */ (mediaOf(message));
    const button = el(
      "button",
      {
        type: "button",
        class: "item",
        title: claimsPdf(file) ? undefined : t("Save"),
        onclick: () => void viewOrSaveFile(this.context.chat, message),
      },
      fileTile(file),
      el(
        "span",
        { class: "item-text" },
        el("b", {}, bdi(file.name ?? t("File"))),
        el("small", { text: [factsOf(file), shortTime(message.at)].filter(Boolean).join(" · ") }),
      ),
    );
    return el("div", { class: "gallery-file" }, button);
  }

  /** @param {Message} message */
  #linksOf(message) {
    const { nameOf, me } = this.context;
    const author = message.from === me ? t("You") : nameOf(message.from);
    return el(
      "div",
      {},
      ...webLinksIn(message.body).map((text) =>
        el(
          "a",
          { class: "item", href: text, target: "_blank", rel: "noopener noreferrer" },
          el("span", { class: "round-icon" }, icon("link")),
          el(
            "span",
            { class: "item-text" },
            el("b", {}, bdi(text.replace(/^https?:\/\/(www\.)?/, ""))),
            el("small", {}, bdi(author), ` · ${shortTime(message.at)}`),
          ),
        ),
      ),
    );
  }
}
customElements.define("chat-gallery", Gallery);

/**
 * @param {Message} message
 * @param {Context} context
 */
function pictureOf(message, context) {
  const picture = Object.assign(new MediaPicture(), { isSmall: true });
  picture.show(message, context);
  return picture;
}

/** @param {Message} message */
function isDocument(message) {
  const file = !message.blocked && mediaOf(message);
  return !!file && !isVisual(message) && !isSticker(message) && formOf(file) !== "voice";
}

/** @param {Message} message */
function hasLinks({ kind, body, blocked, erased }) {
  return kind === "text" && !blocked && !erased && webLinksIn(body).length > 0;
}
