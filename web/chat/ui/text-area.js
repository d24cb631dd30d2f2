// Text area: lets an input grow with its text in browsers without `field-sizing`.

const HAS_FIELD_SIZING = CSS.supports("field-sizing", "content");

/** Sets the height of an input to that of its text. @param {HTMLTextAreaElement} input */
export function fitTextArea(input) {
  const frame = input.parentElement;
  if (HAS_FIELD_SIZING || !frame) return;
  // A list above the input would grow during the measurement, and lose its place.
  frame.style.minHeight = `${frame.offsetHeight}px`;
  input.style.height = "auto";
  input.style.height = `${input.scrollHeight + input.offsetHeight - input.clientHeight}px`;
  frame.style.minHeight = "";
}

/** Fits each input of the page while the user types. */
export function fitTextAreas() {
  document.addEventListener("input", ({ target }) => target instanceof HTMLTextAreaElement && fitTextArea(target));
}
