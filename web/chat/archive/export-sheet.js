// Sheet that saves a conversation as a ZIP file.

import { exportChat } from "./export.js";
import { SafeNames } from "./file-names.js";
import { chooseTarget } from "./export-target.js";
import { talkAvatar } from "../ui/avatar.js";
import { busyWith } from "../ui/busy-tabs.js";
import { bdi, el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { reasonOf } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("./export.js").Progress} Progress */

export class ExportSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: Conv }} */
  detail = { conv: "u:" };
  #body = el("div", { class: "sheet-body" });
  #foot = el("footer", { class: "sheet-foot" });
  #stop = new AbortController();

  connectedCallback() {
    this.replaceChildren(sheetBar(t("Export chat")), this.#body, this.#foot);
    this.#showOptions();
  }

  disconnectedCallback() {
    this.#stop.abort();
  }

  get #title() {
    const { conv } = this.detail;
    if (conv === `u:${this.chat.me.value?.user}`) return t("Notes to yourself");
    // An export is for other people, too, so it has no nickname.
    if (conv[0] === "u") return this.chat.person(conv.slice(2)).value.name || conv.slice(2);
    return this.chat.conversations.value.find((each) => each.conv === conv)?.title ?? conv.slice(2);
  }

  /** @param {HTMLElement} image @param {string} text @param {(Node | false | undefined)[]} more */
  #showPage(image, text, ...more) {
    this.#body.replaceChildren(
      el(
        "div",
        { class: "transfer" },
        image,
        el("h3", {}, bdi(this.#title)),
        el("p", { role: "status", text }),
        ...more,
      ),
    );
  }

  /** @param {unknown} [problem] */
  #showOptions(problem) {
    const { conv } = this.detail;
    const withFiles = el("input", { type: "checkbox", class: "switch", checked: true });
    this.#showPage(
      talkAvatar(this.chat, { conv, title: this.#title, size: 88 }),
      t("One ZIP file with a page that opens in any browser. You can also import it again, here or on another server."),
      problem
        ? el("p", { class: "problem", role: "alert" }, icon("info"), el("span", { text: reasonOf(problem) }))
        : undefined,
      el(
        "label",
        { class: "item switched" },
        el(
          "span",
          { class: "item-text wrap" },
          el("b", { text: t("With photos and files") }),
          el("small", { text: t("Without them, the export is small.") }),
        ),
        withFiles,
      ),
      el("p", { class: "note", text: t("The export is not encrypted: everyone who gets the file can read it.") }),
    );
    this.#foot.replaceChildren(
      el("button", {
        type: "button",
        class: "button primary wide",
        text: t("Export"),
        onclick: () => void this.#export(withFiles.checked),
      }),
    );
  }

  /** @param {boolean} withFiles */
  async #export(withFiles) {
    const title = this.#title;
    const today = new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
    const target = await chooseTarget(new SafeNames().next(`${title} ${today}.zip`));
    if (!target || !this.isConnected) return void target?.cancel();
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    const bar = el("progress", { "aria-label": t("Progress") });
    const amount = el("small");
    this.#showPage(
      talkAvatar(this.chat, { conv: this.detail.conv, title, size: 88 }),
      t("Exporting…"),
      bar,
      amount,
      el("p", { class: "note", text: t("Keep this open until the export is complete.") }),
    );
    this.#foot.replaceChildren(
      el("button", {
        type: "button",
        class: "button plain wide",
        text: t("Cancel"),
        onclick: () => this.#stop.abort(),
      }),
    );
    const onProgress = (/** @type {Progress} */ { step, done, total }) => {
      if (total) Object.assign(bar, { max: total, value: done });
      amount.textContent =
        step === "messages"
          ? t("{count, plural, one {# message} other {# messages}}", { count: done })
          : total
            ? t("{total, plural, one {{done, number} of # file} other {{done, number} of # files}}", { done, total })
            : "";
    };
    try {
      const result = await busyWith(
        exportChat(this.chat, this.detail.conv, target, { title, withFiles, signal, onProgress }),
      );
      await target.end();
      this.#showResult(result);
    } catch (problem) {
      await target.cancel().catch((error) => console.warn("cannot remove the incomplete export:", error));
      if (this.isConnected) this.#showOptions(signal.aborted ? undefined : problem);
    }
  }

  /** @param {Awaited<ReturnType<typeof exportChat>>} result */
  #showResult({ messages, files, missing }) {
    this.#showPage(
      el("span", { class: "round-icon large" }, icon("check")),
      files
        ? t(
            "{messages, plural, one {# message} other {# messages}} and {files, plural, one {# file} other {# files}} exported.",
            { messages, files },
          )
        : t("{count, plural, one {# message exported.} other {# messages exported.}}", { count: messages }),
      missing
        ? el("p", {
            class: "note",
            text: t(
              "{count, plural, one {# file is} other {# files are}} missing: damaged, or deleted by the server.",
              { count: missing },
            ),
          })
        : undefined,
      el("p", { class: "note", text: t("To read the export, unpack the ZIP file and open “chat.html”.") }),
    );
    const close = el("button", {
      type: "button",
      class: "button primary wide",
      text: t("Done"),
      onclick: () => closeSheet(this),
    });
    this.#foot.replaceChildren(close);
    close.focus();
  }
}
customElements.define("export-sheet", ExportSheet);
