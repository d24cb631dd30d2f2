// Approval form: approves a new device of the user by its QR code, or by its digits.

import { asciiDigits } from "../../client/internal.js";
import { t, tNodes } from "../i18n/translation.js";
import { busyWith } from "../ui/busy-tabs.js";
import { bdi, el } from "../ui/element.js";
import { isMissingModule, reasonOf, toast } from "../ui/toast.js";
import { matchDeviceCode } from "./device-code.js";
import { requests } from "./encryption.js";

/** @import { Encryption, SealReasonCode } from "../../e2ee/seal.js" */
/** @import { CodeRefusal, Request } from "./device-code.js" */

/** Digits of a new device. */
const DIGITS = 24;

/** @type {Record<CodeRefusal, string>} */
const REFUSALS = {
  no_device_code: t(
    "This is not the code of a new device. Log in on your new device, and scan the code that it shows.",
  ),
  other_account: t("This code belongs to another account. Log in on your new device with your own account."),
  not_waiting: t(
    "No device is waiting with this code. If it was already used, scan the code that your new device shows now.",
  ),
};

export class ApprovalForm {
  #running;
  #user;
  #request;
  #input;
  /** Place of the scanner. Empty while the camera is off. */
  #viewfinder = el("div", { class: "viewfinder" });
  #scanButton = el("button", { type: "button", class: "button primary", text: t("Scan QR code") });
  #approveButton = el("button", { class: "button", text: t("Approve"), disabled: true });
  #digitsHint = el("p", { text: t("Or enter the digits that it shows:") });
  #error = el("p", { class: "error", role: "alert" });

  /** @param {Encryption} running @param {string} user @param {Request} request @param {() => void} refuse */
  constructor(running, user, request, refuse) {
    this.#running = running;
    this.#user = user;
    this.#request = request;
    this.#input = el("input", {
      inputMode: "numeric",
      autocomplete: "off",
      placeholder: "0000 0000 0000 0000 0000 0000",
      "aria-label": t("Digits of {device}", { device: request.name }),
      "data-for": `digits ${request.device}`,
      class: "digits-input",
      dir: "ltr",
      // A new value would break the composition of an input method.
      oninput: (/** @type {InputEvent} */ event) => event.isComposing || this.#formatDigits(),
      oncompositionend: () => this.#formatDigits(),
    });
    this.#scanButton.dataset.for = `scan ${request.device}`;
    this.#scanButton.addEventListener("click", () => void this.#toggleScanner());
    this.element = el(
      "form",
      { onsubmit: (/** @type {Event} */ event) => void this.#submitDigits(event) },
      el("h3", {}, ...tNodes("Is {device} your new device?", { device: bdi(request.name) })),
      el("p", {
        text: t(
          "Scan the code on its screen. It can then read your messages, so never use a code that somebody has sent you.",
        ),
      }),
      this.#viewfinder,
      this.#scanButton,
      this.#error,
      this.#digitsHint,
      el("div", { class: "field" }, this.#input),
      el(
        "div",
        { class: "pair" },
        el("button", { type: "button", class: "button danger", text: t("Not my device"), onclick: refuse }),
        this.#approveButton,
      ),
    );
  }

  /** Takes over the digits of the form that this one replaces. @param {ApprovalForm} earlier */
  copyDigits(earlier) {
    this.#input.value = earlier.#input.value;
    this.#formatDigits();
  }

  async #toggleScanner() {
    this.#showError("");
    if (this.#viewfinder.firstChild) return this.#showScanner(undefined);
    try {
      const { QrScanner } = await import("../ui/qr-scanner.js");
      const scanner = new QrScanner();
      this.#showScanner(scanner);
      for await (const text of scanner.texts()) await this.#submitCode(text);
    } catch (error) {
      this.#showScanner(undefined);
      this.#showError(isMissingModule(error) ? t("The page was not loaded completely.") : reasonOf(error));
      this.#digitsHint.textContent = t("Enter the digits of your new device instead:");
      this.#input.focus();
    }
  }

  /** @param {HTMLElement | undefined} scanner */
  #showScanner(scanner) {
    this.#viewfinder.replaceChildren(...(scanner ? [scanner] : []));
    this.#scanButton.textContent = scanner ? t("Stop scanning") : t("Scan QR code");
    this.#scanButton.classList.toggle("primary", !scanner);
  }

  /** Approves the device that a code names. Several waiting devices can have the same name. @param {string} text */
  async #submitCode(text) {
    const match = matchDeviceCode(text, this.#user, requests.value);
    if ("refusal" in match) return this.#showError(REFUSALS[match.refusal]);
    this.#showScanner(undefined);
    const mismatch = t("This code does not match the keys of the waiting device. Scan the code that it shows now.");
    if (!(await this.#approve(match.request, match.digits, mismatch))) this.#scanButton.focus();
  }

  #formatDigits() {
    const digits = asciiDigits(this.#input.value).replace(/\D/g, "").slice(0, DIGITS);
    this.#input.value = digits.replace(/(\d{4})(?=\d)/g, "$1 ");
    this.#approveButton.disabled = digits.length !== DIGITS;
    this.#approveButton.classList.toggle("primary", digits.length === DIGITS);
    this.#showScanner(undefined);
    this.#showError("");
  }

  /** @param {Event} event */
  async #submitDigits(event) {
    event.preventDefault();
    this.#approveButton.disabled = true;
    const mismatch = t("These are not the digits of the other device. Compare them again.");
    if (await this.#approve(this.#request, this.#input.value, mismatch)) return;
    this.#approveButton.disabled = false;
    this.#input.select();
  }

  /**
   * Returns whether the device is approved, and shows the result.
   *
   * @param {Request} request @param {string} digits @param {string} mismatch Text for digits of another key.
   */
  async #approve({ device, name }, digits, mismatch) {
    this.#showError("");
    Object.assign(this.#scanButton, { disabled: true, textContent: t("Approving…") });
    try {
      await busyWith(this.#running.approve(device, digits));
      toast(t("{device} is approved. Keep this page open until your earlier messages are there.", { device: name }));
      return true;
    } catch (error) {
      /** @type {Partial<Record<SealReasonCode, string>>} */
      const reasons = {
        seal_wrong_digits: mismatch,
        seal_device_offline: t("{device} does not answer. Open Rookery there, and try again.", { device: name }),
      };
      this.#showError(reasons[/** @type {{ reasonCode: SealReasonCode }} */ (error).reasonCode] ?? reasonOf(error));
      return false;
    } finally {
      this.#scanButton.disabled = false;
      this.#showScanner(undefined);
    }
  }

  /** @param {string} text */
  #showError(text) {
    // The camera sees a code many times, and screen readers would repeat its refusal.
    if (this.#error.textContent !== text) this.#error.textContent = text;
  }
}
