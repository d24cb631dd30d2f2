// Confirmation by the identity provider: a new sign-in in a window of its own, so that this page keeps the begun step.

import { t, tNodes } from "../i18n/translation.js";
import { bdi, el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";
import { CONFIRMATION, providerError, REDIRECT_URI, signOnErrorOf } from "./sign-on.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Client } from "../../client/internal.js" */

/**
 * Returns the token of a fresh sign-in, or nothing if the user cancels.
 *
 * @param {Chat} chat @param {string} provider Name for people. @param {number} freshMs Time that the sign-in must stay fresh for.
 * @returns {Promise<{ token: string, password?: string } | undefined>}
 */
export async function byProvider(chat, provider, freshMs) {
  const { nodes } = /** @type {Client} */ (chat);
  const explain = (/** @type {unknown} */ error) => Promise.reject(new Error(signOnErrorOf(error, provider)));
  const { url, state, verifier } = await nodes
    .call("POST /v1/sso/start", { redirect_uri: REDIRECT_URI })
    .catch(explain);
  // Authentik takes `max_age=0` for no value, and only `max_age` obliges a provider to send `auth_time`.
  const answer = await answerOf(`${url}&prompt=login&max_age=0`, state, provider);
  if (!answer) return undefined;
  const code = answer.get("code") ?? (await explain(providerError(answer)));
  const given = { code, verifier, redirect_uri: REDIRECT_URI };
  const { user, ticket } = await nodes.call("POST /v1/sso/code", given).catch(explain);
  if (user !== chat.me.value?.user) throw new Error(t("You have logged in with another account. Nothing was changed."));
  const { token } = await nodes.call("POST /v1/sso/token", { ticket }).catch(explain);
  if (((await nodes.call("GET /v1/passkeys", {}, token)).fresh_ms ?? Infinity) > freshMs) return { token };
  throw new Error(t("{provider} did not ask who you are. Log out there, and try again.", { provider }));
}

/** Offers the provider's page until it answers, or the user gives up. @param {string} url @param {string} state @param {string} provider */
async function answerOf(url, state, provider) {
  // Browsers open a window only for a click.
  const onclick = () => void window.open(url, "_blank", "popup,noopener,width=520,height=680");
  const text = el("span", {}, ...tNodes("Sign in with {provider}", { provider: bdi(provider) }));
  const button = el("button", { type: "button", class: "button primary wide", onclick }, text);
  const channel = new BroadcastChannel(CONFIRMATION);
  channel.onmessage = ({ data }) => {
    if (new URLSearchParams(data).get("state") === state) button.closest("dialog")?.close(data);
  };
  localStorage.setItem(CONFIRMATION, state);
  try {
    const query = await ask({ title: t("Confirm that it is you"), content: button, choices: [], cancel: t("Cancel") });
    return query ? new URLSearchParams(query) : undefined;
  } finally {
    channel.close();
  }
}
