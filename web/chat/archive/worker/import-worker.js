// Worker that reads the text of an export, so that the page stays responsive.

import { useLanguage } from "../../i18n/translation.js";
import { readChatFile } from "./chat-file.js";

/** Number of messages that the page receives at once. It cannot react while it copies them. */
const BATCH = 2_000;

onmessage = async ({ data: { file, options, language } }) => {
  try {
    await useLanguage(language);
    const archive = await readChatFile(file, options);
    const all = archive?.messages ?? [];
    for (let at = 0; at < all.length; at += BATCH) postMessage({ batch: all.slice(at, at + BATCH) });
    postMessage({ archive: archive && { ...archive, messages: [] } });
  } catch (error) {
    postMessage({ error });
  }
};
