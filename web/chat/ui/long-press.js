// Long press: the gesture that opens a menu on a touch screen.

const PRESS_MS = 450;

/**
 * Calls `run` after a long touch. The click that follows when the finger is lifted does nothing.
 *
 * @param {HTMLElement} area
 * @param {(target: Element, at: { x: number, y: number }) => void} run
 */
export function onLongPress(area, run) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let from = { x: 0, y: 0 };
  let done = false;
  const end = () => clearTimeout(timer);
  // The system would select the text, and open its own menu. A mouse on a tablet can still select.
  area.classList.add("long-press");
  area.addEventListener("pointerover", ({ pointerType }) =>
    area.classList.toggle("long-press", pointerType !== "mouse"),
  );
  area.addEventListener("pointerdown", (event) => {
    end();
    done = false;
    if (event.pointerType === "mouse" || !event.isPrimary) return;
    from = { x: event.clientX, y: event.clientY };
    timer = setTimeout(() => {
      done = true;
      navigator.vibrate?.(10);
      run(/** @type {Element} */ (event.target), from);
    }, PRESS_MS);
  });
  area.addEventListener("pointermove", (event) => {
    if (Math.hypot(event.clientX - from.x, event.clientY - from.y) > 8) end();
  });
  area.addEventListener("pointerup", end);
  area.addEventListener("pointercancel", end);
  // The click would go to a menu that has opened below the finger.
  area.addEventListener("touchend", (event) => {
    if (!done || !event.cancelable) return;
    done = false;
    event.preventDefault();
  });
  area.addEventListener(
    "click",
    (event) => {
      if (!done) return;
      done = false;
      event.preventDefault();
      event.stopPropagation();
    },
    true,
  );
}
