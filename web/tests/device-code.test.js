// Tests that a new device is approved by its QR code. The camera shows a screenshot of that device.

import assert from "node:assert/strict";
import { renderSVG } from "uqr";
import { checkAccessibility } from "./support/axe.js";
import { approval, browserTest, enterPassword, ready } from "./support/browser.js";
import { dataUrl, holdUp, installCamera } from "./support/camera.js";
import { becomes, eventually } from "./support/eventually.js";

const PHONE = { width: 390, height: 800 };

const pictureOf = (text) =>
  dataUrl("image/svg+xml", renderSVG(text, { border: 4 }).replace("<svg", '<svg width="300" height="300"'));
const cameraIsOff = (page) =>
  eventually(() => page.evaluate(() => globalThis.camera.tracks.every(({ readyState }) => readyState === "ended")));
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
const alert = (page, hasText) => page.getByRole("alert").filter({ hasText }).waitFor();

async function openPage(visit) {
  const context = await visit.profile({ viewport: PHONE });
  await context.addInitScript(installCamera);
  const page = await context.newPage();
  await page.goto(visit.url);
  return page;
}

/** Signs in as Ann on a further device. Returns its page, a picture of its screen, its name and its digits. */
async function newDevice(visit) {
  const page = await openPage(visit);
  const request = page.waitForRequest((each) => each.postData()?.includes("rookery device 1") ?? false);
  await enterPassword(page, visit.user("ann"));
  await page.getByRole("img", { name: "QR code of this device" }).evaluate((picture) => picture.decode());
  return {
    page,
    screen: dataUrl("image/png", await approval(page).screenshot()),
    device: /^add (\S+)/m.exec((await request).postDataJSON().body)[1],
    digits: await becomes(() => page.getByRole("group", { name: "Digits of this device" }).textContent(), /\d/),
  };
}

browserTest("only its own QR code approves a device, and the digits replace a missing camera", async (visit) => {
  const ann = await visit.register(await openPage(visit), "Ann");
  const loaded = [];
  ann.on("request", (request) => loaded.push(request.url()));
  const hasScanner = () => loaded.some((url) => url.includes("qr-scanner"));
  const laptop = await newDevice(visit);
  await checkAccessibility(laptop.page, "code of a new device");
  const code = `rookery-device-1 ${visit.user("ann")} ${laptop.device} ${laptop.digits}`;
  const link = `${visit.url}/chat/#${encodeURIComponent(code)}`;
  await ann.goto(link);
  await ann.reload();
  await ready(ann);
  await press(ann, "Approve it");
  await ann.getByRole("button", { name: "Scan QR code" }).waitFor();
  assert.equal(hasScanner(), false);

  await press(ann, "Scan QR code");
  await holdUp(ann, pictureOf(link));
  await alert(ann, "not the code of a new device");
  assert.equal(hasScanner(), true);
  await holdUp(ann, pictureOf(code.replace(visit.user("ann"), "bob")));
  await alert(ann, "belongs to another account");
  await checkAccessibility(ann, "scanner");
  await holdUp(ann, pictureOf(code.slice(0, -1) + ((Number(code.at(-1)) + 1) % 10)));
  await alert(ann, "does not match the keys");
  await becomes(() => approval(laptop.page).isVisible(), true);

  await holdUp(ann, laptop.screen);
  await press(ann, "Scan QR code");
  await approval(laptop.page).waitFor({ state: "detached" });
  await ann.getByRole("button", { name: "Not my device" }).waitFor({ state: "detached" });
  await cameraIsOff(ann);

  const tablet = await newDevice(visit);
  await press(ann, "Scan QR code");
  await alert(ann, "already used");
  await press(ann, "Back");
  await cameraIsOff(ann);

  await press(ann, /^Devices/);
  for (const [failure, reason] of [
    ["NotFoundError", "No camera was found"],
    ["NotAllowedError", "does not allow the camera"],
  ]) {
    await ann.evaluate((name) => void (globalThis.camera.failure = name), failure);
    await press(ann, "Scan QR code");
    await alert(ann, reason);
  }
  await becomes(() => approval(tablet.page).isVisible(), true);
  // The field has the focus.
  await ann.keyboard.type(`${tablet.digits}\n`);
  await approval(tablet.page).waitFor({ state: "detached" });
});

browserTest("typed digits stay while the list of waiting devices fails to load or changes", async (visit) => {
  const ann = await visit.register(await openPage(visit), "Ann");
  const laptop = await newDevice(visit);
  await press(ann, "Approve it");
  const fields = ann.getByRole("textbox", { name: /^Digits of/ });
  await ann.getByText("You can use up to 8 devices.").waitFor();
  await fields.pressSequentially(laptop.digits.slice(0, 4));
  await ann.locator("talk-list").evaluate(({ chat }) => {
    chat.devices = async () => {
      delete chat.devices;
      throw new Error("no answer");
    };
  });
  await newDevice(visit);
  await fields.nth(1).waitFor();
  await becomes(() => ann.evaluate(() => document.activeElement.value), laptop.digits.slice(0, 4));
  await ann.keyboard.type(`${laptop.digits.slice(4)}\n`);
  await approval(laptop.page).waitFor({ state: "detached" });
});
