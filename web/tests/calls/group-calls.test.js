// Browser tests of calls in groups, with the microphones and cameras that Chromium simulates.

import assert from "node:assert/strict";
import { open as openChat } from "../../client/tests/cluster.js";
import { browserTest, messages, ready } from "../support/browser.js";
import { call, flows, group, press, tile } from "./call-pages.js";
import { eventually } from "../support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Rings until a page shows a call. Callers repeat their rings, because only connected pages get them. */
function ring(caller, conv, page, ...calls) {
  let n = 0;
  return eventually(async () => {
    for (const each of calls) await caller.signal(conv, JSON.stringify({ ...each, leg: "a", n: ++n, type: "ring" }));
    return call(page)
      .waitFor({ timeout: 3_000 })
      .then(
        () => true,
        () => false,
      );
  });
}

browserTest("three people talk in a group, one leaves, and another one joins", async (visit) => {
  const [ann, bob, cem, dora] = /** @type {[Page, Page, Page, Page]} */ (
    await group(visit, ["Ann", "Bob", "Cem", "Dora"])
  );
  await ann.getByRole("button", { name: "Video call" }).click();
  for (const page of [bob, cem, dora]) await page.getByText("Incoming video call from Ann").waitFor();
  await press(bob, "Accept");
  await press(cem, "Accept");
  await press(dora, "Decline");
  await Promise.all([ann, bob, cem].map((page) => flows(page, 2)));
  for (const name of ["Ann", "Bob", "You"]) await tile(cem, name).waitFor();

  await press(cem, "Mute");
  await tile(ann, "Cem, microphone off").waitFor();
  await press(bob, "Hang up");
  await tile(ann, "Bob").waitFor({ state: "detached" });
  await tile(cem, "Bob").waitFor({ state: "detached" });
  await dora.getByRole("button", { name: "Join the call: 2 people" }).click();
  await Promise.all([ann, cem, dora].map((page) => flows(page, 2)));

  // The call goes on without the person who has started it, and ends with the last but one.
  await press(ann, "Hang up");
  await Promise.all([cem, dora].map((page) => flows(page)));
  await press(dora, "Hang up");
  await call(cem).waitFor({ state: "detached" });
  for (const page of [ann, bob, cem, dora]) {
    await messages(page).getByText("Video call", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Video call", exact: true }).first().waitFor();
  }
});

browserTest("nobody answers the call of a group", async (visit) => {
  const [ann, bob] = /** @type {[Page, Page]} */ (await group(visit, ["Ann", "Bob", "Cem"]));
  await ann.getByRole("button", { name: "Voice call" }).click();
  await bob.getByText("Incoming voice call from Ann").waitFor();
  await press(ann, "Hang up");
  await call(bob).waitFor({ state: "detached" });
  await messages(ann).getByText("Voice call, no answer").waitFor();
  await messages(bob).getByText("Missed voice call").waitFor();
});

browserTest("the seventh person cannot join", async (visit) => {
  const bob = await visit.join("Bob");
  const ann = openChat(visit.url, visit.user("ann"));
  try {
    await ann.profile({ name: "Ann Lind" });
    const { conv } = await ann.createGroup("Lake", [visit.user("bob")]);
    await bob.getByRole("link", { name: "Lake" }).waitFor();
    // A call with six people, as one of their devices announces it.
    const people = Object.fromEntries(["a", "b", "c", "d", "e", "f"].map((leg) => [leg, visit.user("ann")]));
    await ring(ann, conv, bob, { call: "1", video: false, people });
    // Bob's page has not needed the caller's profile before.
    await bob.getByText("Incoming voice call from Ann Lind").waitFor();
    await press(bob, "Accept");
    await bob.getByText("This call is full. At most 6 people can take part.").waitFor();
    await call(bob).waitFor({ state: "detached" });
  } finally {
    await ann.close();
  }
});

browserTest("a declined call does not ring again after a reload", async (visit) => {
  const [bob, ann] = [await visit.join("Bob"), await visit.plainClient("Ann")];
  const { conv } = await ann.createGroup("Lake", [visit.user("bob")]);
  await bob.getByRole("link", { name: "Lake" }).waitFor();
  const declined = { call: "1", video: false, people: { a: visit.user("ann") } };
  await ring(ann, conv, bob, declined);
  await press(bob, "Decline");
  await bob.reload();
  await ready(bob);
  // A page rings for one call at a time, so the second call is a marker.
  await ring(ann, conv, bob, declined, { ...declined, call: "2", video: true });
  assert.match(await call(bob).textContent(), /Incoming video call/);
});
