// Sheet that searches the messages of one conversation, or goes to a date in it.

import { firstMessageFrom } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { importOf } from "../messages/imported-messages.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openLayer } from "../ui/layers.js";
import { emptyState } from "../ui/placeholders.js";
import { closeSheet, moveInList, openSheet, sheetBar } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";
import { chatTitle } from "./hit-row.js";
import { HitStepper } from "./hit-stepper.js";
import { MessageResults } from "./message-results.js";
import { isSearchable } from "./search-excerpt.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */
/** Results to which Back returns, with the opened hit. @typedef {{ results: MessageResults, mid: string, scrollTop: number }} Kept */

/** Forgets the results that wait for Back. */
let dropKept = () => {};

export class SearchSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: Conv, kept?: Kept }} */
  detail = /** @type {any} */ (undefined);
  #input = el("input", {
    type: "search",
    placeholder: t("Search messages"),
    "aria-label": t("Search"),
    autocomplete: "off",
  });
  /** Content while there is nothing to search for. */
  #start = el("div");
  #body = el("div", { class: "sheet-body" }, this.#start);
  #stepper = new HitStepper();
  /** @type {MessageResults} */
  #results = /** @type {any} */ (undefined);
  /** Whether the results outlive the sheet. */
  #isKept = false;

  connectedCallback() {
    const { conv, kept } = this.detail;
    dropKept();
    const results = (this.#results = kept?.results ?? new MessageResults(this.chat, conv));
    results.onRows = (rows) => this.#stepper.show(rows);
    this.onDisconnect(() => this.#isKept || results.end());
    this.#input.value = results.text;
    this.#input.autofocus = !kept;
    this.#input.addEventListener("input", () => this.#search());
    this.addEventListener("keydown", (event) => this.#key(event));
    this.addEventListener("open-hit", (event) => this.#showHit(/** @type {CustomEvent} */ (event).detail));
    this.#body.append(results.element);
    this.replaceChildren(
      sheetBar(t("Search in {name}", { name: chatTitle(this.chat, conv) })),
      el("label", { class: "search-field search-top" }, icon("search"), this.#input),
      this.#stepper.element,
      this.#body,
    );
    this.#search();
    // The dialog gets its element before it opens.
    if (kept) queueMicrotask(() => this.#restore(kept));
  }

  get #isDocked() {
    return this.closest(".docked") !== null;
  }

  /** @param {Kept} kept */
  #restore({ results: { rows }, mid, scrollTop }) {
    this.#stepper.show(rows);
    this.#stepper.select(mid);
    this.#body.scrollTop = scrollTop;
    rows.find(({ ariaCurrent }) => ariaCurrent)?.focus({ preventScroll: true });
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    // The arrow keys change a date.
    if (/** @type {Element} */ (event.target).matches("[type=date]")) return;
    if (event.key === "Enter" && event.target === this.#input) {
      if (this.#results.findNow()) return;
      if (this.#isDocked) return this.#stepper.step(event.shiftKey ? -1 : 1);
    }
    moveInList(event, this.#input, [...this.#body.querySelectorAll("button")]);
  }

  #search() {
    const text = this.#input.value.trim();
    this.#results.find(text);
    if (isSearchable(text)) return this.#start.replaceChildren();
    const hint = emptyState("search", "", t("Type a word to find it in this chat."));
    this.#start.replaceChildren(hint, this.#dateButton(this.detail.conv));
  }

  /** @param {Conv} conv */
  #dateButton(conv) {
    const onclick = () => {
      this.#start.replaceChildren(this.#dateForm(conv));
      this.#start.querySelector("input")?.focus();
    };
    return el(
      "div",
      { class: "inset" },
      el("button", { type: "button", class: "button plain", text: t("Go to a date"), onclick }),
    );
  }

  /** Returns a form that opens the first message of a day. @param {Conv} conv */
  #dateForm(conv) {
    const day = el("input", { type: "date", required: true, min: "1970-01-01", max: "9999-12-31" });
    const jump = async () => {
      const at = new Date(`${day.value}T00:00`).getTime();
      const mid = await firstMessageFrom(
        /** @type {Client} */ (this.chat),
        conv,
        at,
        (row) => (importOf(row) ?? row).at,
      );
      if (!mid) toast(t("No messages yet"));
      else if (this.isConnected) this.#showDay(conv, mid);
    };
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      jump().catch(toastError);
    };
    return el(
      "form",
      { class: "inset", onsubmit },
      el("label", { class: "field" }, el("span", { text: t("Go to a date") }), day),
      el("button", { class: "button plain wide", text: t("Show in chat") }),
    );
  }

  /** @param {Conv} conv @param {string} mid */
  #showDay(conv, mid) {
    if (!this.#isDocked) closeSheet(this);
    emit(document.body, "open-talk", { conv, mid });
  }

  /** @param {{ conv: Conv, mid: string }} hit */
  #showHit({ conv, mid }) {
    if (this.#isKept) return;
    if (this.#isDocked) this.#stepper.select(mid);
    else {
      const kept = { results: this.#results, mid, scrollTop: this.#body.scrollTop };
      this.#isKept = true;
      closeSheet(this);
      keepForBack(this.chat, conv, kept);
    }
    emit(document.body, "open-talk", { conv, mid });
  }
}
customElements.define("search-sheet", SearchSheet);

/** Lets Back lead from a hit to the results, while the conversation is open. @param {Chat} chat @param {Conv} conv @param {Kept} kept */
function keepForBack(chat, conv, kept) {
  const element = document.querySelector("talk-view") ?? undefined;
  // Holds the entry of the history that the sheet takes again.
  const releaseSheet = openLayer({ element, close: () => {} });
  const close = (/** @type {boolean} */ isBack) => {
    dropKept = () => {};
    releaseSheet();
    releaseHit();
    const detail = { name: "search", conv, kept };
    if (isBack) openSheet(chat, detail);
    else kept.results.end();
  };
  const releaseHit = openLayer({ element, close });
  dropKept = () => close(false);
}
