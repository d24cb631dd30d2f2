// Browser test of attention: a page that is left alone stands for no person, and a covered chat is not read.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { browserTest, messages, say, settled, talkTo } from "./support/browser.js";
import { eventually } from "./support/eventually.js";

const PHONE = { width: 390, height: 844 };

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

browserTest(
  "a message behind a sheet or a menu stays unread, and one beside the third column does not",
  async (visit) => {
    const [ann, bob] = await Promise.all([
      visit.plainClient("Ann"),
      visit.join("Bob", { options: { viewport: PHONE } }),
    ]);
    const talk = ann.talk(`u:${visit.user("bob")}`);
    const isRead = () => until(talk.messages, (all) => all.at(-1)?.state === "read");
    const unread = () => bob.locator("talk-list").evaluate(({ chat }) => chat.unread.value);
    await talkTo(bob, visit.user("ann"));
    await say(bob, "Hello");

    await bob.locator("talk-view .identity").click();
    await bob.locator("dialog:modal").waitFor();
    await Promise.all(["One", "Two", "Behind the sheet"].map((text) => talk.send(text)));
    await messages(bob).filter({ hasText: "Behind the sheet" }).waitFor({ state: "attached" });
    await settled(bob);
    assert.equal(await unread(), 3);
    await bob.keyboard.press("Escape");
    await isRead();
    await bob.locator("message-list").getByText("3 unread messages").waitFor();

    await messages(bob).getByText("Hello").click({ button: "right" });
    await bob.locator(".menu").waitFor();
    await talk.send("Behind the menu");
    await messages(bob).filter({ hasText: "Behind the menu" }).waitFor({ state: "attached" });
    await settled(bob);
    assert.equal(await unread(), 1);
    await bob.keyboard.press("Escape");
    await isRead();

    await bob.setViewportSize({ width: 1300, height: 800 });
    await bob.locator("talk-view .identity").click();
    await bob.locator("dialog.docked").waitFor();
    await talk.send("Beside the column");
    await isRead();
  },
);
