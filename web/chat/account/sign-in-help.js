// Sign-in help: the dialog for a forgotten password, and the fields for a link that was copied from another app.

import { operator } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { openAddress } from "../ui/layers.js";
import { pastedAddress } from "../ui/pending-link.js";
import { ask, tell } from "../ui/sheet.js";
import { AS_TYPED, textButton } from "./sign-in-fields.js";

/** @import { SignIn } from "./sign-in.js" */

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
  const { field, entered, open } = linkField();
  const answer = await ask({
    title: t("Paste your link"),
    text: t("It can be an invitation, the link of a group or a reset link."),
    content: field,
    ready: () => !!entered(),
    choices: [{ value: "open", label: t("Open") }],
  });
  if (answer) open();
}

/** Shows the first page of an app on iOS. Most people install it to follow an invitation. @param {SignIn} page */
export function showInvitationField(page) {
  const { field, entered, open, explain } = linkField();
  const label = page.options.registration ? t("Continue without an invitation") : t("I already have an account");
  page.showCard(
    [t("Paste your invitation")],
    el("p", { class: "welcome-lead", text: t("Copy the link that you have received, and paste it here.") }),
    page.form,
    textButton(label, () => page.showStart()),
  );
  page.showForm({ fields: [field], label: t("Open"), submit: () => (entered() ? open() : explain()) });
}

function linkField() {
  const input = el("input", {
    autocomplete: "off",
    placeholder: `${location.origin}/…`,
    ...AS_TYPED,
    dir: "ltr",
    "aria-label": t("Link"),
  });
  const error = el("p", { class: "error", role: "alert" });
  const entered = () => pastedAddress(input.value);
  const explain = () => {
    error.textContent = t("Paste the whole link. It begins with {address}", { address: location.origin });
  };
  input.addEventListener("input", () => {
    if (input.value && !entered()) explain();
    else error.textContent = "";
  });
  const open = () => openAddress(new URL(entered() ?? location.href).hash);
  return { field: el("div", { class: "field" }, input, error), entered, open, explain };
}
