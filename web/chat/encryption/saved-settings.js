// Saved settings: the choices in this browser that the backup brings to a new device.

import { languageSetting, setLanguageSetting } from "../i18n/language.js";
import { setSound, setTextShown, soundIsOn } from "../notifications/notifications.js";
import { textIsShown } from "../notifications/tab-notification.js";
import { emojiChoices, saveEmojiChoices } from "../ui/emoji-choices.js";
import { setTheme, theme } from "../ui/theme.js";

/** @param {import("../../client/rookery.js").Chat} chat @returns {import("../../e2ee/seal.js").SealOptions["settings"]} */
export const savedSettings = (chat) => ({
  theme: { get: () => theme() || undefined, set: setTheme },
  language: { get: languageSetting, set: setLanguageSetting },
  emoji: { get: () => emojiChoices(chat), set: (choices) => saveEmojiChoices(chat, choices) },
  sound: { get: () => (soundIsOn() ? undefined : false), set: (on) => setSound(chat, on) },
  notificationText: { get: () => (textIsShown(chat) ? undefined : false), set: (on) => setTextShown(chat, on) },
});
