// A line above the conversations while this device, or another one of the user, waits for approval, and until a new device has
// the earlier messages. A new device explains the approval once, right after the sign-in.

import { timerDelay } from "../../client/internal.js";
import { isPublicAccount } from "../demo/demo.js";
import { DeviceApproval } from "./device-approval.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { showDialogAsLayer } from "../ui/layers.js";
import { encryption, requests } from "./encryption.js";
import { isRecovering } from "./recovery-state.js";
import { toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** Device for which the explanation was shown. */
const EXPLAINED = "approval-explained";
/** Device whose user does not wait for earlier messages. */
const HIDDEN = "earlier-hidden";
/** Time after which no other device seems to be open, in milliseconds. */
const ANSWERED_WITHIN = 20_000;

export class DeviceLine extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {HTMLDialogElement | undefined} */
  #explanation;
  /** Previous state of this device, and of its earlier messages. */
  #before = "";
  #earlier = "";
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #refresh = () => {};

  connectedCallback() {
    this.role = "status";
    this.watch(encryption, (running) => {
      if (!running) return;
      const show = () => this.#show(running.device.value.state, requests.value.length > 0, running.earlier.value);
      this.#refresh = show;
      this.watch(running.device, show);
      this.watch(requests, show);
      this.watch(isRecovering, show);
      this.watch(running.spares, show);
      this.watch(running.backup, show);
      this.watch(running.earlier, show);
    });
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    this.#explanation?.remove();
    clearTimeout(this.#timer);
  }

  /**
   * @param {import("../../e2ee/seal.js").DeviceState["state"]} state
   * @param {boolean} isAsked Whether another device waits for approval.
   * @param {import("../../e2ee/seal.js").EarlierState} earlier
   */
  #show(state, isAsked, earlier) {
    const open = () => emit(this, "open-sheet", { name: "settings", page: "devices" });
    /** @type {[text?: string, label?: string, run?: () => void]} */
    const [text, label, run] =
      state === "waiting"
        ? waitingLine(open)
        : state !== "active"
          ? []
          : isAsked
            ? [t("A new device wants to read your messages."), t("Approve it"), open]
            : this.#earlierMessagesLine(earlier);
    this.classList.toggle("shown", text !== undefined);
    if (this.firstChild?.textContent !== text) {
      this.replaceChildren(
        ...(text ? [el("span", { text })] : []),
        ...(label ? [el("button", { type: "button", text: label, onclick: run })] : []),
      );
    }
    if (state === "waiting" && !isRecovering.value) this.#explain();
    else this.#explanation?.close();
    if (state === "active" && this.#before === "waiting") toast(t("This device is approved."));
    if (earlier.state === "done" && /asked|loading/.test(this.#earlier)) toast(t("Your earlier messages are here."));
    this.#before = state;
    this.#earlier = earlier.state;
  }

  /**
   * Returns the line about the earlier messages of a new device.
   *
   * @param {import("../../e2ee/seal.js").EarlierState} earlier
   * @returns {[text?: string, label?: string, run?: () => void]}
   */
  #earlierMessagesLine(earlier) {
    const { state, since = 0, count } = earlier;
    const { user = "", device = "" } = this.chat.me.value ?? {};
    if (state === "loading" && count)
      return [t("Your earlier messages are on their way: {count, number} so far.", { count })];
    if (state === "loading") return [t("Your earlier messages are on their way.")];
    // The backup brings them, also while it cannot be written, and has a line of its own.
    const backup = encryption.value?.backup.value;
    if (/^(loading|saved|locked)$/.test(backup?.state ?? "") || (backup?.at && !backup.notice)) return [];
    // A visitor cannot open the browsers of other visitors.
    if (state !== "asked" || isPublicAccount(user) || localStorage.getItem(HIDDEN) === device) return [];
    const left = since + ANSWERED_WITHIN - Date.now();
    clearTimeout(this.#timer);
    if (left > 0) {
      this.#timer = setTimeout(() => this.#refresh(), timerDelay(left));
      return [t("Your earlier messages are on their way.")];
    }
    return [
      t("Open Rookery on another device of yours to get your earlier messages."),
      t("Hide"),
      () => {
        localStorage.setItem(HIDDEN, device);
        this.#refresh();
      },
    ];
  }

  #explain() {
    const device = this.chat.me.value?.device ?? "";
    if (localStorage.getItem(EXPLAINED) === device || this.#explanation) return;
    const dialog = el(
      "dialog",
      { class: "ask", tabIndex: -1, "aria-label": t("Approve this device") },
      Object.assign(new DeviceApproval(), { chat: this.chat }),
      el(
        "div",
        { class: "ask-buttons" },
        el("button", {
          type: "button",
          class: "button plain",
          text: t("Later"),
          onclick: () => dialog.close(),
        }),
      ),
    );
    dialog.addEventListener("close", () => {
      localStorage.setItem(EXPLAINED, device);
      this.#explanation = undefined;
      dialog.remove();
    });
    this.#explanation = dialog;
    document.body.append(dialog);
    // Not modal: a call that rings meanwhile must be above it.
    showDialogAsLayer(dialog);
    // The focus on a button would scroll the code out of a small window.
    dialog.focus();
    dialog.scrollTop = 0;
  }
}
customElements.define("device-line", DeviceLine);

/** Returns the line of a device without approval. @param {() => void} open @returns {[text: string, label?: string, run?: () => void]} */
function waitingLine(open) {
  if (isRecovering.value) return [t("Looking for your backup…")];
  return encryption.value?.spares.value.list.length
    ? [t("Your chats are not here yet."), t("Restore"), open]
    : [t("This device is not approved yet."), t("Show code"), open];
}
