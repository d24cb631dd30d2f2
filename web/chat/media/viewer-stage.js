// The large picture of the viewer: wheel, double click and fingers zoom, swipes slide to the next one or close.

import { isRightToLeft } from "../ui/element.js";
import { inside, readableScale, WHOLE, zoomAt } from "./zoom.js";

/** Distance of a swipe that leads to another picture, in pixels. */
const SWIPE = 60;
/** The same for a quick swipe, and its longest time. */
const FLICK = 24;
const FLICK_MS = 200;
/** Height of the browser's controls at the lower edge of a video, in pixels. A finger there moves the video's position. */
const CONTROLS = 56;
/** Movement that is still a tap, in pixels. */
const STILL = 8;
const DOUBLE_MS = 300;

/**
 * @param {HTMLElement} area
 * @param {object} actions
 * @param {() => HTMLElement | null} actions.picture
 * @param {(x: number) => void} actions.drag A finger has moved this far to the right.
 * @param {() => void} actions.release The finger has ended its movement, after any `step`.
 * @param {(by: 1 | -1) => void} actions.step
 * @param {() => void} actions.close
 * @param {() => void} actions.tap
 */
export function stage(area, actions) {
  let view = WHOLE;
  /** @type {Map<number, { x: number, y: number }>} */
  const fingers = new Map();
  /** Movement since the first finger or the mouse was put down. */
  let moved = { x: 0, y: 0 };
  /** Direction in which that movement has begun. @type {"x" | "y" | undefined} */
  let axis;
  let pressedAt = 0;
  let pinched = false;
  let tappedAt = 0;

  const show = () => {
    const picture = actions.picture();
    if (!picture) return;
    if (view.scale > 1) {
      view = inside(
        view,
        { width: picture.offsetWidth, height: picture.offsetHeight },
        { width: area.clientWidth, height: area.clientHeight },
      );
    }
    picture.style.transform = view === WHOLE ? "" : `translate(${view.x}px, ${view.y}px) scale(${view.scale})`;
    area.classList.toggle("zoomed", view.scale > 1);
  };
  const reset = () => {
    view = WHOLE;
    show();
  };
  const fromMiddle = (/** @type {{ x: number, y: number }} */ { x, y }) => {
    const { left, top, width, height } = area.getBoundingClientRect();
    return { x: x - left - width / 2, y: y - top - height / 2 };
  };
  const readable = () => {
    const { offsetWidth: width, offsetHeight: height } = actions.picture() ?? area;
    return readableScale({ width, height }, area.getBoundingClientRect());
  };
  /** @param {number} factor @param {{ x: number, y: number }} [point] Place in the window. */
  const zoom = (factor, point) => {
    if (!actions.picture()?.matches("img")) return;
    view = zoomAt(view, factor, point ? fromMiddle(point) : { x: 0, y: 0 }, readable());
    if (view.scale === 1) view = WHOLE;
    show();
  };
  const toggle = (/** @type {{ x: number, y: number }} */ point) => {
    area.classList.add("smooth");
    if (view.scale > 1) reset();
    else zoom(readable(), point);
    setTimeout(() => area.classList.remove("smooth"), 200);
  };

  area.addEventListener(
    "wheel",
    (event) => {
      if (!actions.picture()?.matches("img")) return;
      event.preventDefault();
      zoom(Math.exp(-event.deltaY * (event.ctrlKey ? 0.01 : 0.002)), event);
    },
    { passive: false },
  );

  area.addEventListener("pointerdown", (event) => {
    const target = /** @type {Element} */ (event.target);
    if (event.button || target.closest("button") || isOnControls(event)) return;
    if (!fingers.size) {
      moved = { x: 0, y: 0 };
      axis = undefined;
      pressedAt = event.timeStamp;
      pinched = false;
    }
    fingers.set(event.pointerId, { x: event.clientX, y: event.clientY });
    // A video needs its taps. The events of a finger on it arrive here anyway.
    if (!target.matches("video")) area.setPointerCapture(event.pointerId);
  });
  area.addEventListener("pointermove", (event) => {
    const before = fingers.get(event.pointerId);
    if (!before) return;
    const now = { x: event.clientX, y: event.clientY };
    fingers.set(event.pointerId, now);
    if (fingers.size === 2) {
      const other = [...fingers].find(([id]) => id !== event.pointerId)?.[1] ?? now;
      const distance = (/** @type {{ x: number, y: number }} */ at) => Math.hypot(at.x - other.x, at.y - other.y);
      pinched = true;
      actions.release();
      zoom(distance(now) / Math.max(1, distance(before)), { x: (now.x + other.x) / 2, y: (now.y + other.y) / 2 });
      return;
    }
    const [right, down] = [now.x - before.x, now.y - before.y];
    moved = { x: moved.x + right, y: moved.y + down };
    if (view.scale > 1) {
      view = { ...view, x: view.x + right, y: view.y + down };
      show();
    } else if (!pinched && event.pointerType !== "mouse") {
      if (Math.hypot(moved.x, moved.y) >= STILL) axis ??= Math.abs(moved.x) > Math.abs(moved.y) ? "x" : "y";
      const picture = actions.picture();
      if (axis === "x") actions.drag(moved.x);
      else if (axis && picture) picture.style.transform = `translateY(${Math.max(0, moved.y)}px)`;
    }
  });
  const end = (/** @type {PointerEvent} */ event) => {
    if (!fingers.delete(event.pointerId) || fingers.size) return;
    const { x, y } = moved;
    show();
    if (event.type === "pointerup" && !pinched) {
      const swipe = event.timeStamp - pressedAt < FLICK_MS ? FLICK : SWIPE;
      if (!axis && Math.hypot(x, y) < STILL) tap(event);
      else if (axis === "x" && Math.abs(x) > swipe) actions.step((isRightToLeft(area) ? x > 0 : x < 0) ? 1 : -1);
      else if (axis === "y" && y > SWIPE * 1.5) actions.close();
    }
    actions.release();
  };
  const tap = (/** @type {PointerEvent} */ event) => {
    const isDouble = event.timeStamp - tappedAt < DOUBLE_MS;
    tappedAt = isDouble ? 0 : event.timeStamp;
    if (isDouble && actions.picture()?.matches("img")) toggle(event);
    else if (!isDouble && event.target === area) actions.tap();
  };
  area.addEventListener("pointerup", end);
  area.addEventListener("pointercancel", end);
  return { zoom, reset };
}

/** Whether a press belongs to the controls of a video. A mouse does not swipe. @param {PointerEvent} event */
function isOnControls({ target, pointerType, clientY }) {
  if (!(target instanceof HTMLVideoElement)) return false;
  return pointerType === "mouse" || clientY > target.getBoundingClientRect().bottom - CONTROLS;
}
