// Controls of the settings pages: their rows, and the report of a failed change.

import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";

/**
 * Carries out a change, and shows why it failed.
 *
 * @param {() => Promise<unknown>} change
 */
export async function attempt(change) {
  try {
    await change();
    return true;
  } catch (error) {
    toastError(error);
    return false;
  }
}

/**
 * @param {string} image
 * @param {string} label
 * @param {string} text
 * @param {() => void} run
 */
export function pageRow(image, label, text, run) {
  return el(
    "button",
    { type: "button", class: "item", "data-for": label, onclick: run },
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text: label })),
    el("small", { class: "value", text }),
    icon("forward"),
  );
}

/** Returns an entry with a second line of text. @param {string} image @param {string} label @param {string} text @param {() => void} run */
export function explainedRow(image, label, text, run) {
  return el(
    "button",
    { type: "button", class: "item", "data-for": label, onclick: run },
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text: label }), el("small", { text })),
    icon("forward"),
  );
}

/** Returns an entry that logs out. @param {string} label @param {() => void} run */
export function logoutRow(label, run) {
  return el(
    "button",
    { type: "button", class: "item danger", "data-for": label, onclick: run },
    icon("leave"),
    el("span", { class: "item-text" }, el("b", { text: label })),
  );
}

/**
 * @param {string} image
 * @param {string} label
 * @param {string} text
 * @param {boolean} checked
 * @param {(on: boolean) => void} change
 */
export function switchRow(image, label, text, checked, change) {
  const box = el("input", { type: "checkbox", class: "switch", checked, "data-for": label });
  box.addEventListener("change", () => change(box.checked));
  return el(
    "label",
    { class: "item" },
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text: label }), text ? el("small", { text }) : null),
    box,
  );
}

/**
 * @param {string} name
 * @param {string} value
 * @param {string} label
 * @param {string} text
 * @param {boolean} checked
 * @param {() => void} choose
 */
export function radioRow(name, value, label, text, checked, choose) {
  const box = el("input", { type: "radio", class: "pick", name, value, checked, "data-for": `${name} ${value}` });
  box.addEventListener("change", choose);
  return el(
    "label",
    { class: "item" },
    box,
    el("span", { class: "item-text wrap" }, el("b", { text: label }), text ? el("small", { text }) : null),
  );
}
