// Browser tests of calls in groups, with the microphones and cameras that Chromium simulates.

import assert from "node:assert/strict";
import { assertAbsent, browserTest, messages, ready } from "../support/browser.js";
import { eventually } from "../support/eventually.js";
import { call, ended, flows, group, press, sharedPerson, tile } from "./call-pages.js";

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
  const people = ["Ann", "Bob", "Cem", "Dora"].map((name) => sharedPerson(visit, name));
  const [ann, bob, cem, dora] = await group("Lake", people);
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
  await ended(ann, bob, cem, dora);
  for (const page of [ann, bob, cem, dora]) {
    await messages(page).getByText("Video call", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Video call", exact: true }).first().waitFor();
  }
});

browserTest("nobody answers the call of a group", async (visit) => {
  const { user } = await visit.encryptedClient("Eve");
  const [ann, bob] = await group("Choir", [sharedPerson(visit, "Ann"), sharedPerson(visit, "Bob")], [user]);
  await ann.getByRole("button", { name: "Voice call" }).click();
  await bob.getByText("Incoming voice call from Ann").waitFor();
  await press(ann, "Hang up");
  await ended(ann, bob);
  await messages(ann).getByText("Voice call, no answer").waitFor();
  await messages(bob).getByText("Missed voice call").waitFor();
});

browserTest(
  "a call in a large group asks first and rings nobody, and a member may be unable to ring",
  async (visit) => {
    const crowd = await Promise.all(["Fay", "Gus", "Hal", "Ida", "Jon"].map((name) => visit.encryptedClient(name)));
    const people = [sharedPerson(visit, "Ann"), sharedPerson(visit, "Bob")];
    const [ann, bob] = await group(
      "Club",
      people,
      crowd.map(({ user }) => user),
    );
    const signals = [];
    crowd[0].on("signal", ({ body }) => signals.push(JSON.parse(body).type));
    const conv = await ann.locator("talk-view").evaluate((view) => view.conv);
    await ann.locator("talk-list").evaluate(({ chat }, id) => chat.talk(id).update({ control: "admins" }), conv);
    await bob.getByRole("button", { name: "Voice call" }).waitFor({ state: "detached" });
    await bob.getByRole("log").getByText("allowed only admins to call").waitFor();
    await crowd[1].signal(conv, JSON.stringify({ call: "unwanted", leg: "a", n: 1, type: "ring", people: { a: "x" } }));
    await crowd[1].talk(conv).send("Sorry");
    await messages(bob).getByText("Sorry").waitFor();

    await ann.getByRole("button", { name: "Video call" }).click();
    await ann.getByText("rings nobody in a group of this size").waitFor();
    await ann.getByRole("button", { name: "Start a call" }).click();
    await ann.getByText("Waiting for others to join").waitFor();
    const join = bob.getByRole("button", { name: "Join the call: 1 person" });
    await join.waitFor();
    await assertAbsent(call(bob));
    await join.click();
    await Promise.all([ann, bob].map((page) => flows(page)));
    assert.deepEqual([...new Set(signals.slice(1))], ["running"]);
    await press(bob, "Hang up");
    await ann.getByText("Waiting for others to join").waitFor();
    await press(ann, "Hang up");
    await ended(ann, bob);
  },
);

browserTest("the seventh person cannot join", async (visit) => {
  const [bob, finn] = [await sharedPerson(visit, "Bob"), await visit.plainClient("Finn")];
  // The first name alone would also match the user name.
  await finn.profile({ name: "Finn Lind" });
  const { conv } = await finn.createGroup("Team", [visit.user("bob")]);
  await bob.getByRole("link", { name: "Team" }).waitFor();
  // A call with six people, as one of their devices announces it.
  const people = Object.fromEntries(["a", "b", "c", "d", "e", "f"].map((leg) => [leg, finn.user]));
  await ring(finn, conv, bob, { call: "full", video: false, people });
  // Bob's page has not needed the caller's profile before.
  await bob.getByText("Incoming voice call from Finn Lind").waitFor();
  await press(bob, "Accept");
  await bob.getByText("This call is full. At most 6 people can take part.").waitFor();
  await ended(bob);
});

browserTest("a declined call does not ring again after a reload", async (visit) => {
  const [bob, gus] = [await sharedPerson(visit, "Bob"), await visit.plainClient("Gus")];
  const { conv } = await gus.createGroup("Club", [visit.user("bob")]);
  await bob.getByRole("link", { name: "Club" }).waitFor();
  const declined = { call: "declined", video: false, people: { a: gus.user } };
  await ring(gus, conv, bob, declined);
  await press(bob, "Decline");
  await bob.reload();
  await ready(bob);
  // A page rings for one call at a time, so the second call is a marker.
  await ring(gus, conv, bob, declined, { ...declined, call: "marker", video: true });
  await assertAbsent(call(bob).getByText("Incoming voice call"));
  await call(bob).getByText("Incoming video call").waitFor();
  await press(bob, "Decline");
  await ended(bob);
});
