// File tile: shows the type of a file, in the colour that office programs use for it.

import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { thumbAddress } from "../messages/thumbnail.js";
import { extensionOf } from "./media-files.js";

const TINTS = [
  { tint: 0, extensions: /^PDF$/ },
  { tint: 1, extensions: /^(PPTX?|ODP|KEY)$/ },
  { tint: 2, extensions: /^(ZIP|RAR|7Z|TAR|T?GZ|XZ)$/ },
  { tint: 3, extensions: /^(XLSX?|ODS|CSV)$/ },
  { tint: 4, extensions: /^(VCF|ICS)$/ },
  { tint: 5, extensions: /^(DOCX?|ODT|RTF|TXT|MD)$/ },
  { tint: 7, extensions: /^(HEI[CF]|TIFF?|DNG|SVG)$/ },
];
const OTHER_TINT = 6;

/** @param {Parameters<typeof extensionOf>[0]} file */
export function fileTile(file) {
  const extension = extensionOf(file);
  const tint = TINTS.find(({ extensions }) => extensions.test(extension))?.tint ?? OTHER_TINT;
  const attributes = { class: `file-tile tint-${tint}`, "aria-hidden": "true", "data-type": extension };
  return el("span", attributes, !extension && icon("file"));
}

/** Returns the picture of a document's first page, if the file has one. @param {{ thumb?: string }} file */
export function filePage(file) {
  return file.thumb ? el("img", { class: "file-page", alt: "", src: thumbAddress(file), draggable: false }) : undefined;
}
