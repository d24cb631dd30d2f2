// Preview of an import: the content of the export, and the questions that the user answers before the start.

import { DAY } from "./calendars.js";
import { dateWithTime, periodText } from "./date-formats.js";
import { factItem } from "./fact-item.js";
import { warningItems } from "./import-warnings.js";
import { periodOf } from "./message-match.js";
import { targetChoice } from "./target-choice.js";
import { freeSpace } from "../media/file-space.js";
import { avatar } from "../ui/avatar.js";
import { bdi, el, emit } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { isFilled } from "../ui/sheet.js";
import { t, tNodes } from "../i18n/translation.js";

/** @import { Answers, Archive, DateQuestion } from "./archive.js" */
/** @import { EarlierImport } from "./earlier-imports.js" */

/**
 * Input of the user, which outlives a new reading of the export. An empty `me` is none of the people.
 *
 * @typedef {Answers & { me?: string, title?: string, addsToEarlier?: boolean }} Choices
 */

/** Most people to choose from. */
const PEOPLE_MAX = 200;

/** @param {number} count */
const messagesText = (count) => t("{count, plural, one {# message} other {# messages}}", { count });

/**
 * @param {Archive} archive
 * @param {{ earlier?: EarlierImport, user: string }} account
 * @param {Choices} given
 * @param {{ reread: (choices: Choices) => void, start: (options: { title: string, me?: string, talk?: EarlierImport["talk"] }) => void }} actions
 */
export function previewOf(archive, { earlier, user }, given, { reread, start }) {
  const choices = { ...given };
  const { dates, chats, people } = archive;
  const isUndated = dates?.options.length === 0 && !choices.firstDay;
  const name = el("input", { name: "title", required: true, maxLength: 80, autocomplete: "off" });
  name.addEventListener("input", () => {
    choices.title = name.value;
  });
  const addsToEarlier = () => choices.addsToEarlier ?? !!earlier?.isSameChat;
  const onclick = () => {
    const me = choices.me || undefined;
    if (earlier && addsToEarlier()) start({ title: earlier.info.title, me, talk: earlier.talk });
    else if (isFilled(name)) start({ title: name.value, me });
  };
  const button = el("button", { type: "button", class: "button primary wide", text: t("Import"), onclick });
  const target = targetChoice(name, earlier, {
    user,
    addsToEarlier: addsToEarlier(),
    choose: (adds) => void (choices.addsToEarlier = adds),
  });
  const chooseMe = (/** @type {string | undefined} */ me) => {
    choices.me = me;
    button.disabled = me === undefined || isUndated;
    name.value = choices.title ?? titleFor(archive, me);
  };
  chooseMe(choices.me);
  const body = [
    chats && chatChoice(chats, choices.chat ?? 0, (chat) => reread({ chat })),
    factList(archive, isUndated),
    dates && dateChoice(dates, choices, (answers) => reread({ ...choices, ...answers })),
    // Others may read the earlier chat, so it comes before a long list of people.
    earlier && target,
    personChoice(people, choices.me, chooseMe),
    !earlier && target,
  ];
  return { body, button };
}

/** Without a title, the chat is named after the others. @param {Archive} archive @param {string | undefined} me */
function titleFor({ title, people }, me) {
  const others = people.filter(({ id }) => id !== me).slice(0, 3);
  return (title || others.map(({ name }) => name).join(", ")).slice(0, 80) || t("Imported chat");
}

