// Canvas: draws picture files. Some browsers guard against fingerprinting, and give a page made-up pixels in their place.

/** @typedef {(context: OffscreenCanvasRenderingContext2D) => void} Draw */

/** Longest side that WebP allows, and the most pixels of a canvas on an iPhone. */
export const SIDE_MAX = 16_383;
export const AREA_MAX = 16_000_000;
/** Colours of the test pattern, one for each stripe. */
const STRIPES = [
  [230, 20, 20],
  [20, 200, 60],
  [30, 40, 220],
  [250, 250, 250],
];
/** Side of a stripe's square, in pixels. */
const STRIPE = 4;
/** Largest error of a colour value. Other guards only add a noise that nobody sees. */
const NOISE = 12;

let hasPassed = false;

/** Whether a known pattern can be written to a file and read back. The user can allow this later. */
export async function isCanvasTrue() {
  try {
    hasPassed ||= await showsPattern();
  } catch {
    // A browser without canvases fails the test, too.
  }
  return hasPassed;
}

async function showsPattern() {
  const [width, height] = [STRIPES.length * STRIPE, STRIPE];
  const context = contextOf(width, height);
  for (const [index, colour] of STRIPES.entries()) {
    context.fillStyle = `rgb(${colour})`;
    context.fillRect(index * STRIPE, 0, STRIPE, height);
  }
  const written = await createImageBitmap(await context.canvas.convertToBlob());
  const reader = contextOf(width, height);
  reader.drawImage(written, 0, 0);
  written.close();
  const expected = (/** @type {number} */ at) => STRIPES[Math.floor(((at >> 2) % width) / STRIPE)][at % 4] ?? 255;
  return reader.getImageData(0, 0, width, height).data.every((value, at) => Math.abs(value - expected(at)) <= NOISE);
}

/** @param {number} w @param {number} h */
const contextOf = (w, h) =>
  /** @type {OffscreenCanvasRenderingContext2D} */ (new OffscreenCanvas(w, h).getContext("2d"));

/**
 * Returns a drawing as a file. Rejects if the canvas is guarded, or if the file lacks the size of the drawing.
 *
 * @param {{ w: number, h: number, quality: number, type?: string, otherwise?: string }} form `otherwise` is the type for a
 *   browser that cannot write `type`: Safari writes no WebP.
 * @param {Draw} draw
 */
export async function drawPicture({ w, h, quality, type = "image/webp", otherwise = "image/jpeg" }, draw) {
  if (!(await isCanvasTrue())) throw new Error("the browser guards the content of canvases");
  const context = contextOf(w, h);
  context.imageSmoothingQuality = "high";
  draw(context);
  let file = await write(context, type, quality);
  if (file.type !== type) file = await write(context, otherwise, quality);
  const written = await createImageBitmap(file);
  const isWhole = written.width === w && written.height === h;
  written.close();
  if (!isWhole) throw new Error("the browser has written a picture of another size");
  return file;
}

/** @param {OffscreenCanvasRenderingContext2D} context @param {string} type @param {number} quality */
function write(context, type, quality) {
  const { canvas } = context;
  // JPEG has no transparent parts.
  if (type === "image/jpeg") {
    context.resetTransform();
    context.globalCompositeOperation = "destination-over";
    context.fillStyle = "white";
    context.fillRect(0, 0, canvas.width, canvas.height);
  }
  return canvas.convertToBlob({ type, quality });
}
