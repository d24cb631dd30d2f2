// Sheet on a page at a former address: leads through the move, and erases this address when a new device has everything.

import { DeviceApproval } from "../encryption/device-approval.js";
import { encryption } from "../encryption/encryption.js";
import { t } from "../i18n/translation.js";
import { reloadWhenIdle } from "../ui/busy-tabs.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { ask, sheetBar, tell } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { toastError } from "../ui/toast.js";
import { onMove, readMoves } from "./move-messages.js";
import { stageOf } from "./move-rules.js";
import { askNewDevices, hasUnsent, isOutdated, uploadExpired } from "./move-transfer.js";
import { eraseOrigin, storedUsers } from "./origin-erasure.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Answer, Stage } from "./move-rules.js" */

/** @type {Record<Stage, string>} */
const STAGES = {
  unchecked: t("After the approval, check that all messages and files have arrived."),
  waiting: t("Open the new page for a moment, and come back. If nothing changes, check again."),
  copying: t("Keep the new page open. Files that only this device has are copied, too."),
  "needs-spare": t("On the new page, open Settings, Backup, and add a recovery code or a passkey."),
  unsent: t("Send or delete your unsent messages and drafts here."),
  complete: t("The new device has all your messages and files."),
};

export class MoveSheet extends LiveElement {
  /** Set before the element is connected. @type {Client} */
  chat = /** @type {any} */ (undefined);
  /** `url`: present address of the chat. */
  detail = { url: "" };
  #check = el("div", { class: "inset" });
  #erasure = el("div", { class: "inset" });
  #closed = new AbortController();
  /** Ids of the files that this sheet has begun to upload. @type {Set<string | undefined>} */
  #uploaded = new Set();
  #uploads = Promise.resolve();
  /** Number of the newest refresh. */
  #refreshes = 0;

  connectedCallback() {
    const { chat } = this;
    const approval = el(
      "div",
      { class: "inset" },
      el("p", { text: t("The new page shows a code. Its request then appears here.") }),
      Object.assign(new DeviceApproval(), { chat }),
    );
    const steps = [
      step(1, t("Log in at the new address"), this.#signIn()),
      step(2, t("Approve the new device"), approval),
      step(3, t("Check the new device"), this.#check),
      step(4, t("Erase this address"), this.#erasure),
    ];
    this.replaceChildren(sheetBar(t("Move to the new address")), el("div", { class: "sheet-body" }, ...steps));
    this.#show({ stage: "unchecked" });
    const refresh = () => void this.#refresh().catch((error) => console.warn("cannot follow the move:", error));
    this.onDisconnect(onMove(chat, refresh));
    this.onDisconnect(() => this.#closed.abort());
    this.listen(document, "securitypolicyviolation", (event) => void reloadIfPermitted(chat, event));
    this.watch(chat.link, ({ state }) => state === "live" && refresh());
  }

  #signIn() {
    const { url } = this.detail;
    const link = el("a", { class: "button wide", href: `${url}/chat/`, target: "_blank" }, bdi(new URL(url).host));
    const part = el("div", { class: "inset" }, link);
    const openAccount = () => emit(this, "open-sheet", { name: "settings", page: "account" });
    this.chat.call("GET /v1/passkeys", {}).then(({ password, passkeys }) => {
      const worksThere = passkeys.some(({ domain }) => `.${new URL(url).hostname}`.endsWith(`.${domain}`));
      if (password || !passkeys.length || worksThere) return;
      const text = t("Your passkey belongs to this address. Set a password first, or use your recovery code there.");
      part.prepend(el("p", { text }), button(t("Set password"), openAccount));
    }, toastError);
    return part;
  }

  async #load() {
    const { chat } = this;
    const [{ questions, answers }, devices] = await Promise.all([readMoves(chat), chat.devices()]);
    const question = questions.findLast(({ device }) => device === chat.me.value?.device);
    const state = stageOf({
      question,
      answers,
      origin: new URL(this.detail.url).origin,
      devices: devices.map(({ device }) => device),
      hasUnsent: await hasUnsent(chat),
    });
    return { ...state, question };
  }

  async #refresh() {
    const turn = ++this.#refreshes;
    const state = await this.#load();
    if (turn !== this.#refreshes) return;
    this.#show(state);
    for (const item of state.answer?.expired ?? []) {
      if (this.#uploaded.has(item.file)) continue;
      this.#uploaded.add(item.file);
      const { signal } = this.#closed;
      this.#uploads = this.#uploads
        .then(() => uploadExpired(this.chat, item, signal))
        .catch((error) => void (signal.aborted || toastError(error)));
    }
  }

  /** @param {{ stage: Stage, answer?: Answer }} state */
  #show({ stage, answer }) {
    const { messages = 0, files = 0 } = answer ?? {};
    const missing = t("Missing messages: {messages, number}. Missing files: {files, number}.", { messages, files });
    refill(
      this.#check,
      el("p", { role: "status", text: stage === "copying" ? `${missing} ${STAGES[stage]}` : STAGES[stage] }),
      stage !== "complete" && button(t("Check"), () => this.#ask()),
    );
    const erase = stage === "complete" && button(t("Erase this address"), () => this.#erase());
    if (erase) erase.classList.add("danger");
    const text = t("Until you erase them, a later owner of this address could read the chats that are stored here.");
    refill(this.#erasure, el("p", { text }), erase);
  }

  async #ask() {
    const running = encryption.value;
    if (running?.device.value.state !== "active") throw new Error(t("This device is not approved yet."));
    this.#uploaded.clear();
    await askNewDevices(this.chat, running);
  }

  async #erase() {
    const { chat } = this;
    const title = t("Erase this address");
    const text = t("This logs you out here, and deletes all that this browser stores for this address.");
    if (!(await ask({ title, text, choices: [{ value: "erase", label: t("Delete"), danger: true }] }))) return;
    // Another tab can have written a draft, or the new device can have logged out.
    const state = await this.#load();
    if (state.stage !== "complete") return this.#show(state);
    if (state.question && (await isOutdated(chat, state.question))) return this.#ask();
    const others = (await storedUsers()).filter((user) => user !== chat.user).join(", ");
    await chat.signOut();
    if (others)
      return tell(title, t("Other accounts still have chats here: {others}. Log in and move each one.", { others }));
    await eraseOrigin();
    // A reload would install the service worker again.
    location.replace(`${this.detail.url}/chat/`);
  }
}
customElements.define("move-sheet", MoveSheet);

/**
 * The first page after the change has the old policy, which forbids files at the new address. The stored page is newer.
 *
 * @param {Client} chat @param {SecurityPolicyViolationEvent} violation
 */
async function reloadIfPermitted(chat, { blockedURI }) {
  if (!/^https?:/.test(blockedURI)) return;
  const policy = (await caches.match("/chat/"))?.headers.get("content-security-policy");
  if (policy?.split(" ").includes(new URL(blockedURI).origin)) await reloadWhenIdle(chat);
}

/** @param {number} number @param {string} title @param {HTMLElement} content */
const step = (number, title, content) =>
  el("section", { class: "card" }, el("h3", { text: `${number}. ${title}` }), content);

/** Returns a button that runs its action once at a time, and shows a failure. @param {string} text @param {() => unknown} action */
function button(text, action) {
  const onclick = async () => {
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    await Promise.resolve().then(action).catch(toastError);
    element.ariaBusy = null;
  };
  const element = el("button", { type: "button", class: "button wide", "data-for": text, text, onclick });
  return element;
}
