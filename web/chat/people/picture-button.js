// Button with the picture of a person or group that chooses another picture, cuts it to a square and stores it.

import { canEditPictures } from "../media/canvas-notice.js";
import { chooseFiles } from "../media/file-input.js";
import { avatar } from "../ui/avatar.js";
import { busyWith } from "../ui/busy-tabs.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { openMenu } from "../ui/menu.js";
import { ask } from "../ui/sheet.js";
import { toast, toastError } from "../ui/toast.js";
import { inside, WHOLE, zoomAt } from "../media/zoom.js";
import { t } from "../i18n/translation.js";

/** Size of a stored picture, and of the field in which it is cut, in pixels. */
const SIDE = 640;
const FIELD = 280;

/**
 * @param {{ chat: import("../../client/rookery.js").Chat, title: string, id: string, avatar?: string, group?: boolean,
 *   size?: number, save: (avatar: string) => Promise<unknown> }} options `save` stores the field of the profile. Empty removes it.
 */
export function pictureButton({ chat, save, avatar: now = "", ...about }) {
  const choose = () => chooseFiles("photo", ([file]) => file && void busyWith(change(file)));
  const button = el("button", {
    type: "button",
    class: "change-picture",
    onclick: () =>
      now
        ? openMenu(button, [
            { label: t("Choose a photo"), icon: "photo", run: choose },
            { label: t("Remove photo"), icon: "trash", danger: true, run: () => void store("") },
          ])
        : choose(),
  });
  const show = () => {
    button.ariaLabel = now ? t("Change photo") : t("Add a photo");
    button.replaceChildren(
      avatar({ size: 112, ...about, avatar: now }),
      el("span", { class: "camera" }, icon("camera")),
    );
  };
  show();

  /** @param {File} file */
  async function change(file) {
    if (!(await canEditPictures())) return;
    // The error of the browser says no more than the notice.
    const picture = await createImageBitmap(file).catch(() => undefined);
    if (!picture) return toast(t("This browser cannot read this picture. Choose a JPEG or PNG file."));
    const cut = await cutSquare(picture);
    picture.close();
    if (!cut) return;
    button.disabled = true;
    try {
      const { storeFile } = await import("../../client/rookery.js");
      await store(`media:${JSON.stringify(await storeFile(chat, cut, { w: SIDE, h: SIDE }))}`);
    } catch (error) {
      toastError(error);
    } finally {
      button.disabled = false;
    }
  }

  /** @param {string} next */
  async function store(next) {
    try {
      await save(next);
      now = next;
      show();
      toast(next ? t("Photo changed") : t("Photo removed"));
    } catch (error) {
      toastError(error);
    }
  }
  return button;
}

/**
 * Lets the user choose the visible part of a picture.
 *
 * @param {ImageBitmap} picture
 * @returns {Promise<Blob | undefined>}
 */
async function cutSquare(picture) {
  const canvas = el("canvas", { width: SIDE, height: SIDE, "aria-hidden": "true" });
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  const slider = el("input", { type: "range", min: "1", max: "4", step: "0.01", value: "1", "aria-label": t("Size") });
  const fit = FIELD / Math.min(picture.width, picture.height);
  const size = { width: picture.width * fit, height: picture.height * fit };
  let view = WHOLE;
  const move = (/** @type {import("../media/zoom.js").View} */ next) => {
    view = inside({ ...next, scale: Math.min(4, next.scale) }, size, { width: FIELD, height: FIELD });
    slider.value = String(view.scale);
    const part = SIDE / FIELD;
    const [width, height] = [size.width * view.scale * part, size.height * view.scale * part];
    context.fillStyle = "white";
    context.fillRect(0, 0, SIDE, SIDE);
    context.imageSmoothingQuality = "high";
    context.drawImage(
      picture,
      SIDE / 2 + view.x * part - width / 2,
      SIDE / 2 + view.y * part - height / 2,
      width,
      height,
    );
  };
  move(WHOLE);
  slider.addEventListener("input", () => move(zoomAt(view, slider.valueAsNumber / view.scale, { x: 0, y: 0 })));
  canvas.addEventListener(
    "wheel",
    (event) => {
      event.preventDefault();
      move(zoomAt(view, Math.exp(-event.deltaY * 0.002), { x: 0, y: 0 }));
    },
    { passive: false },
  );
  canvas.addEventListener("pointerdown", ({ pointerId }) => canvas.setPointerCapture(pointerId));
  canvas.addEventListener("pointermove", ({ buttons, movementX, movementY }) => {
    if (buttons) move({ ...view, x: view.x + movementX, y: view.y + movementY });
  });
  const field = el(
    "div",
    { class: "cut", tabIndex: 0, role: "group", "aria-label": t("Visible part. The arrow keys move the picture.") },
    canvas,
  );
  field.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: [12, 0], ArrowRight: [-12, 0], ArrowUp: [0, 12], ArrowDown: [0, -12] }[event.key];
    if (!step) return;
    event.preventDefault();
    move({ ...view, x: view.x + (step[0] ?? 0), y: view.y + (step[1] ?? 0) });
  });
  const answer = await ask({
    title: t("Move and scale"),
    content: el("div", { class: "cut-field" }, field, slider),
    choices: [{ value: "use", label: t("Use photo") }],
  });
  if (!answer) return undefined;
  return new Promise((resolve) => canvas.toBlob((blob) => resolve(blob ?? undefined), "image/jpeg", 0.86));
}
