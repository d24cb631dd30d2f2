// Location question: asks before photos or videos are sent whose location could not be removed.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";

/** Returns whether the user sends these files all the same. @param {string[]} names */
export async function allowsLocation(names) {
  const answer = await ask({
    title: t("Send with location?"),
    text: t(
      "{count, plural, =1 {This file may tell where it was made. The location cannot be removed from it.} other {These files may tell where they were made. The location cannot be removed from them.}}",
      { count: names.length },
    ),
    content: el("ul", { class: "file-names" }, ...names.map((name) => el("li", { dir: "auto", text: name }))),
    choices: [{ value: "send", label: t("Send anyway"), danger: true }],
  });
  return answer === "send";
}
