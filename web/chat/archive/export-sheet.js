// Sheet that saves a conversation as a ZIP file.

import { exportChat } from "./export.js";
import { SafeNames } from "./files.js";
import { chooseTarget } from "./export-target.js";
import { avatar } from "../ui/avatar.js";
import { busyWith } from "../ui/busy-tabs.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { reasonOf } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("./export.js").Progress} Progress */

const number = new Intl.NumberFormat("en");

/** @param {number} amount @param {string} one */
const count = (amount, one) => `${number.format(amount)} ${one}${amount === 1 ? "" : "s"}`;

export class ExportSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: Conv }} */
  detail = { conv: "u:" };
  #body = el("div", { class: "sheet-body" });
  #foot = el("footer", { class: "sheet-foot" });
  #stop = new AbortController();

  connectedCallback() {
    this.replaceChildren(sheetBar("Export chat"), this.#body, this.#foot);
    this.#start();
  }

  disconnectedCallback() {
    this.#stop.abort();
  }

  get #title() {
    const { conv } = this.detail;
    if (conv === `u:${this.chat.me.value?.user}`) return "Notes to yourself";
    return this.chat.conversations.value.find((each) => each.conv === conv)?.title ?? conv.slice(2);
  }

  /** @param {HTMLElement} image @param {string} text @param {(Node | false | undefined)[]} more */
  #page(image, text, ...more) {
    this.#body.replaceChildren(
      el(
        "div",
        { class: "transfer" },
        image,
        el("h3", { text: this.#title, dir: "auto" }),
        el("p", { role: "status", text }),
        ...more,
      ),
    );
  }

  /** @param {unknown} [problem] */
  #start(problem) {
    const { conv } = this.detail;
    const withFiles = el("input", { type: "checkbox", class: "switch", checked: true });
    this.#page(
      avatar({ title: this.#title, id: conv.slice(2), size: 88, group: conv.startsWith("g:") }),
      "One ZIP file with a page that opens in any browser. You can also import it again, here or on another server.",
      problem
        ? el("p", { class: "problem", role: "alert" }, icon("info"), el("span", { text: reasonOf(problem) }))
        : undefined,
      el(
        "label",
        { class: "item switched" },
        el(
          "span",
          { class: "item-text wrap" },
          el("b", { text: "With photos and files" }),
          el("small", { text: "Without them, the export is small." }),
        ),
        withFiles,
      ),
      el("p", { class: "note", text: "The export is not encrypted: everyone who gets the file can read it." }),
    );
    this.#foot.replaceChildren(
      el("button", {
        type: "button",
        class: "button primary wide",
        text: "Export",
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
    const bar = el("progress", { "aria-label": "Progress" });
    const amount = el("small");
    this.#page(
      avatar({ title, id: this.detail.conv.slice(2), size: 88, group: this.detail.conv.startsWith("g:") }),
      "Exporting …",
      bar,
      amount,
      el("p", { class: "note", text: "Keep this open until the export is complete." }),
    );
    this.#foot.replaceChildren(
      el("button", { type: "button", class: "button plain wide", text: "Cancel", onclick: () => this.#stop.abort() }),
    );
    const onProgress = (/** @type {Progress} */ { step, done, total }) => {
      if (total) Object.assign(bar, { max: total, value: done });
      amount.textContent =
        step === "messages" ? count(done, "message") : total ? `${number.format(done)} of ${count(total, "file")}` : "";
    };
    try {
      const result = await busyWith(
        exportChat(this.chat, this.detail.conv, target, { title, withFiles, signal, onProgress }),
      );
      await target.end();
      this.#done(result);
    } catch (problem) {
      await target.cancel().catch(() => {});
      if (this.isConnected) this.#start(signal.aborted ? undefined : problem);
    }
  }

  /** @param {Awaited<ReturnType<typeof exportChat>>} result */
  #done({ messages, files, missing }) {
    this.#page(
      el("span", { class: "round-icon large" }, icon("check")),
      `${count(messages, "message")}${files ? ` and ${count(files, "file")}` : ""} exported.`,
      missing
        ? el("p", {
            class: "note",
            text: `${count(missing, "file")} ${missing === 1 ? "is" : "are"} missing: damaged, or deleted by the server.`,
          })
        : undefined,
      el("p", { class: "note", text: "To read the export, unpack the ZIP file and open “chat.html”." }),
    );
    const close = el("button", {
      type: "button",
      class: "button primary wide",
      text: "Done",
      onclick: () => closeSheet(this),
    });
    this.#foot.replaceChildren(close);
    close.focus();
  }
}
customElements.define("export-sheet", ExportSheet);
