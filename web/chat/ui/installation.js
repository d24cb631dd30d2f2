// Installation: the browser's own question whether to install the chat, where the browser has one.

import { live } from "../../client/internal.js";

/** @typedef {{ prompt(): Promise<unknown> }} InstallPrompt */

/** `first-paint.js` keeps the event, which can come before this module. */
const early = /** @type {{ installPrompt?: InstallPrompt }} */ (window).installPrompt;

/** The browser's question, until it is used. */
export const installPrompt = live(early);

addEventListener("beforeinstallprompt", (event) => installPrompt.set(/** @type {Event & InstallPrompt} */ (event)));
addEventListener("appinstalled", () => installPrompt.set(undefined));

/** Shows the browser's question. Call it in a click. */
export async function install() {
  const asking = installPrompt.value?.prompt();
  installPrompt.set(undefined);
  await asking;
}
