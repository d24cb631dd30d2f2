// Viewer pane: one picture or video of the viewer, in the middle or waiting beside it.

import { saveFile } from "../actions/saved-files.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fileTile } from "./file-tile.js";
import { factsOf, isUndecodable, loadAddress, onUnplayable } from "./media-files.js";
import { formOf, mediaOf } from "../messages/message-text.js";
import { thumbAddress } from "../messages/thumbnail.js";
import { reasonOf } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @import { Chat, MediaFile, Message } from "../../client/rookery.js" */

/** Largest neighbour that is loaded in advance, in bytes after unpacking. */
const PRELOAD_MAX = 12_000_000;

export class ViewerPane {
  element = el("div", { class: "viewer-pane" });
  #chat;
  #message;
  #file;
  #isCurrent = false;
  /** @type {"empty" | "loading" | "filled" | "failed"} */
  #state = "empty";
  #isClosed = false;
  /** Address of a video, which can be in memory. @type {string | undefined} */
  #videoAddress;

  /** @param {Chat} chat @param {Message} message A message with a photo or a video. */
  constructor(chat, message) {
    this.#chat = chat;
    this.#message = message;
    const { w, h } = (this.#file = /** @type {MediaFile} */ (mediaOf(message)));
    this.isVideo = formOf(this.#file) === "video";
    this.element.classList.toggle("video", this.isVideo);
    if (w && h) {
      this.element.style.setProperty("--width", `${w}px`);
      this.element.style.setProperty("--shape", `${w / h}`);
    }
    this.#showThumb();
  }

  /** Puts the pane in the middle (0), before it or after it. Only the video in the middle loads and plays. @param {-1 | 0 | 1} place */
  moveTo(place) {
    this.#isCurrent = place === 0;
    this.element.style.setProperty("--place", `${place}`);
    this.element.inert = !this.#isCurrent;
    this.element.ariaHidden = this.#isCurrent ? null : "true";
    const video = this.element.querySelector("video");
    if (video && !this.#isCurrent) Object.assign(video, { autoplay: false }).pause();
    if (this.#isCurrent ? /empty|failed/.test(this.#state) : this.#state === "empty" && !this.isVideo)
      void this.#load();
  }

  close() {
    this.#isClosed = true;
    this.element.remove();
    if (this.#videoAddress) URL.revokeObjectURL(this.#videoAddress);
  }

  /** @param {Element} [mark] */
  #showThumb(mark) {
    const src = thumbAddress(this.#file);
    this.element.replaceChildren(
      src ? el("img", { class: "thumb", alt: "", src, draggable: false }) : "",
      this.isVideo ? el("span", { class: "play-mark", "aria-hidden": "true" }, icon("play")) : "",
      mark ?? "",
    );
  }

  async #load() {
    const isAhead = !this.#isCurrent;
    this.#state = "loading";
    this.#showThumb(el("span", { class: "spinner", role: "status", "aria-label": t("Loading") }));
    try {
      this.element.replaceChildren(await (this.isVideo ? this.#loadVideo() : this.#loadPhoto(isAhead)));
      this.#state = "filled";
    } catch (error) {
      this.#state = "failed";
      if (isUndecodable(error)) this.#offerToSave(t("This photo cannot be shown here."));
      else if (!isAhead) this.element.replaceChildren(el("p", { role: "alert", text: reasonOf(error) }));
      // A neighbour is loaded again in the middle, without a limit, and reports a failure then.
      else if (this.#isCurrent && !this.#isClosed) void this.#load();
      else this.#showThumb();
    }
  }

  /** @param {boolean} isAhead */
  async #loadPhoto(isAhead) {
    const src = await loadAddress(this.#chat, this.#message, isAhead ? { sizeMax: PRELOAD_MAX } : undefined);
    const picture = el("img", { class: "full", alt: this.#file.text ?? t("Photo"), src, draggable: false });
    if (!this.#isClosed) await picture.decode();
    return picture;
  }

  async #loadVideo() {
    const src = (this.#videoAddress = await this.#chat.fileUrl(this.#message));
    if (this.#isClosed) {
      URL.revokeObjectURL(src);
      return "";
    }
    const poster = thumbAddress(this.#file);
    const video = el("video", { controls: true, autoplay: this.#isCurrent, playsInline: true, src, poster });
    onUnplayable(video, () => this.#offerToSave(t("This video cannot be played here.")));
    return video;
  }

  /** @param {string} text */
  #offerToSave(text) {
    this.element.replaceChildren(
      el(
        "div",
        { class: "file-card" },
        fileTile(this.#file),
        el("p", { role: "alert", text }),
        el("small", { text: factsOf(this.#file) }),
        el("button", {
          type: "button",
          class: "button primary",
          text: t("Save file"),
          onclick: () => void saveFile(this.#chat, this.#message),
        }),
      ),
    );
  }
}
