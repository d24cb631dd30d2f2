// Link card: a new link as a QR code, and as a text to copy.

import { el } from "../element.js";
import { dateAndTime } from "../format.js";
import { button } from "./dialog.js";

/** White border of a QR code, in modules. */
const BORDER = 4;

/** @param {import("./answers.js").Link} link */
export function linkCard({ url, qr, expires_at }) {
  const field = el("input", { readonly: "", value: url, "aria-label": "Link", onfocus: () => field.select() });
  const status = el("p", { class: "quiet", role: "status" });
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(url);
      status.textContent = "Copied.";
    } catch {
      // Without https, only pages on loopback have a clipboard.
      field.focus();
      status.textContent = "The browser does not allow this button. Copy the selected link yourself.";
    }
  };
  return el(
    "div",
    { class: "link-card" },
    el("img", { src: pictureOf(qr), alt: "QR code of the link", width: 240, height: 240 }),
    el("div", { class: "line" }, field, button("Copy", copy, { class: "primary" })),
    el("p", { class: "quiet", text: `Valid until ${dateAndTime(expires_at)}. The link is shown only now.` }),
    status,
  );
}

/** Returns the address of a picture of a QR code. @param {string[]} rows */
function pictureOf(rows) {
  const size = rows.length + 2 * BORDER;
  const modules = rows.flatMap((row, y) =>
    [...row].map((module, x) => (module === "1" ? `M${x + BORDER} ${y + BORDER}h1v1h-1z` : "")),
  );
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${size} ${size}" shape-rendering="crispEdges">
    <rect width="${size}" height="${size}" fill="white"/><path d="${modules.join("")}"/></svg>`;
  return `data:image/svg+xml,${encodeURIComponent(svg)}`;
}
