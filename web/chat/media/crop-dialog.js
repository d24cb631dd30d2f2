// Crop dialog: cuts and turns a photo before it is sent.

import { AREA_MAX, drawPicture, renamed, SIDE_MAX } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { toast } from "../ui/toast.js";
import { canEditPictures } from "./canvas-notice.js";
import { moved, sizeIn, turned, WHOLE_PHOTO } from "./crop-frame.js";

/** @import { Frame, Handle } from "./crop-frame.js" */

/** Most pixels of the picture in the dialog. */
const SHOWN_AREA_MAX = 2_000_000;
/** The result is encoded again when it is sent. */
const QUALITY = 0.95;
/** Movement by an arrow key, as a part of the photo. */
const STEP = 0.02;

/** @type {Record<string, [dx: number, dy: number] | undefined>} */
const ARROWS = { ArrowLeft: [-STEP, 0], ArrowRight: [STEP, 0], ArrowUp: [0, -STEP], ArrowDown: [0, STEP] };

/**
 * Returns the chosen frame, and its part as a file. Undefined if the user cancels.
 *
 * @param {File} source @param {Frame} [begin] @returns {Promise<{ file: File, frame: Frame } | undefined>}
 */
export async function cropPhoto(source, begin = WHOLE_PHOTO) {
  if (!(await canEditPictures())) return undefined;
  // The error of the browser says no more than the notice.
  const photo = await createImageBitmap(source).catch(() => undefined);
  if (!photo) return void toast(t("This browser cannot read this picture. Choose a JPEG or PNG file."));
  try {
    const frame = await askFrame(photo, begin);
    if (!frame || frame === WHOLE_PHOTO) return frame && { file: source, frame };
    const size = fitted(photo, frame, AREA_MAX);
    const part = await drawPicture({ ...size, quality: QUALITY }, (context) => drawPart(context, photo, frame));
    return { file: new File([part], renamed(source.name, part.type), { type: part.type }), frame };
  } finally {
    photo.close();
  }
}

/** @param {ImageBitmap} photo @param {Frame} frame @param {number} areaMax */
function fitted(photo, frame, areaMax) {
  const { w, h } = sizeIn(photo, frame);
  const scale = Math.min(1, Math.sqrt(areaMax / (w * h)), SIDE_MAX / Math.max(w, h));
  return { w: Math.max(1, Math.round(w * scale)), h: Math.max(1, Math.round(h * scale)) };
}

/**
 * Fills a canvas with the part inside a frame.
 *
 * @param {CanvasRenderingContext2D | OffscreenCanvasRenderingContext2D} context @param {ImageBitmap} photo @param {Frame} frame
 */
function drawPart(context, photo, { turns, left, top, right, bottom }) {
  context.scale(context.canvas.width / (right - left), context.canvas.height / (bottom - top));
  context.translate(0.5 - left, 0.5 - top);
  context.rotate((-turns * Math.PI) / 2);
  context.drawImage(photo, -0.5, -0.5, 1, 1);
}

/** The photo with a frame that fingers, the mouse and the arrow keys move. */
class CropField {
  #photo;
  #canvas = el("canvas", { "aria-hidden": "true" });
  #outline = el("div", { class: "crop-frame" });
  /** A photo is not mirrored with the page. */
  element = el("div", { class: "crop-field", dir: "ltr" }, this.#canvas, this.#outline);
  /** @type {Frame} */
  frame;

  /** @param {ImageBitmap} photo @param {Frame} frame */
  constructor(photo, frame) {
    this.#photo = photo;
    this.frame = frame;
    this.#outline.append(
      this.#handle({}, t("Visible part. The arrow keys move it.")),
      this.#handle({ x: "left", y: "top" }, t("Top left corner")),
      this.#handle({ x: "right", y: "top" }, t("Top right corner")),
      this.#handle({ x: "left", y: "bottom" }, t("Bottom left corner")),
      this.#handle({ x: "right", y: "bottom" }, t("Bottom right corner")),
    );
    this.show(frame);
  }

  /** Draws the photo again. @param {Frame} frame */
  show(frame) {
    const whole = { ...WHOLE_PHOTO, turns: frame.turns };
    const { w, h } = fitted(this.#photo, whole, SHOWN_AREA_MAX);
    Object.assign(this.#canvas, { width: w, height: h });
    drawPart(/** @type {CanvasRenderingContext2D} */ (this.#canvas.getContext("2d")), this.#photo, whole);
    this.element.style.setProperty("--ratio", `${w / h}`);
    this.#place(frame);
  }

  /** @param {Frame} frame */
  #place(frame) {
    this.frame = frame;
    const { left, top, right, bottom } = frame;
    this.#outline.style.inset = [top, 1 - right, 1 - bottom, left].map((part) => `${part * 100}%`).join(" ");
  }

  /** @param {Handle} handle @param {string} label */
  #handle(handle, label) {
    const place = handle.x ? `corner ${handle.x} ${handle.y}` : "inside";
    const button = el("button", { type: "button", class: place, "aria-label": label });
    /** @type {{ frame: Frame, x: number, y: number } | undefined} */
    let start;
    button.addEventListener("pointerdown", ({ pointerId, clientX, clientY }) => {
      button.setPointerCapture(pointerId);
      start = { frame: this.frame, x: clientX, y: clientY };
    });
    button.addEventListener("lostpointercapture", () => (start = undefined));
    button.addEventListener("pointermove", ({ clientX, clientY }) => {
      if (!start) return;
      const { width, height } = this.element.getBoundingClientRect();
      this.#place(moved(start.frame, handle, (clientX - start.x) / width, (clientY - start.y) / height));
    });
    button.addEventListener("keydown", (event) => {
      const step = ARROWS[event.key];
      if (!step) return;
      event.preventDefault();
      this.#place(moved(this.frame, handle, ...step));
    });
    return button;
  }
}

/** @param {ImageBitmap} photo @param {Frame} begin @returns {Promise<Frame | undefined>} */
function askFrame(photo, begin) {
  const field = new CropField(photo, begin);
  const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {() => void} */ onclick) =>
    el("button", { type: "button", class: "icon-button", title: label, "aria-label": label, onclick }, icon(name));
  const button = (/** @type {string} */ kind, /** @type {string} */ text, /** @type {() => void} */ onclick) =>
    el("button", { type: "button", class: `button ${kind}`, text, onclick });
  const title = t("Crop and rotate");
  const dialog = el(
    "dialog",
    { class: "send-files crop", "aria-label": title },
    el(
      "div",
      { class: "bar" },
      tool("close", t("Cancel"), () => dialog.close()),
      el("h2", { text: title }),
    ),
    el("div", { class: "crop-stage" }, field.element),
    el(
      "div",
      { class: "crop-tools" },
      tool("turn", t("Rotate"), () => field.show(turned(field.frame))),
      button("plain", t("Reset", {}, "photo"), () => field.show(WHOLE_PHOTO)),
      button("primary", t("Done"), () => dialog.close("done")),
    ),
  );
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) =>
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue ? field.frame : undefined);
    }),
  );
}
