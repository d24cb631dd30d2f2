// Sheets and questions: dialogs for everything beside the conversations.

import { t } from "../i18n/translation.js";
import { el } from "./element.js";
import { icon } from "./icon.js";
import { canDock, dock } from "./side-column.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../i18n/translation.js").Part} Part */

/**
 * Shows the element `<{name}-sheet>` in a dialog. Its properties `chat` and `detail` are
 * set before it is connected. A sheet closes with the `close` event of its dialog: see {@link closeSheet}.
 *
 * @param {Chat} chat
 * @param {{ name: string }} detail
 * @returns {HTMLDialogElement}
 */
export function openSheet(chat, detail) {
  const content = Object.assign(document.createElement(`${detail.name}-sheet`), { chat, detail });
  const dialog = el("dialog", { class: "sheet" }, content);
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.matches(":modal") && dialog.close());
  dialog.addEventListener("close", () => {
    // The element stays until the movement of the dialog has ended.
    setTimeout(() => dialog.remove(), 250);
  });
  document.body.append(dialog);
  if (canDock(detail.name)) dock(dialog);
  else dialog.showModal();
  return dialog;
}

/**
 * Closes the sheet that contains an element.
 *
 * @param {Element} inside
 */
export function closeSheet(inside) {
  inside.closest("dialog")?.close();
}

/**
 * Returns whether a required field has a text, and shows the field otherwise. Spaces alone are no text.
 *
 * @param {HTMLInputElement} input
 */
export function isFilled(input) {
  input.value = input.value.trim();
  return input.reportValidity();
}

/**
 * Moves between a search field and the rows below it with the arrow keys. Enter in the field chooses a row.
 *
 * @param {KeyboardEvent} event
 * @param {HTMLElement} field
 * @param {HTMLElement[]} rows
 * @param {HTMLElement} [first] Row that Enter chooses.
 */
export function moveInList(event, field, rows, first = rows[0]) {
  const now = rows.indexOf(/** @type {HTMLElement} */ (document.activeElement));
  if (event.key === "Enter" && event.target === field) first?.click();
  else if (event.key === "ArrowDown") rows[now + 1]?.focus();
  else if (event.key === "ArrowUp") (now > 0 ? rows[now - 1] : field)?.focus();
  else return;
  event.preventDefault();
}

/**
 * Creates the bar at the top of a sheet: a button that closes it, the title, and further buttons.
 *
 * @param {string} title
 * @param {Node[]} buttons
 */
export function sheetBar(title, ...buttons) {
  const close = el(
    "button",
    {
      type: "button",
      class: "icon-button",
      "aria-label": t("Close"),
      onclick: (/** @type {Event} */ event) => closeSheet(/** @type {Element} */ (event.currentTarget)),
    },
    icon("close"),
  );
  return el("div", { class: "bar" }, close, el("h2", { text: title }), ...buttons);
}

/**
 * Asks a question in the middle of the window. Resolves with the value of the chosen button, or `""` after Escape.
 *
 * @param {{ title: string | Part[], text?: string, choices: readonly { value: string, label: string, danger?: boolean }[],
 *   content?: HTMLElement, ready?: () => boolean, cancel?: string }} question The last choice is the main one.
 *   With fields in `content`, `ready` tells whether it can be chosen. Enter in a field chooses it.
 * @returns {Promise<string>}
 */
export function ask({ title, text, choices, content, ready = () => true, cancel }) {
  const label = cancel ?? (choices.length ? t("Cancel") : t("OK"));
  const buttons = [{ value: "", label }, ...choices].map((choice, index, all) =>
    el("button", {
      type: "button",
      class: `button${"danger" in choice && choice.danger ? " danger" : ""}${index === all.length - 1 && (index > 0 || !cancel) ? " primary" : " plain"}`,
      text: choice.label,
      onclick: () => dialog.close(choice.value),
    }),
  );
  const heading = el("h2", { id: `ask-${Date.now()}` }, ...[title].flat());
  const dialog = el(
    "dialog",
    { class: "ask", "aria-labelledby": heading.id },
    heading,
    text ? el("p", { text }) : null,
    content,
    el("div", { class: "ask-buttons" }, ...buttons),
  );
  const main = /** @type {HTMLButtonElement} */ (buttons.at(-1));
  const check = () => {
    main.disabled = !ready();
  };
  check();
  content?.addEventListener("input", check);
  content?.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    main.click();
  });
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) =>
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue);
    }),
  );
}

/** Shows a notice until the user closes it. @param {string | Part[]} title @param {string} text @param {HTMLElement} [content] */
export async function tell(title, text, content) {
  await ask({ title, text, content, choices: [] });
}
