// Sticker picker: sends, creates and removes the user's stickers.

import { t } from "../i18n/translation.js";
import { chooseFiles } from "../media/file-input.js";
import { loadAddress } from "../media/media-files.js";
import { isSticker } from "../messages/message-text.js";
import { el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask } from "../ui/sheet.js";
import { reasonOf, toast, toastError } from "../ui/toast.js";
import { buttonGrid } from "./button-grid.js";
import { keepStickers, makeSticker, notesOf, readStickers, sendSticker, STICKERS_MAX } from "./stickers.js";

/** @import { Message } from "../../client/rookery.js" */

export class StickerPicker extends LiveElement {
  #box;
  /** Messages of each sticker. @type {Message[][]} */
  #stickers = [];
  /** Number of the last reading of the collection. */
  #round = 0;
  #isEditing = false;
  /** Content of the grid. A tap gets lost if its button is replaced, for example at the end of an upload. */
  #shown = "";
  #edit = el("button", { type: "button", class: "button plain", hidden: true, onclick: () => this.#toggleEditing() });
  #status = el("p", { class: "picker-note", role: "status", text: t("Loading…") });
  #body = el("div", { class: "picker-body" });

  /** @param {import("../conversation/compose-box.js").ComposeBox} box */
  constructor(box) {
    super();
    this.#box = box;
  }

  connectedCallback() {
    const onclick = () => this.#choosePicture();
    const create = el("button", { type: "button", class: "button plain", onclick }, icon("add"), t("Create sticker"));
    this.replaceChildren(el("div", { class: "picker-bar" }, create, this.#edit), this.#status, this.#body);
    /** @type {string | undefined} */
    let known;
    this.watch(notesOf(this.#box.chat).messages, (messages) => {
      const now = JSON.stringify(messages.filter(isSticker).map(({ body, state }) => [body, state]));
      if (now !== known) void this.#load();
      known = now;
    });
  }

  async #load() {
    const round = ++this.#round;
    try {
      const stickers = await readStickers(this.#box.chat);
      if (round !== this.#round) return;
      this.#stickers = stickers;
      this.#show();
      await keepStickers(this.#box.chat, stickers.flat());
    } catch (error) {
      if (round === this.#round) this.#status.textContent = reasonOf(error);
    }
  }

  #show() {
    const isEmpty = !this.#stickers.length;
    this.#isEditing &&= !isEmpty;
    this.#edit.hidden = isEmpty;
    this.#edit.textContent = this.#isEditing ? t("Done") : t("Edit");
    this.#status.textContent = isEmpty
      ? t("Turn your pictures into stickers. They are kept in “Notes to yourself”, for all your devices.")
      : "";
    const shown = JSON.stringify([this.#isEditing, this.#stickers.map(([{ key }]) => key)]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    const buttons = this.#stickers.map((_, index) => this.#button(index + 1));
    this.#body.replaceChildren(buttonGrid("sticker-grid", t("Stickers"), buttons));
  }

  #toggleEditing() {
    this.#isEditing = !this.#isEditing;
    this.#show();
  }

  /** @param {number} number */
  #button(number) {
    const copies = () => this.#stickers[number - 1];
    const picture = el("img", { alt: "" });
    loadAddress(this.#box.chat, copies()[0]).then(
      (address) => (picture.src = address),
      // A tap tries again, and shows the reason.
      () => {
        picture.replaceWith(icon("photo"));
        this.#shown = "";
      },
    );
    const label = this.#isEditing
      ? t("Remove sticker {number, number}", { number })
      : t("Send sticker {number, number}", { number });
    const onclick = () => void (this.#isEditing ? this.#remove(copies()) : this.#send(copies()[0])).catch(toastError);
    const mark = this.#isEditing && el("span", {}, icon("close"));
    return el("button", { type: "button", "aria-label": label, onclick }, picture, mark);
  }

  /** Sends the content, because the nodes may have deleted the file. @param {Message} sticker */
  async #send(sticker) {
    // An upload that has just ended has changed the message.
    const { chat } = this.#box;
    const content = await chat.openFile(notesOf(chat).messages.value.find(({ key }) => key === sticker.key) ?? sticker);
    this.#box.sendBeside((talk, options) => sendSticker(talk, content, options));
  }

  #choosePicture() {
    if (this.#stickers.length >= STICKERS_MAX) toast(t("Your sticker collection is full. Remove a sticker first."));
    else chooseFiles("photo", ([picture]) => picture && void this.#create(picture).catch(toastError));
  }

  /** @param {File} picture */
  async #create(picture) {
    const sticker = await makeSticker(picture).catch(() => {
      toast(t("This picture cannot be read. Choose a JPEG, PNG or WebP file."));
    });
    if (sticker) await sendSticker(notesOf(this.#box.chat), sticker, { ttl: 0 });
  }

  /** @param {Message[]} copies */
  async #remove(copies) {
    const isAgreed = await ask({
      title: t("Remove this sticker?"),
      text: t("It is deleted from “Notes to yourself” on all your devices. It stays in other chats."),
      choices: [{ value: "remove", label: t("Remove"), danger: true }],
    });
    if (!isAgreed) return;
    const notes = notesOf(this.#box.chat);
    await Promise.all(copies.map((copy) => (copy.mid ? notes.deleteForMe(copy) : notes.discard(copy))));
    await this.#load();
  }
}
customElements.define("sticker-picker", StickerPicker);
