// Tests of the chat at a limit of the server.

import { until } from "../../client/tests/cluster.js";
import { browserTest, messages, say, talkTo } from "../support/browser.js";

browserTest(
  "messages beyond a stranger's share wait, say why, and arrive later",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Hello");
    const { messages: received } = bob.talk(`u:${visit.user("ann")}`);
    await until(received, ([first]) => first?.body === "Hello");
    await bob.lead(false);
    const notice = ann.getByText("Too many messages are waiting for this person.").waitFor();
    for (const number of [1, 2, 3, 4, 5]) await say(ann, `Number ${number}`);
    await notice;
    await messages(ann).last().getByRole("img", { name: "Waiting to be sent" }).waitFor();
    await bob.lead(true);
    await until(received, (all) => all.at(-1)?.body === "Number 5");
  },
  { settings: "[mailbox]\nentries_max = 32" },
);