/** @param {Archive} archive @param {boolean} isUndated */
function factList(archive, isUndated) {
  const { source, messages, missing, notes, warnings } = archive;
  const { first, last } = periodOf(messages);
  const size = [...archive.files.values()].reduce((sum, file) => sum + file.size, 0);
  const whyMissing = {
    WhatsApp: t("WhatsApp exports them only if you choose “Attach media” or “Include media”."),
    Telegram: t("Choose the whole folder. Telegram exports only the kinds and sizes of files that you select."),
    Rookery: t("They are not in this export."),
  };
  const list = el(
    "ul",
    { class: "facts" },
    factItem("message", messagesText(messages.length), isUndated ? "" : periodText(first, last)),
    archive.files.size
      ? factItem(
          "copy",
          t("{count, plural, one {# file} other {# files}}", { count: archive.files.size }),
          sizeText(size),
        )
      : "",
    missing
      ? factItem(
          "info",
          t("{count, plural, one {# file missing} other {# files missing}}", { count: missing }),
          whyMissing[source],
        )
      : "",
    notes
      ? factItem(
          "info",
          t("{count, plural, one {# line left out} other {# lines left out}}", { count: notes }),
          t("Deleted messages, and notes such as “Ann joined”."),
        )
      : "",
    ...warningItems(warnings),
  );
  void freeSpace().then((free) => size > Math.max(0, free) && list.append(spaceWarning()));
  return list;
}

function spaceWarning() {
  const onclick = () => emit(document.body, "open-sheet", { name: "settings", page: "backup" });
  return factItem(
    "info",
    t("This device is short of space, and cannot keep all files."),
    t("The server deletes files after some weeks. Keep your export, or turn on the backup."),
    " ",
    el("button", { type: "button", class: "link", text: t("Backup"), onclick }),
  );
}

/** @param {readonly string[]} titles @param {number} chosen @param {(index: number) => void} choose */
function chatChoice(titles, chosen, choose) {
  const select = el("select", { id: "import-chat" }, ...titles.map((text) => el("option", { text })));
  select.selectedIndex = chosen;
  select.addEventListener("change", () => choose(select.selectedIndex));
  return el(
    "div",
    { class: "inset" },
    el("label", { class: "field" }, el("span", { text: t("Chat to import") }), select),
  );
}

/** @param {DateQuestion} question @param {Answers} answers @param {(answers: Answers) => void} answer */
function dateChoice({ written, options, chosen }, { firstDay = "" }, answer) {
  const buttons = options.map((at, reading) =>
    el("button", {
      type: "button",
      id: `import-date-${reading}`,
      "aria-pressed": reading === chosen,
      text: dateWithTime.format(at),
      onclick: () => answer({ reading }),
    }),
  );
  return el(
    "div",
    { class: "inset", role: "group", "aria-label": t("Dates of the export") },
    el("p", {}, ...tNodes("Which date is right? The export says “{date}”.", { date: bdi(written) })),
    options.length ? el("div", { class: "segments stacked" }, ...buttons) : dayForm(firstDay, answer),
  );
}

/** @param {string} value @param {(answers: Answers) => void} answer */
function dayForm(value, answer) {
  const max = new Date(Date.now() + DAY).toISOString().slice(0, 10);
  const day = el("input", { type: "date", id: "import-day", required: true, min: "2009-01-01", max, value });
  const form = el(
    "form",
    { class: "day-form" },
    el("label", { class: "field" }, el("span", { text: t("Day of the first message") }), day),
    el("button", { id: "import-use-day", class: "button plain wide", text: t("Use this date") }),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    answer({ firstDay: day.value });
  });
  return form;
}

/** @param {Archive["people"]} people @param {string | undefined} me @param {(id: string) => void} choose */
function personChoice(people, me, choose) {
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
        checked: id === me,
        onchange: () => choose(id),
      }),
    );
  return el(
    "fieldset",
    { class: "card plain" },
    el("legend", { text: t("Which of these are you?") }),
    ...people.slice(0, PEOPLE_MAX).map(({ id, name: label, count: amount }) => person(id, label, messagesText(amount))),
    person("", t("None of them"), t("All messages keep their authors.")),
  );
}

/** @param {number} bytes */
function sizeText(bytes) {
  const size = bytes / 1_048_576;
  return size < 1
    ? t("{size} KB", { size: Math.ceil(bytes / 1_024) })
    : size < 1_000
      ? t("{size} MB", { size: Math.round(size) })
      : t("{size} GB", { size: Number((size / 1_024).toFixed(1)) });
}
