// Sending questions: ask before photos or videos are sent that tell more than their sender sees.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";

/** @import { PreparedFile } from "../../client/rookery.js" */

/** Returns whether the user sends these files. @param {readonly Omit<PreparedFile, "file">[]} files */
export async function allowsSending(files) {
  const namesWith = (/** @type {"mayHaveLocation" | "hasCutPart"} */ flag) =>
    files.filter((file) => file[flag]).map(({ name }) => name || t("File"));
  const [cut, located] = [namesWith("hasCutPart"), namesWith("mayHaveLocation")];
  return (!cut.length || (await allowsCutPart(cut))) && (!located.length || (await allowsLocation(located)));
}

/** @param {string[]} names */
const allowsCutPart = (names) =>
  sendsAnyway(
    t("Send with the part that was cut off?"),
    t(
      "The removed scenes are still in the file, and cannot be taken out here. Whoever gets the file can restore them.",
    ),
    names,
  );

/** @param {string[]} names */
const allowsLocation = (names) =>
  sendsAnyway(
    t("Send with location?"),
    t(
      "{count, plural, =1 {This file may tell where it was made. The location cannot be removed from it.} other {These files may tell where they were made. The location cannot be removed from them.}}",
      { count: names.length },
    ),
    names,
  );

/** @param {string} title @param {string} text @param {string[]} names */
async function sendsAnyway(title, text, names) {
  const answer = await ask({
    title,
    text,
    content: el("ul", { class: "file-names" }, ...names.map((name) => el("li", { dir: "auto", text: name }))),
    choices: [{ value: "send", label: t("Send anyway"), danger: true }],
  });
  return answer === "send";
}
