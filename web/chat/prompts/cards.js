// Cards and lines of the prompts. They cover nothing and take no focus.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";

/** @typedef {{ label: string, run: () => void }} Choice */

/**
 * @typedef {object} Content
 * @property {string} name Name for screen readers.
 * @property {string} [title]
 * @property {string} [text]
 * @property {Choice} [accept]
 * @property {Choice} decline
 */

/** @param {Content} content */
export const promptCard = ({ name, title, text, accept, decline }) =>
  el(
    "section",
    { "aria-label": name },
    title && el("b", { text: title }),
    text && el("p", { text }),
    choiceButton(decline, accept ? "button plain" : "button primary"),
    accept && choiceButton(accept, "button primary"),
  );

/** Returns the short form, with a cross in the place of `decline`. @param {string} text @param {Choice | undefined} accept @param {() => void} close */
export const promptLine = (text, accept, close) =>
  el(
    "div",
    { class: "prompt-line" },
    icon("bell"),
    el("span", { text }),
    accept && choiceButton(accept, "button plain"),
    el("button", { type: "button", class: "icon-button", "aria-label": t("Dismiss"), onclick: close }, icon("close")),
  );

/** @param {Choice} choice @param {string} style */
const choiceButton = ({ label, run }, style) =>
  el("button", { type: "button", class: style, text: label, onclick: run });
