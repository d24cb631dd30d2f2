// Confirmation: asks for the password, a passkey or the provider's sign-in before a step that only a fresh sign-in makes final.

import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { hasPasskeyHere, offersPasskeys, signInOptions } from "../ui/sign-in-options.js";
import { confirmWithPasskey } from "./passkeys.js";
import { byProvider } from "./provider-confirmation.js";
import { hiddenUserField } from "./sign-in-fields.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/** Time that a sign-in must still be fresh for, in milliseconds. */
const STEP_WITHIN = 120_000;

/**
 * Runs a step with a fresh sign-in. For a user who can give none here, the step runs without it.
 *
 * @template T @param {Chat} chat @param {(password: string | undefined, isFresh: boolean) => Promise<T>} step
 *   Gets the password, if the user has typed it.
 * @returns {Promise<{ result: T } | undefined>} Undefined if the user has cancelled.
 */
export async function confirmed(chat, step) {
  const { session, nodes } = /** @type {Client} */ (chat);
  const [credentials, options] = await Promise.all([chat.call("GET /v1/passkeys", {}), signInOptions()]);
  const hasPassword = credentials.password && options.password;
  const hasPasskey = hasPasskeyHere(credentials.passkeys, options) && offersPasskeys(options);
  const provider = credentials.issuer ? options.sso?.label : undefined;
  // This also holds for a step inside another one, whose sign-in has aged while a question was open.
  const isFresh = (credentials.fresh_ms ?? Infinity) > STEP_WITHIN;
  if (!session || isFresh || !(hasPassword || hasPasskey || provider))
    return { result: await step(undefined, isFresh) };
  const login = await (provider
    ? byProvider(chat, provider, STEP_WITHIN)
    : hasPassword
      ? byPassword(chat, hasPasskey)
      : byPasskey(chat));
  if (!login) return undefined;
  const outer = session.freshToken;
  session.freshToken = login.token;
  try {
    return { result: await step(login.password, true) };
  } finally {
    session.freshToken = outer;
    nodes.call("POST /v1/logout", {}, login.token).catch(() => {
      // The step can have ended this login. No device has its token.
    });
  }
}

/** @param {Chat} chat @returns {Promise<{ token: string, password?: string }>} */
const byPasskey = async (chat) => chat.call("POST /v1/passkeys/login", { passkey: await confirmWithPasskey(chat) });

/** Asks until the password is right, or the user gives up. @param {Chat} chat @param {boolean} hasPasskey */
async function byPassword(chat, hasPasskey) {
  const user = chat.me.value?.user ?? "";
  for (let error = ""; ; error = t("The current password is wrong.")) {
    const input = el("input", { type: "password", autocomplete: "current-password" });
    const answer = await ask({
      title: t("Confirm that it is you"),
      content: el(
        "div",
        {},
        hiddenUserField(user),
        el("label", { class: "field" }, el("span", { text: t("Current password") }), input),
        hasPasskey && el("p", { class: "note", text: t("Leave it empty to confirm with a passkey.") }),
        el("p", { class: "error", role: "alert", text: error }),
      ),
      ready: () => hasPasskey || !!input.value,
      choices: [{ value: "confirm", label: t("Continue") }],
    });
    if (!answer) return undefined;
    const password = input.value;
    if (!password) return byPasskey(chat);
    try {
      return { ...(await chat.call("POST /v1/login", { user, password })), password };
    } catch (problem) {
      if (Object(problem).code !== "unauthenticated") throw problem;
    }
  }
}
