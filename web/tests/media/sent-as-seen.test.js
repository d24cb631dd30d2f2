// Browser tests of photos and videos that must arrive as their sender saw them: cut, cropped, or from a guarded canvas.

import assert from "node:assert/strict";
import { attach } from "../support/attachments.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest, messages, ready } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { cutVideo, frameCount } from "./cut-video.js";
import { asMotionPhoto, PLACE } from "./samples.js";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true };

const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();

/** Opens the notes of a new account. */
async function openNotes(visit, script) {
  const context = await visit.profile(PHONE);
  await context.addInitScript({ path: AXE });
  if (script) await context.addInitScript(script);
  const page = await context.newPage();
  await page.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await page.getByLabel("Your name").fill("Ann");
  await page.getByLabel("User name").fill(visit.user("ann"));
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await ready(page);
  return page;
}

/** Returns description and content of a sent file, by its number. */
async function sent(page, number) {
  const read = () =>
    page.locator("talk-list").evaluate(async ({ chat }, index) => {
      const message = chat.talk(`u:${chat.user}`).messages.value.filter(({ kind }) => kind === "media")[index];
      if (!message?.mid) return undefined;
      const bytes = [...new Uint8Array(await (await chat.openFile(message)).arrayBuffer())];
      return { about: JSON.parse(message.body), bytes };
    }, number);
  const { about, bytes } = await eventually(read);
  return { about, buffer: Buffer.from(bytes) };
}

/** Returns a JPEG of 400 × 200 with a red, a green, a blue and a white quarter. */
async function quarters(page) {
  const bytes = await page.evaluate(async () => {
    const context = new OffscreenCanvas(400, 200).getContext("2d");
    for (const [index, colour] of ["#f00", "#0f0", "#00f", "#fff"].entries()) {
      context.fillStyle = colour;
      context.fillRect((index % 2) * 200, index > 1 ? 100 : 0, 200, 100);
    }
    return [...new Uint8Array(await (await context.canvas.convertToBlob({ type: "image/jpeg" })).arrayBuffer())];
  });
  return { name: "quarters.jpg", mimeType: "image/jpeg", buffer: Buffer.from(bytes) };
}

/** Returns the colours of a picture at some places, each as three digits: `100` is red. */
const coloursAt = (page, buffer, places) =>
  page.evaluate(
    async ([bytes, points]) => {
      const context = new OffscreenCanvas(100, 100).getContext("2d");
      context.drawImage(await createImageBitmap(new Blob([Uint8Array.from(bytes)])), 0, 0, 100, 100);
      return points.map(([x, y]) =>
        context
          .getImageData(x, y, 1, 1)
          .data.slice(0, 3)
          .map((value) => value >> 7)
          .join(""),
      );
    },
    [[...buffer], places],
  );

/** Returns three seconds of VP9 with one key frame, and whether the browser can write H.264. */
const scenes = (page) =>
  page.evaluate(async () => {
    const context = new OffscreenCanvas(64, 64).getContext("2d");
    const decoderConfig = { codec: "vp09.00.10.08", codedWidth: 64, codedHeight: 64 };
    const frames = [];
    const output = (chunk) => {
      const data = new Uint8Array(chunk.byteLength);
      chunk.copyTo(data);
      frames.push({ data: [...data], type: chunk.type });
    };
    const encoder = new VideoEncoder({ output, error: reportError });
    encoder.configure({ codec: decoderConfig.codec, width: 64, height: 64 });
    for (let index = 0; index < 30; index++) {
      context.fillStyle = ["red", "lime", "blue"][Math.floor(index / 10)];
      context.fillRect(0, 0, 64, 64);
      const frame = new VideoFrame(context.canvas, { timestamp: index * 1e5 });
      encoder.encode(frame, { keyFrame: !index });
      frame.close();
    }
    await encoder.flush();
    const { supported } = await VideoEncoder.isConfigSupported({ codec: "avc1.64001f", width: 64, height: 64 });
    return { codec: "vp9", decoderConfig, frames, hasH264: supported };
  });

