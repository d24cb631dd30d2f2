// Button with a ring that shows how much of a file is sent or loaded.

import { el } from "./element.js";
import { icon } from "./icon.js";

const SVG = "http://www.w3.org/2000/svg";

/**
 * @param {string} name Name of the icon in the ring.
 * @param {string} label
 * @param {() => void} run
 */
export function ringButton(name, label, run) {
  const svg = document.createElementNS(SVG, "svg");
  svg.setAttribute("viewBox", "0 0 48 48");
  svg.setAttribute("class", "ring");
  svg.setAttribute("aria-hidden", "true");
  const circle = document.createElementNS(SVG, "circle");
  for (const [key, value] of Object.entries({ cx: 24, cy: 24, r: 21, pathLength: 100 })) {
    circle.setAttribute(key, String(value));
  }
  svg.append(circle);
  return el(
    "button",
    { type: "button", class: "ring-button", "aria-label": label, title: label, "data-for": "ring", onclick: run },
    icon(name),
    svg,
  );
}

/**
 * @param {HTMLElement} button
 * @param {number | undefined} part Finished part, 0 to 1. Without it, no ring is shown.
 */
export function setPart(button, part) {
  button.classList.toggle("turning", part !== undefined);
  // A short piece shows that something happens.
  button.style.setProperty("--part", String(Math.max(6, (part ?? 0) * 100)));
}
