// Browser test of PDF files: the picture of the first page, and the choice between the viewer and a download.

import assert from "node:assert/strict";
import { buffer as readAll } from "node:stream/consumers";
import { attach } from "../support/attachments.js";
import { checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, makeContacts, messages, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

/** The shadow becomes a soft mask in the PDF file. */
const MENU = '<b style="font-size: 200px; color: red; box-shadow: 0 8px 30px navy">MENU</b>';

const pdf = (name, buffer) => ({ name, mimeType: "application/pdf", buffer });

async function print(visit, html) {
  const page = await (await visit.profile()).newPage();
  await page.setContent(html);
  return page.pdf({ printBackground: true }).finally(() => page.close());
}

async function countRedPixels(image) {
  await image.decode();
  const context = new OffscreenCanvas(200, 100).getContext("2d");
  context.drawImage(image, 0, 0, 200, 100);
  const { data } = context.getImageData(0, 0, 200, 100);
  return data.filter((red, at) => at % 4 === 0 && red > 200 && data[at + 1] < 80).length;
}

browserTest("a PDF file arrives unchanged, with its first page if the sender can draw one", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await Promise.all([talkTo(ann, visit.user("bob")), talkTo(bob, visit.user("ann"))]);
  const workersOfBob = [];
  bob.on("worker", (worker) => workersOfBob.push(worker.url()));
  const files = [
    pdf("damaged.pdf", Buffer.from("%PDF-1.7 and no more")),
    pdf("blank.pdf", await print(visit, "")),
    pdf("Menu.PDF", await print(visit, MENU)),
  ];

  const dialog = await attach(ann, "File", files);
  await dialog.getByRole("button", { name: "Menu.PDF", exact: true }).click();
  await dialog.locator(".file-page").waitFor();
  await dialog.getByRole("button", { name: "Send", exact: true }).click();

  const rowOf = (name) => messages(bob).filter({ hasText: name });
  for (const { name, buffer } of files) {
    const download = bob.waitForEvent("download");
    await rowOf(name).getByRole("button", { name: "Save", exact: true }).click();
    assert.deepEqual(await readAll(await (await download).createReadStream()), buffer, name);
  }
  await becomes(
    () => rowOf("Menu.PDF").locator(".file-page").evaluate(countRedPixels),
    (count) => count > 1_000,
  );
  await assertAbsent(bob.locator(".file-page").nth(1));
  assert.doesNotMatch(workersOfBob.join(), /pdf/);
  await checkAccessibility(bob, "first page of a PDF file");

  // The headless shell has no viewer, so the page records the tabs that it would open.
  const pretend = (facts) => {
    for (const [name, value] of Object.entries(facts))
      Object.defineProperty(navigator, name, { value, configurable: true });
    const { createObjectURL } = URL;
    const types = new Map();
    URL.createObjectURL = (blob) => {
      const address = createObjectURL(blob);
      types.set(address, blob.type);
      return address;
    };
    window.tabs = [];
    window.open = (address, _target, features) => window.tabs.push([types.get(address), features]);
  };
  const assertSaved = async (name) => {
    const download = bob.waitForEvent("download");
    await rowOf(name).getByRole("button", { name }).click();
    assert.equal((await download).suggestedFilename(), name);
  };
  for (const facts of [{ pdfViewerEnabled: false }, { pdfViewerEnabled: true, vendor: "Apple Computer, Inc." }]) {
    await bob.evaluate(pretend, facts);
    await assertSaved("Menu.PDF");
  }
  await bob.evaluate(pretend, { vendor: "", userActivation: { isActive: true } });
  const send = ({ chat }, [name, type, text]) =>
    chat.talk(location.hash.slice(1)).sendFile(new File([text], name, { type }));
  await ann.locator("talk-list").evaluate(send, ["page.pdf", "application/pdf", "<h1>%PDF-1.7</h1>"]);
  await ann.locator("talk-list").evaluate(send, ["both.pdf", "text/html", "%PDF-1.7 <h1>Hi</h1>"]);
  await assertSaved("page.pdf");
  await rowOf("both.pdf").getByRole("button", { name: "both.pdf" }).click();
  await becomes(() => bob.evaluate(() => window.tabs), [["application/pdf", "noopener,noreferrer"]]);
});
