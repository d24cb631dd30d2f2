// Suggested people: the first people of the directory, for a user without conversations.

import { t } from "../i18n/translation.js";
import { personNodes } from "../people/people-picker.js";
import { personOf } from "../people/people-search.js";
import { el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";

/** Number of suggested people. */
const SUGGESTED = 30;

/** Returns a heading and a list. Returns nothing if the user is alone. @param {import("../../client/rookery.js").Chat} chat */
export async function suggestedPeople(chat) {
  const { people, next } = await chat.call("GET /v1/directory", { limit: SUGGESTED });
  const rows = people
    .filter(({ user }) => !chat.blocked.value.has(user))
    .map((profile) => row("open-talk", { conv: `u:${profile.user}` }, ...personNodes(personOf(chat, profile))));
  if (!rows.length) return [];
  if (next) {
    const label = el("span", { class: "item-text" }, el("b", { text: t("Find people") }));
    rows.push(row("open-sheet", { name: "new-talk" }, el("span", { class: "round-icon" }, icon("search")), label));
  }
  const title = t("On this server");
  return [el("h2", { class: "heading", text: title }), el("ul", { class: "list", "aria-label": title }, ...rows)];
}

/** @param {string} action @param {object} detail @param {Node[]} content */
function row(action, detail, ...content) {
  const onclick = () => emit(document.body, action, detail);
  return el("li", {}, el("button", { type: "button", class: "item", onclick }, ...content));
}
