// Link pages: the sign-in page for somebody who has opened an invitation, the link of a group, or a reset link.

import { t, tNodes } from "../i18n/translation.js";
import { copyLink } from "../people/invite-links.js";
import { causeOf, deadLinkText, invitationTitle, loadPreview } from "../people/link-preview.js";
import { server } from "../ui/server.js";
import { bdi, el } from "../ui/element.js";
import { addressOf, finishLink, recordProgress } from "../ui/pending-link.js";
import { isInstalled, isIos } from "../ui/platform.js";
import { ask } from "../ui/sheet.js";
import { offersPasskeys } from "../ui/sign-in-options.js";
import { CODE_PAUSE } from "./code-pause.js";
import { createPasskey, register, signInWithPasskey } from "./passkeys.js";
import { errorOf } from "./sign-in-errors.js";
import { faultOf, hiddenUserField, nameField, passwordField, textButton } from "./sign-in-fields.js";
import { stemOf, userNamesFor } from "./user-names.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Part } from "../i18n/translation.js" */
/** @import { PendingLink } from "../ui/pending-link.js" */
/** @import { SignIn } from "./sign-in.js" */

const RESET_TITLE = t("Recover your account");

/** Ends an attempt that the user has given up. It has no text. */
class Cancellation extends Error {}

/** Loads the facts about a link. Returns a function that shows its page. @param {SignIn} page @param {PendingLink} link */
export async function loadLinkPage(page, link) {
  try {
    const { title, show } = await loadForm(page, link);
    const isBesideApp = isIos() && !isInstalled() && !page.chat.me.value && !link.staysInBrowser;
    return isBesideApp ? () => showWayToApp(page, link, title, show) : show;
  } catch (error) {
    return () => showFailure(page, link, error);
  }
}

/** @param {SignIn} page @param {PendingLink} link @returns {Promise<{ title: Part[], show: () => void }>} */
async function loadForm(page, link) {
  const withPasskey = await prefersPasskey(page);
  if (link.kind === "reset") {
    const { user } = await server.call("POST /v1/reset/preview", { secret: link.secret });
    return { title: [RESET_TITLE], show: () => showReset(page, link, user, withPasskey) };
  }
  const preview = await loadPreview(link);
  const title = invitationTitle(link, preview);
  if (link.kind === "join" && !preview.createsAccounts) return { title, show: () => showGroupLink(page, title) };
  return { title, show: () => showInvitation(page, link, title, withPasskey) };
}

/** A device without a screen lock would ask for a phone or a security key, so it begins with the password. @param {SignIn} page */
async function prefersPasskey({ options }) {
  if (!offersPasskeys(options)) return false;
  return !options.password || PublicKeyCredential.isUserVerifyingPlatformAuthenticatorAvailable();
}

/** @param {Part[]} parts */
const lead = (...parts) => el("p", { class: "welcome-lead" }, ...parts);

/** @param {SignIn} page @param {PendingLink} link @param {unknown} error */
function showFailure(page, link, error) {
  if (link.user && causeOf(error) === "used") {
    // The answer to the registration was lost.
    return page.showStart({ notice: lead(...tNodes("Log in as {user} to continue.", { user: bdi(link.user) })) });
  }
  const dead = deadLinkText(error);
  if (dead) finishLink(link);
  const notice = el(
    "div",
    { class: "welcome-problem" },
    el("p", { role: "alert", text: dead ?? errorOf(error)[0] }),
    !dead && textButton(t("Open the link again"), () => void page.open()),
  );
  page.showStart({ notice });
}

/** @param {SignIn} page @param {Part[]} title */
function showGroupLink(page, title) {
  const creates = page.options.registration;
  const text = creates
    ? t("Create an account or log in to join.")
    : t("Log in to join. If you have no account here, ask the sender of this link for an invitation.");
  page.showStart({ title, notice: lead(text), creates });
}

/**
 * On iOS, the browser and the installed app have separate storage. A member is not signed in here, and keys that are
 * created here would be missing there.
 *
 * @param {SignIn} page @param {PendingLink} link @param {Part[]} title @param {() => void} goOn
 */
function showWayToApp(page, link, title, goOn) {
  const steps = [
    t("Copy the link with the button below."),
    t("If Rookery is not on your Home Screen yet, tap Share, then Add to Home Screen."),
    t("Open Rookery there, and paste the link. If you are logged in, paste it into the search."),
  ];
  page.showCard(
    title,
    lead(
      t(
        "Open this link in the Rookery app. The browser does not know the account in your app, gets no notifications, and may delete your chats.",
      ),
    ),
    el("ol", { class: "welcome-steps" }, ...steps.map((text) => el("li", { text }))),
    el("button", {
      type: "button",
      class: "button primary wide",
      text: t("Copy link"),
      onclick: () => copyLink(addressOf(link)),
    }),
    textButton(t("Continue in the browser"), () => {
      recordProgress(link, { staysInBrowser: true });
      goOn();
    }),
  );
}

/** @param {SignIn} page @param {PendingLink} link @param {Part[]} title @param {boolean} withPasskey */
function showInvitation(page, link, title, withPasskey) {
  const showSignIn = () => page.showStart({ title, notice: lead(t("Log in to accept the invitation.")), create: show });
  const show = () => {
    page.showCard(
      title,
      lead(t("Rookery is a private messenger. Enter your name to join.")),
      page.form,
      page.ways,
      textButton(t("I already have an account"), showSignIn),
    );
    showCredentialForm(page, withPasskey, {
      fields: [nameField(link.name), hiddenUserField("")],
      labels: { passkey: t("Join with a passkey"), password: t("Join") },
      send: (name, password) =>
        registerInvited(page, link, { name, password }, () => confirmNamesake(name, showSignIn)),
    });
    // Also on a phone, where this saves a tap.
    page.form.querySelector("input")?.focus();
  };
  if (withPasskey || page.options.password) show();
  else showSignIn();
}

