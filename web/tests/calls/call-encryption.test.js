// Browser tests of encrypted calls: a node changes the session descriptions on their way.
// `chat/tests/call-keys.test.js` has the changes of an encrypted description.

import assert from "node:assert/strict";
import { browserTest, messages, say } from "../support/browser.js";
import { call, ended, flows, newPerson, pair, press, sharedPerson } from "./call-pages.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "../support/browser.js" */

/** Two users whose messages are encrypted. Bob is new, because `intercept` lasts. @param {Visit} visit */
async function encryptedPair(visit) {
  const [ann, bob] = await pair(sharedPerson(visit, "Ann"), newPerson(visit, "Bob"));
  await ann.getByRole("button", { name: "Messages are end-to-end encrypted" }).waitFor();
  await say(ann, "Do you have time?");
  await bob.getByRole("link", { name: /Ann.*Do you have time/ }).click();
  return { ann, bob };
}

/**
 * Changes the signals with session descriptions that a page receives, as a node in the middle can.
 *
 * @param {Page} page @param {(setup: any) => object} change Returns the changed fields of the signal.
 */
async function intercept(page, change) {
  await page.routeWebSocket(/./, (socket) => {
    const server = socket.connectToServer();
    server.onMessage((message) => {
      if (typeof message !== "string" || !message.includes('"signal"')) return socket.send(message);
      socket.send(
        JSON.stringify(
          JSON.parse(message, (name, value) => {
            if (name !== "body" || typeof value !== "string" || !value.includes('"setup"')) return value;
            const signal = JSON.parse(value);
            return JSON.stringify({ ...signal, ...change(signal.setup) });
          }),
        ),
      );
    });
  });
  await page.reload();
  await page.getByRole("textbox", { name: "Message" }).waitFor();
}

browserTest("a call is encrypted from device to device", async (visit) => {
  const { ann, bob } = await encryptedPair(visit);
  /** @type {unknown[]} */
  const seen = [];
  await intercept(bob, (setup) => {
    seen.push(setup);
    return {};
  });
  await ann.getByRole("button", { name: "Video call" }).click();
  await press(bob, "Accept");
  await Promise.all([flows(ann), flows(bob)]);
  for (const page of [ann, bob]) await call(page).getByText("End-to-end encrypted").waitFor();
  assert.ok(seen.length && seen.every((setup) => typeof setup === "string"), JSON.stringify(seen));
  await press(bob, "Hang up");
  await ended(ann);
});

browserTest(
  "a node that replaces the fingerprint of a session description prevents the call, and both users are told",
  async (visit) => {
    const { ann, bob } = await encryptedPair(visit);
    // The node makes an offer of its own.
    const sdp = await ann.evaluate(async () => {
      const connection = new RTCPeerConnection();
      connection.addTransceiver("audio");
      const { sdp: text } = await connection.createOffer();
      connection.close();
      return text;
    });
    await intercept(bob, () => ({ setup: { description: { type: "offer", sdp } }, key: undefined }));
    await ann.getByRole("button", { name: "Voice call", exact: true }).click();
    await press(bob, "Accept");
    // Each notice closes by itself after a few seconds, so neither page waits for the other.
    await Promise.all(
      [ann, bob].map(async (page) => {
        await call(page).getByText("The call was not secure and has ended").waitFor();
        await press(page, "Close");
      }),
    );
    await messages(ann).getByText("Voice call, not connected").waitFor();
  },
);
