// Test of a call while a node is killed. It has a cluster of its own, because the node stays dead.

import { browserTest, makeContacts, messages, talkTo, UNREACHABLE } from "../support/browser.js";

browserTest(
  "a call goes on while the node that carried its signals is killed",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
    await makeContacts(ann, bob);
    await talkTo(ann, visit.user("bob"));
    await ann.getByRole("button", { name: "Voice call" }).click();
    await bob.getByRole("button", { name: "Accept" }).click();
    await bob
      .getByRole("dialog")
      .getByText(/^\d+:\d\d$/)
      .waitFor();
    await visit.cluster.kill(visit.url);
    await bob.getByRole("button", { name: "Mute" }).click();
    await ann.getByText("Microphone off").waitFor();
    await bob.getByRole("button", { name: "Hang up" }).click();
    await messages(ann)
      .getByText(/^Voice call, \d+:\d\d$/)
      .waitFor();
  },
  { nodes: 3, allowed: UNREACHABLE },
);
