// Page of the settings for privacy: the audience of the presence, and blocked people.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { refill } from "../ui/sheet-page.js";
import { attempt, radioRow } from "./settings-controls.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @typedef {import("../../client/rookery.js").Settings["lastSeen"]} Audience */

/** @type {readonly [Audience, string, string][]} */
const AUDIENCES = [
  ["everyone", t("Everyone"), ""],
  ["contacts", t("My contacts"), t("People to whom you have written")],
  ["nobody", t("Nobody"), t("You then cannot see it of others either")],
];

/** @param {SettingsSheet} sheet */
export async function openPrivacyPage(sheet) {
  const { chat } = sheet;
  const page = el("div", {});
  sheet.showPage(t("Privacy"), page);
  // After a failure, the page says that the setting needs a connection.
  let { lastSeen } = await chat.settings().catch(() => ({ lastSeen: undefined }));
  const show = () =>
    refill(
      page,
      el("h3", { class: "heading", text: t("Who can see when you are online") }),
      lastSeen
        ? el(
            "div",
            { role: "radiogroup", "aria-label": t("Who can see when you are online") },
            ...AUDIENCES.map(([value, label, text]) =>
              radioRow("last-seen", value, label, text, value === lastSeen, () =>
                attempt(async () => {
                  ({ lastSeen } = await chat.settings({ lastSeen: value }));
                }).then(show),
              ),
            ),
          )
        : el("p", { class: "note padded", text: t("This setting needs a connection.") }),
      el("h3", { class: "heading", text: t("Blocked people") }),
      ...blockedRows(),
    );
  const blockedRows = () =>
    chat.blocked.value.size
      ? [...chat.blocked.value].map((user) => {
          const title = chat.person(user).value.name || user;
          return el(
            "div",
            { class: "item" },
            avatar({ title, id: user, size: 40 }),
            el("span", { class: "item-text" }, el("b", {}, bdi(title)), el("small", {}, bdi(`@${user}`))),
            el("button", {
              type: "button",
              class: "button small",
              text: t("Unblock"),
              "aria-label": t("Unblock {name}", { name: title }),
              onclick: () => void attempt(() => chat.block(user, false)),
            }),
          );
        })
      : [el("p", { class: "note padded", text: t("Nobody. To block somebody, open their profile.") })];
  sheet.watch(chat.blocked, show);
}
