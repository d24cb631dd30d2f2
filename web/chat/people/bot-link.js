// Link of a bot: `/chat/#bot/SECRET/ACCESS[/PROOF]`. Only the program `rookery-bot` uses it, so a browser sends it to no node.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { tell } from "../ui/sheet.js";
import { copy } from "../ui/toast.js";

/** Returns the command for a link, and a button that copies it. @param {string} address */
export function joinCommand(address) {
  // No character of the address may end the quotes in a shell.
  const command = `rookery-bot join '${address.replaceAll("'", "%27")}'`;
  return [
    el("output", { class: "address", dir: "ltr", text: command }),
    el(
      "button",
      { type: "button", class: "button primary", onclick: () => copy(command) },
      icon("copy"),
      t("Copy command"),
    ),
  ];
}

/** Explains a link that was opened here. @param {string} address */
export async function explainBotLink(address) {
  await tell(
    t("This link is for a bot"),
    t("It is not for a browser, and opening it here has not used it up. Run this command on the bot’s machine:"),
    el("div", { class: "bot-command" }, ...joinCommand(address)),
  );
}
