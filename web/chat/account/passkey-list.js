// Passkey list: the part of the account page that shows, adds and removes passkeys.

import { withLabel } from "../../client/internal.js";
import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { fullDate } from "../ui/dates.js";
import { bdi, el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ask } from "../ui/sheet.js";
import { reasonOf } from "../ui/toast.js";
import { expectOwnRemoval } from "../notifications/account-notice.js";
import { confirmed } from "./confirmation.js";
import { confirmWithPasskey, createPasskey, seedOfPasskey } from "./passkeys.js";
import { passkeyErrorOf } from "./sign-in-errors.js";

/** @import { Calls, Chat } from "../../client/rookery.js" */
/** @typedef {Calls["GET /v1/passkeys"]["ok"]} Credentials */

/** @param {Chat} chat @param {Credentials} credentials @param {boolean} canAdd @param {() => void} changed */
export function passkeyList(chat, credentials, canAdd, changed) {
  const error = el("p", { class: "error", role: "alert" });
  const report = (/** @type {Promise<unknown>} */ change) => {
    error.textContent = "";
    change.then(changed, (problem) => {
      error.textContent = credentialErrorOf(problem);
    });
  };
  const isOnlyWay = !credentials.password && credentials.passkeys.length === 1;
  const rows = credentials.passkeys.map(({ id, label, domain, created_at: created }) => {
    const name = label || t("Passkey");
    return el(
      "div",
      { class: "item" },
      icon("key"),
      el(
        "span",
        { class: "item-text" },
        el("b", {}, bdi(name)),
        el("small", { text: t("Added on {date}", { date: fullDate(created) }) }),
        !`.${location.hostname}`.endsWith(`.${domain}`) && el("small", { text: t("Only for {domain}", { domain }) }),
      ),
      !isOnlyWay &&
        el("button", {
          type: "button",
          class: "button small danger",
          text: t("Remove"),
          "aria-label": t("Remove the passkey {name}", { name }),
          "data-for": id,
          onclick: () => report(removePasskey(chat, id)),
        }),
    );
  });
  const text = isOnlyWay
    ? t("This passkey is your only way to log in. Add another one or a password, in case you lose it.")
    : t("A passkey logs you in with your fingerprint, face or screen lock.");
  return el(
    "section",
    { class: "card passkeys" },
    el("h3", { text: t("Passkeys") }),
    el("p", { class: "note", text }),
    ...rows,
    canAdd &&
      el(
        "button",
        { type: "button", class: "item", "data-for": "add", onclick: () => report(addPasskey(chat, credentials)) },
        icon("add"),
        el("span", { class: "item-text" }, el("b", { text: t("Add a passkey") })),
      ),
    error,
  );
}

/** Returns why a change of the passkeys has failed. @param {unknown} error */
export function credentialErrorOf(error) {
  const { code, fault } = Object(error);
  if (code === "forbidden" && fault.field === "password") return t("The current password is wrong.");
  return passkeyErrorOf(error) ?? reasonOf(error);
}

/**
 * The cluster wants more than the token, so that an unlocked device gives no lasting access.
 *
 * @param {Chat} chat @param {Credentials} credentials @param {string} [typed] Password that the user has just typed.
 * @returns {Promise<{ prf?: Uint8Array } | undefined>} Undefined if the user has cancelled.
 */
export async function addPasskey(chat, { password: hasPassword }, typed) {
  const input = el("input", {
    type: "password",
    value: typed ?? "",
    autocomplete: "current-password",
    "aria-label": t("Current password"),
  });
  const answer =
    typed ??
    (await ask({
      title: t("Add a passkey"),
      text: hasPassword
        ? t("Enter your password to confirm that it is you.")
        : t("First confirm with a passkey that you have. Then create the new one."),
      content: hasPassword ? el("div", { class: "field" }, input) : undefined,
      ready: () => !hasPassword || !!input.value,
      choices: [{ value: "add", label: t("Continue") }],
    }));
  if (!answer) return;
  const confirmation = hasPassword ? { password: input.value } : { proof: await confirmWithPasskey(chat) };
  const challenge = await chat.call("POST /v1/passkeys/challenge", { purpose: "add" });
  const passkey = await createPasskey(challenge, chat.person(challenge.user ?? "").value.name);
  await chat.call("POST /v1/passkeys", { passkey, ...confirmation, ...withLabel({}) });
  return { prf: seedOfPasskey(passkey) };
}

/** @param {Chat} chat @param {string} id */
async function removePasskey(chat, id) {
  const text = t("It can no longer log you in. Devices that are logged in stay logged in.");
  const choices = [{ value: "remove", label: t("Remove"), danger: true }];
  const content = encryption.value?.spares.value.list.some(({ kind }) => kind === "passkey")
    ? el("p", {
        text: t(
          "A passkey also opens your backup. If it is this one, replace it under Settings, Backup. Otherwise you can lose your chats.",
        ),
      })
    : undefined;
  if (!(await ask({ title: t("Remove this passkey?"), text, content, choices }))) return;
  await confirmed(chat, () => {
    expectOwnRemoval();
    return chat.call("DELETE /v1/passkeys/{id}", { id });
  });
}