browserTest("a photo arrives cropped and turned, and a video without its cut parts", async (visit) => {
  const page = await openNotes(visit);
  const chooser = page.waitForEvent("filechooser");
  await press(page, "Take a photo");
  await becomes(async () => (await chooser).element().getAttribute("capture"), "environment");
  await (await chooser).setFiles(await quarters(page));
  const dialog = page.getByRole("dialog", { name: "Send files" });
  await dialog.waitFor();
  await checkAccessibility(page, "dialog before sending");
  await press(dialog, "Crop and rotate");
  const crop = page.getByRole("dialog", { name: "Crop and rotate" });
  const field = await crop.locator(".crop-field").boundingBox();
  await page.mouse.move(field.x + field.width, field.y + field.height);
  await page.mouse.down();
  await page.mouse.move(field.x + field.width, field.y + field.height / 2);
  await page.mouse.up();
  await crop.getByRole("button", { name: "Bottom right corner" }).press("ArrowUp");
  await press(crop, "Rotate");
  await checkAccessibility(page, "crop dialog");
  await press(crop, "Done");
  await press(dialog, "Send");
  const photo = await sent(page, 0);
  assert.ok(Math.abs(photo.about.w - 96) <= 1 && photo.about.h === 400, JSON.stringify(photo.about));
  const corners = [5, 95].flatMap((y) => [5, 95].map((x) => [x, y]));
  assert.deepEqual(await coloursAt(page, photo.buffer, corners), ["010", "010", "100", "100"]);

  const source = await scenes(page);
  const video = { name: "cut.mp4", mimeType: "video/mp4", buffer: await cutVideo(source, { from: 1, length: 1 }) };
  const question = messages(page).filter({ hasText: "still contains the part that you trimmed" });
  await press(await attach(page, "Photos and videos", [video]), "Send");
  if (!source.hasH264) await press(question, "Send anyway");
  assert.equal(await frameCount((await sent(page, 1)).buffer), source.hasH264 ? 10 : 20);

  await page.addInitScript(() => delete window.VideoEncoder);
  await page.reload();
  await press(await attach(page, "Photos and videos", [video]), "Send");
  await question.getByText("cut.mp4").waitFor();
  await checkAccessibility(page, "question about a cut");
  await press(question, "Send anyway");
  assert.equal(await frameCount((await sent(page, 2)).buffer), 20, "a copy needs the start, but not the end");
});

/** Gives the page grey pixels in place of the content of each canvas. */
function guardCanvases() {
  const readers = [
    [OffscreenCanvas, "convertToBlob"],
    [HTMLCanvasElement, "toDataURL"],
    [CanvasRenderingContext2D, "getImageData"],
  ];
  for (const [{ prototype }, name] of readers) {
    const read = prototype[name];
    prototype[name] = function (...given) {
      const context = (this.canvas ?? this).getContext("2d");
      context.fillStyle = "grey";
      context.fillRect(0, 0, 9_999, 9_999);
      return read.apply(this, given);
    };
  }
}

browserTest(
  "a browser that guards its canvas sends photos and stickers as they are, without their location",
  async (visit) => {
    const [page, plain] = [await openNotes(visit, guardCanvases), await (await visit.profile()).newPage()];
    const still = await quarters(plain);
    const file = { ...still, buffer: asMotionPhoto(still.buffer) };
    const dialog = await attach(page, "Photos and videos", [file]);
    await press(dialog, "Crop and rotate");
    await press(page.getByRole("dialog", { name: "Pictures cannot be edited in this browser" }), "OK");
    await press(dialog, "Send");

    await press(page, "Emoji");
    await page.locator("emoji-panel").getByRole("button", { name: "Stickers" }).click();
    const chooser = page.waitForEvent("filechooser");
    await press(page, "Create sticker");
    await (await chooser).setFiles(file);
    for (const number of [0, 1]) {
      const { about, buffer } = await sent(page, number);
      assert.deepEqual([about.thumb, buffer.includes(PLACE)], [undefined, false]);
      // Its Exif data turn the photo by a quarter.
      assert.deepEqual(
        await coloursAt(plain, buffer, [
          [5, 5],
          [95, 95],
        ]),
        ["001", "010"],
      );
    }
  },
);
