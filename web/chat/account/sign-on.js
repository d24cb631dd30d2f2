// Single sign-on: the button that leads to the identity provider, and the return from there.

import { Refusal } from "../../client/internal.js";
import { server } from "../ui/server.js";
import { operator, withContact } from "../i18n/operator.js";
import { t, tNodes } from "../i18n/translation.js";
import { bdi, el } from "../ui/element.js";
import { currentAddress, setListAddress } from "../ui/layers.js";
import { pendingLink, recordProgress } from "../ui/pending-link.js";
import { errorOf } from "./sign-in-errors.js";
import { textButton } from "./sign-in-fields.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { SignInOptions } from "../ui/sign-in-options.js" */
/** @import { SignIn } from "./sign-in.js" */

/** Conversation in the address when the sign-in page appeared, and its user. @typedef {{ hash: string, user?: string }} Place */
/**
 * Values that wait while the browser is at the provider.
 *
 * @typedef {{ state: string, verifier: string, hash: string, place?: Place, isSecondAccount: boolean }} Flow
 */

/** Key of the flow in the storage of this tab. */
const FLOW = "sign-on";
/** Name of the channel for the answer to a confirmation, and key of its `state` in the storage of all tabs. */
export const CONFIRMATION = "sign-on-confirmation";
export const REDIRECT_URI = `${location.origin}/chat/`;

/** Answer of the provider, until the sign-in page takes it. It is read before other modules read the address. */
let answer = takeAnswer();
/** @type {Place | undefined} */
let place = answer?.flow?.place;

/** Whether this page completes a sign-in. It then does not open the stored session. */
export const isBackFromProvider = !!answer?.flow;

/** Notes the open conversation at the end of a session. Call this before the page clears the address. @param {Chat} chat */
export function watchSessionEnd(chat) {
  /** @type {string | undefined} */
  let user;
  chat.link.subscribe(({ state }) => {
    user = chat.me.value?.user ?? user;
    if (state === "live") answer = place = undefined;
    const hash = currentAddress();
    if (state === "signed-out" && /^#[ug](:|%3a)/i.test(hash)) place ??= { hash, user };
  });
}

/** @param {SignIn} page @param {SignInOptions} options */
export function signOnButton(page, { sso }) {
  if (!sso) return undefined;
  const run = (/** @type {() => Promise<void>} */ step) =>
    void page.run(step, (error) => [signOnErrorOf(error, sso.label)]);
  const returned = answer;
  answer = undefined;
  const isSecondAccount = !!(page.chat.me.value || returned?.flow?.isSecondAccount);
  if (returned) queueMicrotask(() => run(() => completeSignOn(page.chat, returned)));
  const text = el("span", {}, ...tNodes("Sign in with {provider}", { provider: bdi(sso.label) }));
  const button = el("button", { type: "button", class: "button primary wide" }, text);
  button.addEventListener("click", async () => {
    button.disabled = true;
    // A success is no sign-in yet, so the page learns only of a failure.
    await openProvider(page.chat, isSecondAccount).catch((error) => run(() => Promise.reject(error)));
    button.disabled = false;
  });
  if (!returned?.flow?.isSecondAccount) return button;
  // After a failure, the session of the first account is still stored.
  const back = textButton(t("Back to your chats"), () => location.reload());
  return el("div", { class: "welcome-ways" }, button, back);
}

/** @param {Chat} chat @param {boolean} isSecondAccount */
async function openProvider(chat, isSecondAccount) {
  const { url, state, verifier } = await server.call("POST /v1/sso/start", { redirect_uri: REDIRECT_URI });
  const hash = isSecondAccount ? "" : currentAddress();
  sessionStorage.setItem(FLOW, JSON.stringify({ state, verifier, hash, place, isSecondAccount }));
  // Without a prompt, the provider would choose the previous account again.
  location.assign(isSecondAccount || chat.link.value.isErased ? `${url}&prompt=login` : url);
}

/** Replaces the provider's answer in the address by the link that was open before. A flow takes only one answer. */
function takeAnswer() {
  const query = new URLSearchParams(location.search);
  if (!query.has("code") && !query.has("error")) return undefined;
  /** @type {Flow | undefined} */
  let flow;
  try {
    if (localStorage.getItem(CONFIRMATION) === (query.get("state") ?? "")) return passToFirstTab();
    flow = JSON.parse(sessionStorage.getItem(FLOW) ?? "");
    sessionStorage.removeItem(FLOW);
  } catch {
    // This tab has begun no flow, so the answer is refused.
  }
  history.replaceState(null, "", location.pathname + (flow?.hash ?? ""));
  return { query, flow };
}

/** Gives the answer to the tab that waits for a confirmation. If this window cannot close, it shows the chat. */
function passToFirstTab() {
  new BroadcastChannel(CONFIRMATION).postMessage(location.search);
  localStorage.removeItem(CONFIRMATION);
  history.replaceState(null, "", location.pathname);
  window.close();
  return undefined;
}

/** @param {Chat} chat @param {{ query: URLSearchParams, flow?: Flow }} returned */
async function completeSignOn(chat, { query, flow }) {
  // Otherwise a link could sign this browser in to the account of its author.
  if (!flow || flow.state !== query.get("state")) throw new Refusal({ code: "unauthenticated" });
  const code = query.get("code");
  if (!code) throw providerError(query);
  const link = pendingLink();
  const invitation = link?.kind === "invite" ? link.secret : undefined;
  const given = { code, verifier: flow.verifier, redirect_uri: REDIRECT_URI, invitation };
  const { user, ticket, invited } = await server.call("POST /v1/sso/code", given);
  if (link && invited) recordProgress(link, { user, hasPassword: false });
  if (place && !currentAddress() && (place.user ?? user) === user) setListAddress(place.hash);
  await chat.signIn({
    user,
    issue: async (device) => (await server.call("POST /v1/sso/token", { ticket, ...device })).token,
  });
}

/** Converts an error of the provider (RFC 6749, section 4.1.2.1). @param {URLSearchParams} query */
export function providerError(query) {
  const error = query.get("error");
  console.warn("the identity provider has refused:", error, query.get("error_description"));
  if (error === "access_denied") return new Refusal({ code: error });
  const isTemporary = error === "server_error" || error === "temporarily_unavailable";
  return new Refusal({ code: isTemporary ? "unavailable" : "internal" });
}

/** @param {unknown} error @param {string} provider */
export function signOnErrorOf(error, provider) {
  const { code, reasonCode, fault } = Object(error);
  if (reasonCode === "unreachable") return errorOf(error)[0];
  switch (code) {
    case "access_denied":
      return t("The login was cancelled, or {provider} does not allow you to use this chat.", { provider });
    case "unauthenticated":
      return t("This login has expired, was already used, or began in another tab. Log in again.");
    case "forbidden":
      if (fault.field === "invitation")
        return t(
          "You need an invitation for this server. Ask a member or {isNamed, select, true {{name}} other {the server admin}} for a link.",
          operator(),
        );
      return withContact(t("Your account is locked."));
    case "unavailable":
      return t("Login with {provider} is not available at the moment. Try again later.", { provider });
    case "internal":
    case "not_found":
      return withContact(t("Login with {provider} is not set up correctly.", { provider }));
    default:
      return errorOf(error)[0];
  }
}
