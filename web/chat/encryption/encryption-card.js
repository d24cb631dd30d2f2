// Encryption of a conversation: a note at its beginning, a notice about new keys, and a page with the safety number.

import { digitBlocks } from "./device-approval.js";
import { el, emit, LiveElement } from "../ui/element.js";
import { encryption, encryptionOf } from "./encryption.js";
import { icon } from "../ui/icon.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { ask } from "../ui/sheet.js";
import { reasonOf, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */

/** @param {string} state */
const isOpen = (state) => state === "open";

/** One line at the beginning of a conversation. It opens the details. */
export class EncryptionNote extends LiveElement {
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);

  connectedCallback() {
    this.watch(encryptionOf(this.conv), ({ state }) => {
      const text = isOpen(state) ? "Messages are not end-to-end encrypted" : "Messages are end-to-end encrypted";
      this.replaceChildren(
        state === "checking"
          ? ""
          : el(
              "button",
              {
                type: "button",
                onclick: () => emit(this, "open-sheet", { ...sheetOf(this.conv), page: "encryption" }),
              },
              icon(isOpen(state) ? "lock-open" : "lock"),
              text,
            ),
      );
    });
  }
}
customElements.define("encryption-note", EncryptionNote);

/** @param {Conv} conv */
function sheetOf(conv) {
  return conv.startsWith("g:") ? { name: "group", conv } : { name: "person", user: conv.slice(2) };
}

/**
 * Accepts the new keys of a contact. Asks first whether their device may get earlier messages. Returns false after Cancel.
 *
 * @param {string} user @param {string} name @param {boolean} isCompared
 */
async function accept(user, name, isCompared) {
  const answer = await ask({
    title: "Send your messages of the last 30 days again?",
    text: `The new device of ${name} cannot read what you wrote before. Send it again only if you are sure that this device belongs to ${name}.`,
    choices: [
      { value: "keep", label: "Do not send" },
      { value: "send", label: "Send again" },
    ],
  });
  if (answer) await encryption.value?.verify(user, isCompared, { resend: answer === "send" });
  return !!answer;
}

/** Notice above the input: the keys of a contact are new. */
export class KeyNotice extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);
  /** @type {string | undefined} */
  #user;

  connectedCallback() {
    this.role = "status";
    this.watch(encryptionOf(this.conv), ({ newKeys: [user] }) => {
      if (user === this.#user) return;
      this.#user = user;
      if (!user) this.replaceChildren();
      // The name can arrive later.
      else
        this.watch(this.chat.person(user), ({ name }) => {
          if (user === this.#user) this.#show(user, name || user);
        });
    });
  }

  /** @param {string} user @param {string} name */
  #show(user, name) {
    this.replaceChildren(
      icon("key"),
      el("span", { text: `${name} has new keys, for example because of a new phone.` }),
      el("button", {
        type: "button",
        text: "Compare",
        onclick: () => emit(this, "open-sheet", { name: "person", user, page: "encryption" }),
      }),
      el("button", { type: "button", text: "OK", onclick: () => void accept(user, name, false).catch(toastError) }),
    );
  }
}
customElements.define("key-notice", KeyNotice);

/** Entry of the sheet about a person or group. It opens the page with the details. */
export class EncryptionCard extends LiveElement {
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);
  /** Name of the contact. Missing for groups and notes to oneself. @type {string | undefined} */
  contact;
  /** Shows the sheet again. */
  back = () => {};

  connectedCallback() {
    this.className = "card";
    this.watch(encryptionOf(this.conv), ({ state }) => {
      const text =
        state === "checking"
          ? ""
          : isOpen(state)
            ? "Messages are not end-to-end encrypted."
            : this.contact
              ? "Messages are end-to-end encrypted. Compare the safety number."
              : "Messages are end-to-end encrypted.";
      refill(
        this,
        el(
          "button",
          { type: "button", class: "item", "data-for": "encryption", onclick: () => this.open() },
          icon(isOpen(state) ? "lock-open" : "lock"),
          el("span", { class: "item-text wrap" }, el("b", { text: "Encryption" }), el("small", { text })),
          icon("forward"),
        ),
      );
    });
  }

  /** Shows the details. */
  open() {
    const page = Object.assign(new EncryptionPage(), { conv: this.conv, contact: this.contact });
    showPage(/** @type {HTMLElement} */ (this.closest("dialog > *")), "Encryption", this.back, page);
  }
}
customElements.define("encryption-card", EncryptionCard);

class EncryptionPage extends LiveElement {
  /** @type {Conv} */
  conv = /** @type {any} */ (undefined);
  /** @type {string | undefined} */
  contact;

  connectedCallback() {
    this.className = "transfer";
    this.watch(encryptionOf(this.conv), (state) => void this.#show(state));
  }

  /** @param {import("../../e2ee/seal.js").ConversationState} state */
  async #show({ state, reason, newKeys }) {
    const keys = this.contact && (await encryption.value?.contact(this.conv.slice(2)).catch(() => undefined));
    if (!this.isConnected) return;
    const isLocked = state === "encrypted";
    refill(
      this,
      el("span", { class: "round-icon large" }, icon(isLocked ? "lock" : "lock-open")),
      el("h3", {
        text: isLocked ? "End-to-end encrypted" : state === "checking" ? "Checking …" : "Not end-to-end encrypted",
      }),
      el("p", {
        text: reason
          ? reasonOf(new Error(reason))
          : isLocked
            ? "Only the devices of the people in this conversation can read its messages. The server cannot."
            : "",
      }),
      ...(keys ? this.#number(keys, newKeys.length > 0) : []),
    );
  }

  /** @param {import("../../e2ee/seal.js").Contact} keys @param {boolean} areNew */
  #number({ number, verified, devices }, areNew) {
    const box = el("input", { type: "checkbox", class: "switch", checked: verified, "data-for": "verified" });
    const user = this.conv.slice(2);
    const verify = async () => {
      if (!areNew) await encryption.value?.verify(user, box.checked);
      else if (!(await accept(user, this.contact ?? user, box.checked))) box.checked = verified;
    };
    box.addEventListener("change", () =>
      verify().catch((error) => {
        box.checked = !box.checked;
        toastError(error);
      }),
    );
    return [
      el("h4", { text: "Safety number" }),
      digitBlocks(number, "Safety number"),
      el("p", {
        class: "note",
        text:
          `Meet or call ${this.contact}, and compare this number with the one on their device. ` +
          "If both are the same, nobody reads along.",
      }),
      el(
        "label",
        { class: "item switched" },
        el("span", { class: "item-text wrap" }, el("b", { text: "I have compared it" })),
        box,
      ),
      el("p", {
        class: "note",
        text: `${this.contact} uses ${devices.length === 1 ? "1 device" : `${devices.length} devices`}.`,
      }),
    ];
  }
}
customElements.define("encryption-page", EncryptionPage);
