// Sheet that reports a person or a group to the operator, with the messages that the user chooses to reveal.

import { allMessages, newCid, sendReport } from "../../client/internal.js";
import { operator } from "../i18n/operator.js";
import { t, tNodes } from "../i18n/translation.js";
import { signEmoji, preview } from "../messages/kinds/table.js";
import { isUnreadable } from "../messages/message-text.js";
import { exactTime } from "../ui/dates.js";
import { bdi, el } from "../ui/element.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { reasonOf, toast } from "../ui/toast.js";

/** @import { Chat, Conv, Message, Refusal, Report } from "../../client/rookery.js" */

/** Number of messages that are added to the list at once. */
const PAGE = 20;
/** @type {Record<Report["reason"], string>} */
const REASONS = {
  spam: t("Spam or fraud"),
  abuse: t("Harassment or threats"),
  illegal: t("Illegal content"),
  other: t("Something else"),
};

export class ReportSheet extends HTMLElement {
  /** @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** `messages` are chosen from the start. @type {{ conv: Conv, messages?: readonly Message[] }} */
  detail = { conv: "u:" };
  /** Listed messages by key. They are copies, so their author cannot delete them meanwhile. @type {Map<string, { message: Message, box: HTMLInputElement }>} */
  #rows = new Map();
  /** Id of the present content, so that a second attempt stores no second report. */
  #cid = newCid();
  #reason = el("select", {}, ...Object.entries(REASONS).map(([value, text]) => el("option", { value, text })));
  #comment = el("textarea", { maxLength: 1_000, rows: 2, dir: "auto" });
  #block = el("input", { type: "checkbox", class: "switch" });
  #list = el("fieldset", { class: "card plain", hidden: true }, el("legend", { text: t("Messages to reveal") }));
  #more = el("button", { type: "button", class: "button", hidden: true, text: t("Show earlier messages") });
  #error = el("p", { class: "error", role: "alert" });
  #send = el("button", { class: "button primary wide" });

  connectedCallback() {
    const { conv, messages = [] } = this.detail;
    const form = el(
      "form",
      { class: "sheet-form" },
      this.#body(),
      el("footer", { class: "sheet-foot" }, this.#error, this.#send),
    );
    form.addEventListener("input", () => this.#changed());
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#submit();
    });
    const title = conv.startsWith("g:") ? t("Report group") : t("Report person");
    this.replaceChildren(sheetBar(messages.length ? t("Report message") : title), form);
    for (const message of messages) this.#addRow(message, true);
    this.#changed();
    const history = allMessages(this.chat.talk(conv))[Symbol.asyncIterator]();
    this.#more.addEventListener("click", () => void this.#addPage(history));
    void this.#addPage(history);
  }

  /** Reported user. Undefined in a report about a whole group. */
  get #person() {
    const { conv, messages } = this.detail;
    return conv.startsWith("u:") ? conv.slice(2) : messages?.[0]?.from;
  }

  get #chosen() {
    return [...this.#rows.values()].filter(({ box }) => box.checked).map(({ message }) => message);
  }

  #body() {
    const person = this.#person;
    return el(
      "div",
      { class: "sheet-body" },
      el(
        "div",
        { class: "inset" },
        el(
          "p",
          { class: "disclosure" },
          el("b", {
            text: t(
              "{isNamed, select, true {The server admin, {name},} other {The server admin}} can read the messages that you choose, and open their files.",
              operator(),
            ),
          }),
          t("The report includes your user name. Your other messages are not revealed, and nobody else is told."),
        ),
        el("label", { class: "field" }, el("span", { text: t("Reason") }), this.#reason),
        el("label", { class: "field" }, el("span", { text: t("Comment (optional)") }), this.#comment),
      ),
      person &&
        !this.chat.blocked.value.has(person) &&
        el(
          "label",
          { class: "item" },
          el("span", { class: "item-text" }, el("b", {}, ...tNodes("Also block {name}", { name: bdi(`@${person}`) }))),
          this.#block,
        ),
      this.#list,
      el("div", { class: "inset" }, this.#more),
    );
  }

  /** @param {AsyncIterator<Message>} history */
  async #addPage(history) {
    const wanted = this.#rows.size + PAGE;
    try {
      while (this.#rows.size < wanted && this.isConnected) {
        const { done, value } = await history.next();
        if (done) break;
        this.#addRow(value, false);
      }
    } catch (error) {
      this.#error.textContent = reasonOf(error);
    }
    this.#more.hidden = this.#rows.size < wanted;
  }

  /** @param {Message} message @param {boolean} checked */
  #addRow(message, checked) {
    const { key, mid, from, at, change, erased, sharedBy } = message;
    if (!mid || change || erased || sharedBy || isUnreadable(message) || this.#rows.has(key)) return;
    const box = el("input", { type: "checkbox", class: "pick", checked });
    const text = preview(message, (user) => user, this.chat.me.value?.user ?? "");
    this.#rows.set(key, { message, box });
    this.#list.hidden = false;
    this.#list.append(
      el(
        "label",
        { class: "item" },
        box,
        el(
          "span",
          { class: "item-text wrap" },
          el("b", {}, signEmoji(message), bdi(text)),
          el("small", {}, bdi(`@${from}`), ` · ${exactTime(at)}`),
        ),
      ),
    );
  }

  #changed() {
    const count = this.#chosen.length;
    this.#cid = newCid();
    this.#send.textContent = count
      ? t("{count, plural, one {Report and reveal # message} other {Report and reveal # messages}}", { count })
      : t("Report without messages");
  }

  async #submit() {
    const reason = /** @type {Report["reason"]} */ (this.#reason.value);
    const report = { cid: this.#cid, reason, comment: this.#comment.value, messages: this.#chosen };
    this.#send.disabled = true;
    this.#error.textContent = "";
    try {
      // The block comes first: it must not depend on room for the report.
      if (this.#person && this.#block.checked) await this.chat.block(this.#person, true);
      await sendReport(this.chat.talk(this.detail.conv), report);
      closeSheet(this);
      toast(t("Report sent"));
    } catch (error) {
      const { code, limit } = /** @type {Refusal} */ (error);
      const isTooLong = code === "too_large" && !limit;
      this.#error.textContent = isTooLong ? t("This report is too large. Choose fewer messages.") : reasonOf(error);
    } finally {
      this.#send.disabled = false;
    }
  }
}
customElements.define("report-sheet", ReportSheet);
