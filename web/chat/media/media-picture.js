// One picture or video in a conversation: its thumbnail, the picture itself, and the progress of its file.

import { hasOriginal, statedSize } from "../../client/internal.js";
import { saveFile } from "../actions/saved-files.js";
import { el } from "../ui/element.js";
import { preview } from "../messages/kinds/table.js";
import { formOf, isSticker, lengthOf, mediaOf } from "../messages/message-text.js";
import { thumbAddress } from "../messages/thumbnail.js";
import { icon } from "../ui/icon.js";
import { planRetry } from "./download-retry.js";
import { extensionOf, isUndecodable, knownAddress, loadAddress, sizeOf } from "./media-files.js";
import { previewOf } from "./photo-preview.js";
import { ringButton, setPart } from "../ui/progress-ring.js";
import { reasonOf } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Pictures are loaded this far outside of the visible part. */
const NEAR = "1000px";
/** Areas in which pictures scroll. */
const SCROLLER = ".scroll, .sheet-body";
/** Larger pictures are loaded when the user asks for them, in bytes. */
const LOAD_MAX = 12_000_000;
/** The same while the browser saves data. */
const SAVING_LOAD_MAX = 50_000;
/** Time without a picture after which the ring is shown. */
const PATIENCE_MS = 300;
/** Side of a square with as many pixels as the preview of a photo that is not shrunk yet. */
const PREVIEW_SIDE = 500;

/** @type {WeakMap<Element, IntersectionObserver>} */
const observers = new WeakMap();

/** Returns the observer of the area in which a picture scrolls. A margin has no effect on any other root. @param {Element} picture */
function observerFor(picture) {
  const root = picture.closest(SCROLLER) ?? document.documentElement;
  const observer =
    observers.get(root) ??
    new IntersectionObserver(
      (entries) => {
        for (const { isIntersecting, target } of entries)
          if (isIntersecting) /** @type {MediaPicture} */ (target).loadWhenNear();
      },
      { root: root === document.documentElement ? null : root, rootMargin: NEAR },
    );
  observers.set(root, observer);
  return observer;
}

export class MediaPicture extends HTMLElement {
  /** @type {Message} */
  message = /** @type {any} */ (undefined);
  /** Whether the thumbnail is enough, as in a gallery. */
  isSmall = false;
  /** Pictures among which the viewer moves. Default: those of the open chat. @type {import("./viewer.js").Series | undefined} */
  series;
  /** @type {Context} */
  #context = /** @type {any} */ (undefined);
  #picture = el("img", { class: "full", alt: "", decoding: "async", draggable: false });
  #open = el("button", { type: "button", class: "open", "data-for": "open" });
  /** @type {HTMLElement | undefined} */
  #ring;
  /** Ends the loading. @type {AbortController | undefined} */
  #loading;
  /** Set while the picture waits to come near the visible part. @type {IntersectionObserver | undefined} */
  #observer;
  /** Set while a preview stands in for a photo that is not shrunk yet. @type {AbortController | undefined} */
  #previewing;
  /** Number of attempts in a row that have found no connection. */
  #failures = 0;
  #cancelRetry = () => {};
  /** Largest download, in bytes. Infinite once the user must ask for the picture. */
  #sizeMax = Object(navigator).connection?.saveData ? SAVING_LOAD_MAX : LOAD_MAX;

  connectedCallback() {
    if (this.#failures) this.#planRetry();
    if (this.isSmall || this.matches(".loaded, .failed, .stopped")) return;
    this.#observer = observerFor(this);
    this.#observer.observe(this);
  }

  disconnectedCallback() {
    this.#observer?.unobserve(this);
    this.#cancelRetry();
  }

  #planRetry() {
    this.#cancelRetry();
    if (this.isConnected && this.matches(".failed"))
      this.#cancelRetry = planRetry(this.#context.chat, this.#failures - 1, () => void this.load());
  }

