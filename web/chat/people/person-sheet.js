// Sheet about a person: profile, nickname, presence, common groups, muting and blocking.

import { avatar } from "../ui/avatar.js";
import { presence } from "../ui/dates.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { EncryptionCard } from "../encryption/encryption-card.js";
import { GalleryCard } from "../media/gallery.js";
import { icon } from "../ui/icon.js";
import { largeButton, muteButton, profileHead } from "./profile-head.js";
import { reportButton } from "./report-button.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { formatList, t, tNodes } from "../i18n/translation.js";
import { fullName, isRequest, plainName, shortName } from "../ui/names.js";
import { openNicknamePage } from "./nickname-page.js";
import { personNodes } from "./people-picker.js";
import { changeBlocking } from "./blocks.js";

/** @typedef {`g:${string}`} GroupConv */

export class PersonSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ user: string, page?: "encryption" }} */
  detail = { user: "" };
  #body = el("div", { class: "sheet-body" });
  #gallery = new GalleryCard();
  #encryption = new EncryptionCard();

  connectedCallback() {
    const {
      chat,
      detail: { user },
    } = this;
    const me = chat.me.value?.user ?? "";
    const nameOf = (/** @type {string} */ each) => fullName(chat, each);
    this.#gallery.context = { chat, talk: chat.talk(`u:${user}`), me, group: false, nameOf };
    this.#gallery.back = () => this.#showHome();
    Object.assign(this.#encryption, {
      conv: `u:${user}`,
      contact: user === me ? undefined : nameOf(user),
      back: () => this.#showHome(),
    });
    this.#showHome();
    const show = () => this.#show();
    this.watch(chat.person(user), show);
    this.watch(chat.blocked, show);
    this.watch(chat.conversations, show);
    for (const conv of this.#groups()) this.watch(chat.talk(conv).group, show);
    if (this.detail.page === "encryption" && this.#encryption.isConnected) this.#encryption.open();
  }

  #showHome() {
    this.replaceChildren(sheetBar(t("Info")), this.#body);
  }

  #groups() {
    return this.chat.conversations.value
      .map(({ conv }) => conv)
      .filter((conv) => conv.startsWith("g:"))
      .map((conv) => /** @type {GroupConv} */ (conv));
  }

  #show() {
    const {
      chat,
      detail: { user },
    } = this;
    const person = chat.person(user).value;
    const title = plainName(person);
    const me = user === chat.me.value?.user;
    const blocked = chat.blocked.value.has(user);
    const request = isRequest(chat, `u:${user}`);
    const common = me
      ? []
      : this.#groups()
          .map((conv) => ({ conv, group: chat.talk(conv).group.value }))
          .filter(({ group }) => group.members.some((member) => member.user === user));
    refill(
      this.#body,
      profileHead(
        {
          title,
          id: user,
          isBot: !!person.bot,
          avatar: request ? undefined : person.avatar,
          lines: [person.nickname ? (person.name ?? "") : "", `@${user}`, me ? t("This is you") : presence(person)],
        },
        largeButton("message", t("Message", {}, "verb"), () => this.#openTalk(`u:${user}`)),
        !me && chat.conversations.value.some(({ conv }) => conv === `u:${user}`) && muteButton(chat, `u:${user}`),
        largeButton("search", t("Search"), () => {
          closeSheet(this);
          emit(document.body, "open-sheet", { name: "search", conv: `u:${user}` });
        }),
      ),
      !me && !request && this.#nicknameCard(person.nickname),
      person.bot && this.#ownerCard(person.bot.owner),
      person.about
        ? el("section", { class: "card" }, el("h4", { text: t("About") }), el("p", { text: person.about, dir: "auto" }))
        : null,
      chat.conversations.value.some(({ conv }) => conv === `u:${user}`) && !request && this.#gallery,
      this.#encryption,
      common.length
        ? el(
            "section",
            { class: "card" },
            el("h4", {
              text: t("{count, plural, one {# group in common} other {# groups in common}}", { count: common.length }),
            }),
            el(
              "ul",
              { class: "list" },
              ...common.map(({ conv, group }) =>
                el(
                  "li",
                  {},
                  el(
                    "button",
                    {
                      type: "button",
                      class: "item",
                      "data-for": conv,
                      onclick: () => this.#openTalk(conv),
                    },
                    avatar({ title: group.title, id: conv.slice(2), avatar: group.icon, size: 40, group: true }),
                    el(
                      "span",
                      { class: "item-text" },
                      el("b", {}, bdi(group.title)),
                      el("small", {}, bdi(firstNames(chat, group.members))),
                    ),
                  ),
                ),
              ),
            ),
          )
        : null,
      me
        ? null
        : el(
            "section",
            { class: "card" },
            el(
              "button",
              {
                type: "button",
                class: `item ${blocked ? "accent" : "danger"}`,
                "data-for": "block",
                onclick: () => changeBlocking(chat, user, !blocked),
              },
              icon("block"),
              el(
                "span",
                { class: "item-text" },
                el(
                  "b",
                  {},
                  ...(blocked
                    ? tNodes("Unblock {name}", { name: bdi(title) })
                    : tNodes("Block {name}", { name: bdi(title) })),
                ),
              ),
            ),
            reportButton(this, `u:${user}`),
          ),
    );
  }

  /** @param {string} [nickname] */
  #nicknameCard(nickname) {
    const back = () => {
      this.#showHome();
      /** @type {HTMLElement | null} */ (this.querySelector('[data-for="nickname"]'))?.focus();
    };
    const onclick = () => openNicknamePage(this, this.chat, this.detail.user, back);
    return el(
      "section",
      { class: "card" },
      el(
        "button",
        { type: "button", class: "item", "data-for": "nickname", onclick },
        icon("edit"),
        el("span", { class: "item-text" }, el("b", { text: nickname ? t("Edit nickname") : t("Add nickname") })),
        icon("forward"),
      ),
    );
  }

  /** @param {string} user */
  #ownerCard(user) {
    const owner = this.chat.person(user).value;
    const open = () => {
      closeSheet(this);
      emit(document.body, "open-sheet", { name: "person", user });
    };
    return el(
      "section",
      { class: "card" },
      el("h4", { text: t("Owner") }),
      el(
        "button",
        { type: "button", class: "item", "data-for": "owner", onclick: open },
        ...personNodes({ user, title: plainName(owner), avatar: owner.avatar }),
      ),
    );
  }

  /** @param {import("../../client/rookery.js").Conv} conv */
  #openTalk(conv) {
    closeSheet(this);
    emit(document.body, "open-talk", { conv });
  }
}
customElements.define("person-sheet", PersonSheet);

/** @param {PersonSheet["chat"]} chat @param {import("../../client/rookery.js").Group["members"]} members */
function firstNames(chat, members) {
  return formatList(members.map(({ user, name }) => shortName(chat, user, name || user)));
}
