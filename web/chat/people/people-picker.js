// List of people to choose from: known people, the server's directory, and everyone else by their exact user name.

import { avatar } from "../ui/avatar.js";
import { botMarkOf } from "../ui/bot-mark.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { moveInList } from "../ui/sheet.js";
import { t } from "../i18n/translation.js";
import { PeopleSearch } from "./people-search.js";
import { hasWords, searchWords } from "./search-words.js";
import { compareNames, fullName, plainName, profileNameOf } from "../ui/names.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("./people-search.js").Person} Known */

/** Time without a key after which the cluster is asked, in milliseconds. */
const PAUSE_MS = 250;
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
  /** Element below the people, shown while nothing was entered. @type {HTMLElement | undefined} */
  commands;
  /** Text of the search field at the beginning. */
  words = "";
  /** @type {Map<string, Known>} */
  chosen = new Map();

  /** Search for the present text. @type {PeopleSearch | undefined} */
  #remote;
  /** People of the previous search. They fill the list until the answer arrives. @type {Known[]} */
  #earlier = [];
  /** @type {Map<string, HTMLElement>} */
  #rows = new Map();
  #search = el("input", {
    type: "search",
    placeholder: t("Name or user name"),
    "aria-label": t("Find people"),
    autocapitalize: "none",
    autocomplete: "off",
    spellcheck: false,
    maxLength: 256,
    // On a phone, the keyboard would hide the people.
    autofocus: matchMedia("(hover: hover)").matches,
  });
  #chips = el("ul", { class: "chips", "aria-label": t("Chosen people") });
  #list = el("ul", { class: "list", "aria-label": t("People") });
  #note = el("p", { class: "note", role: "status" });
  #more = el("button", {
    type: "button",
    class: "button plain",
    text: t("Show more people"),
    onclick: () => void this.#showMore(),
  });
  #timer = 0;

  connectedCallback() {
    this.#search.value = this.words;
    this.#search.addEventListener("input", () => this.#startSearch());
    this.addEventListener("keydown", (event) => this.#handleKey(event));
    this.replaceChildren(
      el("label", { class: "search-field" }, icon("search"), this.#search),
      this.#chips,
      this.#list,
      this.#more,
      this.#note,
      ...(this.commands ? [this.commands] : []),
    );
    const groups = this.chat.conversations.value.filter(({ conv }) => conv.startsWith("g:")).slice(0, GROUPS);
    for (const { conv } of groups) {
      this.watch(this.chat.talk(/** @type {`g:${string}`} */ (conv)).group, () => this.#show());
    }
    this.#startSearch();
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    clearTimeout(this.#timer);
  }

  /** Shows the people who are known to match, and asks the cluster for others after a pause. */
  #startSearch() {
    clearTimeout(this.#timer);
    const text = this.#search.value.trim();
    const remote = new PeopleSearch(this.chat, text, () => {
      if (remote === this.#remote) this.#show();
    });
    this.#earlier = this.#people();
    this.#remote = remote;
    const isKnown = (/** @type {string} */ user) => !this.#offers(user) || knownPeople(this.chat).has(user);
    this.#timer = window.setTimeout(() => void remote.start(isKnown), text ? PAUSE_MS : 0);
    this.#show();
  }

  /** @param {string} user */
  #offers(user) {
    return user !== this.chat.me.value?.user && !this.without.has(user);
  }

  /** Returns the people who match: known people before strangers, and in both parts the exact user name first. Known people are sorted by name. */
  #people() {
    const words = searchWords(this.#search.value);
    const { exact, listed = [], isLoading } = this.#remote ?? {};
    const found = [...(exact ? [exact] : []), ...(isLoading && !listed.length ? this.#earlier : listed)];
    const known = knownPeople(this.chat);
    const people = new Map([...known].sort(([, one], [, other]) => compareNames(one.title, other.title)));
    for (const person of [...found, ...this.chosen.values()]) people.set(person.user, person);
    const rank = (/** @type {Known} */ { user }) => (known.has(user) ? 0 : 2) + (user === words.join(".") ? 0 : 1);
    return [...people.values()]
      .filter((person) => this.#offers(person.user) && hasWords(person, words))
      .sort((one, other) => rank(one) - rank(other));
  }

  #show() {
    const words = searchWords(this.#search.value);
    const people = this.#people();
    if (this.commands) this.commands.hidden = words.length > 0;
    this.#note.textContent = this.#noteFor(words, people.length);
    this.#more.hidden = !this.#remote?.next;
    this.#showRows(people);
  }

  /** Rows that stay keep their elements, so that an answer takes away neither the focus nor a tap. @param {Known[]} people */
  #showRows(people) {
    const before = this.#rows;
    this.#rows = new Map();
    for (const person of people) {
      const key = `${person.user} ${person.title}`;
      this.#rows.set(key, before.get(key) ?? el("li", {}, this.#row(person)));
    }
    for (const [key, row] of before) if (!this.#rows.has(key)) row.remove();
    let place = this.#list.firstElementChild;
    for (const row of this.#rows.values()) {
      if (row === place) place = place.nextElementSibling;
      else this.#list.insertBefore(row, place);
    }
  }

  /** @param {string[]} words @param {number} count Number of people in the list. */
  #noteFor(words, count) {
    const { isLoading, failure, hasDirectory, next } = this.#remote ?? {};
    const me = this.chat.me.value?.user ?? "";
    if (isLoading) return "";
    if (failure === "rate_limited") return t("Too many requests. Try again later.");
    if (failure && this.chat.link.value.state !== "live") return t("People cannot be searched without a connection.");
    if (failure) return t("The search is not available at the moment. Try the exact user name.");
    if (count || next) return "";
    if (!words.length) return t("Ask others for their user name. Yours is “{user}”.", { user: me });
    if (words.join(".") === me) return t("This is your own user name.");
    if (hasDirectory) return t("Nobody was found. For people who are not listed, enter the exact user name.");
    if (words.length === 1) return t("No user is called “{user}”.", { user: words[0] ?? "" });
    return t("None of your contacts has this name. Find others by their user name.");
  }

  async #showMore() {
    const [remote, count] = [this.#remote, this.#rows.size];
    await remote?.loadMore();
    const first = this.#list.children[count]?.querySelector("button, input");
    if (remote === this.#remote && first instanceof HTMLElement) first.focus();
  }

  /** @param {Known} person */
  #row(person) {
    const content = [...personNodes(person), botMarkOf(this.chat, `u:${person.user}`)];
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
              onclick: () => this.#toggle(one, false),
            },
            avatar({ title: one.title, id: one.user, avatar: one.avatar, size: 28 }),
            el("bdi", { "aria-hidden": "true", text: fullName(this.chat, one.user, one.title) }),
            el("span", {
              class: "unseen",
              text: t("Remove {name}", { name: fullName(this.chat, one.user, one.title) }),
            }),
            icon("close"),
          ),
        ),
      ),
    );
    if (on && this.#search.value) {
      this.#search.value = "";
      this.#startSearch();
      this.#search.focus();
    }
    this.#choose(person);
  }

  /** @param {Known} person */
  #choose(person) {
    this.dispatchEvent(new CustomEvent("choose", { detail: person }));
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    const rows = /** @type {HTMLElement[]} */ ([...this.querySelectorAll("button.item, .pick")]).filter((row) =>
      row.checkVisibility(),
    );
    // Enter chooses a person, and not a command.
    moveInList(
      event,
      this.#search,
      rows,
      rows.find((row) => this.#list.contains(row)),
    );
  }
}
customElements.define("people-picker", PeoplePicker);

/** Returns picture, name and user name for the row of a person. @param {Known} person */
export function personNodes({ user, title, avatar: image }) {
  return [
    avatar({ title, id: user, avatar: image, size: 44 }),
    el("span", { class: "item-text" }, el("b", {}, bdi(title)), el("small", {}, bdi(`@${user}`))),
  ];
}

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
  for (const { conv, title, avatar: image, request } of conversations) {
    const user = conv.slice(2);
    if (conv.startsWith("u:") && user !== me && !request)
      people.set(user, { user, title, name: profileNameOf(chat, conv), avatar: image });
  }
  for (const { conv } of conversations) {
    if (!conv.startsWith("g:")) continue;
    for (const member of chat.talk(/** @type {`g:${string}`} */ (conv)).group.value.members) {
      const { user } = member;
      if (user !== me && !people.has(user)) people.set(user, { user, title: plainName(member), name: member.name });
    }
  }
  return people;
}
