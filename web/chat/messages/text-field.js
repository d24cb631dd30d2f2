// Text field: the input for messages, captions, stories and their answers, with suggestions and the rule for Enter.
// Its owner keeps the text as a draft, or asks before it is lost.

import { el } from "../ui/element.js";
import { fitTextArea } from "../ui/text-area.js";
import { CompletionList } from "./completion-list.js";

/**
 * @typedef {object} Options
 * @property {string} label Name for screen readers.
 * @property {string} [placeholder]
 * @property {number} [maxLength]
 * @property {readonly import("./completion-list.js").Source[]} [sources] Sources of suggestions.
 * @property {() => void} [onChange] Called after the user has changed the text, and after `insert`.
 * @property {() => void} [onSubmit] Called for Enter. Without it, Enter begins a line.
 */

/** Whether the device has only a keyboard on its screen. Enter is then the only way to begin a line. */
const isPhone = () => matchMedia("(pointer: coarse)").matches && !matchMedia("(any-pointer: fine)").matches;

export class TextField {
  /** Change its text only with `value` and `insert`. */
  input;
  /** The owner of a field with `sources` places its element. */
  completions;
  /** Whether an input method has an unfinished word. */
  #isComposing = false;

  /** @param {Options} options */
  constructor({ label, placeholder, maxLength, sources = [], onChange, onSubmit }) {
    const input = el("textarea", {
      rows: 1,
      "aria-label": label,
      placeholder,
      maxLength,
      enterKeyHint: "enter",
      dir: "auto",
    });
    this.input = input;
    this.completions = new CompletionList(input, sources, ({ text, start, end }) => this.insert(text, start, end));
    input.addEventListener("compositionend", () => (this.#isComposing = false));
    input.addEventListener("input", (event) => {
      this.#isComposing = event instanceof InputEvent && event.isComposing;
      this.completions.update();
      onChange?.();
    });
    input.addEventListener("keydown", (event) => {
      if (this.completions.key(event)) {
        event.preventDefault();
        event.stopImmediatePropagation();
      } else if (onSubmit && event.key === "Enter" && !event.shiftKey && !isPhone()) {
        event.preventDefault();
        onSubmit();
      }
    });
  }

  get value() {
    return this.input.value;
  }

  /** Shows another text, such as a draft. The browser forgets its undo history. @param {string} text */
  set value(text) {
    if (text !== this.input.value) {
      this.input.value = text;
      this.#isComposing = false;
      this.completions.close();
    }
    fitTextArea(this.input);
  }

  /** Whether the field has more than white space. */
  get isFilled() {
    return this.input.value.trim() !== "";
  }

  get hasFocus() {
    return document.activeElement === this.input;
  }

  focus() {
    this.input.focus({ preventScroll: true });
  }

  /**
   * Replaces the selection, or the given range, as one step of the browser's undo history. The focus stays where it is.
   *
   * @param {string} text @param {number} [start] @param {number} [end]
   */
  insert(text, start = this.input.selectionStart, end = this.input.selectionEnd) {
    if (!text && start === end) return;
    const { input } = this;
    const focused = document.activeElement;
    // Only a field with the focus has an undo history. On a touch screen, the focus would open the keyboard.
    if (!matchMedia("(pointer: coarse)").matches) this.focus();
    if (!this.#type(text, start, end)) {
      input.setRangeText(text, start, end, "end");
      input.dispatchEvent(new Event("input", { bubbles: true }));
    }
    if (focused !== input && focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  }

  /** Returns whether the browser has entered the text like a typed one. @param {string} text @param {number} start @param {number} end */
  #type(text, start, end) {
    // An editing command would interfere with the word of an input method.
    if (!this.hasFocus || this.#isComposing) return false;
    this.input.setSelectionRange(start, end);
    // `execCommand` is deprecated, but no other API keeps the undo history.
    return document.execCommand(text ? "insertText" : "delete", false, text);
  }
}
