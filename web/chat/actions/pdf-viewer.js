// PDF viewer: shows a file in a new tab, with the browser's own viewer.
//
// The address of a blob has the chat's origin, so a file must never become a page there. The type of the blob is therefore fixed,
// whatever the sender has named. Browsers do not guess another one for it.

import { blobUrl } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { ask } from "../ui/sheet.js";

const SIGNATURE = "%PDF-";
/** Number of files whose addresses stay valid. A viewer reads its file again to save it. */
const KEPT = 5;

/** The newest last. @type {string[]} */
const addresses = [];

/** Whether the sender calls a file a PDF. @param {{ name?: string, type: string }} file */
export const claimsPdf = ({ name = "", type }) => type === "application/pdf" || /\.pdf$/i.test(name);

/** Chromium and Firefox run their viewers in an origin of their own. WebKit does not promise that. */
const hasIsolatedViewer = () => navigator.pdfViewerEnabled === true && !navigator.vendor.startsWith("Apple");

/** Whether a content is a PDF file that this browser can show safely. @param {Blob} content */
export const isViewable = async (content) =>
  hasIsolatedViewer() && (await content.slice(0, SIGNATURE.length).text()) === SIGNATURE;

/** @param {Blob} content Passes {@link isViewable}. */
export async function viewPdf(content) {
  // A click allows a new tab only for some seconds, and a download can take longer.
  const isLate = navigator.userActivation?.isActive === false;
  if (isLate && !(await ask({ title: t("The file is ready"), choices: [{ value: "open", label: t("Open") }] }))) return;
  const address = blobUrl(content, { asPdf: true });
  addresses.push(address);
  for (const old of addresses.splice(0, addresses.length - KEPT)) URL.revokeObjectURL(old);
  open(address, "_blank", "noopener,noreferrer");
}
