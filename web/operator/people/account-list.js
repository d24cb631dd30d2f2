// Account list: one page of all accounts, or of those that a search finds.

import { reason, request } from "../admin-api.js";
import { byId, el } from "../element.js";
import { plural } from "../format.js";
import { AccountDialog } from "./account-dialog.js";
import { activity, addresses, stateOf } from "./account-text.js";

/** @import { Account, AccountPage } from "./answers.js" */

const PAGE_SIZE = 20;
/** Time from the last key to the search, in milliseconds. Each search is a line in the audit log. */
const SEARCH_AFTER = 300;

export class AccountList {
  #field = /** @type {HTMLInputElement} */ (byId("account-query"));
  /** Buttons of the shown accounts, by user. @type {Map<string, HTMLElement>} */
  #rows = new Map();
  /** Search text of the shown page. */
  #query = "";
  /** Value of `after` for each page from the second to the shown one. @type {string[]} */
  #cursors = [];
  /** Value of `after` for the next page. */
  #next = "";
  /** Number of the latest request. Answers to earlier ones are ignored. */
  #latest = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #typing;

  constructor() {
    this.#field.addEventListener("input", () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => this.load(), SEARCH_AFTER);
    });
    byId("account-search").addEventListener("submit", (event) => {
      event.preventDefault();
      this.load();
    });
    byId("previous-accounts").addEventListener("click", () => this.#turnTo(this.#cursors.slice(0, -1)));
    byId("next-accounts").addEventListener("click", () => this.#turnTo([...this.#cursors, this.#next]));
  }

  /** Shows the first page for the text in the search field. */
  async load() {
    clearTimeout(this.#typing);
    await this.#loadPage(this.#field.value.trim().replace(/^@/, ""), []);
  }

  /** @param {string[]} cursors */
  async #turnTo(cursors) {
    await this.#loadPage(this.#query, cursors);
    byId("accounts-title").focus();
  }

  /** @param {string} query @param {string[]} cursors */
  async #loadPage(query, cursors) {
    const number = ++this.#latest;
    const parameters = new URLSearchParams({ limit: `${PAGE_SIZE}` });
    if (query) parameters.set("q", query);
    if (cursors.length) parameters.set("after", cursors[cursors.length - 1]);
    /** @type {AccountPage | string} */
    const page = await request("GET", `/admin/users?${parameters}`).catch(reason);
    if (number !== this.#latest) return;
    byId("accounts-error").textContent = typeof page === "string" ? page : "";
    if (typeof page === "string") return;
    [this.#query, this.#cursors, this.#next] = [query, cursors, page.next ?? ""];
    this.#rows = new Map(page.users.map(({ user }) => [user, this.#rows.get(user) ?? this.#createRow(user)]));
    for (const account of page.users) this.#fillRow(account);
    byId("accounts").replaceChildren(...[...this.#rows.values()].map((row) => el("li", {}, row)));
    byId("accounts-status").textContent = this.#summary(page.users.length);
    byId("previous-accounts").hidden = cursors.length === 0;
    byId("next-accounts").hidden = !page.next;
  }

  /** @param {string} user */
  #createRow(user) {
    const onclick = () => new AccountDialog(user, (account) => this.#fillRow(account));
    return el("button", { type: "button", class: "row", onclick });
  }

  /** @param {Account} account */
  #fillRow(account) {
    const { user, name, state, devices } = account;
    const row = this.#rows.get(user);
    row?.replaceChildren(
      el("span", { class: "names" }, el("bdi", { text: name || user }), el("small", { text: addresses(account) })),
      el("span", { class: `quiet ${state}`, text: state === "active" ? activity(devices) : stateOf(account) }),
    );
  }

  /** @param {number} count Accounts on the shown page. */
  #summary(count) {
    if (this.#next || this.#cursors.length) return `Page ${this.#cursors.length + 1}`;
    if (count) return plural(count, "account");
    return this.#query ? `No account matches “${this.#query}”.` : "No accounts yet. Invite the first person.";
  }
}
