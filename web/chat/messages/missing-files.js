// Missing files: the imported text in the place of a file. It is English for all clients, and this chat translates it.

import { clientFieldsOf } from "../../client/internal.js";
import { t } from "../i18n/translation.js";

/** `isRefused`: the export has the file, but the import has left it out. @typedef {{ name?: string, caption?: string, isRefused?: boolean }} MissingFile */

const FORM = /^(.{1,255}) \(not (in the export|imported)\)(?:\n([^]*))?$/;
const NAMELESS = "File";

/** @param {MissingFile} file */
export const placeholderFor = ({ name, caption, isRefused }) =>
  [`${name?.replace(/\s+/g, " ").slice(0, 255) || NAMELESS} (not ${isRefused ? "imported" : "in the export"})`, caption]
    .filter(Boolean)
    .join("\n");

/** Reads a placeholder. @param {string} text @returns {MissingFile | undefined} */
export function missingFileIn(text) {
  const [, name, reason, caption] = FORM.exec(text) ?? [];
  return name ? { name: name === NAMELESS ? undefined : name, caption, isRefused: reason === "imported" } : undefined;
}

/** @param {import("../../client/rookery.js").Message} message */
export const missingFileOf = (message) => (clientFieldsOf(message).import ? missingFileIn(message.body) : undefined);

/** @param {MissingFile} file */
export function missingFileText({ name, isRefused }) {
  if (isRefused) return t("{file} was not imported", { file: name ?? t("File") });
  return name ? t("{file} was not in the export", { file: name }) : t("File was not in the export");
}
