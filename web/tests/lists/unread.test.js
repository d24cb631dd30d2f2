// Browser test of the badge of a conversation that is read to its end.

import { until } from "../../client/tests/cluster.js";
import { browserTest, messages, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

browserTest("no badge stays for a message that has disappeared, or that crosses an own one", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  const unread = () => ann.locator("talk-list").evaluate(({ chat }) => chat.unread.value);
  await ann.locator("talk-list").evaluate(({ chat }, user) => chat.talk(`u:${user}`).send("Hello"), bob.user);
  await toAnn.send({ body: "Soon gone", ttl: 5 });
  await becomes(unread, 1);
  await until(toAnn.messages, (all) => all.at(-1)?.erased);
  await becomes(unread, 0);
  await ann.getByRole("link", { name: /Bob.*Hello/ }).waitFor();
  await talkTo(ann, bob.user);

  await ann.evaluate(() => {
    const [{ send }, waiting] = [WebSocket.prototype, []];
    WebSocket.prototype.send = function (text) {
      if (text.includes("Are you coming?")) waiting.push(() => send.call(this, text));
      else send.call(this, text);
    };
    window.letThrough = () => waiting.forEach((each) => each());
  });
  await ann.getByRole("textbox", { name: "Message" }).fill("Are you coming?");
  await ann.keyboard.press("Enter");
  await messages(ann).getByText("Are you coming?").waitFor();
  await toAnn.send("On my way");
  await until(toAnn.messages, (all) => all.at(-1).state === "read");
  await ann.evaluate(() => window.letThrough());
  await becomes(unread, 0);
});
