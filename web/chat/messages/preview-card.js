// Preview card: title, description and picture of a link. Showing it loads nothing.

import { el } from "../ui/element.js";
import { partsOf } from "./message-text.js";

/** @import { LinkPreview, Message } from "../../client/rookery.js" */

/** Returns the addresses of the web pages that a text links to. @param {string} body */
export const webLinksIn = (body) => partsOf(body, []).flatMap(({ link = "" }) => (/^http/i.test(link) ? link : []));

/** A sender can invent a preview, so the card names the real host. @param {LinkPreview} preview */
export function previewCard({ url, title, description, picture }) {
  return el(
    "a",
    { class: "preview-card", href: url, target: "_blank", rel: "noopener noreferrer" },
    picture ? el("img", { src: picture, alt: "" }) : null,
    el(
      "span",
      {},
      el("b", { dir: "auto", text: title }),
      description ? el("span", { dir: "auto", text: description }) : null,
      el("small", { dir: "ltr", text: new URL(url).host }),
    ),
  );
}

/** Returns the preview of a message, if its text has the link. @param {Message} message */
export const previewOf = ({ body, preview }) =>
  preview && webLinksIn(body).includes(preview.url) ? preview : undefined;
