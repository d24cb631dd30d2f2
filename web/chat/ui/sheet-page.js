// Pages inside a sheet: a further page with a button that leads back, and pages that change while they are read.

import { t } from "../i18n/translation.js";
import { el } from "./element.js";
import { icon } from "./icon.js";
import { openLayer } from "./layers.js";

/** Ends of the layers of each sheet's pages. @type {WeakMap<HTMLElement, (() => void)[]>} */
const releases = new WeakMap();

/**
 * Shows a further page inside a sheet, in the place of any other. Its button, Escape and Back lead back.
 *
 * @param {HTMLElement} sheet
 * @param {string} title
 * @param {() => void} back Shows the previous page again.
 * @param {(Node | false | undefined)[]} content
 * @returns {() => void} Leads back.
 */
export function showPage(sheet, title, back, ...content) {
  releasePages(sheet);
  return showSubpage(sheet, title, back, ...content);
}

/** Shows a page above the present one, which keeps its entry of the history for `back`. @type {typeof showPage} */
export function showSubpage(sheet, title, back, ...content) {
  const release = openLayer({ element: sheet, close: (isBack) => isBack && back() });
  releases.set(sheet, [...(releases.get(sheet) ?? []), release]);
  const leave = () => {
    releasePages(sheet);
    back();
  };
  const button = el(
    "button",
    { type: "button", class: "icon-button", "aria-label": t("Back"), onclick: leave },
    icon("back"),
  );
  sheet.replaceChildren(
    el("div", { class: "bar" }, button, el("h2", { text: title })),
    el("div", { class: "sheet-body" }, ...content),
  );
  button.focus({ preventScroll: true });
  return leave;
}

/** @param {HTMLElement} sheet */
function releasePages(sheet) {
  for (const release of releases.get(sheet)?.splice(0) ?? []) release();
}

/**
 * Replaces the content of a page, and moves the focus to the button with the same purpose (`data-for`).
 *
 * @param {Element} page
 * @param {(Node | false | undefined | null)[]} content
 */
export function refill(page, ...content) {
  const { activeElement } = document;
  const isHere = activeElement instanceof HTMLElement && page.contains(activeElement);
  const purpose = isHere ? activeElement.dataset.for : undefined;
  page.replaceChildren(...content.filter((node) => node instanceof Node));
  if (purpose === undefined) return;
  /** @type {HTMLElement | null} */ (page.querySelector(`[data-for="${CSS.escape(purpose)}"]`))?.focus({
    preventScroll: true,
  });
}
