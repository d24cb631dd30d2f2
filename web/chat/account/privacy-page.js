// Page of the settings for privacy: presence, groups, read receipts, the directory, and blocked people.

import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { plainName } from "../ui/names.js";
import { refill } from "../ui/sheet-page.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { attempt, radioRow, switchRow } from "./settings-controls.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @typedef {SettingsSheet["chat"]["privacy"]["value"]} Privacy */

/** Settings that choose an audience: their title, and the consequence of `nobody`. */
const AUDIENCE_TEXTS = {
  lastSeen: [t("Who can see when you are online"), t("You will not see when others are online either")],
  groupAdd: [t("Who can add you to groups"), t("You can still join by a link")],
};

/** @param {SettingsSheet} sheet */
export async function openPrivacyPage(sheet) {
  const { chat } = sheet;
  const page = el("div", {});
  sheet.showPage(t("Privacy"), page);
  const directory = directorySection(chat);
  // Without an answer, the page says so instead of showing the defaults.
  const isLoaded = await chat.settings().then(
    () => true,
    () => false,
  );
  const change = (/** @type {Partial<Privacy>} */ changes) => void attempt(() => chat.settings(changes)).then(show);
  const show = () =>
    refill(
      page,
      ...(isLoaded
        ? settingRows(chat.privacy.value, change)
        : [el("p", { class: "note padded", text: t("This setting needs a connection.") })]),
      directory,
      el("h3", { class: "heading", text: t("Blocked people") }),
      ...blockedRows(),
    );
  const blockedRows = () =>
    chat.blocked.value.size
      ? [...chat.blocked.value].map((user) => {
          const title = plainName(chat.person(user).value);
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
  sheet.watch(chat.privacy, show);
  sheet.watch(chat.blocked, show);
}

/** @param {Privacy} privacy @param {(changes: Partial<Privacy>) => void} change */
function settingRows(privacy, change) {
  const audienceRows = (/** @type {keyof typeof AUDIENCE_TEXTS} */ setting) => {
    const [title, ofNobody] = AUDIENCE_TEXTS[setting];
    const rows = [
      ["everyone", t("Everyone"), ""],
      ["contacts", t("My contacts"), t("People you have written to or accepted")],
      ["nobody", t("Nobody"), ofNobody],
    ].map(([value, label, text]) =>
      radioRow(setting, value, label, text, value === privacy[setting], () => change({ [setting]: value })),
    );
    return [
      el("h3", { class: "heading", text: title }),
      el("div", { role: "radiogroup", "aria-label": title }, ...rows),
    ];
  };
  const text = t("Others see when you have read their messages or seen their stories.");
  return [
    ...audienceRows("lastSeen"),
    ...audienceRows("groupAdd"),
    el("h3", { class: "heading", text: t("Messages") }),
    switchRow("ticks", t("Send read receipts"), text, privacy.readReceipts, (on) => change({ readReceipts: on })),
  ];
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
