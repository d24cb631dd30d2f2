// Imported file: keeps its quality, but loses its location and its cut scenes, because later members of the group receive it.

import { prepareFile } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { ask } from "../ui/sheet.js";
import { compressedVideo } from "./compressed-video.js";
import { withoutLocation } from "./lossless-file.js";
import { allowsSending } from "./sending-questions.js";

/**
 * Undefined if the user leaves out a video whose cut scenes cannot be removed.
 *
 * @param {File} file @param {AbortSignal} signal @returns {Promise<import("../../client/rookery.js").PreparedFile | undefined>}
 */
export async function prepareImportedFile(file, signal) {
  const prepared = await prepareFile(file);
  if (prepared.hasCutPart) {
    const video = await compressedVideo(prepared, { best: true, signal, onProgress() {} });
    signal.throwIfAborted();
    return (await allowsSending([{ name: file.name, hasCutPart: video.hasCutPart }])) ? video : undefined;
  }
  const lossless = await withoutLocation(file);
  // A photo in another format has no location if the browser could convert it.
  const isConverted = prepared.file !== file && !prepared.mayHaveLocation;
  if (!lossless || (lossless.mayHaveLocation && isConverted)) return prepared;
  return { ...prepared, ...lossless, name: file.name };
}

/** Asks about all files whose location cannot be removed. Empty if the user cancels. @param {string} name The first one. */
export const askAboutLocations = (name) =>
  ask({
    title: t("Import with location?"),
    text: t(
      "{name} may tell the members of the group where it was made. The location cannot be removed from it. Your answer holds for all such files of this import.",
      { name },
    ),
    choices: [
      { value: "omit", label: t("Leave out") },
      { value: "import", label: t("Import anyway"), danger: true },
    ],
  });
