// Sheet that brings a chat from WhatsApp or from an export: choose the file, look at what is in it, import.

import { date, periodText } from "./date-formats.js";
import { openArchive } from "./reader.js";
import { current, Import } from "./import.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { closeSheet, isFilled, sheetBar } from "../ui/sheet.js";
import { toast, reasonOf } from "../ui/toast.js";
import { t, tNodes } from "../i18n/translation.js";

/** @typedef {import("./archive.js").Archive} Archive */
/** @typedef {import("./archive.js").DateOrder} DateOrder */

/** @param {number} count */
const messagesText = (count) => t("{count, plural, one {# message} other {# messages}}", { count });

export class ImportSheet extends HTMLElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {object} */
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
    if (isOwn && current && current.state !== "done") this.#follow(current);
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
    const step = (/** @type {string} */ system, /** @type {string} */ text) =>
      el("li", {}, el("b", { text: system }), el("span", { text }));
    this.#showPage(
      [
        el(
          "div",
          { class: "transfer" },
          el("span", { class: "round-icon large" }, icon("import")),
          el("h3", { text: t("Bring your chats with you") }),
          el("p", { text: t("Messages, photos and voice messages from WhatsApp, or from an export of this app.") }),
          problem
            ? el("p", { class: "problem", role: "alert" }, icon("info"), el("span", { text: problem }))
            : undefined,
          el(
            "ol",
            { class: "steps" },
            step(t("WhatsApp on iPhone"), t("Open the chat, tap its name, then “Export chat”.")),
            step(t("WhatsApp on Android"), t("Open the chat, then ⋮, “More”, “Export chat”.")),
            step(t("This app"), t("Open the menu of the chat, then “Export chat”.")),
          ),
        ),
      ],
      [el("label", { class: "button primary wide" }, t("Choose the file"), input)],
    );
  }

  /** @param {readonly File[]} files @param {DateOrder} [order] */
  async #read(files, order) {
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
      const archive = await openArchive(files, { order, signal });
      if (!signal.aborted) this.#showPreview(archive, files);
    } catch (error) {
      if (!signal.aborted) this.#showFileChoice(reasonOf(error));
    } finally {
      clearTimeout(late);
    }
  }

  /** @param {Archive} archive @param {readonly File[]} files */
  #showPreview(archive, files) {
    const { source, title, people, messages, missing, notes, dates } = archive;
    const me = this.chat.me.value?.user ?? "";
    const own = this.chat.person(me).value.name?.toLowerCase();
    const known = people.find(({ id, name }) => (source === "Rookery" && id === me) || name.toLowerCase() === own);
    const first = messages.reduce((least, { at }) => Math.min(least, at), Infinity);
    const last = messages.reduce((most, { at }) => Math.max(most, at), 0);
    const size = [...archive.files.values()].reduce((sum, file) => sum + file.size, 0);
    // Without a title, the chat is named after the others.
    const titleFor = (/** @type {string | undefined} */ self) =>
      title ||
      people
        .filter(({ id }) => id !== self)
        .slice(0, 3)
        .map((each) => each.name)
        .join(", ")
        .slice(0, 80) ||
      t("Imported chat");
    const name = el("input", {
      name: "title",
      required: true,
      maxLength: 80,
      autocomplete: "off",
      value: titleFor(known?.id),
    });
    let isOwnTitle = false;
    name.addEventListener("input", () => {
      isOwnTitle = true;
    });
    const start = el("button", { type: "button", class: "button primary wide", text: t("Import"), disabled: !known });
    const fact = (/** @type {string} */ image, /** @type {string} */ text, /** @type {string} */ detail = "") =>
      el(
        "li",
        {},
        icon(image),
        el("span", { class: "item-text wrap" }, el("b", { text }), detail && el("small", { text: detail })),
      );
    const person = (/** @type {string} */ id, /** @type {string} */ label, /** @type {string} */ detail) =>
      el(
        "label",
        { class: "item" },
        id
          ? avatar({ title: label, id: `~${label}`, size: 40 })
          : el("span", { class: "round-icon small" }, icon("block")),
        el("span", { class: "item-text" }, el("b", {}, bdi(label)), el("small", { text: detail })),
        el("input", {
          type: "radio",
          name: "me",
          class: "pick",
          value: id,
          checked: id !== "" && id === known?.id,
          onchange: () => {
            start.disabled = false;
            if (!isOwnTitle) name.value = titleFor(id);
          },
        }),
      );
    start.addEventListener("click", () => {
      if (!isFilled(name)) return;
      const chosen = /** @type {HTMLInputElement | null} */ (this.querySelector("[name=me]:checked"))?.value;
      this.#follow(new Import(this.chat, archive, { title: name.value, me: chosen || undefined }));
      void this.#running?.start();
    });
    this.#showPage(
      [
        el(
          "ul",
          { class: "facts" },
          fact("message", messagesText(messages.length), periodText(first, last)),
          archive.files.size
            ? fact(
                "copy",
                t("{count, plural, one {# file} other {# files}}", { count: archive.files.size }),
                sizeText(size),
              )
            : "",
          missing
            ? fact(
                "info",
                t("{count, plural, one {# file missing} other {# files missing}}", { count: missing }),
                source === "WhatsApp"
                  ? t("WhatsApp exports them only if you choose “Attach media” or “Include media”.")
                  : t("They are not in this export."),
              )
            : "",
          notes
            ? fact(
                "info",
                t("{count, plural, one {# line left out} other {# lines left out}}", { count: notes }),
                t("Deleted messages, and notes such as “Ann joined”."),
              )
            : "",
        ),
        dates && this.#dateOrderChoice(archive, files),
        el(
          "fieldset",
          { class: "card plain" },
          el("legend", { text: t("Which of these are you?") }),
          ...people.slice(0, 200).map(({ id, name: label, count: amount }) => person(id, label, messagesText(amount))),
          person("", t("None of them"), t("All messages keep their authors.")),
        ),
        el(
          "div",
          { class: "inset" },
          el("label", { class: "field" }, el("span", { text: t("Name of the chat") }), name),
          el("p", { class: "note", text: t("Only you see the imported chat. You can invite others to it later.") }),
        ),
      ],
      [start],
    );
  }

  /** Asks for the order of day and month. @param {Archive} archive @param {readonly File[]} files */
  #dateOrderChoice({ dates, messages }, files) {
    const times = messages.map(({ at }) => new Date(at));
    const taken = times.find((each) => each.getDate() !== each.getMonth() + 1) ?? new Date();
    const other = new Date(taken.getFullYear(), taken.getDate() - 1, taken.getMonth() + 1);
    return el(
      "div",
      { class: "inset", role: "group", "aria-label": t("Order of day and month") },
      el("p", { text: t("Which date is right? The export does not say which number is the month.") }),
      el(
        "div",
        { class: "segments" },
        el("button", { type: "button", "aria-pressed": true, text: date.format(taken) }),
        el("button", {
          type: "button",
          "aria-pressed": false,
          text: date.format(other),
          onclick: () => void this.#read(files, dates?.[1]),
        }),
      ),
    );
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
    const { state, done, total, lost, problem, title, talk } = running;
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
              ? t("{count, plural, one {# message imported.} other {# messages imported.}}", { count: total })
              : state === "running"
                ? t("Importing …")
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
                  "{count, plural, one {# file} other {# files}} could not be imported: damaged, or larger than this server accepts.",
                  { count: lost },
                ),
              })
            : undefined,
          state === "running"
            ? el("p", {
                class: "note",
                text: t(
                  "You can go on chatting. If this page closes, choose the same file again: the import goes on where it has stopped.",
                ),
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

/** @param {number} bytes */
function sizeText(bytes) {
  const size = bytes / 1_048_576;
  return size < 1
    ? t("{size} KB", { size: Math.ceil(bytes / 1_024) })
    : size < 1_000
      ? t("{size} MB", { size: Math.round(size) })
      : t("{size} GB", { size: (size / 1_024).toFixed(1) });
}
