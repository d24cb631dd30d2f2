// Attachments: photos for tests, and the steps that choose them.

/** @import { Page } from "playwright-core" */

/** Draws a photo in a page, as JPEG. @param {Page} page @param {string} color @param {number} [width] @param {number} [height] */
export async function photo(page, color, width = 400, height = 300) {
  const address = await page.evaluate(([style, w, h]) => {
    const canvas = Object.assign(document.createElement("canvas"), { width: w, height: h });
    const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    context.fillStyle = style;
    context.fillRect(0, 0, w, h);
    return canvas.toDataURL("image/jpeg");
  }, /** @type {const} */ ([color, width, height]));
  return { name: `${color}.jpg`, mimeType: "image/jpeg", buffer: Buffer.from(address.split(",")[1] ?? "", "base64") };
}

/** Chooses files in the open conversation. @param {Page} page @param {string} entry @param {Awaited<ReturnType<typeof photo>>[]} files */
export async function attach(page, entry, files) {
  await page.getByRole("button", { name: "Add", exact: true }).click();
  const chooser = page.waitForEvent("filechooser");
  await page.getByRole("menuitem", { name: entry }).click();
  await (await chooser).setFiles(files);
  return page.getByRole("dialog", { name: "Send files" });
}
