// Browser tests of photos, voice messages, files and profile pictures.

import assert from "node:assert/strict";
import { attach, photo } from "./support/attachments.js";
import { browserTest, keeps, makeContacts, messages, say, talkTo, TICK } from "./support/browser.js";

browserTest(
  "photos that are sent together arrive as one album, and open in the whole window",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await makeContacts(ann, bob);
    await talkTo(ann, visit.user("bob"));
    const dialog = await attach(ann, "Photos and videos", [
      await photo(ann, "red"),
      await photo(ann, "green"),
      await photo(ann, "blue", 300, 400),
    ]);
    await dialog.getByRole("button", { name: "Remove green.jpg" }).click();
    await dialog.getByLabel("Caption").fill("At the lake");
    await dialog.getByRole("button", { name: "Send", exact: true }).click();

    await bob
      .getByRole("link", { name: /Ann/ })
      .filter({ hasText: /Photo|At the lake/ })
      .click();
    const album = messages(bob).filter({ hasText: "At the lake" });
    await album.locator("media-picture.loaded").nth(1).waitFor();
    assert.equal(await album.locator("media-picture").count(), 2);
    await album.getByRole("button", { name: "Open photo" }).first().click();
    const viewer = bob.getByRole("dialog", { name: "Photos and videos" });
    await viewer.getByRole("img", { name: "At the lake" }).waitFor();
    await bob.keyboard.press("ArrowRight");
    await viewer.getByRole("img", { name: "Photo" }).waitFor();
    const size = await viewer
      .getByRole("img", { name: "Photo" })
      .evaluate((/** @type {HTMLImageElement} */ { naturalWidth, naturalHeight }) => [naturalWidth, naturalHeight]);
    assert.deepEqual(size, [300, 400]);
    const saved = bob.waitForEvent("download");
    await viewer.getByRole("button", { name: "Save" }).click();
    assert.match((await saved).suggestedFilename(), /^blue\./);
    await bob.keyboard.press("Escape");

    // Pictures that were seen come from this device.
    await keeps(bob, "opened", 2);
    let loaded = 0;
    bob.on("request", (request) => {
      if (/\/v1\/media\/\w{32}/.test(request.url())) loaded += 1;
    });
    await bob.reload();
    await album.locator("media-picture.loaded").nth(1).waitFor();
    assert.equal(loaded, 0);
  },
  { hasServiceWorker: true },
);

browserTest("a photo that is deleted for everyone leaves the device of its reader", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  const dialog = await attach(ann, "Photos and videos", [await photo(ann, "red")]);
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await bob.getByRole("link", { name: /Ann/ }).filter({ hasText: "Photo" }).click();
  await messages(bob).locator("media-picture.loaded").waitFor();
  await keeps(bob, "opened", 1);
  await messages(ann).getByRole("img", { name: TICK }).waitFor();
  await messages(ann).last().click({ button: "right" });
  await ann.getByRole("menuitem", { name: "Delete for everyone" }).click();
  await ann.getByRole("button", { name: "Delete", exact: true }).click();
  await messages(bob).getByText("This message was deleted").waitFor();
  await keeps(bob, "opened", 0);
});

browserTest("a voice message is recorded and played", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  await ann.getByRole("button", { name: "Record a voice message" }).click();
  const recorder = ann.getByRole("group", { name: "Voice message" });
  await recorder.getByText(/0:0[2-9]/).waitFor();
  await recorder.getByRole("button", { name: "Pause" }).click();
  await recorder.getByRole("button", { name: "Listen" }).click();
  await recorder.getByRole("button", { name: "Stop listening" }).waitFor();
  await ann.getByRole("button", { name: "Send", exact: true }).click();

  await bob
    .getByRole("link", { name: /Ann/ })
    .filter({ hasText: /Voice message, 0:0\d/ })
    .click();
  await messages(bob)
    .getByRole("button", { name: /^Play, 0:0\d/ })
    .click();
  await messages(bob).getByRole("button", { name: "Pause" }).waitFor();
  const position = messages(bob).getByRole("slider", { name: "Position" });
  await bob.waitForFunction(
    (slider) => /** @type {HTMLInputElement} */ (slider).valueAsNumber > 300,
    await position.elementHandle(),
  );

  await ann.evaluate(() => {
    navigator.mediaDevices.getUserMedia = () => Promise.reject(new DOMException("", "NotAllowedError"));
  });
  await ann.getByRole("button", { name: "Record a voice message" }).click();
  await ann.getByText("Allow it in the browser's settings").waitFor();
  await say(ann, "Then I write");
});

browserTest("files are pasted and dropped, and a refused one tells the reason and is sent again", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  const give = (/** @type {string} */ event, /** @type {string} */ selector) =>
    ann.evaluate(([name, target]) => {
      const data = new DataTransfer();
      data.items.add(new File([`The plan of ${name}`], `${name}.txt`, { type: "text/plain" }));
      const element = /** @type {Element} */ (document.querySelector(target));
      if (name === "paste")
        return element.dispatchEvent(new ClipboardEvent(name, { clipboardData: data, bubbles: true }));
      for (const each of ["dragover", name])
        element.dispatchEvent(new DragEvent(each, { dataTransfer: data, bubbles: true, cancelable: true }));
    }, /** @type {const} */ ([event, selector]));
  const dialog = ann.getByRole("dialog", { name: "Send files" });
  await give("paste", "textarea");
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await bob.getByRole("link", { name: /Ann/ }).filter({ hasText: "paste.txt" }).click();
  const saved = bob.waitForEvent("download");
  await messages(bob).filter({ hasText: "paste.txt" }).getByRole("button", { name: "Save" }).click();
  const chunks = [];
  for await (const chunk of await (await saved).createReadStream()) chunks.push(chunk);
  assert.equal(Buffer.concat(chunks).toString(), "The plan of paste");

  const refusal = {
    status: 413,
    headers: { "access-control-allow-origin": "*" },
    json: { code: "too_large", detail: "the file is too large", retry: false },
  };
  await ann.route("**/v1/uploads**", (route) => route.fulfill(refusal));
  await give("drop", "message-list");
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await ann.getByText("The file is too large.").waitFor();
  await ann.unroute("**/v1/uploads**");
  await ann.getByRole("button", { name: "Try again" }).click();
  await messages(bob).filter({ hasText: "drop.txt" }).waitFor();
});

browserTest("others see a new profile picture", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await ann.getByRole("button", { name: "Settings" }).click();
  await ann.getByRole("button", { name: /@ann/ }).click();
  const chooser = ann.waitForEvent("filechooser");
  await ann.getByRole("button", { name: "Add a photo" }).click();
  await (await chooser).setFiles([await photo(ann, "red")]);
  await ann.getByRole("dialog", { name: "Move and scale" }).getByRole("button", { name: "Use photo" }).click();
  await ann.getByText("Photo changed").waitFor();
  await talkTo(bob, visit.user("ann"));
  const face = bob.locator("talk-view .face img");
  await face.waitFor();
  const color = await face.evaluate(async (/** @type {HTMLImageElement} */ image) => {
    await image.decode();
    const context = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
    context.drawImage(image, 0, 0, 9, 9);
    return [...context.getImageData(4, 4, 1, 1).data];
  });
  assert((color[0] ?? 0) > 200 && (color[1] ?? 255) < 60, `not red: ${color}`);
});
