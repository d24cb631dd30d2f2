// Gallery of a conversation, as a page of the sheet about a person or group: pictures and videos, files, and links.

import { shortTime } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import { fileTile } from "./file-tile.js";
import { factsOf, saveFile } from "./media-files.js";
import { MediaPicture } from "./media-picture.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { webLinksIn } from "../messages/preview-card.js";
import { showPage } from "../ui/sheet-page.js";
import { isVisual } from "./viewer.js";
import { locale, t } from "../i18n/translation.js";
import { emptyState } from "../ui/placeholders.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Pictures in the sheet itself. */
const FIRST = 4;
/** Messages that are loaded at once. */
const PAGE = 200;

const month = new Intl.DateTimeFormat(locale, { month: "long", year: "numeric" });

const VIEWS = /** @type {const} */ ({
  media: { label: t("Media"), image: "photo", empty: t("Photos and videos from this chat appear here.") },
  files: { label: t("Files"), image: "file", empty: t("Files from this chat appear here.") },
  links: { label: t("Links"), image: "link", empty: t("Links from this chat appear here.") },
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
  #isComplete = false;
  #isLoading = false;
  #isNear = false;

  connectedCallback() {
    this.replaceChildren(el("div", { class: "gallery-tabs" }, this.#tabs), this.#content, this.#end);
    this.watch(this.context.talk.messages, () => this.#show());
    const near = new IntersectionObserver(
      (entries) => {
        this.#isNear = entries.at(-1)?.isIntersecting === true;
        void this.#loadOlder();
      },
      { rootMargin: "600px" },
    );
    near.observe(this.#end);
  }

  /** Loads older messages as long as the end of the page is near. */
  async #loadOlder() {
    if (this.#isLoading || this.#isComplete) return;
    this.#isLoading = true;
    while (this.#isNear && !this.#isComplete && this.isConnected) {
      this.#end.textContent = t("Loading older messages …");
      try {
        this.#isComplete = !(await this.context.talk.earlier(PAGE));
      } catch {
        this.#end.textContent = t("Without a connection, only messages on this device are shown.");
        break;
      }
      // The page grows, and the browser then tells whether its end is still near.
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    this.#isLoading = false;
    if (this.#isComplete) this.#show();
  }

  #show() {
    this.#tabs.replaceChildren(
      ...Object.entries(VIEWS).map(([name, { label }]) =>
        el("button", {
          type: "button",
          text: label,
          "aria-pressed": name === this.#view,
          "data-for": name,
          onclick: () => {
            this.#view = /** @type {keyof typeof VIEWS} */ (name);
            this.#entries.clear();
            this.#show();
            /** @type {HTMLElement | null} */ (this.#tabs.querySelector("[aria-pressed=true]"))?.focus();
          },
        }),
      ),
    );
    /** @type {Map<string, HTMLElement[]>} */
    const months = new Map();
    for (const message of this.context.talk.messages.value.map(asWritten).reverse()) {
      const known = this.#entries.get(message.key);
      if (known instanceof MediaPicture) known.show(message, this.context);
      const entry = known ?? this.#entryOf(message);
      if (!entry || message.erased) continue;
      this.#entries.set(message.key, entry);
      const name = month.format(message.at);
      months.set(name, [...(months.get(name) ?? []), entry]);
    }
    this.#content.replaceChildren(
      ...[...months].flatMap(([name, entries]) => [
        el("h3", { class: "heading", text: name }),
        el("div", { class: this.#view === "media" ? "gallery-grid" : "list" }, ...entries),
      ]),
    );
    const { image, empty } = VIEWS[this.#view];
    if (this.#isComplete) this.#end.replaceChildren(months.size ? "" : emptyState(image, "", empty));
  }

  /** @param {Message} message */
  #entryOf(message) {
    if (message.blocked) return undefined;
    if (this.#view === "media") return isVisual(message) ? pictureOf(message, this.context) : undefined;
    return this.#view === "files" ? this.#fileOf(message) : this.#linksOf(message);
  }

  /** @param {Message} message */
  #fileOf(message) {
    const file = mediaOf(message);
    if (!file || isVisual(message) || isSticker(message) || formOf(file) === "voice") return undefined;
    return el(
      "button",
      { type: "button", class: "item", title: t("Save"), onclick: () => void saveFile(this.context.chat, message) },
      fileTile(file),
      el(
        "span",
        { class: "item-text" },
        el("b", {}, bdi(file.name ?? t("File"))),
        el("small", { text: [factsOf(file), shortTime(message.at)].filter(Boolean).join(" · ") }),
      ),
    );
  }

  /** @param {Message} message */
  #linksOf(message) {
    const links = message.kind === "text" ? webLinksIn(message.body) : [];
    if (!links.length) return undefined;
    const { nameOf, me } = this.context;
    const author = message.from === me ? t("You") : nameOf(message.from);
    return el(
      "div",
      {},
      ...links.map((text) =>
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
