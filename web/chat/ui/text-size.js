// Text size: a choice for this device. All texts have their size in `rem`, so the style sheet scales them at the root.

const KEY = "text-size";

/** The empty text is the size that the browser has. @typedef {"small" | "" | "large" | "largest"} TextSize */

/** @returns {TextSize} */
export function textSize() {
  const value = localStorage.getItem(KEY);
  return value === "small" || value === "large" || value === "largest" ? value : "";
}

/** @param {TextSize} value */
export function setTextSize(value) {
  if (value) localStorage.setItem(KEY, value);
  else localStorage.removeItem(KEY);
  applyTextSize();
}

export function applyTextSize() {
  document.documentElement.dataset.textSize = textSize();
}
