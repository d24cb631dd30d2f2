// People search: asks the cluster for people, in its directory and by their exact user name.

import { nicknameOf } from "../ui/names.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { searchWords } from "./search-words.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @typedef {{ user: string, title: string, name?: string, avatar?: string }} Person `title` can be a nickname, and `name` is that of the profile. */

/** User names. */
const USER = /^[a-z0-9._-]{1,64}$/;
/** People in one page of the directory. */
const PAGE = 30;

/** Search for one text. */
export class PeopleSearch {
  /** People from the directory. @type {Person[]} */
  listed = [];
  /** Person with the text as user name, also outside the directory. @type {Person | undefined} */
  exact;
  /** Start of the next page, if there is one. @type {string | undefined} */
  next;
  /** Error code of a failed request. @type {string | undefined} */
  failure;
  hasDirectory = false;
  isLoading = true;

  #chat;
  #text;
  #changed;

  /** @param {Chat} chat @param {string} text @param {() => void} changed Called after each answer. */
  constructor(chat, text, changed) {
    this.#chat = chat;
    this.#text = text;
    this.#changed = changed;
  }

  /** Loads the first page. @param {(user: string) => boolean} isKnown Whether a user name needs no request. */
  async start(isKnown) {
    this.hasDirectory = (await signInOptions()).directory === true;
    // Sign-up suggests `anna.schmidt` for Anna Schmidt. This guess must not find people who have left the directory.
    const user = searchWords(this.#text).join(this.hasDirectory ? " " : ".");
    const requests = this.hasDirectory ? [this.#loadPage()] : [];
    if (USER.test(user) && !isKnown(user)) requests.push(this.#lookUp(user));
    await this.#waitFor(requests);
  }

  async loadMore() {
    if (!this.isLoading && this.next) await this.#waitFor([this.#loadPage()]);
  }

  /** @param {Promise<void>[]} requests */
  async #waitFor(requests) {
    this.isLoading = true;
    this.failure = undefined;
    const noteFailure = (/** @type {{ code?: string }} */ { code = "unavailable" }) => {
      if (code !== "not_found" && code !== "gone") this.failure = code;
    };
    await Promise.all(requests.map((request) => request.then(this.#changed, noteFailure)));
    this.isLoading = false;
    this.#changed();
  }

  async #loadPage() {
    const page = await this.#chat.call("GET /v1/directory", { q: this.#text, after: this.next, limit: PAGE });
    this.listed.push(...page.people.map((profile) => personOf(this.#chat, profile)));
    this.next = page.next;
  }

  /** @param {string} user */
  async #lookUp(user) {
    this.exact = personOf(this.#chat, await this.#chat.call("GET /v1/users/{user}/profile", { user }));
  }
}

/** @param {Chat} chat @param {{ user: string, name?: string, avatar?: string }} profile @returns {Person} */
export function personOf(chat, { user, name, avatar }) {
  return { user, title: nicknameOf(chat, user) || name || user, name, avatar };
}
