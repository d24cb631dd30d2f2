// Browser tests of calls, with the microphone and the camera that Chromium simulates.

import assert from "node:assert/strict";
import { browserTest, isStored, makeContacts, messages, ready, say, signIn, talkTo } from "../support/browser.js";
import { eventually } from "../support/eventually.js";
import { call, flows, open, pair, press } from "./call-pages.js";

browserTest("in a video call, sound and picture flow both ways, also after the network changes", async (visit) => {
  const { ann, bob } = await pair(visit);
  await ann.getByRole("button", { name: "Video call" }).click();
  await bob.getByText("Incoming video call").waitFor();
  await press(bob, "Accept");
  await Promise.all([flows(ann), flows(bob)]);
  const before = await ann.evaluate(() => {
    const {
      connections: [connection],
    } = /** @type {{ connections: RTCPeerConnection[] }} */ (/** @type {unknown} */ (window));
    connection?.restartIce();
    return connection?.remoteDescription?.sdp.match(/ice-ufrag:\S+/)?.[0];
  });
  await ann.waitForFunction((old) => {
    const {
      connections: [connection],
    } = /** @type {{ connections: RTCPeerConnection[] }} */ (/** @type {unknown} */ (window));
    return (
      connection?.remoteDescription?.sdp.match(/ice-ufrag:\S+/)?.[0] !== old &&
      connection?.connectionState === "connected"
    );
  }, before);
  await Promise.all([flows(ann), flows(bob)]);
  await press(bob, "Hang up");
  await messages(ann)
    .getByText(/^Video call, 0:\d\d$/)
    .waitFor();
  // Bob has nothing to read.
  await bob.getByRole("link", { name: /Ann.*Video call/ }).waitFor();
  await bob.waitForFunction(() => document.title === "Rookery");
  await ann.getByRole("dialog").waitFor({ state: "detached" });
});

browserTest("one device answers, and the others stop ringing", async (visit) => {
  const { ann, bob } = await pair(visit);
  const second = await open(visit);
  await signIn(second, visit.user("bob"));
  const tab = await second.context().newPage();
  await tab.goto(visit.url);
  await tab.getByRole("heading", { name: "Chats" }).waitFor();
  await ann.getByRole("button", { name: "Voice call" }).click();
  const others = [second, tab].map((page) => page.getByRole("dialog", { name: "Voice call" }));
  for (const ring of others) await ring.waitFor();
  await press(bob, "Accept");
  for (const ring of others) await ring.waitFor({ state: "detached" });
  await bob.getByRole("button", { name: "Mute" }).click();
  await ann.getByText("Microphone off").waitFor();
  await press(ann, "Hang up");
  await bob.getByRole("dialog").waitFor({ state: "detached" });
});

browserTest("declined and missed calls are told apart, and can be answered later", async (visit) => {
  const { ann, bob } = await pair(visit);
  await ann.getByRole("button", { name: "Voice call" }).click();
  await press(bob, "Decline");
  await messages(ann).getByText("Voice call, declined").waitFor();
  await ann.getByRole("button", { name: "Voice call", exact: true }).click();
  await bob.getByText("Incoming voice call").waitFor();
  await press(ann, "Hang up");
  await messages(ann).getByText("Voice call, no answer").waitFor();
  await bob.getByRole("link", { name: /Ann/ }).click();
  await messages(bob)
    .getByRole("button", { name: /Missed voice call/ })
    .click();
  await ann.getByText("Incoming voice call").waitFor();

  // The caller vanishes without a last signal or line.
  await bob.evaluate(() => void (WebSocket.prototype.send = window.fetch = () => new Promise(() => {})));
  await bob.close();
  await ann.getByRole("status").getByText("Bob: Missed voice call").waitFor();
});

