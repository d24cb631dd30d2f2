// Viewport: keeps the page above the keyboard of a phone. Safari ignores `interactive-widget`: it covers the page with the
// keyboard, and moves the header out of view.

/** Smallest height of a keyboard, in pixels. Scroll bars and rounding take less. */
const KEYBOARD_MIN = 50;

/** Returns the height of the window without the keyboard, in pixels. A zoom with two fingers does not change it. */
export const visibleHeight = () => (visualViewport ? visualViewport.height * visualViewport.scale : innerHeight);

/** Sets `--visible-height` and the class `with-keyboard` on `<html>` while a keyboard covers the page. */
export function followKeyboard() {
  const root = document.documentElement;
  const fit = () => {
    const isCovered = root.clientHeight - visibleHeight() > KEYBOARD_MIN;
    root.classList.toggle("with-keyboard", isCovered);
    root.style.setProperty("--visible-height", isCovered ? `${visibleHeight()}px` : null);
    if (isCovered && visualViewport?.scale === 1) scrollTo(0, 0);
    return isCovered;
  };
  visualViewport?.addEventListener("scroll", fit);
  visualViewport?.addEventListener("resize", () => {
    // A form that shrinks can hide its focused field.
    if (fit()) document.activeElement?.scrollIntoView({ block: "nearest" });
  });
}
