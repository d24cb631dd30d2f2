// Sheet that creates a group: its picture, its title and its members.

import { el, emit } from "../ui/element.js";
import { PeoplePicker } from "./people-picker.js";
import { closeSheet, isFilled, sheetBar } from "../ui/sheet.js";
import { toastGroupError } from "./blocks.js";
import { t } from "../i18n/translation.js";
import { createGroup } from "../encryption/group-creation.js";
import { pictureButton } from "./picture-button.js";

export class NewGroupSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);

  connectedCallback() {
    const { chat } = this;
    const title = el("input", {
      name: "title",
      required: true,
      maxLength: 80,
      autocomplete: "off",
      placeholder: t("Family, Friday football…"),
      autofocus: true,
    });
    let icon = "";
    const picture = pictureButton({
      chat,
      title: "",
      id: "",
      group: true,
      size: 72,
      save: async (next) => (icon = next),
    });
    const create = el("button", { class: "button primary wide", text: t("Create group") });
    const picker = Object.assign(new PeoplePicker(), { chat, many: true });
    picker.addEventListener("choose", () => {
      const { size } = picker.chosen;
      create.textContent = size
        ? t("{count, plural, one {Create group with # person} other {Create group with # people}}", { count: size })
        : t("Create group");
    });
    this.replaceChildren(
      sheetBar(t("New group")),
      el(
        "form",
        {
          class: "sheet-form",
          onsubmit: async (/** @type {Event} */ event) => {
            event.preventDefault();
            if (!isFilled(title)) return;
            create.disabled = true;
            try {
              const talk = await createGroup(chat, title.value, [...picker.chosen.keys()]);
              if (!talk) return;
              closeSheet(this);
              emit(document.body, "open-talk", { conv: talk.conv });
              if (icon) await talk.update({ icon });
            } catch (error) {
              toastGroupError(chat, error);
            } finally {
              create.disabled = false;
            }
          },
        },
        el(
          "div",
          { class: "sheet-body" },
          el(
            "div",
            { class: "inset with-picture-button" },
            picture,
            el("label", { class: "field" }, el("span", { text: t("Group name") }), title),
          ),
          picker,
        ),
        el("footer", { class: "sheet-foot" }, create),
      ),
    );
  }
}
customElements.define("new-group-sheet", NewGroupSheet);
