// Sheet that brings a chat from WhatsApp, Telegram or this app: choose the file, look at what is in it, import.

import { findEarlierImport } from "./earlier-imports.js";
import { previewOf } from "./import-preview.js";
import { openArchive } from "./reader.js";
import { current, Import } from "./import.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, sheetBar } from "../ui/sheet.js";
import { toast, reasonOf } from "../ui/toast.js";
import { t, tNodes } from "../i18n/translation.js";

/** @typedef {import("./archive.js").Archive} Archive */
/** @typedef {import("./import-preview.js").Choices} Choices */

export class ImportSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** `files`: an export that another app has shared. @type {{ files?: readonly File[] }} */
  detail = {};
  #body = el("div", { class: "sheet-body" });
  #foot = el("footer", { class: "sheet-foot" });
  /** Ends the reading of a file when the sheet closes, or another one is chosen. */
  #reading = new AbortController();
  /** @type {Import | undefined} */
  #running;
  #show = () => this.#showProgress();
  #bar = el("progress", { "aria-label": t("Imported messages") });
  #amount = el("small");
  /** State of the import that the page shows. @type {Import["state"] | undefined} */
  #shown;

  connectedCallback() {
    this.replaceChildren(sheetBar(t("Import a chat")), this.#body, this.#foot);
    this.addEventListener("dragover", (event) => event.preventDefault());
    this.addEventListener("drop", (event) => {
      event.preventDefault();
      if (!this.#running && event.dataTransfer?.files.length) void this.#read([...event.dataTransfer.files]);
    });
    const isOwn = current?.user === this.chat.me.value?.user;
    const { files } = this.detail;
    const isOpen = files ? current?.state === "running" : current?.state !== "done";
    if (isOwn && current && isOpen) this.#follow(current);
    else if (files) void this.#read(files);
    else this.#showFileChoice();
  }

  disconnectedCallback() {
    this.#reading.abort();
    this.#running?.removeEventListener("change", this.#show);
  }

  /** @param {(Node | false | undefined)[]} body @param {(Node | false | undefined)[]} foot */
  #showPage(body, foot) {
    this.#body.replaceChildren(...body.filter((node) => node instanceof Node));
    this.#foot.replaceChildren(...foot.filter((node) => node instanceof Node));
  }

  /** @param {string} [problem] Reason why the last file cannot be imported. */
  #showFileChoice(problem) {
    const input = el("input", {
      type: "file",
      multiple: true,
      class: "unseen",
      onchange: () => input.files?.length && void this.#read([...input.files]),
    });
    const folder = el("input", { type: "file" });
    folder.webkitdirectory = true;
    folder.addEventListener("change", () => folder.files?.length && void this.#read([...folder.files]));
    const step = (/** @type {string} */ system, /** @type {string} */ text) =>
      el("li", {}, el("b", { text: system }), el("span", { text }));
    this.#showPage(
      [
        el(
          "div",
          { class: "transfer" },
          el("span", { class: "round-icon large" }, icon("import")),
          el("h3", { text: t("Bring your chats with you") }),
          el("p", {
            text: t("Messages, photos and voice messages from WhatsApp, Telegram, or an export of this app."),
          }),
          problem
            ? el("p", { class: "problem", role: "alert" }, icon("info"), el("span", { text: problem }))
            : undefined,
          el(
            "ol",
            // The list scrolls on phones, and keyboards scroll only where the focus is.
            { class: "steps", tabIndex: 0 },
            step(t("WhatsApp on iPhone"), t("Open the chat, tap its name, then “Export chat”.")),
            step(t("WhatsApp on Android"), t("Open the chat, then ⋮, “More”, “Export chat”.")),
            step(
              t("Telegram Desktop"),
              t("Open the chat, then ⋮, “Export chat history”, format JSON. Choose its folder here."),
            ),
            step(t("This app"), t("Open the menu of the chat, then “Export chat”.")),
          ),
        ),
      ],
      [
        el("label", { class: "button primary wide" }, t("Choose the file"), input),
        el("button", {
          type: "button",
          class: "button plain wide",
          text: t("Choose a folder"),
          onclick: () => folder.click(),
        }),
      ],
    );
  }

  /** @param {readonly File[]} files @param {Choices} [choices] */
  async #read(files, choices = {}) {
    const focused = this.querySelector(":focus")?.id;
    // The preview on the screen has the earlier answers.
    this.#foot.querySelector("button.primary")?.setAttribute("disabled", "");
    this.#reading.abort();
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    // Small files are read before anybody could read this line.
    const late = setTimeout(
      () =>
        this.#showPage(
          [
            el(
              "div",
              { class: "transfer", role: "status" },
              el("p", { class: "dots" }, ...tNodes("Reading {file}", { file: bdi(files[0]?.name ?? "") })),
            ),
          ],
          [],
        ),
      200,
    );
    try {
      const archive = await openArchive(files, { ...choices, signal });
      const earlier = await findEarlierImport(this.chat, archive, signal);
      if (signal.aborted) return;
      this.#showPreview(archive, earlier, files, choices);
      if (focused) document.getElementById(focused)?.focus();
    } catch (error) {
      if (!signal.aborted) this.#showFileChoice(reasonOf(error));
    } finally {
      clearTimeout(late);
    }
  }

  /**
   * @param {Archive} archive @param {import("./earlier-imports.js").EarlierImport | undefined} earlier
   * @param {readonly File[]} files @param {Choices} choices
   */
  #showPreview(archive, earlier, files, choices) {
    const { source, people } = archive;
    const me = this.chat.me.value?.user ?? "";
    const own = this.chat.person(me).value.name?.toLowerCase();
    const known = people.find(({ id, name }) => (source === "Rookery" && id === me) || name.toLowerCase() === own);
    const before = earlier?.isSameChat ? people.find(({ name }) => name === earlier.ownName) : undefined;
    const given = { ...choices, me: choices.me ?? (before ?? known)?.id };
    const { body, button } = previewOf(archive, { earlier, user: me }, given, {
      reread: (changed) => void this.#read(files, changed),
      start: (options) => {
        this.#follow(new Import(this.chat, archive, options));
        void this.#running?.start();
      },
    });
    this.#showPage(body, [button]);
  }

  /** @param {Import} running */
  #follow(running) {
    this.#running = running;
    running.addEventListener("change", this.#show);
    // After this sheet has closed, a notice tells of the end.
    running.addEventListener("change", () => {
      if (this.isConnected || running.state === "running" || running !== current) return;
      toast(
        running.state === "done"
          ? t("“{title}” is imported.", { title: running.title })
          : t("The import of “{title}” has stopped.", { title: running.title }),
        {
          label: t("Show"),
          run: () =>
            running.state === "done" ? this.#openTalk(running) : emit(document.body, "open-sheet", { name: "import" }),
        },
      );
    });
    this.#showProgress();
  }

  #showProgress() {
    const running = /** @type {Import} */ (this.#running);
    const { state, done, total, added, lost, problem, title, talk } = running;
    const isOver = state === "done";
    this.#bar.max = total;
    this.#bar.value = done;
    this.#amount.textContent = t(
      "{total, plural, one {{done, number} of # message} other {{done, number} of # messages}}",
      { done, total },
    );
    if (state === this.#shown && talk) return;
    this.#shown = talk && state;
    const focused = this.contains(document.activeElement);
    const button = (/** @type {string} */ text, /** @type {string} */ kind, /** @type {() => void} */ run) =>
      el("button", { type: "button", class: `button wide ${kind}`, text, onclick: run });
    this.#showPage(
      [
        el(
          "div",
          { class: "transfer" },
          isOver
            ? el("span", { class: "round-icon large" }, icon("check"))
            : avatar({ title, id: talk?.conv.slice(2) ?? title, size: 88, group: true }),
          el("h3", {}, bdi(title)),
          el("p", {
            role: "status",
            text: isOver
              ? t("{count, plural, one {# message imported.} other {# messages imported.}}", { count: added })
              : state === "running"
                ? t("Importing…")
                : t("The import has stopped."),
          }),
          isOver ? undefined : this.#bar,
          isOver ? undefined : this.#amount,
          problem
            ? el("p", { class: "problem", role: "alert" }, icon("info"), el("span", { text: reasonOf(problem) }))
            : undefined,
          lost
            ? el("p", {
                class: "note",
                text: t(
                  "{count, plural, one {# file} other {# files}} could not be imported: damaged, left out by you, or larger than this server accepts.",
                  { count: lost },
                ),
              })
            : undefined,
          state === "running"
            ? el("p", {
                class: "note",
                text: t("You can keep chatting. If this page closes, choose the same file again to resume the import."),
              })
            : undefined,
        ),
      ],
      [
        isOver && button(t("Open the chat"), "primary", () => this.#openTalk(running)),
        isOver &&
          talk &&
          button(t("Invite people"), "plain", () => {
            this.#openTalk(running);
            emit(document.body, "open-sheet", { name: "group", conv: talk.conv });
          }),
        state === "running" && button(t("Stop"), "plain", () => running.stop()),
        (state === "stopped" || state === "failed") && button(t("Continue"), "primary", () => void running.start()),
        (state === "stopped" || state === "failed") &&
          button(t("Choose another file"), "plain", () => this.#chooseAnotherFile()),
      ],
    );
    if (focused) this.#foot.querySelector("button")?.focus();
  }

  /** Lets the user choose another file. */
  #chooseAnotherFile() {
    this.#running?.removeEventListener("change", this.#show);
    this.#running = undefined;
    this.#shown = undefined;
    this.#showFileChoice();
  }

  /** @param {Import} running */
  #openTalk({ talk }) {
    if (this.isConnected) closeSheet(this);
    if (talk) emit(document.body, "open-talk", { conv: talk.conv });
  }
}
customElements.define("import-sheet", ImportSheet);
