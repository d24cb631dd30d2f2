// Files of a message: an album of pictures, a recording, or a file with its name.

import { hasOriginal } from "../../client/internal.js";
import { claimsPdf } from "../actions/pdf-viewer.js";
import { saveFile, viewOrSaveFile } from "../actions/saved-files.js";
import { el } from "../ui/element.js";
import { filePage, fileTile } from "./file-tile.js";
import { factsOf, fileKey } from "./media-files.js";
import { MediaPicture } from "./media-picture.js";
import { inOrder, linesOf } from "../messages/message-blocks.js";
import { formOf, mediaOf } from "../messages/message-text.js";
import { ringButton, setPart } from "../ui/progress-ring.js";
import { VoiceMessage } from "./voice-message.js";
import { t } from "../i18n/translation.js";

/** @typedef {import("../../client/rookery.js").MediaFile} MediaFile */
/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Largest and smallest size of a picture, in pixels. */
const WIDTH = 336;
const HEIGHT = 420;
const LEAST = 140;
/** Proportions of the pictures of an album. Others are cut at their edges. */
const NARROW = 0.6;
const WIDE = 1.8;
/** Greatest height of a line of an album. */
const LINE = 250;

/** The element stays while its row renders again, so that pictures do not flicker. */
export class MediaBox extends HTMLElement {
  /** @type {Map<string, MediaPicture>} */
  #pictures = new Map();
  /** Keys of the shown files. */
  #shown = "";
  /** @type {VoiceMessage | undefined} */
  #voice;

  /**
   * @param {readonly Message[]} messages
   * @param {Context} context
   */
  show(messages, context) {
    const [message] = /** @type {[Message]} */ (messages);
    const file = mediaOf(message);
    if (!file) return;
    const form = formOf(file);
    if (form === "photo" || form === "video") this.#showPictures(messages, context);
    else if (form === "file") this.#showFile(message, file, context);
    else {
      if (!this.#voice || this.#shown !== fileKey(message)) this.#voice = new VoiceMessage();
      this.#shown = fileKey(message);
      this.#voice.show(message, context);
      if (!this.contains(this.#voice)) this.replaceChildren(this.#voice);
    }
  }

  /**
   * @param {readonly Message[]} messages
   * @param {Context} context
   */
  #showPictures(messages, context) {
    const sorted = inOrder(messages);
    for (const message of sorted) {
      const picture = this.#pictures.get(fileKey(message)) ?? new MediaPicture();
      this.#pictures.set(fileKey(message), picture);
      picture.show(message, context);
    }
    const files = sorted.map((message) => /** @type {Partial<MediaFile>} */ (mediaOf(message) ?? {}));
    const shown = JSON.stringify([sorted.map(fileKey), files.map(({ w, h }) => [w, h])]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    const pictures = sorted.map((each) => /** @type {MediaPicture} */ (this.#pictures.get(fileKey(each))));
    const [first] = /** @type {[MediaPicture]} */ (pictures);
    if (pictures.length === 1) {
      const [width, height] = fit(files[0] ?? {});
      this.style.width = `${width}px`;
      first.style.aspectRatio = `${width} / ${height}`;
      this.replaceChildren(first);
      return;
    }
    const shapes = files.map(({ w = 1, h = 1 }) => Math.min(WIDE, Math.max(NARROW, w / h)));
    let next = 0;
    this.style.width = `${WIDTH}px`;
    this.replaceChildren(
      ...linesOf(shapes).map((count) => {
        const line = pictures.slice(next, next + count);
        line.forEach((picture, index) => {
          picture.style.aspectRatio = "";
          // A sum below 1 would leave a part of the line empty.
          picture.style.flexGrow = String(shapes[next + index] / NARROW);
        });
        const sum = shapes.slice(next, next + count).reduce((all, shape) => all + shape, 0);
        next += count;
        const row = el("div", { class: "album-line" }, ...line);
        row.style.aspectRatio = `${WIDTH} / ${Math.min(LINE, WIDTH / sum)}`;
        return row;
      }),
    );
  }

  /**
   * @param {Message} message
   * @param {MediaFile} file
   * @param {Context} context
   */
  #showFile(message, file, { chat, talk }) {
    this.#shown = "";
    const isSending = message.state === "waiting" && message.progress !== undefined;
    const mark = ringButton(isSending ? "close" : "save", isSending ? t("Cancel sending") : t("Save"), () => {
      if (isSending) void talk.discard(message);
      else void this.#load(saveFile, chat, message, mark);
    });
    if (isSending) setPart(mark, message.progress);
    const isPhoto = file.type.startsWith("image/");
    const name = file.name ?? t("File");
    const page = !isPhoto && filePage(file);
    this.classList.toggle("with-page", !!page);
    const label = [
      fileTile(file),
      el(
        "span",
        { class: "file-text" },
        el("b", { dir: "auto", title: name, text: name }),
        el("small", { text: factsOf(file) }),
        isPhoto && !hasOriginal(message) ? el("small", { text: t("This photo cannot be shown here.") }) : null,
      ),
    ];
    const view = () => void this.#load(viewOrSaveFile, chat, message, mark);
    const opener =
      claimsPdf(file) &&
      !isSending &&
      el("button", { type: "button", class: "file-opener", "data-for": "file", onclick: view }, ...label);
    if (opener && page) page.addEventListener("click", view);
    this.replaceChildren(page || "", el("div", { class: "file" }, ...(opener ? [opener] : label), mark));
  }

  /**
   * Runs an action on a file, and shows its download in the ring.
   *
   * @param {typeof saveFile} action
   * @param {Context["chat"]} chat
   * @param {Message} message
   * @param {HTMLElement} mark
   */
  async #load(action, chat, message, mark) {
    if (mark.matches(".turning")) return;
    setPart(mark, 0);
    await action(chat, message, { onProgress: (part) => setPart(mark, part) });
    setPart(mark, undefined);
  }
}
customElements.define("media-box", MediaBox);

/**
 * Size of a picture in a conversation. The place is kept before anything is loaded.
 *
 * @param {{ w?: number, h?: number }} picture
 * @returns {[width: number, height: number]}
 */
function fit({ w = 4, h = 3 }) {
  const scale = Math.min(WIDTH / w, HEIGHT / h);
  return [Math.round(Math.max(LEAST, w * scale)), Math.round(Math.max(LEAST / 2, h * scale))];
}
