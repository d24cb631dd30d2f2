// Emoji panel: emoji and stickers for the input. It floats above the input, or takes the place of a phone's keyboard.

import { t } from "../i18n/translation.js";
import { el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openLayer } from "../ui/layers.js";
import { EmojiPicker } from "./picker.js";
import { StickerPicker } from "./sticker-picker.js";

/** @import { ComposeBox } from "../conversation/compose-box.js" */
/** @import { TextField } from "../messages/text-field.js" */

/** Opens the panel, or closes it. @param {ComposeBox} box @param {TextField} field @param {Element} button */
export function toggleEmojiPanel(box, field, button) {
  const open = box.querySelector("emoji-panel");
  if (open instanceof EmojiPanel) open.returnToInput();
  else box.append(new EmojiPanel(box, field, button));
}

class EmojiPanel extends LiveElement {
  #box;
  #field;
  #input;
  #button;
  #isDocked = matchMedia("(pointer: coarse)").matches;

  /** @param {ComposeBox} box @param {TextField} field @param {Element} button */
  constructor(box, field, button) {
    super();
    this.#box = box;
    this.#field = field;
    this.#input = field.input;
    this.#button = button;
  }

  connectedCallback() {
    const emoji = new EmojiPicker(this.#box.chat, (text, click) => {
      this.#field.insert(text);
      // After a choice with the mouse, Enter sends the message.
      if (!this.#isDocked && click.detail > 0) this.#input.focus();
    });
    this.role = "group";
    // Safari gives a clicked button no focus. The panel then takes it, and gets the key Escape.
    if (!this.#isDocked) this.tabIndex = -1;
    this.ariaLabel = t("Emoji and stickers");
    this.replaceChildren(emoji.element, this.#bar(emoji.element));
    this.#button.ariaExpanded = "true";
    this.onDisconnect(openLayer({ element: this, close: () => this.remove() }));
    this.listen(this.#box, "keydown", (event) => {
      if (event.key !== "Escape") return;
      event.preventDefault();
      event.stopPropagation();
      this.returnToInput();
    });
    if (this.#isDocked) return this.#replaceKeyboard();
    this.listen(document, "pointerdown", ({ target }) => target.closest("compose-box, dialog") || this.remove());
    this.listen(this.#box, "message-sent", () => this.returnToInput());
    emoji.search.focus();
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.#input.removeAttribute("inputmode");
    this.#button.ariaExpanded = "false";
    this.#button.replaceChildren(icon("smile"));
  }

  returnToInput() {
    this.remove();
    // Phones show their keyboard only when the focus arrives.
    this.#input.blur();
    this.#input.focus();
  }

  #replaceKeyboard() {
    this.className = "docked";
    this.#input.inputMode = "none";
    this.#input.blur();
    this.#button.replaceChildren(icon("keyboard"));
    this.listen(this.#input, "click", () => this.returnToInput());
  }

  /** Returns the switch between emoji and stickers. @param {HTMLElement} emoji */
  #bar(emoji) {
    const views = [
      { text: t("Emoji"), create: () => emoji },
      { text: t("Stickers"), create: () => new StickerPicker(this.#box) },
    ];
    const tabs = views.map(({ text }, index) => el("button", { type: "button", text, "aria-pressed": index === 0 }));
    for (const [index, tab] of tabs.entries()) {
      tab.addEventListener("click", () => {
        for (const each of tabs) each.ariaPressed = String(each === tab);
        this.firstElementChild?.replaceWith(views[index].create());
      });
    }
    const backspace = el(
      "button",
      { type: "button", class: "icon-button", "aria-label": t("Backspace"), onclick: () => this.#deleteBackward() },
      icon("backspace"),
    );
    return el("div", { class: "picker-bar picker-tabs" }, ...tabs, this.#isDocked && backspace);
  }

  #deleteBackward() {
    const { value, selectionStart: start, selectionEnd: end } = this.#input;
    // One emoji can consist of many characters: a flag, a family.
    const last = new Intl.Segmenter().segment(value).containing(start - 1);
    this.#field.insert("", start === end && last ? last.index : start);
  }
}
customElements.define("emoji-panel", EmojiPanel);
