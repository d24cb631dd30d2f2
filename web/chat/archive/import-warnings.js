// Warnings in the preview of an import: the count of each kind, its consequence, and examples.

import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { t } from "../i18n/translation.js";

/** @import { Archive, WarningKind } from "./archive.js" */

/** @type {Record<WarningKind, (count: number) => [title: string, detail: string]>} */
const TEXTS = {
  unread: (count) => [
    t("{count, plural, one {# line not understood} other {# lines not understood}}", { count }),
    t("These lines are not imported."),
  ],
  joined: (count) => [
    t("{count, plural, one {# line with another form of date} other {# lines with another form of date}}", { count }),
    t("These lines stay part of the message before them."),
  ],
  pasted: (count) => [
    t("{count, plural, one {# line may be part of another message} other {# lines may be part of other messages}}", {
      count,
    }),
    t("These texts are imported as messages."),
  ],
  undated: (count) => [
    t("{count, plural, one {# unreadable date} other {# unreadable dates}}", { count }),
    t("These messages get the time of a message beside them, or the day that you enter."),
  ],
  marked: (count) => [
    t("{count, plural, one {# text may be a note of WhatsApp} other {# texts may be notes of WhatsApp}}", { count }),
    t("These texts are imported as messages."),
  ],
  author: (count) => [
    t("{count, plural, one {# uncertain name} other {# uncertain names}}", { count }),
    t("These names end at their first colon. The rest stays in the text."),
  ],
  partial: (count) => [
    t("{count, plural, one {# incomplete message} other {# incomplete messages}}", { count }),
    t("Some reactions, votes, buttons or damaged letters cannot be imported."),
  ],
  encoding: (count) => [
    t("{count, plural, one {# message may have wrong letters} other {# messages may have wrong letters}}", { count }),
    t("If they look wrong, save the file as UTF-8 and choose it again."),
  ],
  unused: (count) => [
    t("{count, plural, one {# file without a message} other {# files without a message}}", { count }),
    t("These files are not imported."),
  ],
};

/** @param {Archive["warnings"]} warnings */
export function warningItems(warnings) {
  return Object.entries(warnings).map(([kind, { count, examples }]) => {
    const [title, detail] = TEXTS[/** @type {WarningKind} */ (kind)](count);
    const label = count > examples.length ? t("Show the first {count, number}", { count: examples.length }) : t("Show");
    const lines = examples.map((text) => el("p", { dir: "auto", text }));
    return el(
      "li",
      { class: "import-warning" },
      icon("info"),
      el(
        "div",
        { class: "item-text wrap" },
        el("b", { text: title }),
        el("small", { text: detail }),
        el("details", {}, el("summary", { text: label }), ...lines),
      ),
    );
  });
}
