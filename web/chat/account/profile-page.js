// Page of the settings with the user's picture, name and status.

import { t } from "../i18n/translation.js";
import { pictureButton } from "../people/picture-button.js";
import { profileHead } from "../people/profile-head.js";
import { el } from "../ui/element.js";
import { isFilled } from "../ui/sheet.js";
import { attempt } from "./settings-controls.js";

/** @import { SettingsSheet } from "./settings-sheet.js" */

/** @param {SettingsSheet} sheet */
export function openProfilePage(sheet) {
  const { chat } = sheet;
  const user = chat.me.value?.user ?? "";
  const now = chat.person(user).value;
  const name = el("input", { value: now.name ?? "", autocomplete: "name", dir: "auto", maxLength: 60, required: true });
  const about = el("textarea", {
    value: now.about ?? "",
    rows: 2,
    dir: "auto",
    maxLength: 140,
    placeholder: t("At work, On holiday…"),
  });
  const back = sheet.showPage(
    t("Your profile"),
    profileHead({
      title: now.name || user,
      id: user,
      lines: [`@${user}`],
      picture: pictureButton({
        chat,
        title: now.name || user,
        id: user,
        avatar: now.avatar,
        save: (picture) => chat.profile({ avatar: picture }),
      }),
    }),
    el(
      "form",
      {
        onsubmit: async (/** @type {Event} */ event) => {
          event.preventDefault();
          // On a new device, the field can be empty only because the profile has not arrived.
          const status = about.value === (now.about ?? "") ? {} : { about: about.value.trim() };
          if (isFilled(name) && (await attempt(() => chat.profile({ name: name.value, ...status })))) back();
        },
      },
      el("label", { class: "field" }, el("span", { text: t("Name") }), name),
      el("label", { class: "field" }, el("span", { text: t("About") }), about),
      el("button", { class: "button primary wide", text: t("Save") }),
    ),
  );
}
