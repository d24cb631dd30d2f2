// History for new members: the setting in the info of a group, and the notice for the admin who sends it.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName } from "../ui/names.js";
import { toastError } from "../ui/toast.js";
import { encryption } from "./encryption.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { HistoryState } from "../../e2ee/seal.js" */

/** Members that the notice names. */
const NAMES_MAX = 3;

/** Turns the setting on for an imported chat. @param {Conv} conv */
export async function shareWithNewMembers(conv) {
  // The import also works without encryption. The info of the group then shows that the setting is off.
  await encryption.value?.setHistory(conv, true).catch((error) => console.warn("cannot turn on the history:", error));
}

/** Element that follows the history of one group. Set `chat` and `conv` before it is connected. */
class HistoryElement extends LiveElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {`g:${string}`} */
  conv = "g:";

  /** @param {(state: HistoryState, isAdmin: boolean) => void} show */
  follow(show) {
    const { group } = this.chat.talk(this.conv);
    this.watch(encryption, (running) => {
      if (!running) return;
      const history = running.history(this.conv);
      const update = () => show(history.value, group.value.myRole === "admin");
      this.watch(history, update);
      this.watch(group, update);
    });
  }

  /** @param {string} user */
  nameOf(user) {
    const { members } = this.chat.talk(this.conv).group.value;
    return fullName(this.chat, user, members.find((member) => member.user === user)?.name || user);
  }
}

/** Sentence above the first message. */
export class HistoryNote extends HistoryElement {
  connectedCallback() {
    this.follow(({ on }) => {
      this.textContent = summaryOf(on);
    });
  }
}
customElements.define("history-note", HistoryNote);

export class HistoryCard extends HistoryElement {
  #switch = el("input", { type: "checkbox", class: "switch", "data-for": "history", onchange: () => this.#save() });
  #summary = el("small");
  /** Number of changes that are on their way. */
  #saving = 0;

  connectedCallback() {
    const text = el(
      "span",
      { class: "item-text wrap" },
      el("b", { text: t("History for new members") }),
      this.#summary,
    );
    this.replaceChildren(
      el("section", { class: "card" }, el("label", { class: "item" }, icon("clock"), text, this.#switch)),
    );
    this.follow(({ on }, isAdmin) => {
      this.#summary.textContent = summaryOf(on);
      this.#switch.disabled = !isAdmin;
      if (!this.#saving) this.#switch.checked = on;
    });
  }

  async #save() {
    this.#saving++;
    await encryption.value?.setHistory(this.conv, this.#switch.checked).catch(toastError);
    if (!--this.#saving) this.#switch.checked = !!encryption.value?.history(this.conv).value.on;
  }
}
customElements.define("history-card", HistoryCard);

export class HistoryNotice extends HistoryElement {
  connectedCallback() {
    this.role = "status";
    this.follow(({ offers: [offer], pending }, isAdmin) => {
      if (offer && isAdmin) this.#showOffer(offer);
      else if (pending.length) this.#showPending(pending);
      else this.replaceChildren();
    });
  }

  /** @param {string} user */
  #showOffer(user) {
    // A member can choose the name of another one.
    const values = { name: bdi(this.nameOf(user)), user: bdi(`@${user}`) };
    this.replaceChildren(
      icon("clock"),
      el(
        "span",
        {},
        ...tNodes(
          "{name} ({user}) is new here. Share all earlier messages? Do so only if you expected this person.",
          values,
        ),
      ),
      el("div", {}, this.#button(t("Do not share"), [user], false), this.#button(t("Share"), [user], true)),
    );
  }

  /** @param {readonly string[]} users */
  #showPending(users) {
    const named = users.slice(0, NAMES_MAX).map((user) => bdi(this.nameOf(user)));
    const count = users.length - named.length;
    const others = count ? [t("{count, plural, one {# other member} other {# other members}}", { count })] : [];
    const names = listNodes([...named, ...others], "conjunction");
    this.replaceChildren(
      icon("clock"),
      el(
        "span",
        {},
        ...tNodes("Earlier messages are not sent to {names} yet. This device sends them while the app is open.", {
          names,
        }),
      ),
      this.#button(t("Cancel"), users, false),
    );
  }

  /** @param {string} text @param {readonly string[]} users @param {boolean} agrees */
  #button(text, users, agrees) {
    const answer = () => Promise.all(users.map((user) => encryption.value?.shareHistory(this.conv, user, agrees)));
    return el("button", { type: "button", text, onclick: () => void answer().catch(toastError) });
  }
}
customElements.define("history-notice", HistoryNotice);

/** @param {boolean} on */
const summaryOf = (on) =>
  on
    ? t("New members get all earlier messages from the admin who adds them.")
    : t("Members do not see messages from before they joined.");
