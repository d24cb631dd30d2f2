// Frame: lets each view draw once before the next paint, however often its data has changed.
//
// Only drawing may wait here. A hidden page gets no frames, and draws at a timer that the browser can delay by a minute.

/**
 * Changes elements. It can return a function that measures them. That one runs after all views have drawn, so that one
 * layout serves them all.
 *
 * @typedef {() => void | (() => void)} Draw
 */

/** @type {Set<Draw>} */
const due = new Set();
/** Functions of views that nobody can see. @type {Set<Draw>} */
const postponed = new Set();
/** Cancels the wait for the next frame. @type {(() => void) | undefined} */
let cancel;

/** Runs a function in the next frame. More requests until then add nothing. @param {Draw} draw */
export function requestDraw(draw) {
  due.add(draw);
  if (cancel) return;
  if (document.hidden) {
    const timer = setTimeout(drawAll);
    cancel = () => clearTimeout(timer);
  } else {
    const frame = requestAnimationFrame(drawAll);
    cancel = () => cancelAnimationFrame(frame);
  }
}

/** Runs a function only at the event `flush-draws`. @param {Draw} draw */
export const postponeDraw = (draw) => void postponed.add(draw);

/** Whether a function waits for its frame, so that its elements are behind their data. @param {Draw} draw */
export const isDrawDue = (draw) => due.has(draw);

/** Whether any function waits for its frame. */
export const isAnyDrawDue = () => due.size > 0;

/** Forgets the request of a view that has left the page. @param {Draw} draw */
export function cancelDraw(draw) {
  due.delete(draw);
  postponed.delete(draw);
}

/** Runs a function without waiting, for an action that needs its elements. @param {Draw} draw */
export function drawNow(draw) {
  cancelDraw(draw);
  draw()?.();
}

function drawAll() {
  cancel?.();
  cancel = undefined;
  // A view can remove another one, which cancels its request.
  const measurements = [...due].map((draw) => due.delete(draw) && attempt(draw));
  for (const measure of measurements) if (measure) attempt(measure);
}

/** An error of one view must not keep the others from drawing. @param {Draw} step */
function attempt(step) {
  try {
    return step();
  } catch (error) {
    reportError(error);
  }
}

// The requested frame may never come.
globalThis.addEventListener?.("visibilitychange", drawAll, { capture: true });
// first-paint.js is about to store the list.
globalThis.addEventListener?.("flush-draws", () => {
  for (const draw of postponed) due.add(draw);
  postponed.clear();
  drawAll();
});
