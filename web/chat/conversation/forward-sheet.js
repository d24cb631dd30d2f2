// Sheet that sends the text or the file of a message to another conversation.

import { t, tNodes } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { isNamed, searchWords } from "../people/search-words.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { inOrder, placeOf } from "../messages/message-blocks.js";
import { mediaOf } from "../messages/message-text.js";
import { previewOf } from "../messages/preview-card.js";
import { knownPeople } from "../people/people-picker.js";
import { closeSheet, moveInList, sheetBar } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {{ conv: Conv, title: string, avatar?: string }} Place */

export class ForwardSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ messages: readonly import("../../client/rookery.js").Message[] }} */
  detail = /** @type {any} */ (undefined);
  #search = el("input", {
    type: "search",
    placeholder: t("Search"),
    "aria-label": t("Search"),
    autocomplete: "off",
    autofocus: matchMedia("(hover: hover)").matches,
  });
  #list = el("ul", { class: "list", "aria-label": t("Forward to") });

  connectedCallback() {
    this.#search.addEventListener("input", () => this.#show());
    this.addEventListener("keydown", (event) =>
      moveInList(event, this.#search, [...this.#list.querySelectorAll("button")]),
    );
    this.replaceChildren(
      sheetBar(t("Forward to")),
      el("label", { class: "search-field search-top" }, icon("search"), this.#search),
      el("div", { class: "sheet-body" }, this.#list),
    );
    this.#show();
  }

  /** Conversations, the newest first, and then people without one. @returns {Place[]} */
  #places() {
    const me = `u:${this.chat.me.value?.user ?? ""}`;
    const places = new Map(
      this.chat.conversations.value.map(({ conv, title, avatar: image }) => [
        conv,
        { conv, title: conv === me ? t("Notes to yourself") : title, avatar: image },
      ]),
    );
    for (const { user, title, avatar: image } of knownPeople(this.chat).values()) {
      const conv = /** @type {Conv} */ (`u:${user}`);
      if (!places.has(conv)) places.set(conv, { conv, title, avatar: image });
    }
    return [...places.values()];
  }

  #show() {
    const words = searchWords(this.#search.value);
    const found = this.#places().filter(({ conv, title }) => isNamed({ conv, title }, words));
    this.#list.replaceChildren(
      ...found.map((place) => {
        const { conv, title, avatar: image } = place;
        const group = conv.startsWith("g:");
        return el(
          "li",
          {},
          el(
            "button",
            { type: "button", class: "item", onclick: () => this.#send(place) },
            avatar({ title, id: conv.slice(2), avatar: image, size: 44, group }),
            el(
              "span",
              { class: "item-text" },
              el("b", { text: title, dir: "auto" }),
              el("small", {}, group ? t("Group") : bdi(`@${conv.slice(2)}`)),
            ),
          ),
        );
      }),
    );
  }

  /** @param {Place} place */
  #send({ conv, title }) {
    const talk = this.chat.talk(conv);
    for (const message of inOrder(this.detail.messages)) {
      // The pictures of an album stay together.
      const { album, place } = placeOf(message);
      const client = { forwarded: true, ...(album && { album, place }) };
      if (mediaOf(message)) void talk.sendFile(message, { client }).catch(toastError);
      else void talk.send({ body: message.body, preview: previewOf(message), client });
    }
    closeSheet(this);
    toast(tNodes("Forwarded to {name}", { name: bdi(title) }), {
      label: t("Open"),
      run: () => emit(document.body, "open-talk", { conv }),
    });
  }
}
customElements.define("forward-sheet", ForwardSheet);
