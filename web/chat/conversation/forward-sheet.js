// Sheet that sends copies of messages to the chosen conversations.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { isForwardable } from "../messages/kinds/table.js";
import { previewNodes } from "../messages/message-nodes.js";
import { formOf, isSticker, mediaOf } from "../messages/message-text.js";
import { MessageSet } from "../messages/present-message.js";
import { thumbnailOf } from "../messages/thumbnail.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName } from "../ui/names.js";
import { closeSheet, moveInList, sheetBar } from "../ui/sheet.js";
import { toast } from "../ui/toast.js";
import { forwardMessages } from "./forwarded-messages.js";
import { onChangedRecipients, recipientItem, recipientsFor } from "./recipients.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").Message} Message */

/** Maximum number of conversations that get the messages at once. */
const CHOSEN_MAX = 10;
/** Maximum number of thumbnails beside the count. */
const THUMBNAILS_MAX = 4;

export class ForwardSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ messages: readonly Message[], done?: () => void }} */
  detail = /** @type {any} */ (undefined);
  /** A message can be edited, deleted or disappear while the user chooses. @type {MessageSet | undefined} */
  #present;
  #subject = el("div", { class: "forward-subject" });
  #search = el("input", {
    type: "search",
    placeholder: t("Search"),
    "aria-label": t("Search"),
    autocomplete: "off",
    autofocus: matchMedia("(hover: hover)").matches,
  });
  #list = el("ul", { class: "list", "aria-label": t("Forward to") });
  /** Titles of the chosen conversations. @type {Map<Conv, string>} */
  #chosen = new Map();
  #names = el("p", { class: "note", role: "status" });
  #button = el("button", {
    type: "button",
    class: "button primary wide",
    text: t("Send"),
    disabled: true,
    onclick: () => void this.#send(),
  });

  connectedCallback() {
    this.#search.addEventListener("input", () => this.#show());
    this.addEventListener("keydown", (event) =>
      moveInList(event, this.#search, [...this.#list.querySelectorAll("input")]),
    );
    this.replaceChildren(
      sheetBar(t("Forward to")),
      el("label", { class: "search-field search-top" }, icon("search"), this.#search),
      el("div", { class: "sheet-body" }, this.#list),
      el("div", { class: "sheet-foot" }, this.#subject, this.#names, this.#button),
    );
    this.watch(
      this.chat.conversations,
      onChangedRecipients(this.chat, () => this.#show()),
    );
    const { messages } = this.detail;
    const present = (this.#present = new MessageSet(this.chat.talk(messages[0].conv), () => this.#showSubject()));
    for (const message of messages) present.add(message);
    this.onDisconnect(() => present.clear());
    this.#showSubject();
  }

  get #messages() {
    return this.#present?.messages.filter(isForwardable) ?? [];
  }

  /** Shows what is about to be sent. */
  #showSubject() {
    const { chat } = this;
    const messages = this.#messages;
    const thumbnails = messages.flatMap((message) => thumbnailOf(message) ?? []).slice(0, THUMBNAILS_MAX);
    const [only] = messages.length === 1 ? messages : [];
    const hasText = only && (mediaOf(only)?.text || !thumbnailOf(only) || formOfMessage(only) === "file");
    const text = hasText && previewNodes(only, (user) => fullName(chat, user), chat.me.value?.user ?? "");
    this.#subject.replaceChildren(
      ...thumbnails,
      el(
        "span",
        { class: "item-text" },
        el("b", { text: countOf(messages) }),
        text && el("small", { dir: "auto" }, ...text),
      ),
    );
    if (messages.length || this.inert) return;
    closeSheet(this);
    toast(t("This message is not available."));
  }

  #show() {
    this.#list.replaceChildren(
      ...recipientsFor(this.chat, this.#search.value).map((recipient) => {
        const box = el("input", { type: "checkbox", class: "pick", checked: this.#chosen.has(recipient.conv) });
        box.addEventListener("change", () => this.#toggle(recipient, box));
        return el("li", {}, el("label", { class: "item" }, ...recipientItem(this.chat, recipient), box));
      }),
    );
  }

  /** @param {import("./recipients.js").Recipient} recipient @param {HTMLInputElement} box */
  #toggle({ conv, title }, box) {
    if (!box.checked) this.#chosen.delete(conv);
    else if (this.#chosen.size < CHOSEN_MAX) this.#chosen.set(conv, title);
    else toast(t("{count, plural, other {You can forward to up to # chats at once.}}", { count: CHOSEN_MAX }));
    box.checked = this.#chosen.has(conv);
    this.#names.replaceChildren(...listNodes([...this.#chosen.values()].map(bdi), "unit"));
    this.#button.disabled = !this.#chosen.size;
  }

  #send() {
    const convs = [...this.#chosen.keys()];
    const [[conv, title]] = this.#chosen;
    // A second click would send all messages again.
    this.inert = true;
    closeSheet(this);
    forwardMessages(this.chat, this.#messages, convs);
    this.detail.done?.();
    if (convs.length > 1) return toast(t("{count, plural, other {Forwarded to # chats}}", { count: convs.length }));
    toast(tNodes("Forwarded to {name}", { name: bdi(title) }), {
      label: t("Open"),
      run: () => emit(document.body, "open-talk", { conv }),
    });
  }
}
customElements.define("forward-sheet", ForwardSheet);

/** @param {Message} message */
function formOfMessage(message) {
  const file = mediaOf(message);
  return file && !isSticker(message) ? formOf(file) : undefined;
}

/** Returns a text such as `3 photos`. @param {readonly Message[]} messages */
function countOf(messages) {
  const count = messages.length;
  const areAll = (/** @type {string} */ form) => count && messages.every((message) => formOfMessage(message) === form);
  if (areAll("photo")) return t("{count, plural, one {# photo} other {# photos}}", { count });
  if (areAll("video")) return t("{count, plural, one {# video} other {# videos}}", { count });
  return t("{count, plural, one {# message} other {# messages}}", { count });
}
