// Sheet in which the user chooses the contacts who get stories.

import { avatar } from "../ui/avatar.js";
import { bdi, el } from "../ui/element.js";
import { plainName } from "../ui/names.js";
import { sheetBar } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { audience, contacts, setAudience } from "./actions.js";
import { toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("./rules.js").Audience} Audience */

/** @type {readonly [Audience["mode"], string, string][]} */
const MODES = [
  ["all", t("All contacts"), t("People you have messaged")],
  ["except", t("All contacts except…"), t("Nobody sees whom you exclude")],
  ["only", t("Only some contacts"), ""],
];

/** Name of an audience, for a button. @param {Audience} chosen @param {number} count Number of people who get the story. */
export function audienceText({ mode, users }, count) {
  if (mode === "all" || (mode === "except" && !users.length)) return t("All contacts ({count})", { count });
  return mode === "except"
    ? t("All except some ({count})", { count })
    : t("{count, plural, one {{count} contact} other {{count} contacts}}", { count });
}

export class StoryAudienceSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  #body = el("div", { class: "sheet-body" });
  /** @type {readonly string[]} */
  #contacts = [];
  /** @type {Audience} */
  #chosen = { mode: "all", users: [] };

  connectedCallback() {
    this.replaceChildren(sheetBar(t("Who gets your stories")), this.#body);
    this.#chosen = audience(this.chat);
    void contacts(this.chat).then((users) => {
      this.#contacts = users;
      this.#show();
    });
  }

  #show() {
    const { mode, users } = this.#chosen;
    refill(
      this.#body,
      el(
        "div",
        { role: "radiogroup", "aria-label": t("Who gets your stories") },
        ...MODES.map(([value, label, text]) =>
          el(
            "label",
            { class: "item" },
            el("input", {
              type: "radio",
              class: "pick",
              name: "story-audience",
              value,
              checked: value === mode,
              "data-for": value,
              onchange: () => this.#choose({ mode: value, users: [] }),
            }),
            el("span", { class: "item-text wrap" }, el("b", { text: label }), text ? el("small", { text }) : null),
          ),
        ),
      ),
      mode === "all"
        ? null
        : el("h3", {
            class: "heading",
            text: mode === "only" ? t("These contacts get your stories") : t("These contacts get no stories"),
          }),
      mode === "all"
        ? null
        : el(
            "ul",
            { class: "list" },
            ...this.#contacts.map((user) => {
              const person = this.chat.person(user).value;
              const name = plainName(person);
              return el(
                "li",
                {},
                el(
                  "label",
                  { class: "item" },
                  avatar({ title: name, id: user, avatar: person.avatar, size: 44 }),
                  el("span", { class: "item-text" }, el("b", {}, bdi(name)), el("small", {}, bdi(`@${user}`))),
                  el("input", {
                    type: "checkbox",
                    class: "pick",
                    checked: users.includes(user),
                    "data-for": `u:${user}`,
                    onchange: (/** @type {Event} */ { target }) => {
                      const others = this.#chosen.users.filter((other) => other !== user);
                      this.#choose({
                        mode,
                        users: /** @type {HTMLInputElement} */ (target).checked ? [...others, user] : others,
                      });
                    },
                  }),
                ),
              );
            }),
          ),
      this.#contacts.length
        ? null
        : el("p", {
            class: "note padded",
            text: t("Start a chat first. Stories go to people you have messaged."),
          }),
    );
  }

  /** @param {Audience} chosen */
  #choose(chosen) {
    this.#chosen = chosen;
    this.#show();
    setAudience(this.chat, chosen).catch(toastError);
  }
}
customElements.define("story-audience-sheet", StoryAudienceSheet);
