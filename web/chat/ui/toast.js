// Short notices about a finished action, such as `Copied`, with at most one button.

import { limitText, refusalText } from "../i18n/refusal-text.js";
import { withContact } from "../i18n/operator.js";
import { t } from "../i18n/translation.js";
import { el } from "./element.js";

/** @type {HTMLElement | undefined} */
let stack;

/**
 * Shows a notice for some seconds. Screen readers read it out.
 *
 * @param {string | (Node | string)[]} text
 * @param {{ label: string, run: () => void }} [action]
 */
export function toast(text, action) {
  if (!stack?.isConnected) {
    stack = el("div", { class: "toasts", role: "status", popover: "manual" });
    document.body.append(stack);
  }
  const line = el("div", { class: "toast" }, el("span", {}, ...[text].flat()));
  if (action) {
    line.append(
      el("button", {
        type: "button",
        text: action.label,
        onclick: () => {
          line.remove();
          action.run();
        },
      }),
    );
  }
  stack.replaceChildren(line);
  // Opening the popover again brings it above a dialog that was opened meanwhile.
  if (stack.matches(":popover-open")) stack.hidePopover();
  stack.showPopover();
  setTimeout(
    () => {
      line.remove();
      if (stack && !stack.firstChild && stack.matches(":popover-open")) stack.hidePopover();
    },
    action ? 6_000 : 3_000,
  );
}

/**
 * Confirms a change that waits in the outbox: when a node has accepted it, or at once without a connection.
 *
 * @param {import("../../client/rookery.js").Chat} chat @param {Promise<unknown>} change @param {() => void} confirm
 */
export function confirmQueued(chat, change, confirm) {
  const isLive = chat.link.value.state === "live";
  if (!isLive) confirm();
  change.then(() => isLive && confirm(), toastError);
}

/** Copies a text, and says so. @param {string} text @param {string} [done] @param {string} [failure] Notice if the browser refuses. */
export async function copy(text, done = t("Copied"), failure = t("The browser does not allow copying here.")) {
  await navigator.clipboard.writeText(text).then(
    () => toast(done),
    () => toast(failure),
  );
}

/**
 * Shows why an action failed.
 *
 * @param {unknown} error
 */
export function toastError(error) {
  if (isMissingModule(error)) offerReload();
  else toast(reasonOf(error));
}

/** Says that a module has not arrived. After an upgrade, nodes have only the modules of the new version. */
export function offerReload() {
  toast(t("The page was not loaded completely."), { label: t("Reload"), run: () => location.reload() });
}

/** Whether `import()` has failed. Browsers differ in their texts, and give no code. @param {unknown} error */
export const isMissingModule = (error) =>
  error instanceof TypeError && /imported module|module script/.test(error.message);

/**
 * Reason of a failure, for people. Refusals of the cluster have such a text in `message`. It begins with a small letter.
 *
 * @param {unknown} error
 */
export function reasonOf(error) {
  const ofLimit = limitText(/** @type {{ limit?: string }} */ (error).limit);
  if (ofLimit) return ofLimit;
  const { reasonCode, proxyStatus: status } = Object(error);
  if (reasonCode === "proxy_refused")
    return withContact(
      t("A proxy in front of the server refuses this (status {status}).", {
        status: `${status}`,
      }),
    );
  const { code, message = String(error) } = /** @type {{ code?: string, message?: string }} */ (error);
  // The encryption gives a reason of its own.
  const text = message.replace(/^the message was not encrypted: /, "");
  if (code === "unavailable" && text === message) return t("This needs a connection. Try again later.");
  const translated = refusalText(error);
  if (translated) return text === message ? translated : t("The message could not be encrypted.");
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?…]$/.test(text) ? "" : ".");
}
