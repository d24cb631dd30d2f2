// Preview bar: offers a preview for the first link in the input. Nothing is fetched before the user asks for it.

import { t } from "../i18n/translation.js";
import { previewCard, webLinksIn } from "../messages/preview-card.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { toast, toastError } from "../ui/toast.js";

/** @import { Chat, LinkPreview } from "../../client/rookery.js" */

export class PreviewBar {
  element = el("div", { class: "preview-bar", hidden: true });
  /** Preview to send with the text. @type {LinkPreview | undefined} */
  preview;
  /** Whether the next message is encrypted. Clear text cannot have a preview. */
  isEncrypted = false;
  /** @type {string | undefined} */
  #link;
  #box;

  /** @param {{ chat: Chat, focus(): void }} box The input. */
  constructor(box) {
    this.#box = box;
  }

  /** Follows the text of the input. @param {string} text */
  async update(text) {
    const [link] = this.isEncrypted ? webLinksIn(text) : [];
    if (link === this.#link) return;
    this.#link = link;
    this.#offer();
    const isOffered = !!link && (await signInOptions()).previews;
    if (link === this.#link) this.element.hidden = !isOffered;
  }

  #offer() {
    this.preview = undefined;
    const onclick = () => void this.#add().catch(toastError);
    this.element.replaceChildren(
      el("button", { type: "button", class: "offer", onclick }, icon("link"), t("Add preview")),
    );
  }

  async #add() {
    const link = this.#link;
    const { hasConsent, requestPreview } = await import("./preview-request.js");
    if (!link || !(await hasConsent(this.#box.chat)) || link !== this.#link) return;
    const status = el("span", { class: "offer", role: "status", text: t("Loading preview…") });
    this.element.replaceChildren(status);
    this.#box.focus();
    try {
      const preview = await requestPreview(this.#box.chat, link);
      // Another link, or the sending of the message, has replaced the status.
      if (status.isConnected) this.#show(preview);
    } catch (error) {
      if (!status.isConnected) return;
      this.#offer();
      if (!["not_found", "bad_request"].includes(Object(error).code)) throw error;
      toast(t("This link has no preview."));
    }
  }

  /** @param {LinkPreview} preview */
  #show(preview) {
    this.preview = preview;
    const onclick = () => {
      this.#offer();
      this.#box.focus();
    };
    this.element.replaceChildren(
      previewCard(preview),
      el("button", { type: "button", class: "icon-button", "aria-label": t("Remove preview"), onclick }, icon("close")),
    );
  }
}
