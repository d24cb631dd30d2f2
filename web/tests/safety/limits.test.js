// Tests of the chat at a limit of the server.

import { browserTest, messages, say, talkTo } from "../support/browser.js";

browserTest(
  "messages beyond a stranger's share wait, say why, and arrive later",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Hello");
    await bob.getByRole("link", { name: /Ann.*Hello/ }).waitFor();
    await bob.goto("about:blank");
    const notice = ann.getByText("Too many messages are waiting for this person.").waitFor();
    for (const number of [1, 2, 3, 4, 5]) await say(ann, `Number ${number}`);
    await notice;
    await messages(ann).last().getByRole("img", { name: "Waiting to be sent" }).waitFor();
    await bob.goto(visit.url);
    await bob.getByRole("link", { name: /Ann.*Number/ }).click();
    await messages(bob).filter({ hasText: "Number 5" }).waitFor();
  },
  { settings: "[mailbox]\nentries_max = 32" },
);
