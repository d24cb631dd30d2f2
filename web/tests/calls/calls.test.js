// Browser tests of calls, with the microphone and the camera that Chromium simulates.

import { assertAbsent, browserTest, isStored, messages, ready, say, signIn, talkTo } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { call, ended, flows, hears, open, pair, press, sharedPerson, skipUntil } from "./call-pages.js";

/** @import { Page } from "playwright-core" */

/** Ann has the conversation with Bob open. It can have the lines of earlier calls. */
const annAndBob = (visit) => pair(sharedPerson(visit, "Ann"), sharedPerson(visit, "Bob"));
const voiceCall = (page) => page.getByRole("button", { name: "Voice call", exact: true });

/** Renews the addresses of the newest connection, as a change of the network does. @param {Page} page */
async function changeNetwork(page) {
  const state = () =>
    page.evaluate(() => {
      const { connectionState, remoteDescription } = window.connections.at(-1);
      return { connectionState, fragment: remoteDescription.sdp.match(/ice-ufrag:\S+/)[0] };
    });
  const before = await state();
  await page.evaluate(() => window.connections.at(-1).restartIce());
  await becomes(
    state,
    ({ connectionState, fragment }) => connectionState === "connected" && fragment !== before.fragment,
  );
}

/** Changes Ann's microphone, loudspeaker and source of pictures. @param {Page} ann @param {Page} bob */
async function changeDevices(ann, bob) {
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
  await picture(".with-picture:not(.with-screen)");
  await press(ann, "Turn off camera");
  await picture(":not(.with-picture)");
  await press(ann, "Turn on camera");
  await picture(".with-picture");
  await flows(bob);

  // A headset and a camera are unplugged.
  await ann.evaluate(() => {
    for (const { track } of window.connections.at(-1).getSenders()) {
      track.stop();
      track.dispatchEvent(new Event("ended"));
    }
  });
  const states = () =>
    ann.evaluate(() =>
      window.connections
        .at(-1)
        .getSenders()
        .map(({ track }) => track?.readyState),
    );
  await becomes(states, ["live", "live"]);
  await flows(bob);
}

browserTest(
  "in a video call, sound and picture flow both ways, also after network and devices change",
  async (visit) => {
    const [ann, bob] = await annAndBob(visit);
    await bob.getByRole("button", { name: "Settings" }).click();
    await bob.getByRole("heading", { name: "Settings" }).waitFor();
    await ann.getByRole("button", { name: "Video call" }).click();
    await bob.getByText("Incoming video call").waitFor();
    await press(bob, "Accept");
    await Promise.all([flows(ann), flows(bob)]);
    // The small call leaves Escape and Back to the sheet below it.
    await bob.keyboard.press("Escape");
    await bob.locator("dialog.call.small").waitFor();
    await bob.keyboard.press("Escape");
    await press(bob, "Expand the call");
    await bob.locator("settings-sheet").waitFor({ state: "detached" });
    await changeNetwork(ann);
    await Promise.all([flows(ann), flows(bob)]);
    await changeDevices(ann, bob);
    await press(bob, "Hang up");
    await messages(ann)
      .getByText(/^Video call, \d+:\d\d$/)
      .waitFor();
    // Bob has nothing to read.
    await bob.getByRole("link", { name: /Ann.*Video call/ }).waitFor();
    await bob.waitForFunction(() => document.title === "Rookery");
    await ended(ann, bob);
  },
);

browserTest("one device answers, and the others stop ringing", async (visit) => {
  const [ann, cem] = await pair(sharedPerson(visit, "Ann"), visit.join("Cem"));
  const second = await open(visit);
  await signIn(second, visit.user("cem"));
  const tab = await second.context().newPage();
  await tab.goto(visit.url);
  await tab.getByRole("heading", { name: "Chats" }).waitFor();
  await voiceCall(ann).click();
  const others = [second, tab].map((page) => page.getByRole("dialog", { name: "Voice call" }));
  for (const ring of others) await ring.waitFor();
  await press(cem, "Accept");
  for (const ring of others) await ring.waitFor({ state: "detached" });
  for (const page of [ann, cem]) await hears(page);
  await cem.getByRole("button", { name: "Mute" }).click();
  await ann.getByText("Microphone off").waitFor();
  await press(ann, "Hang up");
  await ended(ann, cem);
});

browserTest("a call to somebody who has never written says that it may not ring", async (visit) => {
  const [ann, { user }] = [await sharedPerson(visit, "Ann"), await visit.encryptedClient("Kai")];
  await talkTo(ann, user);
  await ann.getByRole("button", { name: "Voice call" }).click();
  await call(ann).getByText("It may not ring").waitFor();
  await press(ann, "Hang up");
  await ended(ann);
});

