// Approval of a new device: its digits on the new device, and a field for them on the others.

import { bdi, el, LiveElement } from "../ui/element.js";
import { checkRequests, encryption, requests } from "./encryption.js";
import { icon } from "../ui/icon.js";
import { refill } from "../ui/sheet-page.js";
import { ask } from "../ui/sheet.js";
import { reasonOf, toast, toastError } from "../ui/toast.js";
import { t, tNodes } from "../i18n/translation.js";

/** @typedef {import("../../e2ee/seal.js").Encryption} Encryption */

/** Digits of a new device. */
const DIGITS = 24;

export class DeviceApproval extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  #shown = "";

  connectedCallback() {
    this.watch(encryption, (running) => {
      if (!running) return;
      this.watch(running.device, () => this.#show(running));
      this.watch(requests, () => this.#show(running));
    });
  }

  /** @param {Encryption} running */
  #show(running) {
    const { state, digits = "", reason = "" } = running.device.value;
    const asking = state === "active" ? requests.value : [];
    // Entered digits stay while other values change.
    const shown = JSON.stringify([state, digits, reason, asking]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    refill(
      this,
      ...(state === "waiting"
        ? digits
          ? this.#ownDigits(running, digits)
          : this.#replacedNotice(running)
        : state === "failed"
          ? [el("p", { class: "hint" }, icon("lock-open"), el("span", { text: reasonOf(new Error(reason)) }))]
          : asking.map(({ device, name }) => this.#requestForm(running, device, name))),
    );
  }

  /** @param {Encryption} running @param {string} digits */
  #ownDigits(running, digits) {
    return [
      el("h3", { text: t("Approve this device") }),
      el("p", { text: t("Open Rookery on a device that you already use. It asks for these digits.") }),
      digitBlocks(digits, t("Digits of this device")),
      el("p", { class: "note", text: t("Until then, this device cannot read your messages.") }),
      el("p", {
        class: "note",
        text: t("If you have used Rookery in this browser before, the browser has deleted its messages and keys."),
      }),
      el("button", {
        type: "button",
        class: "button plain small",
        "data-for": "anew",
        text: t("I have no other device"),
        onclick: () => void beginAnew(running),
      }),
    ];
  }

  /** Another device of the user has begun anew. @param {Encryption} running */
  #replacedNotice(running) {
    const user = this.chat.me.value?.user ?? "";
    return [
      el("h3", { text: t("Another device has replaced your keys") }),
      el("p", {
        text: t("If that was not you, somebody knows your password. Change it, log out that device, and begin anew."),
      }),
      el(
        "div",
        { class: "pair" },
        el("button", {
          type: "button",
          class: "button danger",
          text: t("Begin anew"),
          onclick: () => void beginAnew(running),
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

  /** @param {Encryption} running @param {string} device @param {string} name */
  #requestForm(running, device, name) {
    const input = el("input", {
      inputMode: "numeric",
      autocomplete: "off",
      placeholder: "0000 0000 0000 0000 0000 0000",
      "aria-label": t("Digits of {device}", { device: name }),
      "data-for": `digits ${device}`,
      class: "digits-input",
      dir: "ltr",
    });
    const error = el("p", { class: "error", role: "alert" });
    const approve = el("button", { class: "button primary", text: t("Approve"), disabled: true });
    input.addEventListener("input", () => {
      input.value = inBlocks(input.value);
      approve.disabled = onlyDigits(input.value).length !== DIGITS;
      error.textContent = "";
    });
    return el(
      "form",
      {
        onsubmit: async (/** @type {Event} */ event) => {
          event.preventDefault();
          approve.disabled = true;
          try {
            await running.approve(device, onlyDigits(input.value));
            toast(
              t("{device} is approved. Keep this page open until your earlier messages are there.", { device: name }),
            );
          } catch (problem) {
            error.textContent = reasonOf(problem);
            input.select();
          }
        },
      },
      el("h3", {}, ...tNodes("Is {device} your new device?", { device: bdi(name) })),
      el("p", { text: t("Enter the digits that it shows. It can then read your messages.") }),
      el("div", { class: "field" }, input),
      error,
      el(
        "div",
        { class: "pair" },
        el("button", {
          type: "button",
          class: "button danger",
          text: t("Not my device"),
          onclick: () => void this.#refuse(device, name),
        }),
        approve,
      ),
    );
  }

  /** @param {string} device @param {string} name */
  async #refuse(device, name) {
    if (
      !(await ask({
        title: t("Log out {device}?", { device: name }),
        text: t(
          "If that device is online, it deletes its messages. Somebody else may know your password. Change it under Settings, Account.",
        ),
        choices: [{ value: "out", label: t("Log out"), danger: true }],
      }))
    )
      return;
    try {
      await this.chat.removeDevice(device);
      await checkRequests(this.chat);
    } catch (error) {
      toastError(error);
    }
  }
}
customElements.define("device-approval", DeviceApproval);

/** @param {string} text */
function onlyDigits(text) {
  return text.replace(/\D/g, "");
}

/** Divides entered digits into blocks of four. @param {string} text */
export function inBlocks(text) {
  return onlyDigits(text)
    .slice(0, DIGITS)
    .replace(/(\d{4})(?=\d)/g, "$1 ");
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

/** Goes on without the other devices, after a warning. @param {Encryption} running */
async function beginAnew(running) {
  if (
    !(await ask({
      title: t("Have you lost all other devices?"),
      text: t(
        "Do this only if you cannot open Rookery on any other device. Encrypted messages that you wrote on your other devices stay unreadable here. Your contacts can send theirs of the last 30 days again. Your contacts see that your keys are new. Your other devices must be approved again.",
      ),
      choices: [{ value: "anew", label: t("Begin anew"), danger: true }],
    }))
  )
    return;
  try {
    await running.beginAnew();
  } catch (error) {
    toastError(error);
  }
}
