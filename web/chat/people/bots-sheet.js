// Sheet that adds, lists and deletes the user's bots.

import { encryption } from "../encryption/encryption.js";
import { operator } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { fullDate } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask, sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { reasonOf, toastError } from "../ui/toast.js";
import { ACCESS } from "./bot-access.js";
import { joinCommand } from "./bot-link.js";
import { chosenGroups, groupChoices } from "./group-choices.js";

/** @import { Bot, BotAccess, NewBotLink } from "../../client/protocol.js" */
/** @import { Chat } from "../../client/rookery.js" */

export class BotsSheet extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** `conv`: group for a new bot. The sheet then begins with the form. @type {{ conv?: string }} */
  detail = {};
  #body = el("div", { class: "sheet-body" });
  /** Leaves the present page. */
  #back = () => {};

  connectedCallback() {
    this.#showHome();
    // The dialog gets its element before it opens.
    if (this.detail.conv) queueMicrotask(() => this.#showForm());
  }

  #showHome() {
    this.#back = () => {};
    this.replaceChildren(sheetBar(t("Bots")), this.#body);
    void this.#loadList();
  }

  /** Shows a page in the place of the present one. @param {string} title @param {Node} content */
  #showPage(title, content) {
    this.#back();
    this.#back = showPage(this, title, () => this.#showHome(), content);
  }

  async #loadList() {
    const loading = this.chat.call("GET /v1/bots", {}).then(
      (/** @type {{ bots: Bot[] }} */ { bots }) => bots.map((bot) => this.#row(bot)),
      (error) => [el("p", { class: "note", text: reasonOf(error) })],
    );
    const [rows, { bots: canAdd }] = await Promise.all([loading, signInOptions()]);
    const add = el("button", { type: "button", class: "button primary wide", "data-for": "add", text: t("Add a bot") });
    add.addEventListener("click", () => this.#showForm());
    refill(
      this.#body,
      el(
        "div",
        { class: "inset" },
        el("p", {
          text: t(
            "A bot is an account for a script, an alert or another program. Its messages are end-to-end encrypted.",
          ),
        }),
        canAdd
          ? add
          : el("p", {
              class: "note",
              text: t("Ask {isNamed, select, true {{name}} other {the server admin}} for a bot.", operator()),
            }),
      ),
      rows.length > 0 && el("section", { class: "card" }, el("h3", { text: t("Your bots") }), ...rows),
    );
  }

  /** @param {Bot} bot */
  #row(bot) {
    const { user, access, joined } = bot;
    return el(
      "button",
      { type: "button", class: "item", "data-for": user, onclick: () => this.#showBot(bot) },
      avatar({ title: titleOf(bot), id: user, size: 44 }),
      el(
        "span",
        { class: "item-text" },
        el("b", {}, bdi(titleOf(bot))),
        el("small", {}, bdi(`@${user}`), " · ", joined ? ACCESS[access][0] : t("Not started yet")),
      ),
      icon("forward"),
    );
  }

  #showForm() {
    const error = el("p", { class: "error", role: "alert" });
    const button = el("button", { class: "button primary wide", text: t("Create bot") });
    const field = (/** @type {string} */ label, /** @type {object} */ properties) =>
      el("label", { class: "field" }, el("span", { text: label }), el("input", { autocomplete: "off", ...properties }));
    const form = el(
      "form",
      { class: "invitations" },
      field(t("User name"), {
        name: "user",
        required: true,
        maxLength: 64,
        autocapitalize: "none",
        spellcheck: false,
        dir: "ltr",
      }),
      field(t("Display name (optional)"), { name: "name", maxLength: 64, dir: "auto" }),
      accessChoices(),
      groupChoices(this, this.detail.conv),
      error,
      button,
    );
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      button.disabled = true;
      error.textContent = "";
      await this.#create(new FormData(form)).catch((problem) => (error.textContent = reasonOf(problem)));
      button.disabled = false;
    });
    this.#showPage(t("Add a bot"), form);
  }

  /** @param {FormData} fields */
  async #create(fields) {
    const user = `${fields.get("user")}`.trim().replace(/^@/, "").toLowerCase();
    if (!/^[a-z0-9._-]+$/.test(user)) throw new Error(t("Use only letters a to z, digits, dots and dashes."));
    const name = `${fields.get("name")}`.trim() || undefined;
    const access = /** @type {BotAccess} */ (fields.get("access"));
    const given = { user, name, access, groups: chosenGroups(fields) };
    const link = await this.chat.call("POST /v1/bots", given).catch((error) => {
      if (error.code === "conflict")
        throw new Error(t("The user name “{user}” is taken. Choose another one.", { user }));
      throw error;
    });
    await this.#showLink(link);
  }

  /** @param {NewBotLink} link */
  async #showLink({ bot, url, expires_at: until }) {
    await encryption.value?.forgetProof(proofIdOf(bot));
    const proof = await encryption.value?.createProof(proofIdOf(bot), until);
    const page = el(
      "div",
      { class: "inset" },
      el("p", {
        text: t("Run this command on the bot’s machine. It works once, until {date}.", { date: fullDate(until) }),
      }),
      ...joinCommand(proof ? `${url}/${proof}` : url),
      el("p", {
        class: "note",
        text: t("Encryption ends at the bot: anyone who controls its machine can read all that the bot reads."),
      }),
    );
    this.#showPage(titleOf(bot), page);
  }

  /** @param {Bot} bot */
  #showBot(bot) {
    const [access, consequence] = ACCESS[bot.access];
    const button = (/** @type {string} */ text, /** @type {string} */ style, /** @type {() => Promise<void>} */ run) =>
      el("button", { type: "button", class: `button ${style}`, text, onclick: () => void run().catch(toastError) });
    const renew = async () => this.#showLink(await this.chat.call("POST /v1/bots/{user}/link", { user: bot.user }));
    const page = el(
      "div",
      { class: "inset" },
      el("p", {}, bdi(`@${bot.user}`), " · ", el("b", { text: access })),
      el("p", { text: consequence }),
      button(t("New link"), "", renew),
      el("p", {
        class: "note",
        text: t("A new link sets the bot up again, with new keys. Its earlier installation then stops working."),
      }),
      button(t("Delete"), "danger plain", () => this.#delete(bot)),
    );
    this.#showPage(titleOf(bot), page);
  }

  /** @param {Bot} bot */
  async #delete(bot) {
    const title = t("Delete the bot {name}?", { name: titleOf(bot) });
    const text = t("It leaves its groups and stops working. This cannot be undone.");
    if (!(await ask({ title, text, choices: [{ value: "delete", label: t("Delete"), danger: true }] }))) return;
    await this.chat.call("DELETE /v1/bots/{user}", { user: bot.user });
    await encryption.value?.forgetProof(proofIdOf(bot));
    this.#back();
  }
}
customElements.define("bots-sheet", BotsSheet);

/** @param {Bot} bot */
const titleOf = ({ user, name }) => name || user;

/** No id of an invitation has a space. @param {Bot} bot */
const proofIdOf = ({ user }) => `bot ${user}`;

function accessChoices() {
  const rows = Object.entries(ACCESS).map(([value, [name, consequence]]) =>
    el(
      "label",
      { class: "item" },
      el("input", { type: "radio", class: "pick", name: "access", value, checked: value === "write" }),
      el("span", { class: "item-text wrap" }, el("b", { text: name }), el("small", { text: consequence })),
    ),
  );
  return el("fieldset", {}, el("legend", { text: t("In groups (cannot be changed later)") }), ...rows);
}
