// Zoom and movement of a picture: pure rules for wheel, mouse and fingers.

/**
 * Place of a picture in its area: its size compared with the whole view, and its movement in pixels.
 *
 * @typedef {{ scale: number, x: number, y: number }} View
 */

/** @type {Readonly<View>} */
export const WHOLE = Object.freeze({ scale: 1, x: 0, y: 0 });
const MOST = 8;
const DOUBLE_TAP = 2.5;

/**
 * Returns the scale after a double tap. The short side of a long picture then matches that of the area.
 *
 * @param {{ width: number, height: number }} picture Size at the scale 1.
 * @param {{ width: number, height: number }} area
 */
export function readableScale(picture, area) {
  return Math.max(DOUBLE_TAP, Math.min(area.width, area.height) / Math.max(1, Math.min(picture.width, picture.height)));
}

/**
 * Makes the picture larger or smaller. The point below the mouse or between the fingers stays where it is.
 *
 * @param {View} view
 * @param {number} factor
 * @param {{ x: number, y: number }} point Distance from the middle of the area.
 * @param {number} [readable] Result of `readableScale`.
 * @returns {View}
 */
export function zoomAt(view, factor, { x, y }, readable = 1) {
  const scale = Math.min(Math.max(MOST, 2 * readable), Math.max(1, view.scale * factor));
  const change = scale / view.scale;
  return { scale, x: x - (x - view.x) * change, y: y - (y - view.y) * change };
}

/**
 * Keeps the edges of the picture outside of the area, or the picture in its middle if it is smaller.
 *
 * @param {View} view
 * @param {{ width: number, height: number }} picture Size at the scale 1.
 * @param {{ width: number, height: number }} area
 * @returns {View}
 */
export function inside({ scale, x, y }, picture, area) {
  const limit = (/** @type {number} */ at, /** @type {number} */ size, /** @type {number} */ room) => {
    const most = Math.max(0, (size * scale - room) / 2);
    return Math.min(most, Math.max(-most, at));
  };
  return { scale, x: limit(x, picture.width, area.width), y: limit(y, picture.height, area.height) };
}