browserTest("a caller who closes the tab leaves one line on both sides", async (visit) => {
  const { ann, bob } = await pair(visit);
  await ann.getByRole("button", { name: "Voice call" }).click();
  await bob.getByText("Incoming voice call").waitFor();
  await eventually(() => isStored(ann, "missed", "contents"));
  assert.equal(await ann.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true }))), false);
  const address = ann.url();
  await ann.close();
  await call(bob).waitFor({ state: "detached" });
  await bob.getByRole("link", { name: /Ann.*Missed voice call/ }).click();
  const again = await ann.context().newPage();
  await again.goto(address);
  await say(again, "Sorry");
  await messages(again).getByText("Voice call, no answer").waitFor();
  await messages(bob).getByText("Sorry").waitFor();
  assert.equal(await messages(bob).getByText("Missed voice call").count(), 1);
});

browserTest("two people who call each other are connected, and a third one hears that they are busy", async (visit) => {
  const { ann, bob } = await pair(visit);
  const cem = await visit.join("Cem");
  await makeContacts(ann, cem);
  await Promise.all([talkTo(bob, visit.user("ann")), talkTo(cem, visit.user("ann"))]);
  // The ring of the faster one can cover the button of the other.
  const buttons = await Promise.all(
    [ann, bob].map((page) => page.getByRole("button", { name: "Voice call" }).elementHandle()),
  );
  await Promise.all(buttons.map((button) => button?.dispatchEvent("click")));
  for (const page of [ann, bob])
    await page
      .getByRole("dialog")
      .getByText(/^0:\d\d$/)
      .waitFor();
  await cem.getByRole("button", { name: "Voice call" }).click();
  await messages(cem).getByText("Voice call, busy").waitFor();
});

browserTest("microphone, loudspeaker, camera and screen change during a call", async (visit) => {
  const { ann, bob } = await pair(visit);
  await ann.getByRole("button", { name: "Video call" }).click();
  await press(bob, "Accept");
  await Promise.all([flows(ann), flows(bob)]);
  for (const device of ["Fake Audio Input 2", "Fake Audio Output 2"]) {
    await press(ann, "Microphone, camera and speaker");
    await ann.getByRole("menuitemradio", { name: device }).click();
    await press(ann, "Microphone, camera and speaker");
    await ann.getByRole("menuitemradio", { name: device, checked: true }).waitFor();
    await ann.keyboard.press("Escape");
  }
  await flows(bob);
  const picture = (/** @type {string} */ kind) => call(bob).and(bob.locator(kind)).waitFor();
  await press(ann, "Share screen");
  await picture(".with-screen");
  await flows(bob);
  await press(ann, "Share screen");
  await picture(":not(.with-picture)");
  await press(ann, "Turn on camera");
  await picture(".with-picture:not(.with-screen)");
  await flows(bob);
});

browserTest("a call that one tab has declined or answered rings in no other", async (visit) => {
  const { ann, bob } = await pair(visit);
  const other = await bob.context().newPage();
  await other.goto(bob.url());
  await ready(other);
  const ringing = (page) => page.getByText("Incoming voice call");
  // The caller then goes on ringing, as in a group.
  await ann.locator("talk-list").evaluate(({ chat }, user) => {
    const body = JSON.stringify({ call: "one", leg: "a", n: 1, type: "ring" });
    window.ringing = setInterval(() => chat.signal(`u:${user}`, body), 300);
  }, visit.user("bob"));
  await Promise.all([ringing(bob).waitFor(), ringing(other).waitFor()]);
  await press(other, "Decline");
  await ringing(bob).waitFor({ state: "hidden" });
  await bob.reload();
  await ready(bob);
  await bob.locator("talk-list").evaluate(async ({ chat }) => {
    for (let count = 0; count < 3; count++) await new Promise((resolve) => chat.on("signal", resolve));
  });
  assert.equal(await ringing(bob).count(), 0);

  await ann.evaluate(() => clearInterval(window.ringing));
  await ann.getByRole("button", { name: "Voice call" }).click();
  await Promise.all([ringing(bob).waitFor(), ringing(other).waitFor()]);
  await press(other, "Accept");
  await ringing(bob).waitFor({ state: "hidden" });
  await other.waitForFunction(() => window.connections.some(({ connectionState }) => connectionState === "connected"));
});
