// First steps of a new user: a photo, invitations and notifications. The card goes away when all are done.

import { t } from "../i18n/translation.js";
import { turnOnNotifications } from "../notifications/notifications.js";
import { inviteByLink } from "../people/invite-links.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toastError } from "../ui/toast.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @typedef {{ image: string, text: string, isDone: boolean, run: () => void }} Step */

/** Name in the storage of the browser for the device on which the user has dismissed the card. */
const DISMISSED = "first-steps-dismissed";

const permission = () => ("Notification" in window ? Notification.permission : "denied");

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
    this.listen(window, "focus", show);
    this.listen(document, "first-steps-changed", show);
  }

  /** @param {Chat} chat @returns {Step[]} */
  #steps(chat) {
    const user = chat.me.value?.user ?? "";
    const settings = (/** @type {string} */ page) => emit(this, "open-sheet", { name: "settings", page });
    return [
      {
        image: "camera",
        text: t("Choose a profile picture"),
        isDone: !!chat.person(user).value.avatar,
        run: () => settings("profile"),
      },
      {
        image: "group",
        text: t("Invite friends"),
        isDone: chat.conversations.value.some(({ conv, request }) => conv !== `u:${user}` && !request),
        run: () => void inviteByLink(chat).catch(toastError),
      },
      {
        image: "bell",
        text: t("Get notified"),
        isDone: permission() === "granted",
        // The page explains why the browser does not ask.
        run: () =>
          permission() === "default"
            ? void turnOnNotifications(chat).then(() => emit(this, "first-steps-changed"), toastError)
            : settings("notifications"),
      },
    ];
  }

  /** @param {Chat} chat */
  #show(chat) {
    // A new device knows only later which steps are done.
    if (!this.#shown && chat.link.value.state !== "live") return;
    const device = chat.me.value?.device ?? "";
    const steps = localStorage.getItem(DISMISSED) === device ? [] : this.#steps(chat);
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
