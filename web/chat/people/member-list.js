// Member list: the members of a group with their roles, a search among them, and the actions about one member.

import { encryptionOf } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { botMark } from "../ui/bot-mark.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openMenu } from "../ui/menu.js";
import { compareNames, fullName, plainName } from "../ui/names.js";
import { ask, closeSheet, moveInList } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { toastGroupError } from "./blocks.js";
import { ACCESS, loadOutdated, outdatedWarning } from "./bot-access.js";
import { hasWords, searchWords } from "./search-words.js";

/** @import { Chat, Group, GroupTalk } from "../../client/rookery.js" */
/** @typedef {Group["members"][number]} Member */

/** Number of members in the list at first, and of those that its button adds. Each row can cause a request for a profile. */
const [FIRST, STEP] = [30, 100];
/** Number of members from which on the list has a search. */
const SEARCH_FROM = 10;

/** Fires `add-people` when an admin wants to add members, and `member-removed` after a removal. */
export class MemberList extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {GroupTalk} */
  talk = /** @type {any} */ (undefined);
  #limit = FIRST;
  /** Access of the bots, by their device chains. @type {Map<string, "write" | "read">} */
  #bots = new Map();
  #isEncrypted = false;
  /** Members whose clients encrypt for a bot that only writes. @type {string[]} */
  #outdated = [];
  #canAddBots = false;
  /** Members in the order of the list, which each new message draws again. @type {Member[]} */
  #sorted = [];
  #head = el("div");
  #search = el("input", {
    type: "search",
    placeholder: t("Name or user name"),
    "aria-label": t("Search members"),
    autocapitalize: "none",
    autocomplete: "off",
    spellcheck: false,
    oninput: () => {
      this.#limit = FIRST;
      this.#show();
      // The results must not lie below the edge of the sheet, or behind a keyboard.
      this.#field.scrollIntoView({ block: "start" });
    },
  });
  #field = el("label", { class: "search-field" }, icon("search"), this.#search);
  #list = el("ul", { class: "list", "aria-label": t("Members") });
  #note = el("p", { class: "note", role: "status" });
  #card = el(
    "section",
    { class: "card", onkeydown: (/** @type {KeyboardEvent} */ event) => this.#handleKey(event) },
    this.#head,
    this.#field,
    this.#note,
    this.#list,
  );

  connectedCallback() {
    const { chat, talk } = this;
    this.replaceChildren(this.#card);
    this.watch(talk.group, () => this.#sort());
    // Profiles arrive later.
    this.drawFrom([chat.conversations], () => this.#show());
    void signInOptions().then(({ bots = false }) => {
      this.#canAddBots = bots;
      this.#show();
    });
    this.watch(encryptionOf(talk.conv), async ({ state, bots = {} }) => {
      if (state === "checking") return;
      this.#bots = new Map(Object.entries(bots));
      this.#isEncrypted = state === "encrypted";
      this.#sort();
      const hasWriter = Object.values(bots).includes("write");
      // Without a connection, the last warning stays.
      this.#outdated = hasWriter ? await loadOutdated(chat, talk.conv).catch(() => this.#outdated) : [];
      this.#show();
    });
  }

  #sort() {
    const me = this.chat.me.value?.user;
    const rank = (/** @type {Member} */ { user, role }) =>
      user === me ? 0 : role === "admin" ? 1 : this.#bots.has(user) ? 2 : 3;
    this.#sorted = [...this.talk.group.value.members].sort(
      (a, b) => rank(a) - rank(b) || compareNames(plainName(a), plainName(b)),
    );
    this.#show();
  }

  #show() {
    const { members, myRole } = this.talk.group.value;
    const words = searchWords(this.#search.value);
    const isFound = (/** @type {Member} */ member) => hasWords({ ...member, title: plainName(member) }, words);
    const found = words.length ? this.#sorted.filter(isFound) : this.#sorted;
    this.hidden = myRole === "gone";
    this.#list.classList.toggle("searched", words.length > 0);
    this.#field.hidden = members.length < SEARCH_FROM && !words.length;
    refill(
      this.#head,
      el("h4", { text: t("{count, plural, one {{count} member} other {{count} members}}", { count: members.length }) }),
      this.#outdated.length > 0 && outdatedWarning(this.#outdated, (user) => fullName(this.chat, user)),
      myRole === "admin" && actionButton("add", t("Add people"), () => emit(this, "add-people")),
      myRole === "admin" &&
        this.#canAddBots &&
        actionButton("bot", t("Add a bot"), () => emit(this, "open-sheet", { name: "bots", conv: this.talk.conv })),
    );
    refill(
      this.#list,
      ...found.slice(0, this.#limit).map((member) => el("li", {}, this.#row(member))),
      found.length > this.#limit && el("li", {}, this.#moreButton(found.length)),
    );
    const note = words.length && !found.length ? t("No member has this name.") : "";
    if (this.#note.textContent !== note) this.#note.textContent = note;
  }

  /** @param {Member} member */
  #row(member) {
    const { user } = member;
    const title = plainName(member);
    const { avatar: picture, bot } = this.chat.person(user).value;
    const isBot = !!bot || this.#bots.has(user);
    // Nodes can invent a profile. Without the chain of a writer, a member gets all keys.
    const checked = this.#bots.get(user) ?? (isBot && this.#isEncrypted && "read");
    const access = checked && ACCESS[checked][0];
    const row = el(
      "button",
      { type: "button", class: "item", "data-for": user, onclick: () => this.#openMenu(row, member) },
      avatar({ title, id: user, size: 44, avatar: picture }),
      el(
        "span",
        { class: "item-text" },
        el("b", {}, user === this.chat.me.value?.user ? t("You") : bdi(title)),
        el("small", {}, bdi(`@${user}`)),
        access && el("small", { text: access }),
        member.unlisted && el("small", { text: t("Can read, but is not listed by the server") }),
      ),
      isBot && botMark(),
      member.role === "admin" && el("span", { class: "role", text: t("Admin") }),
    );
    return row;
  }

  /** @param {number} count Number of members who match. */
  #moreButton(count) {
    const showMore = () => {
      const first = this.#limit;
      this.#limit += STEP;
      this.#show();
      this.#list.children[first]?.querySelector("button")?.focus({ preventScroll: true });
    };
    const text =
      count > this.#limit + STEP
        ? t("Show more people")
        : t("{count, plural, other {Show all {count} members}}", { count });
    return el(
      "button",
      { type: "button", class: "item accent", "data-for": "more members", onclick: showMore },
      icon("down"),
      el("span", { class: "item-text", text }),
    );
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    if (!this.#head.contains(/** @type {Node} */ (event.target)))
      moveInList(event, this.#search, [...this.#list.querySelectorAll("button")]);
  }

  /** @param {Element} row @param {Member} member */
  #openMenu(row, { user, name, role }) {
    const { chat, talk } = this;
    const title = fullName(chat, user, name || user);
    const isAdmin = talk.group.value.myRole === "admin";
    const goTo = (/** @type {string} */ event, /** @type {object} */ detail) => {
      closeSheet(this);
      emit(document.body, event, detail);
    };
    const showInfo = () => goTo("open-sheet", { name: "person", user });
    const report = (/** @type {unknown} */ error) => toastGroupError(chat, error);
    if (user === chat.me.value?.user) return showInfo();
    openMenu(row, [
      {
        label: t("Message {name}", { name: title }, "verb"),
        icon: "message",
        run: () => goTo("open-talk", { conv: `u:${user}` }),
      },
      { label: t("Info"), icon: "person", run: showInfo },
      isAdmin && "-",
      isAdmin && {
        label: role === "admin" ? t("Remove as admin") : t("Make admin"),
        icon: "key",
        run: () => talk.role(user, role === "admin" ? "member" : "admin").catch(report),
      },
      isAdmin && {
        label: t("Remove from group"),
        icon: "leave",
        danger: true,
        run: async () => {
          const choices = [{ value: "remove", label: t("Remove", {}, "member"), danger: true }];
          const answer = await ask({ title: t("Remove {name} from the group?", { name: title }), choices });
          if (answer) await talk.remove(user).then(() => emit(this, "member-removed"), report);
        },
      },
    ]);
  }
}
customElements.define("member-list", MemberList);

/** @param {string} image @param {string} text @param {() => void} run */
const actionButton = (image, text, run) =>
  el(
    "button",
    { type: "button", class: "item", "data-for": text, onclick: run },
    el("span", { class: "round-icon" }, icon(image)),
    el("span", { class: "item-text" }, el("b", { text })),
  );
