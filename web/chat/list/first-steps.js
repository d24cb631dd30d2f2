// First steps of a new user: a photo and invitations. The card goes away when both are done.

import { t } from "../i18n/translation.js";
import { inviteByLink } from "../people/invite-links.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @typedef {{ image: string, text: string, isDone: boolean, run: () => void }} Step */

/** Name in the storage of the browser for the device on which the user has dismissed the card. */
const DISMISSED = "first-steps-closed";
/** The same in version 0.5, whose card also offers notifications. */
const DISMISSED_WITH_NOTIFICATIONS = "first-steps-dismissed";

/** @param {string} device */
export const hasDismissedNotificationStep = (device) => localStorage.getItem(DISMISSED_WITH_NOTIFICATIONS) === device;

export class FirstSteps extends LiveElement {
  #shown = "";

  connectedCallback() {
    // The stored list of the first paint has no chat.
    const { chat } = /** @type {{ chat?: Chat }} */ (this.closest(".app")?.querySelector("talk-list") ?? {});
    if (!chat?.me.value) return;
    const show = () => this.#show(chat);
    this.watch(chat.person(chat.me.value.user), show);
    this.watch(chat.conversations, show);
    this.watch(chat.link, show);
    this.listen(document, "first-steps-changed", show);
  }

  /** @param {Chat} chat @returns {Step[]} */
  #steps(chat) {
    const user = chat.me.value?.user ?? "";
    return [
      {
        image: "camera",
        text: t("Choose a profile picture"),
        isDone: !!chat.person(user).value.avatar,
        run: () => emit(this, "open-sheet", { name: "settings", page: "profile" }),
      },
      {
        image: "group",
        text: t("Invite friends"),
        isDone: chat.conversations.value.some(({ conv, request }) => conv !== `u:${user}` && !request),
        run: () => void inviteByLink(chat).catch(toastError),
      },
    ];
  }

  /** @param {Chat} chat */
  #show(chat) {
    // A new device knows only later which steps are done.
    if (!this.#shown && chat.link.value.state !== "live") return;
    const device = chat.me.value?.device ?? "";
    const isDismissed = localStorage.getItem(DISMISSED) === device || hasDismissedNotificationStep(device);
    const steps = isDismissed ? [] : this.#steps(chat);
    const shown = JSON.stringify(steps);
    if (shown === this.#shown) return;
    this.#shown = shown;
    if (steps.every(({ isDone }) => isDone)) return this.replaceChildren();
    const onclick = () => {
      localStorage.setItem(DISMISSED, device);
      emit(this, "first-steps-changed");
    };
    const dismiss = el(
      "button",
      { type: "button", class: "icon-button", "aria-label": t("Dismiss"), onclick },
      icon("close"),
    );
    const title = t("Get started");
    const head = el("div", { class: "heading" }, title, dismiss);
    this.replaceChildren(el("div", { role: "group", "aria-label": title }, head, ...steps.map(stepRow)));
  }
}
customElements.define("first-steps", FirstSteps);

/** @param {Step} step */
function stepRow({ image, text, isDone, run }) {
  return el(
    "button",
    { type: "button", class: isDone ? "item done" : "item", onclick: run },
    icon(image),
    el("span", { class: "item-text", text }),
    isDone && el("span", { class: "unseen", text: t("Completed") }),
    icon(isDone ? "check" : "forward"),
  );
}
