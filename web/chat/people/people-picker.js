// List of people to choose from: known people, and everyone else by their exact user name.

import { avatar } from "../ui/avatar.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { moveInList } from "../ui/sheet.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {{ user: string, title: string, avatar?: string }} Known */

/** User names. */
const USER = /^[a-z0-9._-]{1,64}$/;
/** Groups whose members are suggested. */
const GROUPS = 20;

/** Fires `choose` after each choice, with the {@link Known} person as `detail`. */
export class PeoplePicker extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Whether several people can be chosen. They are in `chosen`. */
  many = false;
  /** Users that are not offered. @type {ReadonlySet<string>} */
  without = new Set();
  /** Element above the people, shown while nothing was entered. @type {HTMLElement | undefined} */
  lead;
  /** @type {Map<string, Known>} */
  chosen = new Map();

  /** People that were found by their user name. @type {Map<string, Known>} */
  #found = new Map();
  #search = el("input", {
    type: "search",
    placeholder: t("Name or user name"),
    "aria-label": t("Find people"),
    autocapitalize: "none",
    autocomplete: "off",
    spellcheck: false,
    // On a phone, the keyboard would hide the people.
    autofocus: matchMedia("(hover: hover)").matches,
  });
  #chips = el("ul", { class: "chips", "aria-label": t("Chosen people") });
  #list = el("ul", { class: "list", "aria-label": t("People") });
  #note = el("p", { class: "note", role: "status" });
  #shown = "";
  #timer = 0;

  connectedCallback() {
    this.#search.addEventListener("input", () => {
      this.#show();
      this.#lookUp();
    });
    this.addEventListener("keydown", (event) => this.#handleKey(event));
    this.replaceChildren(
      el("label", { class: "search-field" }, icon("search"), this.#search),
      this.#chips,
      ...(this.lead ? [this.lead] : []),
      this.#list,
      this.#note,
    );
    const groups = this.chat.conversations.value.filter(({ conv }) => conv.startsWith("g:")).slice(0, GROUPS);
    for (const { conv } of groups) {
      this.watch(this.chat.talk(/** @type {`g:${string}`} */ (conv)).group, () => this.#show());
    }
    this.#show();
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    clearTimeout(this.#timer);
  }

  #show() {
    const words = this.#search.value.toLowerCase().replace(/^@/, "").split(/\s+/).filter(Boolean);
    const people = [...new Map([...knownPeople(this.chat), ...this.#found])]
      .map(([, person]) => person)
      .filter(
        ({ user, title }) =>
          !this.without.has(user) && words.every((word) => ` ${title} ${user}`.toLowerCase().includes(word)),
      );
    if (this.lead) this.lead.hidden = words.length > 0;
    const me = this.chat.me.value?.user ?? "";
    let note = "";
    if (!people.length && !words.length) note = t("Ask others for their user name. Yours is “{user}”.", { user: me });
    else if (!people.length && words.join(" ") === me) note = t("This is your own user name.");
    else if (!people.length && !USER.test(words.join(" ")))
      note = t("None of your contacts has this name. Find others by their user name.");
    this.#note.textContent = note;
    const now = people.map(({ user, title }) => `${user} ${title}`).join("\n");
    if (now === this.#shown) return;
    this.#shown = now;
    this.#list.replaceChildren(...people.map((person) => el("li", {}, this.#row(person))));
  }

  /** @param {Known} person */
  #row(person) {
    const content = [
      avatar({ title: person.title, id: person.user, avatar: person.avatar, size: 44 }),
      el("span", { class: "item-text" }, el("b", {}, bdi(person.title)), el("small", {}, bdi(`@${person.user}`))),
    ];
    if (!this.many) {
      return el("button", { type: "button", class: "item", onclick: () => this.#choose(person) }, ...content);
    }
    const box = el("input", {
      type: "checkbox",
      class: "pick",
      checked: this.chosen.has(person.user),
      value: person.user,
    });
    box.addEventListener("change", () => this.#toggle(person, box.checked));
    return el("label", { class: "item" }, ...content, box);
  }

  /**
   * @param {Known} person
   * @param {boolean} on
   */
  #toggle(person, on) {
    if (on) this.chosen.set(person.user, person);
    else this.chosen.delete(person.user);
    const box = this.#list.querySelector(`input[value="${CSS.escape(person.user)}"]`);
    if (box instanceof HTMLInputElement) box.checked = on;
    this.#chips.replaceChildren(
      ...[...this.chosen.values()].map((one) =>
        el(
          "li",
          {},
          el(
            "button",
            {
              type: "button",
              class: "chip",
              "aria-label": t("Remove {name}", { name: one.title }),
              onclick: () => this.#toggle(one, false),
            },
            avatar({ title: one.title, id: one.user, avatar: one.avatar, size: 28 }),
            bdi(one.title),
            icon("close"),
          ),
        ),
      ),
    );
    if (on && this.#search.value) {
      this.#search.value = "";
      this.#show();
      this.#search.focus();
    }
    this.#choose(person);
  }

  /** @param {Known} person */
  #choose(person) {
    this.dispatchEvent(new CustomEvent("choose", { detail: person }));
  }

  /** Asks the cluster for the person whose exact user name was entered. */
  #lookUp() {
    clearTimeout(this.#timer);
    const user = this.#search.value.trim().toLowerCase().replace(/^@/, "");
    if (!USER.test(user) || this.without.has(user) || this.#found.has(user)) return;
    if (user === this.chat.me.value?.user || knownPeople(this.chat).has(user)) return;
    this.#timer = window.setTimeout(async () => {
      /** @type {Known | undefined} */
      let person;
      let problem = t("No user is called “{user}”.", { user });
      try {
        const { name, avatar: image } = await this.chat.call("GET /v1/users/{user}/profile", { user });
        person = { user, title: name || user, avatar: image ?? undefined };
      } catch (error) {
        const { code } = /** @type {{ code?: string }} */ (error);
        if (code !== "not_found") problem = t("People cannot be searched without a connection.");
      }
      if (user !== this.#search.value.trim().toLowerCase().replace(/^@/, "")) return;
      if (person) this.#found.set(user, person);
      this.#show();
      if (!person && !this.#list.firstChild) this.#note.textContent = problem;
    }, 250);
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    const rows = /** @type {HTMLElement[]} */ ([...this.querySelectorAll("button.item, .pick")]).filter((row) =>
      row.checkVisibility(),
    );
    // Enter chooses a person, and not one of the entries above.
    moveInList(
      event,
      this.#search,
      rows,
      rows.find((row) => this.#list.contains(row)),
    );
  }
}
customElements.define("people-picker", PeoplePicker);

/**
 * People from conversations, the newest first, and then members of the user's groups.
 *
 * @param {Chat} chat
 * @returns {Map<string, Known>}
 */
export function knownPeople(chat) {
  /** @type {Map<string, Known>} */
  const people = new Map();
  const me = chat.me.value?.user;
  const conversations = chat.conversations.value;
  for (const { conv, title, avatar: image } of conversations) {
    const user = conv.slice(2);
    if (conv.startsWith("u:") && user !== me) people.set(user, { user, title, avatar: image });
  }
  for (const { conv } of conversations) {
    if (!conv.startsWith("g:")) continue;
    for (const { user, name } of chat.talk(/** @type {`g:${string}`} */ (conv)).group.value.members) {
      if (user !== me && !people.has(user)) people.set(user, { user, title: name || user });
    }
  }
  return people;
}
