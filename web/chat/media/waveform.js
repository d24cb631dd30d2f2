// Loudness of a recording as a row of bars.

const SVG = "http://www.w3.org/2000/svg";
const HEIGHT = 28;

/** @param {string} text Base64url. */
export function bytesOf(text) {
  try {
    return Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (letter) => letter.charCodeAt(0));
  } catch {
    // A damaged waveform is drawn flat.
    return [];
  }
}

/**
 * Creates a picture of bars. The class `played` of the second path marks the part that was played.
 *
 * @param {readonly number[]} levels 0 to 255.
 * @param {number} bars
 */
export function waveform(levels, bars) {
  const svg = document.createElementNS(SVG, "svg");
  svg.setAttribute("viewBox", boxOf(bars));
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("aria-hidden", "true");
  const d = barsOf(levels, bars);
  for (const name of ["all", "played"]) {
    const path = document.createElementNS(SVG, "path");
    path.setAttribute("class", name);
    path.setAttribute("d", d);
    svg.append(path);
  }
  return svg;
}

/** Area of a picture with this number of bars. @param {number} bars */
export function boxOf(bars) {
  return `0 0 ${bars} ${HEIGHT}`;
}

/**
 * @param {readonly number[]} levels
 * @param {number} bars
 */
export function barsOf(levels, bars) {
  // A quiet recording has visible bars, too.
  const loudest = Math.max(40, ...levels);
  return Array.from({ length: bars }, (_, index) => {
    const from = Math.floor((index / bars) * levels.length);
    const to = Math.max(from + 1, Math.floor(((index + 1) / bars) * levels.length));
    const level = Math.max(0, ...levels.slice(from, to)) / loudest;
    const half = Math.max(0.5, level * (HEIGHT / 2 - 2));
    return `M${index + 0.5} ${(HEIGHT / 2 - half).toFixed(1)}v${(half * 2).toFixed(1)}`;
  }).join("");
}
