// Account dialog: state and devices of one account, with lock, password link and removal of a device.

import { pathOf, request } from "../admin-api.js";
import { el, setRows } from "../element.js";
import { activity, addresses, inviterOf, LOGINS, stateOf } from "./account-text.js";
import { openAuditLog } from "./audit-log.js";
import { button, buttonRow, Dialog } from "./dialog.js";
import { linkCard } from "./link-card.js";

/** @import { Account, Device } from "./answers.js" */

export class AccountDialog {
  #dialog = new Dialog();
  #user;
  #loaded;

  /** @param {string} user @param {(account: Account) => void} loaded Gets the account now, and after each change. */
  constructor(user, loaded) {
    this.#user = user;
    this.#loaded = loaded;
    this.#dialog.show(`@${user}`);
    this.#dialog.run(() => this.#load());
  }

  async #load() {
    /** @type {Account} */
    const account = await request("GET", pathOf("users", this.#user));
    this.#loaded(account);
    this.#show(account);
  }

  /** Changes the account, and shows the result. @param {"POST" | "PUT" | "DELETE"} method @param {string[]} path */
  async #change(method, ...path) {
    await request(method, pathOf("users", this.#user, ...path));
    // The change is made, also if the next request fails.
    this.#dialog.show(`@${this.#user}`, el("p", { text: "The change is saved." }));
    await this.#load();
  }

  /** @param {Account} account */
  #show(account) {
    const { user, name, state, login, devices } = account;
    if (state === "deleted")
      return this.#dialog.show(`@${user}`, el("p", { text: "This account is deleted. Its name stays reserved." }));
    const facts = el("dl");
    setRows(facts, [
      ["State", stateOf(account)],
      ["Sign-in", LOGINS[login]],
      ["Invited by", inviterOf(account)],
      ["May invite", account.may_not_invite ? "No" : "As the server permits"],
    ]);
    this.#dialog.show(
      name || user,
      el("p", { class: "quiet", text: addresses(account) }),
      facts,
      buttonRow(
        state === "active" && login !== "issuer" ? button("Forgotten password", () => this.#askForLink(account)) : "",
        state === "locked" && (!account.erased_at || account.also_locked)
          ? button("Unlock", () => this.#dialog.run(() => this.#change("POST", "unlock")))
          : button("Lock", () => this.#askToLock(account)),
        state === "active" ? button("Log out everywhere", () => this.#askToLogOut(account)) : "",
        account.may_not_invite
          ? button("Permit invitations", () => this.#dialog.run(() => this.#change("PUT", "invitations")))
          : button("Forbid invitations", () => this.#askToForbid(account)),
        button("Audit log", () => openAuditLog(user)),
      ),
      el("h3", { text: "Devices" }),
      devices.length
        ? el("ul", { class: "rows", "aria-label": "Devices" }, ...devices.map((each) => this.#deviceRow(account, each)))
        : el("p", { class: "quiet", text: "This account has no device." }),
    );
  }

  /** @param {Account} account @param {Device} device */
  #deviceRow(account, device) {
    const name = device.label || device.device;
    const details = `${activity([device])} · ${device.device}`;
    return el(
      "li",
      { class: "row" },
      el("span", { class: "names" }, el("bdi", { text: name }), el("small", { text: details })),
      button("Remove", () => this.#askToRemove(account, device), { "aria-label": `Remove ${name}` }),
    );
  }

  /** @param {Account} account */
  #askToLogOut(account) {
    this.#dialog.confirm({
      title: `Log out @${account.user} everywhere?`,
      texts: ["Each device must sign in again. Messages and keys stay on the devices."],
      label: "Log out",
      action: () => this.#change("POST", "logout"),
      cancel: () => this.#show(account),
    });
  }

  /** @param {Account} account */
  #askToForbid(account) {
    this.#dialog.confirm({
      title: `Forbid invitations by @${account.user}?`,
      texts: [
        "All links of this person stop working, and the person cannot create new ones. Invited people keep their accounts.",
      ],
      label: "Forbid",
      action: () => this.#change("DELETE", "invitations"),
      cancel: () => this.#show(account),
    });
  }

  /** @param {Account} account */
  #askToLock(account) {
    this.#dialog.confirm({
      title: `Lock @${account.user}?`,
      texts: [
        "This person is logged out everywhere, and cannot sign in until you unlock the account.",
        "Messages and keys stay on the devices.",
      ],
      label: "Lock",
      action: () => this.#change("POST", "lock"),
      cancel: () => this.#show(account),
    });
  }

  /** @param {Account} account @param {Device} device */
  #askToRemove(account, { device, label }) {
    this.#dialog.confirm({
      title: `Remove “${label || device}” of @${account.user}?`,
      texts: [
        "The device is logged out, and keeps its messages. It needs a new sign-in, and soon a new approval.",
        "For a stolen device, run “rookery user stolen” instead. A forgotten password needs no removal.",
      ],
      label: "Remove the device",
      action: () => this.#change("DELETE", "devices", device),
      cancel: () => this.#show(account),
    });
  }

  /** @param {Account} account */
  #askForLink(account) {
    this.#dialog.confirm({
      title: `Create a password link for @${account.user}?`,
      texts: [
        "With the link, this person chooses a new password or passkey, which replaces the present ones. Messages stay on the devices.",
        "The link works once, and ends any earlier link.",
      ],
      label: "Create link",
      isHarmless: true,
      action: () => this.#createLink(account),
      cancel: () => this.#show(account),
    });
  }

  /** @param {Account} account */
  async #createLink(account) {
    const link = await request("POST", pathOf("users", account.user, "reset"), { body: {} });
    this.#dialog.show(
      `Password link for @${account.user}`,
      el("p", {
        text: "Anybody with this link can take over the account. Give it only to its owner, to open in the browser that has their messages.",
      }),
      linkCard(link),
      buttonRow(
        button("Revoke the link", () => this.#dialog.run(() => this.#change("DELETE", "reset"))),
        button("Done", () => this.#show(account)),
      ),
    );
  }
}