/**
 * Resolves if the visitor is not the member with the same name. Members open their invitation again on a further device.
 *
 * @param {string} name @param {() => void} showSignIn Its form takes the user name from the present one.
 */
async function confirmNamesake(name, showSignIn) {
  const answer = await ask({
    title: tNodes("{name} is already here. Is that you?", { name: bdi(name) }),
    text: t("If you have joined before, also on another device, log in to that account."),
    choices: [
      { value: "namesake", label: t("I am somebody else") },
      { value: "member", label: t("Log in") },
    ],
  });
  if (answer === "member") showSignIn();
  if (answer !== "namesake") throw new Cancellation();
}

/**
 * Creates the account under the first free user name.
 *
 * @param {SignIn} page @param {PendingLink} link @param {{ name: string, password?: string }} person
 * @param {() => Promise<void>} confirmNumber Must resolve before a taken name gets a number.
 */
async function registerInvited({ chat, form }, link, { name, password }, confirmNumber) {
  // A registration without an answer can have reserved the invitation for its user name, or created the account.
  const { user: unanswered, hasPassword: hadPassword } = link;
  for (const user of new Set([...(unanswered ? [unanswered] : []), ...userNamesFor(name)])) {
    /** @type {HTMLInputElement} */ (form.elements.namedItem("user")).value = user;
    try {
      const record = () => recordProgress(link, { user, name, hasPassword: !!password });
      return await register(chat, { user, name, password, invitation: link.secret }, record);
    } catch (error) {
      const { code, fault, retry } = Object(error);
      const isTaken = code === "conflict" && fault.field === "user";
      const mayExist = user === unanswered && !hadPassword && (isTaken || causeOf(error) === "used");
      if (mayExist && (await resumeWithPasskey(chat, link))) return;
      const isRefused = fault && !retry && user !== unanswered;
      if (isTaken || isRefused) recordProgress(link, { user: undefined, name });
      if (!isTaken) throw error;
      if (user === stemOf(name)) await confirmNumber();
    }
  }
  throw new Error(t("This did not work. Try again."));
}

/** Signs in after a registration without an answer. False if that has created no account. @param {Chat} chat @param {PendingLink} link */
async function resumeWithPasskey(chat, link) {
  recordProgress(link, { hasPassword: false });
  try {
    await signInWithPasskey(chat);
    return true;
  } catch (error) {
    if (causeOf(error) === "unknown") return false;
    throw error;
  }
}

/** @param {SignIn} page @param {PendingLink} link @param {string} user @param {boolean} withPasskey */
function showReset(page, link, user, withPasskey) {
  const { secret } = link;
  page.showCard(
    [RESET_TITLE],
    lead(
      ...tNodes("Choose how you log in as {user}. Your old password and passkeys stop working.", {
        user: el("b", {}, bdi(user)),
      }),
    ),
    page.form,
    el("p", { class: "note", text: CODE_PAUSE }),
    el("p", {
      class: "note",
      text: t(
        "Your encrypted messages are on your devices. If you can, open this link where you have used Rookery before.",
      ),
    }),
    el("p", {
      class: "note",
      text: t("After a theft, take a new browser instead: only there, deleted chats come back."),
    }),
    textButton(t("Cancel"), () => {
      finishLink(link);
      page.closest("dialog")?.close();
      page.showStart();
    }),
  );
  showCredentialForm(page, withPasskey, {
    fields: [hiddenUserField(user)],
    labels: { passkey: t("Create a passkey"), password: t("Set password") },
    async send(_, password) {
      const passkey = password
        ? undefined
        : await createPasskey(await server.call("POST /v1/passkeys/challenge", { purpose: "reset", secret }));
      await page.chat.signIn({
        user,
        async issue(device) {
          const { token } = await server.call("POST /v1/reset", { secret, password, passkey, ...device });
          finishLink(link);
          return token;
        },
      });
    },
  });
}

/**
 * Shows a form that ends with a new passkey or a new password, and a button that changes between both.
 *
 * @param {SignIn} page @param {boolean} withPasskey
 * @param {{ fields: HTMLElement[], labels: { passkey: string, password: string },
 *   send: (name: string, password?: string) => Promise<unknown> }} purpose
 */
function showCredentialForm(page, withPasskey, purpose) {
  const { labels, send } = purpose;
  const submit = () => {
    const fields = new FormData(page.form);
    const name = fields.get("name")?.toString().trim();
    const password = fields.get("password")?.toString();
    const fault = faultOf({ name, password }, true);
    if (fault) page.showError(...fault);
    else
      void page.run(
        () => send(name ?? "", password),
        (error) => [error instanceof Cancellation ? "" : (deadLinkText(error) ?? errorOf(error)[0])],
      );
  };
  const hasChoice = page.options.password && offersPasskeys(page.options);
  const other = withPasskey ? t("Use a password instead") : t("Use a passkey instead");
  page.showForm({
    fields: [...purpose.fields, !withPasskey && passwordField(true)],
    label: withPasskey ? labels.passkey : labels.password,
    submit,
    after: [
      withPasskey &&
        el("p", { class: "note", text: t("A passkey logs you in with your fingerprint, face or screen lock.") }),
      hasChoice && textButton(other, () => showCredentialForm(page, !withPasskey, purpose)),
    ],
  });
}
