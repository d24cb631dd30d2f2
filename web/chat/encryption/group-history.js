// History for new members: the setting in the info of a group, and the notice for the admin who sends it.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { compareNames, fullName } from "../ui/names.js";
import { ask } from "../ui/sheet.js";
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
    this.follow(({ offers, pending }, isAdmin) => {
      if (isAdmin && offers.length > 1) this.#showOffers(offers);
      else if (isAdmin && offers.length) this.#showOffer(offers[0]);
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
  #showOffers(users) {
    const text = t("{count, plural, other {# people are new here. Share all earlier messages with them?}}", {
      count: users.length,
    });
    const choose = () => void this.#chooseAmong(users).catch(toastError);
    this.replaceChildren(
      icon("clock"),
      el("span", { text }),
      el(
        "div",
        {},
        this.#button(t("Do not share"), users, false),
        el("button", { type: "button", text: t("Share…"), onclick: choose }),
      ),
    );
  }

  /** Names each of these users before they get the history. Later ones need another answer. @param {readonly string[]} users */
  async #chooseAmong(users) {
    const names = new Map(users.map((user) => [user, this.nameOf(user)]));
    const sorted = [...names].sort(([, a], [, b]) => compareNames(a, b));
    const boxes = sorted.map(([value]) => el("input", { type: "checkbox", class: "pick", checked: true, value }));
    const rows = sorted.map(([user, name], index) =>
      el(
        "label",
        { class: "item" },
        el("span", { class: "item-text" }, el("b", {}, bdi(name)), el("small", {}, bdi(`@${user}`))),
        boxes[index],
      ),
    );
    const usersWith = (/** @type {boolean} */ state) =>
      boxes.flatMap((box) => (box.checked === state ? box.value : []));
    const answer = await ask({
      title: t("Share all earlier messages?"),
      text: t("Choose only people whom you expected. The others get no earlier messages."),
      content: el("div", { class: "choices many", role: "group", "aria-label": t("People") }, ...rows),
      ready: () => usersWith(true).length > 0,
      choices: [{ value: "share", label: t("Share") }],
    });
    if (!answer) return;
    for (const agrees of [false, true]) await encryption.value?.shareHistory(this.conv, usersWith(agrees), agrees);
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
    const answer = () => void encryption.value?.shareHistory(this.conv, users, agrees).catch(toastError);
    return el("button", { type: "button", text, onclick: answer });
  }
}
customElements.define("history-notice", HistoryNotice);

/** @param {boolean} on */
const summaryOf = (on) =>
  on
    ? t("New members get all earlier messages from the admin who adds them.")
    : t("Members do not see messages from before they joined.");
