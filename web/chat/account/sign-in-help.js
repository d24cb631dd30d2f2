// Sign-in help: the dialogs for a forgotten password, and for a link that was copied from another app.

import { operator } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { openAddress } from "../ui/layers.js";
import { pastedAddress } from "../ui/pending-link.js";
import { ask, tell } from "../ui/sheet.js";
import { AS_TYPED } from "./sign-in-fields.js";

/** @param {string} title @param {boolean} [takesCodes] Whether a recovery code can sign in. */
export function explainReset(title, takesCodes) {
  const text = t("If you have a recovery code, try it first: choose “I have a recovery code”.");
  return tell(
    title,
    t(
      "Ask {isNamed, select, true {{name}} other {the server admin}} for a reset link. With it, you choose a new password or passkey yourself. Open it where you have used Rookery before, because your messages are stored there.",
      operator(),
    ),
    takesCodes ? el("p", { text }) : undefined,
  );
}

/** An installed app on iOS has no address bar, and no link opens it. */
export async function askForLink() {
  const input = el("input", {
    autocomplete: "off",
    ...AS_TYPED,
    dir: "ltr",
    "aria-label": t("Link"),
  });
  const error = el("p", { class: "error", role: "alert" });
  const entered = () => pastedAddress(input.value);
  input.addEventListener("input", () => {
    error.textContent =
      input.value && !entered()
        ? t("Paste the whole link. It begins with {address}", { address: location.origin })
        : "";
  });
  const answer = await ask({
    title: t("Paste your link"),
    text: t("It can be an invitation, the link of a group or a reset link."),
    content: el("div", { class: "field" }, input, error),
    ready: () => !!entered(),
    choices: [{ value: "open", label: t("Open") }],
  });
  const address = entered();
  if (answer && address) openAddress(new URL(address).hash);
}
