// Crop frame: the kept part of a photo, and its rotation. Pure rules.

/**
 * `turns`: quarter turns against the clock. The edges are parts of the turned photo's width and height, 0 to 1.
 *
 * @typedef {{ turns: number, left: number, top: number, right: number, bottom: number }} Frame
 */
/** Edges that move together. Without any, the whole frame moves. @typedef {{ x?: "left" | "right", y?: "top" | "bottom" }} Handle */

/** @type {Frame} */
export const WHOLE_PHOTO = { turns: 0, left: 0, top: 0, right: 1, bottom: 1 };

/** Smallest side of a frame. */
const SIDE_MIN = 0.05;

/** @param {number} value @param {number} least @param {number} most */
const within = (value, least, most) => Math.min(most, Math.max(least, value));

/** Returns the frame around the same part after a further quarter turn. @param {Frame} frame @returns {Frame} */
export const turned = ({ turns, left, top, right, bottom }) => ({
  turns: (turns + 1) % 4,
  left: top,
  right: bottom,
  top: 1 - right,
  bottom: 1 - left,
});

/** Moves a handle as far as the photo allows. @param {Frame} frame @param {Handle} handle @param {number} dx @param {number} dy @returns {Frame} */
export function moved(frame, { x, y }, dx, dy) {
  const { left, top, right, bottom } = frame;
  if (!x && !y) {
    const [across, down] = [within(dx, -left, 1 - right), within(dy, -top, 1 - bottom)];
    return { ...frame, left: left + across, right: right + across, top: top + down, bottom: bottom + down };
  }
  return {
    ...frame,
    ...(x === "left" && { left: within(left + dx, 0, right - SIDE_MIN) }),
    ...(x === "right" && { right: within(right + dx, left + SIDE_MIN, 1) }),
    ...(y === "top" && { top: within(top + dy, 0, bottom - SIDE_MIN) }),
    ...(y === "bottom" && { bottom: within(bottom + dy, top + SIDE_MIN, 1) }),
  };
}

/** Returns the size of the kept part, in pixels. @param {{ width: number, height: number }} photo @param {Frame} frame */
export function sizeIn({ width, height }, { turns, left, top, right, bottom }) {
  const [across, down] = turns % 2 ? [height, width] : [width, height];
  return { w: across * (right - left), h: down * (bottom - top) };
}
