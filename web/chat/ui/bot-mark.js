// Mark beside the name of a bot.

import { t } from "../i18n/translation.js";
import { el } from "./element.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

export const botMark = () => el("span", { class: "bot-mark", text: t("Bot") });

/** Whether the stored profile of a user is that of a bot. A long list must not load all profiles. @param {Chat} chat @param {string} user */
export const isKnownBot = (chat, user) => !!(/** @type {Client} */ (chat).tables.people.get(user)?.bot);

/** Returns the mark if a conversation is with a bot. @param {Chat} chat @param {string} conv */
export const botMarkOf = (chat, conv) => conv[0] === "u" && isKnownBot(chat, conv.slice(2)) && botMark();
