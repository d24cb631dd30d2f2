// Sign-in by a recovery code: the page for a user who has neither a device nor a password at hand.

import { codeLogin } from "../../e2ee/recovery/code-login.js";
import { errorOf } from "../account/sign-in-errors.js";
import { faultOf, textButton, userField } from "../account/sign-in-fields.js";
import { userFrom } from "../account/user-names.js";
import { t } from "../i18n/translation.js";
import { causeOf } from "../people/link-preview.js";
import { reachServer } from "../ui/server.js";
import { CodeField } from "./code-field.js";
import { REASONS } from "./errors.js";
import { signInAndRecover } from "./new-device.js";

/** @param {import("../account/sign-in.js").SignIn} page */
export function showCodeSignIn(page) {
  const name = userField(new FormData(page.form).get("user"), false);
  const nameInput = /** @type {HTMLInputElement} */ (name.querySelector("input"));
  const field = new CodeField((user) => {
    nameInput.value = user;
    submit();
  });
  const submit = () => {
    // The card shows the name with an at sign.
    const user = userFrom(nameInput.value.trim().replace(/^@/, ""), "@._-");
    const fault = faultOf({ user }, false);
    if (fault) return page.showError(...fault);
    const { code } = field;
    void page.run(
      async () => signInAndRecover(page.chat, await codeLogin((await reachServer()).urls, user, code), { code }),
      explain,
    );
  };
  page.showCard([t("Restore your chats")], page.form);
  page.showForm({
    fields: [name, field.element],
    label: t("Continue"),
    submit,
    after: [textButton(t("Log in another way"), () => void page.open())],
  });
}

/** @param {unknown} error @returns {[text: string, field?: string]} */
function explain(error) {
  const { code, reasonCode } = Object(error);
  const reason = REASONS[reasonCode];
  if (reason) return [reason];
  if (code === "unauthenticated")
    return [t("This code belongs to another user name, or it was removed. Check the user name, or try another code.")];
  if (causeOf(error) === "sign_in" || causeOf(error) === "disabled")
    return [t("Log in another way first. Rookery then asks for this code.")];
  return errorOf(error);
}
