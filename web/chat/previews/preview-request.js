// Preview request: gets the preview of a link from the user's node, and shrinks its picture.

import { isCanvasTrue, PREVIEW_PICTURE_MAX } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { el } from "../ui/element.js";
import { ask } from "../ui/sheet.js";

/** @import { Chat, LinkPreview } from "../../client/rookery.js" */

/** Side of the square picture, in pixels. */
const SIDE = 160;

/** Before the first preview of an account in this browser, asks whether the node may learn links. @param {Chat} chat */
export async function hasConsent(chat) {
  const { data, tables } = /** @type {import("../../client/internal.js").Client} */ (chat);
  const key = "previews-explained";
  if (tables.self.get(key)) return true;
  const answer = await ask({
    title: t("Add a link preview?"),
    text: t("Your server opens the page for you, so it learns this link. The rest of your message stays private."),
    choices: [{ value: "add", label: t("Add preview") }],
  });
  if (answer) await data.commit([{ table: "self", key, row: true }]);
  return !!answer;
}

/** @param {Chat} chat @param {string} url @returns {Promise<LinkPreview>} */
export async function requestPreview(chat, url) {
  // The part after `#` can be a secret, and no site gets it.
  const page = Object.assign(new URL(url), { protocol: "https:", hash: "", username: "", password: "" });
  const { title, description, picture } = await chat.call("POST /v1/previews", { url: page.href });
  // A damaged picture leaves the texts.
  return { url, title, description, picture: picture && (await shrink(picture).catch(() => undefined)) };
}

/** Returns the middle of a picture as a small `data:` URL, if the browser can write one. @param {string} base64 */
async function shrink(base64) {
  if (!(await isCanvasTrue())) return undefined;
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const image = await createImageBitmap(new Blob([bytes]));
  const canvas = el("canvas", { width: SIDE, height: SIDE });
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  const side = Math.min(image.width, image.height);
  context.fillStyle = "white";
  context.fillRect(0, 0, SIDE, SIDE);
  context.imageSmoothingQuality = "high";
  context.drawImage(image, (image.width - side) / 2, (image.height - side) / 2, side, side, 0, 0, SIDE, SIDE);
  image.close();
  return [0.8, 0.6, 0.4, 0.2]
    .map((quality) => canvas.toDataURL("image/jpeg", quality))
    .find((url) => url.length * 0.75 <= PREVIEW_PICTURE_MAX);
}
