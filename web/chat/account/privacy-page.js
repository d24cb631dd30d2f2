// Page of the settings for privacy: the audience of the presence, the directory, and blocked people.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { refill } from "../ui/sheet-page.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { attempt, radioRow, switchRow } from "./settings-controls.js";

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
  const directory = directorySection(chat);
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
      directory,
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

/** Returns the switch for the directory. The section stays empty on a server without one. @param {SettingsSheet["chat"]} chat */
function directorySection(chat) {
  const section = el("div", {});
  const heading = el("h3", { class: "heading", text: t("Who can find you") });
  const show = (/** @type {boolean} */ isListed) => {
    const change = async (/** @type {boolean} */ listed) => {
      const isDone = await attempt(() => chat.call("PUT /v1/settings/directory", { listed }));
      show(isDone ? listed : isListed);
    };
    const text = t("Everyone on this server can find you by your name. Otherwise they need your exact user name.");
    refill(
      section,
      heading,
      switchRow("search", t("List me in the directory"), text, isListed, (on) => void change(on)),
    );
  };
  const load = async () => {
    if ((await signInOptions()).directory) show((await chat.call("GET /v1/settings/directory", {})).listed);
  };
  load().catch(() =>
    refill(section, heading, el("p", { class: "note padded", text: t("This setting needs a connection.") })),
  );
  return section;
}
