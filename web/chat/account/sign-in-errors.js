// Sign-in errors: texts for refused sign-ins, registrations and passkeys.

import { refusalText } from "../i18n/refusal-text.js";
import { withContact } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";

/**
 * Text and field for a refused attempt.
 *
 * @param {unknown} error
 * @param {string} [user]
 * @param {boolean} [creates]
 * @returns {[text: string, field?: string]}
 */
export function errorOf(error, user, creates) {
  /** @type {Partial<import("../../client/rookery.js").Refusal>} */
  const { code, limit, message = "", retryAfterMs = 0 } = Object(error);
  const reason = refusalText(error) ?? message;
  const aboutPasskey = passkeyErrorOf(error);
  if (aboutPasskey) return [aboutPasskey];
  if (Object(error).fault?.reason === "reserved")
    return [t("Somebody is joining with this invitation right now. Try again in two minutes.")];
  switch (code) {
    case "conflict":
      return [t("The user name “{user}” is taken. Choose another one.", { user }), "user"];
    case "unauthenticated":
      return creates
        ? [t("The user name “{user}” is taken. Choose another one.", { user }), "user"]
        : [t("Wrong user name or password."), "password"];
    case "forbidden":
      return [creates ? withContact(t("This server does not accept new accounts.")) : reason];
    case "gone":
      return [t("This account was deleted."), "user"];
    case "rate_limited":
      return [
        t("{seconds, plural, other {Too many attempts. Try again in {seconds} seconds.}}", {
          seconds: Math.max(1, Math.ceil(retryAfterMs / 1000)),
        }),
      ];
    case "unavailable":
      if (limit === "disk_space") return [withContact(t("The server’s storage is full."))];
      return [t("The server cannot be reached. Check your connection and try again.")];
    default:
      return [reason || t("This did not work. Try again.")];
  }
}

/** Text for a passkey that the browser or a node has refused. Undefined for any other failure. @param {unknown} error */
export function passkeyErrorOf(error) {
  if (error instanceof DOMException) {
    if (error.name === "InvalidStateError") return t("This device already has a passkey for your account.");
    // Browsers do not tell a closed dialog from a missing passkey.
    return t("The passkey was cancelled, or is not available here. Try again, or choose another way.");
  }
  const { code, field, reason } = Object(error).fault ?? {};
  if (code !== "forbidden" || field !== "passkey") return undefined;
  if (reason === "unknown")
    return t("This server does not know this passkey. It may have been removed. Choose another way.");
  return reason === "expired" ? t("That took too long. Try again.") : t("The passkey was not accepted. Try again.");
}