browserTest("declined and missed calls are told apart, and can be answered later", async (visit) => {
  const context = await visit.profile();
  await context.clock.install();
  const page = await context.newPage();
  await page.goto(visit.url);
  const [ann, dora] = await pair(sharedPerson(visit, "Ann"), visit.register(page, "Dora"));
  await voiceCall(ann).click();
  await press(dora, "Decline");
  await messages(ann).getByText("Voice call, declined").waitFor();
  await voiceCall(ann).click();
  await dora.getByText("Incoming voice call").waitFor();
  await press(ann, "Hang up");
  await messages(ann).getByText("Voice call, no answer").waitFor();
  await dora.getByRole("link", { name: /Ann/ }).click();
  await messages(dora)
    .getByRole("button", { name: /Missed voice call/ })
    .click();
  await ann.getByText("Incoming voice call").waitFor();
  await press(ann, "Decline");
  await ended(ann, dora);

  // The caller vanishes after one ring, without a last signal or line.
  await ann
    .locator("talk-list")
    .evaluate(
      ({ chat }, user) => chat.signal(`u:${user}`, JSON.stringify({ call: "lost", leg: "a", n: 1, type: "ring" })),
      visit.user("dora"),
    );
  await dora.getByText("Incoming voice call").waitFor();
  await skipUntil(dora, dora.getByRole("status").getByText("Ann: Missed voice call"));
  const missed = messages(dora).getByText("Missed voice call");
  await becomes(() => missed.count(), 2);
  // A caller of 0.5.0 returns. Its line names no call, and takes the place of Dora's own.
  await ann
    .locator("talk-list")
    .evaluate(
      ({ chat }, user) => chat.talk(`u:${user}`).send({ kind: "call", body: '{"outcome":"missed","video":true}' }),
      visit.user("dora"),
    );
  await messages(dora).getByText("Missed video call").waitFor();
  await becomes(() => missed.count(), 1);
});

browserTest("a caller who closes the tab leaves one line on both sides", async (visit) => {
  const [eve, ann] = await pair(visit.join("Eve"), sharedPerson(visit, "Ann"));
  await voiceCall(eve).click();
  await ann.getByText("Incoming voice call").waitFor();
  await eventually(() => isStored(eve, "missed", "contents"));
  await becomes(() => eve.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true }))), false);
  const address = eve.url();
  await eve.close();
  await ended(ann);
  await ann.getByRole("link", { name: /Eve.*Missed voice call/ }).click();
  const again = await eve.context().newPage();
  await again.goto(address);
  await say(again, "Sorry");
  await messages(again).getByText("Voice call, no answer").waitFor();
  await messages(ann).getByText("Sorry").waitFor();
  const lines = messages(ann).getByText("Missed voice call");
  await lines.first().waitFor();
  await assertAbsent(lines.nth(1));
});

browserTest("a caller who crashes just after the first ring leaves one line on both sides", async (visit) => {
  const [eli, bob] = await pair(visit.join("Eli"), sharedPerson(visit, "Bob"));
  // A page that crashes sends nothing more.
  await eli.evaluate(() => addEventListener("pagehide", (event) => event.stopImmediatePropagation()));
  await voiceCall(eli).click();
  await bob.getByText("Incoming voice call").waitFor();
  const address = eli.url();
  await eli.close();
  await eli.context().clock.install();
  const again = await eli.context().newPage();
  await again.goto(address);
  await skipUntil(again, messages(again).getByText("Voice call, no answer"));
  await ended(bob);
  await bob.getByRole("link", { name: /Eli.*Missed voice call/ }).click();
  await say(again, "Sorry");
  await messages(bob).getByText("Sorry").waitFor();
  await becomes(() => messages(bob).getByText("Missed voice call").count(), 1);
});

browserTest("two people who call each other are connected, and a third one hears that they are busy", async (visit) => {
  const [ann, bob] = await annAndBob(visit);
  const [finn] = await pair(visit.join("Finn"), ann);
  await talkTo(bob, visit.user("ann"));
  // The ring of the faster one can cover the button of the other.
  const buttons = await Promise.all([ann, bob].map((page) => voiceCall(page).elementHandle()));
  await Promise.all(buttons.map((button) => button?.dispatchEvent("click")));
  for (const page of [ann, bob])
    await page
      .getByRole("dialog")
      .getByText(/^\d+:\d\d$/)
      .waitFor();
  await voiceCall(finn).click();
  await messages(finn).getByText("Voice call, busy").waitFor();
  await press(ann, "Hang up");
  await ended(ann, bob);
});

browserTest("a call that one tab has declined or answered rings in no other", async (visit) => {
  const [ann, bob] = await annAndBob(visit);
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
  await assertAbsent(ringing(bob));

  await ann.evaluate(() => clearInterval(window.ringing));
  await voiceCall(ann).click();
  await Promise.all([ringing(bob).waitFor(), ringing(other).waitFor()]);
  await press(other, "Accept");
  await ringing(bob).waitFor({ state: "hidden" });
  await other.waitForFunction(() => window.connections.some(({ connectionState }) => connectionState === "connected"));
  await press(ann, "Hang up");
  await ended(ann, other);
  await other.close();
});