  /**
   * @param {Message} message
   * @param {Context} context
   */
  show(message, context) {
    const isNew = !this.message;
    this.message = message;
    this.#context = context;
    const file = mediaOf(message);
    if (!file) return;
    const isVideo = formOf(file) === "video";
    if (!file.thumb) this.isSmall = false;
    if (isNew) {
      this.#open.addEventListener(
        "click",
        () => void (isSticker(this.message) ? this.#openStickerMenu() : this.#openViewer()),
      );
      this.dataset.message = message.key;
      this.replaceChildren(this.#picture, this.#open);
      this.classList.toggle("small", this.isSmall);
    }
    const thumb = thumbAddress(file);
    if (thumb && !this.querySelector(".thumb")) this.prepend(el("img", { class: "thumb", alt: "", src: thumb }));
    if (isVideo) {
      this.querySelectorAll(".play-mark, .length").forEach((old) => old.remove());
      this.append(
        el("span", { class: "play-mark", "aria-hidden": "true" }, icon("play")),
        el(
          "span",
          { class: "length", "aria-hidden": "true" },
          icon("video"),
          file.ms ? lengthOf(file.ms) : extensionOf(file),
        ),
      );
      this.classList.add("video");
    }
    const label = isSticker(message)
      ? t("Sticker")
      : openLabel(isVideo, file.text ? preview(message, context.nameOf, context.me) : undefined);
    this.#open.ariaLabel = file.ms ? `${label}, ${lengthOf(file.ms)}` : label;
    if (this.#previewing && !hasOriginal(message)) this.#endPreview();
    const known = !this.isSmall && !hasOriginal(message) && knownAddress(message);
    // A second address would interrupt the decoding, and the browser would report a damaged picture.
    if (known && !this.#picture.src && !this.#loading) void this.load();
    this.#showSending();
  }

  /** The picture is near the visible part. Videos are loaded when they are opened. */
  loadWhenNear() {
    this.#observer?.unobserve(this);
    const file = mediaOf(this.message);
    if (!file || formOf(file) === "video" || this.#picture.src || this.#loading) return;
    if (hasOriginal(this.message)) return void this.#showPreview();
    const size = statedSize(file);
    if (size > this.#sizeMax) this.#offerLarge(t("Load photo, {size}", { size: sizeOf(size) }));
    else void this.load();
  }

  async #showPreview() {
    if (this.#previewing) return;
    const { signal } = (this.#previewing = new AbortController());
    const photo = await this.#context.chat.openFile(this.message).catch(() => {
      // The outbox refuses a message whose file is lost, and its row says so.
    });
    const preview = photo && (await previewOf(photo, PREVIEW_SIDE, signal));
    if (preview && !signal.aborted) this.#picture.before(preview);
  }

  #endPreview() {
    this.#previewing?.abort();
    this.#previewing = undefined;
    this.loadWhenNear();
  }

  /** @param {string} label */
  #offerLarge(label) {
    this.#sizeMax = Infinity;
    this.#offer("save", label, "stopped");
  }

  async load() {
    const loading = (this.#loading = new AbortController());
    this.#cancelRetry();
    this.classList.remove("failed", "stopped");
    this.querySelector(".unshown")?.remove();
    let part = 0;
    const timer = setTimeout(() => {
      this.#setRing("close", t("Stop loading"), () => loading.abort());
      this.#setPart(part);
    }, PATIENCE_MS);
    try {
      const address = await loadAddress(this.#context.chat, this.message, {
        signal: loading.signal,
        sizeMax: this.#sizeMax,
        onProgress: (now) => {
          part = now;
          this.#setPart(now);
        },
      });
      await this.#fill(address);
    } catch (error) {
      if (loading.signal.aborted) this.#offer("save", t("Load photo"), "stopped");
      else if (Object(error).code === "too_large" && this.#sizeMax < Infinity) this.#offerLarge(t("Load photo"));
      // `decode()` also fails for lack of memory. The picture then has a size, and another attempt can succeed.
      else if (isUndecodable(error) && !this.#picture.naturalWidth) this.#offerToSave();
      else this.#showFailure(error);
    } finally {
      clearTimeout(timer);
      this.#loading = undefined;
      if (!this.matches(".failed, .stopped")) this.#showSending();
    }
  }

  /** @param {string} address */
  async #fill(address) {
    this.#picture.src = address;
    await this.#picture.decode();
    this.classList.add("loaded");
    const preview = this.querySelector("canvas");
    if (preview)
      void Promise.allSettled(this.#picture.getAnimations().map((fade) => fade.finished)).then(() => preview.remove());
  }

  /** @param {any} error */
  #showFailure(error) {
    const reason = reasonOf(error);
    if (error?.reasonCode === "file_expired") this.append(el("span", { class: "unshown", text: reason }));
    this.#offer("refresh", t("Try again. {reason}", { reason }), "failed");
    this.#failures = error?.retry ? this.#failures + 1 : 0;
    if (this.#failures) this.#planRetry();
  }

  #offerToSave() {
    this.classList.add("failed");
    this.append(el("span", { class: "unshown", text: t("This photo cannot be shown here.") }));
    this.#setRing("save", t("Save"), () => void saveFile(this.#context.chat, this.message));
  }

  /** Shows the progress of an own file, with a button that cancels it. */
  #showSending() {
    const { message } = this;
    if (this.#loading || this.matches(".failed, .stopped")) return;
    if (message.state !== "waiting" || message.progress === undefined) {
      this.#ring?.remove();
      this.#ring = undefined;
      return;
    }
    if (!this.#ring) this.#setRing("close", t("Cancel sending"), () => void this.#context.talk.discard(this.message));
    this.#setPart(message.progress);
  }

  /**
   * @param {string} name
   * @param {string} label
   * @param {"failed" | "stopped"} state
   */
  #offer(name, label, state) {
    this.classList.add(state);
    this.#setRing(name, label, () => void this.load());
  }

  /**
   * @param {string} name
   * @param {string} label
   * @param {() => void} run
   */
  #setRing(name, label, run) {
    this.#ring?.remove();
    this.#ring = ringButton(name, label, run);
    this.append(this.#ring);
  }

  /** @param {number} part */
  #setPart(part) {
    if (this.#ring) setPart(this.#ring, part);
  }

  async #openStickerMenu() {
    const { openStickerMenu } = await import("../emoji/sticker-menu.js");
    openStickerMenu(this.#context.chat, this.message, this.#open);
  }

  async #openViewer() {
    const { chat, talk, nameOf, me } = this.#context;
    const { openViewer } = await import("./viewer.js");
    openViewer({
      chat,
      talk,
      nameOf,
      me,
      message: this.message,
      series: this.series,
      from: this.closest("talk-view") ? this : undefined,
    });
  }
}
customElements.define("media-picture", MediaPicture);

/** @param {boolean} isVideo @param {string} [caption] */
function openLabel(isVideo, caption) {
  if (caption === undefined) return isVideo ? t("Open video") : t("Open photo");
  return isVideo ? t("Open video: {caption}", { caption }) : t("Open photo: {caption}", { caption });
}
