// Theme: the colours that the user has chosen.

const KEY = "theme";

/** @returns {"light" | "dark" | ""} */
export function theme() {
  const value = localStorage.getItem(KEY);
  return value === "light" || value === "dark" ? value : "";
}

/** @param {"light" | "dark" | ""} value */
export function setTheme(value) {
  if (value) localStorage.setItem(KEY, value);
  else localStorage.removeItem(KEY);
  applyTheme();
}

export function applyTheme() {
  document.documentElement.dataset.theme = theme();
}
