// Worker that draws the top of a PDF file's first page. It answers with `{ thumb }`, which is undefined for a blank page.

import { getDocument, VerbosityLevel } from "unpdf/pdfjs";
import { thumbOf } from "../../client/internal.js";

/** Size of the picture, in pixels. */
const WIDTH = 512;
const HEIGHT = 256;
/** Most pixels of an image in the page: A4 at 600 dpi. Larger ones are left out. */
const IMAGE_PIXELS_MAX = 36_000_000;

/** The parts of a document that PDF.js draws with. A worker has no document. */
const ownerDocument = /** @type {any} */ ({
  fonts: Reflect.get(self, "fonts"),
  createElement: () => new OffscreenCanvas(1, 1),
});

/** SVG filters need a document. Without them, PDF.js computes shadows and other soft masks from the pixels. */
class NoFilters {
  addFilter = () => "none";
  addAlphaFilter = () => "none";
  addLuminosityFilter = () => "none";
  addKnockoutFilter = () => "none";
  destroy() {}
}

/** @param {Blob} file */
async function drawThumb(file) {
  const pdf = await getDocument({
    data: await file.arrayBuffer(),
    ownerDocument,
    FilterFactory: NoFilters,
    maxImageSize: IMAGE_PIXELS_MAX,
    useWasm: false,
    verbosity: VerbosityLevel.ERRORS,
  }).promise;
  const page = await pdf.getPage(1);
  const viewport = page.getViewport({ scale: WIDTH / page.getViewport({ scale: 1 }).width });
  const canvas = new OffscreenCanvas(WIDTH, HEIGHT);
  await page.render({ canvas: /** @type {any} */ (canvas), viewport }).promise;
  const pixels = canvas.getContext("2d")?.getImageData(0, 0, WIDTH, HEIGHT).data;
  if (pixels?.every((value) => value === 255)) return undefined;
  return thumbOf(
    { width: WIDTH, height: HEIGHT, draw: (context, w, h) => context.drawImage(canvas, 0, 0, w, h) },
    WIDTH,
  );
}

onmessage = ({ data: file }) =>
  drawThumb(file).then(
    (thumb) => postMessage({ thumb }),
    (error) => {
      console.info("cannot draw the preview of a PDF file:", error);
      postMessage({ thumb: undefined });
    },
  );
