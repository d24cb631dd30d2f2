// Completion list above a text field: suggestions for a begun mention or command.

import { el } from "../ui/element.js";

/** `text` replaces the input from `start` to `end`. @typedef {{ nodes: Node[], text: string, start: number, end: number }} Suggestion */
/** `suggest` gets the text before the cursor. @typedef {{ label: string, suggest: (before: string) => Suggestion[] }} Source */

/** Number of created lists, for their ids. */
let lists = 0;

export class CompletionList {
  element = el("ul", { class: "mentions", role: "listbox", id: `completions-${++lists}`, hidden: true });
  #input;
  #sources;
  #insert;
  /** @type {Suggestion[]} */
  #found = [];
  #chosen = 0;

  /**
   * @param {HTMLTextAreaElement} input
   * @param {readonly Source[]} sources The first one with suggestions is shown.
   * @param {(suggestion: Suggestion) => void} insert
   */
  constructor(input, sources, insert) {
    this.#input = input;
    this.#sources = sources;
    this.#insert = insert;
    if (!sources.length) return;
    input.setAttribute("aria-autocomplete", "list");
    input.setAttribute("aria-controls", this.element.id);
    input.addEventListener("blur", () => this.close());
  }

  /** Looks at the text before the cursor. Called after each change of the input. */
  update() {
    const { value, selectionStart, selectionEnd } = this.#input;
    const isTyping = selectionStart === selectionEnd && document.activeElement === this.#input;
    this.#found = [];
    this.#chosen = 0;
    for (const { label, suggest } of isTyping ? this.#sources : []) {
      this.#found = suggest(value.slice(0, selectionStart));
      this.element.ariaLabel = label;
      if (this.#found.length) break;
    }
    this.#show();
  }

  /**
   * Moves in the list, or takes a suggestion.
   *
   * @param {KeyboardEvent} event
   * @returns {boolean} Whether the key was for the list.
   */
  key({ key }) {
    const count = this.#found.length;
    if (!count) return false;
    if (key === "ArrowDown" || key === "ArrowUp") {
      this.#chosen = (this.#chosen + (key === "ArrowDown" ? 1 : count - 1)) % count;
      this.#show();
      this.element.children[this.#chosen].scrollIntoView({ block: "nearest" });
    } else if (key === "Enter" || key === "Tab") this.#take(this.#found[this.#chosen]);
    else if (key === "Escape") this.close();
    else return false;
    return true;
  }

  /** @param {Suggestion} suggestion */
  #take(suggestion) {
    this.#insert(suggestion);
    this.close();
  }

  close() {
    this.#found = [];
    this.#show();
  }

  #show() {
    this.element.hidden = !this.#found.length;
    this.element.replaceChildren(
      ...this.#found.map((suggestion, index) =>
        el(
          "li",
          {
            role: "option",
            id: `${this.element.id}-${index}`,
            class: "item",
            "aria-selected": index === this.#chosen,
            // The input keeps the focus, and the keyboard of a phone stays open.
            onmousedown: (/** @type {Event} */ event) => event.preventDefault(),
            onclick: () => this.#take(suggestion),
          },
          ...suggestion.nodes,
        ),
      ),
    );
    if (this.#found.length) this.#input.setAttribute("aria-activedescendant", `${this.element.id}-${this.#chosen}`);
    else this.#input.removeAttribute("aria-activedescendant");
  }
}
