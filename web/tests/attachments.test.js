// Browser tests of photos, voice messages, files and profile pictures.

import assert from "node:assert/strict";
import { attach, photo } from "./support/attachments.js";
import { browserTest, keeps, makeContacts, messages, say, talkTo, TICK } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

browserTest("photos that are sent together arrive as one album, and open in the whole window", async (visit) => {
  const options = { serviceWorkers: "allow" };
  const [ann, dora] = await Promise.all([visit.person("Ann"), visit.join("Dora", { options })]);
  await makeContacts(ann, dora);
  await talkTo(ann, visit.user("dora"));
  const dialog = await attach(ann, "Photos and videos", [
    await photo(ann, "red"),
    await photo(ann, "green"),
    await photo(ann, "blue", 300, 400),
  ]);
  await dialog.getByRole("button", { name: "Remove green.jpg" }).click();
  await dialog.getByLabel("Caption").fill("At the lake");
  await dialog.getByRole("button", { name: "Send", exact: true }).click();

  await dora
    .getByRole("link", { name: /Ann/ })
    .filter({ hasText: /Photo|At the lake/ })
    .click();
  const album = messages(dora).filter({ hasText: "At the lake" });
  await album.locator("media-picture.loaded").nth(1).waitFor();
  await becomes(() => album.locator("media-picture").count(), 2);
  await album.getByRole("button", { name: "Open photo" }).first().click();
  const viewer = dora.getByRole("dialog", { name: "Photos and videos" });
  await viewer.getByRole("img", { name: "At the lake" }).waitFor();
  await dora.keyboard.press("ArrowRight");
  await viewer.getByRole("img", { name: "Photo" }).waitFor();
  const shown = viewer.getByRole("img", { name: "Photo" });
  await becomes(() => shown.evaluate(({ naturalWidth, naturalHeight }) => [naturalWidth, naturalHeight]), [300, 400]);
  const saved = dora.waitForEvent("download");
  await viewer.getByRole("button", { name: "Save" }).click();
  assert.match((await saved).suggestedFilename(), /^blue\./);
  await dora.keyboard.press("Escape");

  // Pictures that were seen come from this device.
  await keeps(dora, "copies", 2);
  let loaded = 0;
  dora.on("request", (request) => {
    if (/\/v1\/media\/\w{32}/.test(request.url())) loaded += 1;
  });
  await dora.reload();
  await album.locator("media-picture.loaded").nth(1).waitFor();
  assert.equal(loaded, 0);
});

browserTest("a photo that is deleted for everyone leaves the device of its reader", async (visit) => {
  const [ann, emil] = await Promise.all([visit.person("Ann"), visit.join("Emil")]);
  await makeContacts(ann, emil);
  await talkTo(ann, visit.user("emil"));
  const dialog = await attach(ann, "Photos and videos", [await photo(ann, "red")]);
  await dialog.getByRole("button", { name: "Send", exact: true }).click();
  await emil.getByRole("link", { name: /Ann/ }).filter({ hasText: "Photo" }).click();
  await messages(emil).locator("media-picture.loaded").waitFor();
  await keeps(emil, "copies", 1);
  await messages(ann).getByRole("img", { name: TICK }).waitFor();
  await messages(ann).last().click({ button: "right" });
  await ann.getByRole("menuitem", { name: "Delete for everyone" }).click();
  await ann.getByRole("button", { name: "Delete", exact: true }).click();
  await messages(emil).getByText("This message was deleted").waitFor();
  await keeps(emil, "copies", 0);
});

/** Counts the layouts of a page during some frames. @param {import("playwright-core").Page} page @param {number} frames */
async function countLayouts(page, frames) {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable");
  const count = async () =>
    (await session.send("Performance.getMetrics")).metrics.find(({ name }) => name === "LayoutCount")?.value ?? NaN;
  const before = await count();
  await page.evaluate(async (left) => {
    while (left--) await new Promise(requestAnimationFrame);
  }, frames);
  const layouts = (await count()) - before;
  await session.detach();
  return { frames, layouts };
}

browserTest("a voice message is recorded and played", async (visit) => {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.person("Bob")]);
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
  await becomes(
    () => position.inputValue().then(Number),
    (ms) => ms > 300,
  );
  const { frames, layouts } = await countLayouts(bob, 20);
  assert.ok(layouts < frames / 4, `${layouts} layouts in ${frames} frames`);

  await ann.evaluate(() => {
    navigator.mediaDevices.getUserMedia = () => {
      delete navigator.mediaDevices.getUserMedia;
      return Promise.reject(new DOMException("", "NotAllowedError"));
    };
  });
  await ann.getByRole("button", { name: "Record a voice message" }).click();
  await ann.getByText("Allow it in the browser's settings").waitFor();
  await say(ann, "Then I write");
  await messages(bob).getByText("Then I write").waitFor();
});

browserTest("files are pasted and dropped, and a refused one tells the reason and is sent again", async (visit) => {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.person("Bob")]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  const give = (/** @type {string} */ event, /** @type {string} */ selector) =>
    ann.evaluate(([name, target]) => {
      const data = new DataTransfer();
      data.items.add(new File([`The plan of ${name}`], `${name}.txt`, { type: "text/plain" }));
      const element = /** @type {Element} */ (document.querySelector(target));
      if (name === "paste")
        return element.dispatchEvent(
          new ClipboardEvent(name, { clipboardData: data, bubbles: true, cancelable: true }),
        );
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

browserTest("an open page shows the new name and picture of a contact", async (visit) => {
  const [cleo, bob] = await Promise.all([visit.join("Cleo"), visit.person("Bob")]);
  await makeContacts(cleo, bob);
  await talkTo(bob, visit.user("cleo"));
  await cleo.getByRole("button", { name: "Settings" }).click();
  await cleo.getByRole("button", { name: /@cleo/ }).click();
  const chooser = cleo.waitForEvent("filechooser");
  await cleo.getByRole("button", { name: "Add a photo" }).click();
  await (await chooser).setFiles([await photo(cleo, "red")]);
  await cleo.getByRole("dialog", { name: "Move and scale" }).getByRole("button", { name: "Use photo" }).click();
  await cleo.getByText("Photo changed").waitFor();
  const face = bob.locator("talk-view .face img");
  const color = () =>
    face.evaluate(async (/** @type {HTMLImageElement} */ image) => {
      await image.decode();
      const context = /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
      context.drawImage(image, 0, 0, 9, 9);
      return [...context.getImageData(4, 4, 1, 1).data];
    });
  await becomes(color, ([red, green]) => red > 200 && green < 60, "the colour of the picture");

  const list = cleo.locator("talk-list");
  await list.evaluate(async ({ chat }, user) => {
    await (await chat.createGroup("Garden", [user])).send("Tulips");
  }, visit.user("bob"));
  await bob.getByRole("link", { name: /Garden.*Cleo: Tulips/ }).click();
  await messages(bob).getByText("Cleo", { exact: true }).first().waitFor();
  await list.evaluate(({ chat }) => chat.profile({ name: "Clea" }));
  await messages(bob).getByText("Clea", { exact: true }).first().waitFor();
  await bob.getByRole("link", { name: /Garden.*Clea: Tulips/ }).waitFor();
});
