// Browser test of attention: a page that is left alone keeps its socket, but stands for no person.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { browserTest, messages, say, talkTo } from "./support/browser.js";
import { eventually } from "./support/eventually.js";

browserTest(
  "a chat that is left alone reads nothing and shows its user as offline, until the next input",
  async (visit) => {
    const context = await visit.profile();
    await context.clock.install();
    const bob = await context.newPage();
    const sent = [];
    bob.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(JSON.parse(payload).op)));
    await bob.goto(visit.url);
    await visit.register(bob, "Bob");
    const ann = await visit.plainClient("Ann");
    const [talk, person] = [ann.talk(`u:${visit.user("bob")}`), ann.person(visit.user("bob"))];
    await talkTo(bob, visit.user("ann"));
    await say(bob, "Hello");
    await until(person, ({ online }) => online);

    await ann.profile({ name: "Annabel" });
    await bob.locator("talk-view header").getByText("Annabel").waitFor();

    await context.clock.fastForward("02:30");
    await until(person, ({ online }) => !online);
    await talk.send("Fetch the children");
    await messages(bob).filter({ hasText: "Fetch the children" }).waitFor();
    await until(talk.messages, (all) => all.at(-1)?.state === "delivered");
    // The confirmation leaves after any report of reading.
    await ann.signal(talk.conv, "{}", { urgent: true });
    await eventually(() => sent.includes("signal.confirm"));
    assert.ok(!sent.includes("read"));

    await bob.keyboard.press("Shift");
    await until(talk.messages, (all) => all.at(-1)?.state === "read");
    await until(person, ({ online }) => online);
  },
);
