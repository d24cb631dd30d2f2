// Approval of a new device: its QR code and digits on the new device, and a form for them on the others.

import { ApprovalForm } from "./approval-form.js";
import { deviceCode } from "./device-code.js";
import { el, LiveElement } from "../ui/element.js";
import { checkRequests, encryption, requests } from "./encryption.js";
import { stalePasskeys } from "./stale-passkeys.js";
import { icon } from "../ui/icon.js";
import { refill } from "../ui/sheet-page.js";
import { ask } from "../ui/sheet.js";
import { reasonOf, toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../e2ee/seal.js").Encryption} Encryption */

export class DeviceApproval extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  #shown = "";
  /** Latest form of each device. @type {Map<string, ApprovalForm>} */
  #forms = new Map();

  connectedCallback() {
    this.watch(encryption, (running) => {
      if (!running) return;
      this.watch(running.device, () => this.#show(running));
      this.watch(running.spares, () => this.#show(running));
      this.watch(stalePasskeys, () => this.#show(running));
      this.watch(requests, () => this.#show(running));
    });
  }

  /** @param {Encryption} running */
  #show(running) {
    const { state, digits = "", reason = "" } = running.device.value;
    const asking = state === "active" ? requests.value : [];
    // A running scanner stays while other values change.
    const shown = JSON.stringify([state, digits, reason, asking, state === "waiting" && usableSpares(running)]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    refill(
      this,
      ...(state === "waiting"
        ? digits
          ? this.#ownCode(running, digits)
          : this.#replacedNotice(running)
        : state === "failed"
          ? [el("p", { class: "hint" }, icon("lock-open"), el("span", { text: reasonOf(new Error(reason)) }))]
          : asking.map((request) => this.#requestForm(running, request))),
    );
  }

  /** @param {Encryption} running @param {string} digits */
  #ownCode(running, digits) {
    const { user = "", device = "" } = this.chat.me.value ?? {};
    return [
      ...(usableSpares(running).length ? this.#recoveryWays(running) : [el("h2", { text: t("Approve this device") })]),
      el("p", { text: t("Open Rookery on a device that you already use, choose “Approve it”, and scan this code.") }),
      codePicture(deviceCode(user, device, digits)),
      el("p", { text: t("Or enter these digits there:") }),
      digitBlocks(digits, t("Digits of this device")),
      el("p", { class: "note", text: t("Until then, this device cannot read your messages.") }),
      el("button", {
        type: "button",
        class: "button plain small",
        "data-for": "anew",
        text: running.spares.value.list.length ? t("I have none of these") : t("I have no other device"),
        onclick: () => void beginAnew(this.chat, running),
      }),
    ];
  }

  /** @param {Encryption} running */
  #recoveryWays(running) {
    /** @param {string} kind @param {string} text @param {"recoverByPasskey" | "recoverByCode"} way */
    const button = (kind, text, way) =>
      usableSpares(running).some((spare) => (spare.kind ?? kind) === kind) &&
      el("button", {
        type: "button",
        class: "button primary",
        "data-for": kind,
        text,
        onclick: async () => (await import("../recovery/new-device.js"))[way](this.chat, running),
      });
    return [
      el("h2", { text: t("Restore your chats") }),
      button("passkey", t("Use your passkey"), "recoverByPasskey"),
      button("code", t("Enter your recovery code"), "recoverByCode"),
      el("h3", { text: t("Or use another device") }),
    ];
  }

  /** Another device of the user has begun anew. @param {Encryption} running */
  #replacedNotice(running) {
    const user = this.chat.me.value?.user ?? "";
    return [
      el("h2", { text: t("Another device has started over with your account") }),
      el("p", {
        text: t("If that was not you, choose “My phone was stolen” under Settings, Devices."),
      }),
      el(
        "div",
        { class: "pair" },
        el("button", {
          type: "button",
          class: "button danger",
          text: t("Start over"),
          onclick: () => void beginAnew(this.chat, running),
        }),
        el("button", {
          type: "button",
          class: "button",
          text: t("That was me"),
          onclick: () => void running.verify(user, false).catch(toastError),
        }),
      ),
    ];
  }

  /** @param {Encryption} running @param {import("./device-code.js").Request} request */
  #requestForm(running, request) {
    const refuse = () => void this.#refuse(request.device, request.name);
    const form = new ApprovalForm(running, this.chat.me.value?.user ?? "", request, refuse);
    const earlier = this.#forms.get(request.device);
    if (earlier) form.copyDigits(earlier);
    this.#forms.set(request.device, form);
    return form.element;
  }

  /** @param {string} device @param {string} name */
  async #refuse(device, name) {
    if (
      !(await ask({
        title: t("Log out {device}?", { device: name }),
        text: t(
          "Somebody else may be able to log in to your account. Change your password or passkeys under Settings, Account.",
        ),
        choices: [{ value: "out", label: t("Log out", {}, "another device"), danger: true }],
      }))
    )
      return;
    try {
      // Any token can ask in the name of an approved device, so a refusal has no order to erase it.
      await this.chat.call("DELETE /v1/devices/{device}", { device });
      await checkRequests(this.chat);
    } catch (error) {
      toastError(error);
    }
  }
}
customElements.define("device-approval", DeviceApproval);

/** Leaves out the passkeys of other domains. A removed passkey can still approve a device. @param {Encryption} running */
const usableSpares = ({ spares }) => spares.value.list.filter(({ name }) => !stalePasskeys.value[name]);

/** Returns a placeholder that becomes the QR code once its library is loaded. @param {string} code */
function codePicture(code) {
  const placeholder = el("div", { class: "qr-code" });
  import("../ui/qr-code.js")
    .then(({ qrPicture }) => placeholder.replaceWith(qrPicture(code, t("QR code of this device"))))
    .catch((error) => {
      console.warn("cannot show the QR code:", error);
      placeholder.remove();
    });
  return placeholder;
}

/**
 * Shows digits in blocks. Screen readers read each block alone.
 *
 * @param {string} digits Blocks with spaces between them.
 * @param {string} label
 */
export function digitBlocks(digits, label) {
  const blocks = digits.split(" ");
  return el(
    "div",
    { class: `digits${blocks.length > 6 ? " long" : ""}`, dir: "ltr", role: "group", "aria-label": label },
    ...blocks.map((block) => el("span", { text: block })),
  );
}

/** Goes on without the other devices, after a warning. @param {DeviceApproval["chat"]} chat @param {Encryption} running */
async function beginAnew(chat, running) {
  const warning = t(
    "You also give up your backup and your recovery codes. If you find a code or passkey within 30 days, it still restores your chats under Settings, Backup. After that, they are lost forever.",
  );
  if (
    !(await ask({
      title: t("Have you lost all other devices?"),
      text: t(
        "Do this only if you cannot open Rookery on any other device. Messages that you wrote on your other devices stay unreadable here. Your contacts can send theirs of the last 30 days again. They get a warning to check that it is really you. Your other devices must be approved again.",
      ),
      content: running.spares.value.list.length ? el("p", { class: "warning", text: warning }) : undefined,
      choices: [{ value: "anew", label: t("Start over"), danger: true }],
    }))
  )
    return;
  try {
    const { confirmed } = await import("../account/confirmation.js");
    await confirmed(chat, () => running.beginAnew());
  } catch (error) {
    toastError(error);
  }
}
