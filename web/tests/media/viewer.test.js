// Browser test of the viewer under a finger, and of a copied photo.

import assert from "node:assert/strict";
import { photo } from "../support/attachments.js";
import { assertAbsent, boxOf, browserTest, makeContacts, messages, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";
import { CLIP } from "./samples.js";

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

browserTest("a swipe slides the neighbour in, even from a video, whose controls keep their touches", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann", { options: PHONE }), visit.plainClient("Bob")]);
  await makeContacts(ann, bob);
  const [red, blue] = [await photo(ann, "red"), await photo(ann, "blue")];
  for (const { buffer, mimeType, name } of [red, CLIP, blue])
    await bob.talk(`u:${visit.user("ann")}`).sendFile(new Blob([buffer], { type: mimeType }), { caption: name });
  await talkTo(ann, bob.user);
  await messages(ann).getByRole("button", { name: "Open photo: red.jpg" }).tap();
  const viewer = ann.getByRole("dialog", { name: "Photos and videos" });
  await viewer.getByRole("img", { name: "red.jpg" }).waitFor();

  const session = await ann.context().newCDPSession(ann);
  const touch = (type, ...touchPoints) => session.send("Input.dispatchTouchEvent", { type, touchPoints });
  const dragLeft = async (y) => {
    await touch("touchStart", { x: 300, y });
    for (const x of [250, 100]) await touch("touchMove", { x, y });
  };
  await dragLeft(400);
  await becomes(async () => (await boxOf(viewer.locator(".viewer-pane.video"))).x < 250, true);
  await assertAbsent(viewer.locator("video"), "a video beside the middle is not loaded");
  await touch("touchEnd");

  const video = viewer.locator("video");
  await becomes(() => video.evaluate(({ videoWidth }) => videoWidth > 0), true);
  const { y, height } = await boxOf(video);
  await dragLeft(y + height - 20);
  await touch("touchEnd");
  assert.equal((await boxOf(video)).x, 0);
  await dragLeft(y + 20);
  await touch("touchEnd");
  await viewer.getByRole("img", { name: "blue.jpg" }).waitFor();
  await becomes(() => viewer.getByRole("img").count(), 1);
  assert.equal(await video.evaluate(({ paused }) => paused), true);

  // A screen reader cannot swipe.
  await viewer.getByRole("button", { name: "Previous" }).press("Enter");
  await becomes(async () => (await boxOf(video)).x, 0);

  await ann.keyboard.press("Escape");
  await ann.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await messages(ann).getByRole("button", { name: "Open photo: red.jpg" }).click({ button: "right" });
  await ann.getByRole("menuitem", { name: "Copy", exact: true }).click();
  await ann.getByText("Copied").waitFor();
  const copied = await ann.evaluate(async () => {
    const [item] = await navigator.clipboard.read();
    const { width, height } = await createImageBitmap(await item.getType("image/png"));
    return [width, height];
  });
  assert.deepEqual(copied, [400, 300]);
});
