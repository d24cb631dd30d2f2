// Avatar cache: loads each uploaded profile picture once, and keeps a small copy on this device for the lists.

import { blobUrl, fileOf, isCanvasTrue } from "../../client/internal.js";
import { smallAvatars, KEEP_EVERY, storeSmallAvatars } from "./avatar.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */

/** Small pictures that are kept. */
const MOST = 80;
/** Size of a small picture, for screens with two pixels for each point. */
const SIDE = 112;
/** Largest picture that is loaded, in bytes. */
const LOAD_MAX = 12_000_000;
/** Largest picture that a viewer keeps on the cluster, in bytes. It counts for the viewer's storage. */
const KEPT_BYTES_MAX = 1 << 20;

/** Pictures that are being loaded, or were loaded since the page was opened. @type {Map<string, Promise<Blob>>} */
const loading = new Map();

/**
 * Returns the address of a profile picture.
 *
 * @param {Chat} chat
 * @param {string} avatar Field of the profile: `media:` and the description of the file.
 * @param {boolean} large
 */
export async function loadAvatar(chat, avatar, large) {
  const blob = await load(chat, avatar);
  if (large || !(await isCanvasTrue())) return blobUrl(blob);
  const small = smallAvatars[avatar]?.small ?? (await shrink(blob));
  delete smallAvatars[avatar];
  smallAvatars[avatar] = { at: Date.now(), small };
  const [oldest] = Object.keys(smallAvatars);
  if (oldest && Object.keys(smallAvatars).length > MOST) delete smallAvatars[oldest];
  storeSmallAvatars();
  return small;
}

/**
 * @param {Chat} chat
 * @param {string} avatar
 */
function load(chat, avatar) {
  let blob = loading.get(avatar);
  if (!blob) {
    const file = fileOf({ kind: "media", body: avatar.replace("media:", "") });
    if (!file) throw new Error("the description of the profile picture is damaged");
    blob = chat.openFile(file, { sizeMax: LOAD_MAX });
    loading.set(avatar, blob);
    blob
      .then(async ({ size }) => {
        const { at = 0 } = smallAvatars[avatar] ?? {};
        // No message refers to the picture, so the cluster would delete it one day.
        const isDue = at < Date.now() - KEEP_EVERY && size <= KEPT_BYTES_MAX;
        if (isDue) await (await import("../../client/rookery.js")).keepFile(chat, file);
      })
      // The caller gets the error. The next use of the picture tries again.
      .catch(() => loading.delete(avatar));
  }
  return blob;
}

/** @param {Blob} blob */
async function shrink(blob) {
  const picture = await createImageBitmap(blob);
  const canvas = document.createElement("canvas");
  canvas.width = canvas.height = SIDE;
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
  context.imageSmoothingQuality = "high";
  const side = Math.min(picture.width, picture.height);
  context.drawImage(picture, (picture.width - side) / 2, (picture.height - side) / 2, side, side, 0, 0, SIDE, SIDE);
  picture.close();
  return canvas.toDataURL("image/jpeg", 0.82);
}
