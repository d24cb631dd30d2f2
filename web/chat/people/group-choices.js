// Choice of the groups that an invited person or a new bot joins.

import { t } from "../i18n/translation.js";
import { bdi, el } from "../ui/element.js";

/** Groups in one invitation: the limit of the cluster. */
const GROUPS_MAX = 8;
/** Newest groups that a form offers. Each costs a request. The sheet of any other group leads to the form, too. */
const GROUPS_OFFERED = 20;

/**
 * Offers the groups of which the user is an admin.
 *
 * @param {import("../ui/element.js").LiveElement & { chat: import("../../client/rookery.js").Chat }} sheet
 * @param {string} [chosen] Group that is chosen from the start.
 */
export function groupChoices(sheet, chosen) {
  const choices = el("fieldset", {}, el("legend", { text: t("Groups to join") }));
  const groups = sheet.chat.conversations.value
    .filter(({ conv }) => conv.startsWith("g:"))
    .filter(({ conv }, index) => index < GROUPS_OFFERED || conv === chosen);
  for (const { conv, title } of groups) {
    const value = conv.slice(2);
    const box = el("input", { type: "checkbox", class: "pick", name: "group", value, checked: conv === chosen });
    const row = el("label", { class: "item" }, box, el("span", { class: "item-text" }, el("b", {}, bdi(title))));
    choices.append(row);
    sheet.watch(sheet.chat.talk(`g:${value}`).group, ({ myRole }) => {
      row.hidden = box.disabled = myRole !== "admin";
    });
  }
  return choices;
}

/** Returns the ids of the chosen groups. Throws a text for the user if there are too many. @param {FormData} fields */
export function chosenGroups(fields) {
  const groups = fields.getAll("group").map(String);
  if (groups.length > GROUPS_MAX)
    throw new Error(t("{count, plural, other {Choose at most # groups.}}", { count: GROUPS_MAX }));
  return groups;
}
