// Card of a message request, above the input: facts about the sender, and the choice to accept, block, delete or report.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { changeBlocking } from "../people/blocks.js";
import { daysAgo, fullDate } from "../ui/dates.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { isRequest, namesakesOf } from "../ui/names.js";
import { cleanName } from "../ui/namesakes.js";
import { toastError } from "../ui/toast.js";

/** @import { Calls, Chat, Conv } from "../../client/rookery.js" */
/** @typedef {Calls["GET /v1/users/{user}/introduction"]["ok"]} Introduction */

/** Maximum number of common groups that are named. */
const GROUPS_NAMED = 2;
/** Age of an account from which its date is shown, in days. */
const DATE_FROM = 60;

export class RequestCard extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);

  /** @type {Introduction | undefined} */
  #introduction;
  #isAsked = false;
  /** Values that the card shows, as JSON. */
  #shown = "";
  #title = el("h2");
  #facts = el("ul");
  #note = el("p", {
    text: t("Until you accept or reply, they cannot call you or see that you have read their messages."),
  });
  #block = button(t("Block"), "danger", () => changeBlocking(this.chat, this.conv.slice(2), true));
  #accept = button(t("Accept"), "primary", async () => {
    await this.chat.talk(this.conv).accept();
    emit(this, "request-accepted");
  });
  #buttons = el(
    "div",
    {},
    this.#block,
    button(t("Delete"), "danger", async () =>
      (await import("../messages/deletion.js")).confirmDeleteChat(this.chat, this.conv),
    ),
    button(t("Report"), "danger", async () => emit(this, "open-sheet", { name: "report", conv: this.conv })),
    this.#accept,
  );

  connectedCallback() {
    const { chat } = this;
    this.watch(chat.conversations, () => this.#show());
    this.watch(chat.blocked, () => this.#show());
    this.watch(chat.link, () => void this.#load());
    const followFocus = (/** @type {FocusEvent} */ { type, target }) =>
      this.classList.toggle("while-writing", type === "focusin" && target instanceof HTMLTextAreaElement);
    for (const event of ["focusin", "focusout"]) this.listen(this.parentElement ?? this, event, followFocus);
  }

  async #load() {
    const { chat, conv } = this;
    if (this.#isAsked || !isRequest(chat, conv) || chat.link.value.state !== "live") return;
    this.#isAsked = true;
    try {
      this.#introduction = await chat.call("GET /v1/users/{user}/introduction", { user: conv.slice(2) });
      this.#show();
    } catch {
      // The card works without these facts. The next connection asks again.
      this.#isAsked = false;
    }
  }

  #show() {
    const { chat, conv } = this;
    if (!isRequest(chat, conv)) return this.replaceChildren();
    if (!this.firstChild) {
      this.append(el("section", {}, this.#title, this.#facts, this.#note, this.#buttons));
      void this.#load();
    }
    const user = conv.slice(2);
    const name = chat.person(user).value.name || user;
    const isNamesake = namesakesOf(chat).isShared(user, name);
    this.#block.hidden = this.#accept.hidden = this.#note.hidden = chat.blocked.value.has(user);
    const introduction = this.#introduction;
    const shown = JSON.stringify([name, isNamesake, introduction]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    this.#title.replaceChildren(...tNodes("{name} is not in your contacts", { name: bdi(cleanName(name)) }));
    this.#facts.replaceChildren(fact("person", [bdi(`@${user}`)]));
    if (introduction)
      this.#facts.append(fact("clock", [ageText(introduction)]), fact("group", groupNodes(introduction)));
    if (isNamesake)
      this.#facts.append(fact("info", [t("Somebody else in your chats has a name like this.")], "namesake"));
  }
}
customElements.define("request-card", RequestCard);

/** @param {string} text @param {string} style @param {() => Promise<unknown>} run */
function button(text, style, run) {
  return el("button", { type: "button", class: `button ${style}`, text, onclick: () => void run().catch(toastError) });
}

/** @param {string} image @param {(Node | string)[]} text @param {string} [style] */
function fact(image, text, style) {
  return el("li", { class: style }, icon(image), el("span", {}, ...text));
}

/** @param {Introduction} introduction */
function ageText({ created_at: at }) {
  if (at === undefined) return t("Age of the account unknown");
  const days = Math.max(0, daysAgo(at));
  if (days >= DATE_FROM) return t("Account created on {date}", { date: fullDate(at) });
  return t(
    "{days, plural, =0 {Account created today} =1 {Account created yesterday} other {Account created # days ago}}",
    { days },
  );
}

/** @param {Introduction} introduction */
function groupNodes({ groups }) {
  if (!groups.length) return [t("No groups in common")];
  const named = groups.slice(0, GROUPS_NAMED).map(({ title }) => el("b", {}, bdi(title)));
  const count = groups.length - named.length;
  const more = count ? [t("{count, plural, one {# other group} other {# other groups}}", { count })] : [];
  return tNodes("You are both in {groups}", { groups: listNodes([...named, ...more], "conjunction") });
}
