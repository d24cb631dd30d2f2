// Browser test: the limits for files that load without a tap count the bytes after unpacking.

import { browserTest, isStored, keeps, makeContacts, talkTo } from "../support/browser.js";
import { eventually } from "../support/eventually.js";

const setLimit = (page, bytes) =>
  page
    .locator("talk-list")
    .evaluate(({ chat }, row) => chat.data.commit([{ table: "self", key: "keepFiles", row }]), `${bytes}`);

browserTest("a packed file without a stated size stops at the limits, and loads with a higher one", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob")]);
  await makeContacts(ann, bob);
  await setLimit(bob, 10e6);
  await ann.locator("talk-list").evaluate(
    async ({ chat }, conv) => {
      const { body } = await chat.talk(`u:${chat.user}`).sendFile(new File([new Uint8Array(13e6)], "disk.img"));
      const file = { ...JSON.parse(body), type: "image/bmp", unpacked: undefined };
      await chat.talk(conv).send({ kind: "media", body: JSON.stringify(file) });
    },
    `u:${visit.user("bob")}`,
  );
  await eventually(() => isStored(bob, "exceeds", "owners"));
  await talkTo(bob, visit.user("ann"));
  await bob.getByRole("button", { name: "Load photo" }).waitFor();
  await keeps(bob, "copies", 0);
  await setLimit(bob, 100e6);
  await keeps(bob, "copies", 1);
});
