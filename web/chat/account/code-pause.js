// Code pause: the warning for a step that ends all logins. A recovery code logs in again once an approved device has renewed it.

import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";

export const CODE_PAUSE = t(
  "After this, a recovery code cannot log you in until you have logged in on an approved device.",
);

/** Returns the warning if the step affects the user's code. @param {{ keepsThisLogin: boolean }} step */
export function codePauseNote({ keepsThisLogin }) {
  const { device, spares } = encryption.value ?? {};
  const isRenewedHere = keepsThisLogin && device?.value.state === "active";
  const hasCode = spares?.value.list.some(({ kind }) => kind === "code");
  return hasCode && !isRenewedHere ? el("p", { text: CODE_PAUSE }) : undefined;
}
