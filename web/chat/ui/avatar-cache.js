// Profile pictures that people have uploaded: loaded once, and kept small on this device for the lists.

import { faces, KEEP_EVERY, storeFaces } from "./avatar.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").MediaFile} MediaFile */

/** Small pictures that are kept. */
const MOST = 80;
/** Size of a small picture, for screens with two pixels for each point. */
const SIDE = 112;

/** Pictures that are being loaded, or were loaded since the page was opened. @type {Map<string, Promise<Blob>>} */
const loading = new Map();

/**
 * Returns the address of a profile picture.
 *
 * @param {Chat} chat
 * @param {string} avatar Field of the profile: `media:` and the description of the file.
 * @param {boolean} large
 */
export async function loadFace(chat, avatar, large) {
  const blob = await load(chat, avatar);
  if (large) return URL.createObjectURL(blob);
  const small = faces[avatar]?.small ?? (await shrink(blob));
  delete faces[avatar];
  faces[avatar] = { at: Date.now(), small };
  const [oldest] = Object.keys(faces);
  if (oldest && Object.keys(faces).length > MOST) delete faces[oldest];
  storeFaces();
  return small;
}

/**
 * @param {Chat} chat
 * @param {string} avatar
 */
function load(chat, avatar) {
  let blob = loading.get(avatar);
  if (!blob) {
    /** @type {MediaFile} */
    const file = JSON.parse(avatar.replace("media:", ""));
    blob = chat.openFile(file);
    loading.set(avatar, blob);
    blob
      .then(async () => {
        const { at = 0 } = faces[avatar] ?? {};
        // No message refers to the picture, so the cluster would delete it one day.
        if (at < Date.now() - KEEP_EVERY) await (await import("../../client/rookery.js")).keepFile(chat, file);
      })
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
