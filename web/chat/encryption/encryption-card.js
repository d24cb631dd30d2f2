// Encryption of a conversation: a note at its beginning, a notice about new keys, and a page with the safety number.

import { isInvented } from "../demo/demo.js";
import { digitBlocks } from "./device-approval.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { encryption, encryptionOf } from "./encryption.js";
import { encryptLargeGroup } from "./large-groups.js";
import { icon } from "../ui/icon.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { ask } from "../ui/sheet.js";
import { reasonOf, toastError } from "../ui/toast.js";
import { t, tNodes } from "../i18n/translation.js";
import { fullName } from "../ui/names.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */

/** @param {string} state */
const isOpen = (state) => state === "open";

/** One line at the beginning of a conversation. It opens the details. */
export class EncryptionNote extends LiveElement {
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {Conv} */
  conv = /** @type {any} */ (undefined);

  connectedCallback() {
    // An invented person has no keys until a visitor opens that account.
    const isDemo = this.conv.startsWith("u:") && isInvented(this.chat.me.value?.user ?? "", this.conv.slice(2));
    const [openImage, openText] = isDemo
      ? ["info", t("Demo: encryption starts when both log in")]
      : ["lock-open", t("Messages are not end-to-end encrypted")];
    this.watch(encryptionOf(this.conv), ({ state }) => {
      const text = isOpen(state) ? openText : t("Messages are end-to-end encrypted");
      this.replaceChildren(
        state === "checking"
          ? ""
          : el(
              "button",
              {
                type: "button",
                onclick: () => emit(this, "open-sheet", { ...sheetOf(this.conv), page: "encryption" }),
              },
              icon(isOpen(state) ? openImage : "lock"),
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
 * @param {string} user @param {string} name @param {boolean | null} isCompared With `null`, a verification of these keys stays.
 */
async function acceptNewKeys(user, name, isCompared) {
  const answer = await ask({
    title: t("Send your messages of the last 30 days again?"),
    text: t(
      "The new device of {name} cannot read what you wrote before. Send it again only if you are sure that this device belongs to {name}.",
      { name },
    ),
    choices: [
      { value: "keep", label: t("Do not send") },
      { value: "send", label: t("Send again") },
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
          if (user === this.#user) this.#show(user, fullName(this.chat, user, name));
        });
    });
  }

  /** @param {string} user @param {string} name */
  #show(user, name) {
    this.replaceChildren(
      icon("key"),
      el(
        "span",
        {},
        ...tNodes("Your safety number with {name} has changed, for example because of a new phone.", {
          name: bdi(name),
        }),
      ),
      el("button", {
        type: "button",
        text: t("Compare"),
        onclick: () => emit(this, "open-sheet", { name: "person", user, page: "encryption" }),
      }),
      el("button", {
        type: "button",
        text: t("OK"),
        onclick: () => void acceptNewKeys(user, name, null).catch(toastError),
      }),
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
  /** Missing for conversations that are no groups. @type {import("../../client/rookery.js").GroupTalk | undefined} */
  talk;
  /** Shows the sheet again. */
  back = () => {};

  connectedCallback() {
    this.className = "card";
    this.watch(encryptionOf(this.conv), ({ state }) => {
      const text =
        state === "checking"
          ? ""
          : isOpen(state)
            ? t("Messages are not end-to-end encrypted.")
            : this.contact
              ? t("Messages are end-to-end encrypted. Compare the safety number.")
              : t("Messages are end-to-end encrypted.");
      refill(
        this,
        el(
          "button",
          { type: "button", class: "item", "data-for": "encryption", onclick: () => this.open() },
          icon(isOpen(state) ? "lock-open" : "lock"),
          el("span", { class: "item-text wrap" }, el("b", { text: t("Encryption") }), el("small", { text })),
          icon("forward"),
        ),
      );
    });
  }

  /** Shows the details. */
  open() {
    const page = Object.assign(new EncryptionPage(), { conv: this.conv, contact: this.contact, talk: this.talk });
    showPage(/** @type {HTMLElement} */ (this.closest("dialog > *")), t("Encryption"), this.back, page);
  }
}
customElements.define("encryption-card", EncryptionCard);

/** @param {import("../../client/rookery.js").GroupTalk} talk */
function encryptButton(talk) {
  const button = el("button", { type: "button", class: "button primary", text: t("Encrypt") });
  button.addEventListener("click", async () => {
    button.disabled = true;
    await encryptLargeGroup(talk).catch(toastError);
    button.disabled = false;
  });
  return button;
}

class EncryptionPage extends LiveElement {
  /** @type {Conv} */
  conv = /** @type {any} */ (undefined);
  /** @type {string | undefined} */
  contact;
  /** @type {EncryptionCard["talk"]} */
  talk;

  connectedCallback() {
    this.className = "transfer";
    this.watch(encryptionOf(this.conv), (state) => void this.#show(state));
  }

  /** @param {import("../../e2ee/seal.js").ConversationState} state */
  async #show({ state, reason, needsChoice, newKeys }) {
    // Without the keys of the contact, the page has no safety number.
    const keys = this.contact && (await encryption.value?.contact(this.conv.slice(2)).catch(() => undefined));
    if (!this.isConnected) return;
    const isLocked = state === "encrypted";
    refill(
      this,
      el("span", { class: "round-icon large" }, icon(isLocked ? "lock" : "lock-open")),
      el("h3", {
        text: isLocked
          ? t("End-to-end encrypted")
          : state === "checking"
            ? t("Checking…")
            : t("Not end-to-end encrypted"),
      }),
      el("p", {
        text: needsChoice
          ? t("A group with more than 500 devices is encrypted only if an admin chooses that.")
          : reason
            ? reasonOf(new Error(reason))
            : isLocked
              ? t("Only people in this chat can read its messages. Not even the server can.")
              : "",
      }),
      ...(keys ? this.#safetyNumber(keys, newKeys.length > 0) : []),
      ...(needsChoice && this.talk?.group.value.myRole === "admin" ? [encryptButton(this.talk)] : []),
    );
  }

  /** @param {import("../../e2ee/seal.js").Contact} keys @param {boolean} areNew */
  #safetyNumber({ number, verified, devices }, areNew) {
    const box = el("input", { type: "checkbox", class: "switch", checked: verified, "data-for": "verified" });
    const user = this.conv.slice(2);
    const name = this.contact ?? user;
    const verify = async () => {
      if (!areNew) await encryption.value?.verify(user, box.checked);
      else if (!(await acceptNewKeys(user, name, box.checked))) box.checked = verified;
    };
    box.addEventListener("change", () =>
      verify().catch((error) => {
        box.checked = !box.checked;
        toastError(error);
      }),
    );
    return [
      el("h4", { text: t("Safety number") }),
      digitBlocks(number, t("Safety number")),
      el(
        "p",
        { class: "note" },
        ...tNodes(
          "Meet or call {name}, and compare this number with the one on their device. If both are the same, nobody else can read your chat.",
          { name: bdi(name) },
        ),
      ),
      el(
        "label",
        { class: "item switched" },
        el("span", { class: "item-text wrap" }, el("b", { text: t("I have compared it") })),
        box,
      ),
      el(
        "p",
        { class: "note" },
        ...tNodes("{count, plural, one {{name} uses # device.} other {{name} uses # devices.}}", {
          name: bdi(name),
          count: devices.length,
        }),
      ),
    ];
  }
}
customElements.define("encryption-page", EncryptionPage);
