// Browser tests of unsent messages: their order and deletion, a waiting erasure, a proxy's refusals, and a tab that is in the way.

import { attach, photo } from "./support/attachments.js";
import { assertAbsent, browserTest, enterPassword, messages, say, talkTo, TICK } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

async function sendPhoto(page, color) {
  const dialog = await attach(page, "Photos and videos", [await photo(page, color)]);
  await dialog.getByRole("button", { name: /^Send/ }).click();
  await dialog.waitFor({ state: "hidden" });
}

browserTest(
  "a text waits for its photo behind a failing proxy, can be deleted meanwhile, and passes a refused photo",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    await talkTo(ann, bob.user);
    const { messages: atBob } = bob.talk(`u:${visit.user("ann")}`);
    atBob.subscribe(() => {});
    const arrived = () => atBob.value.map(({ kind, body }) => (kind === "media" ? "photo" : body)).join();
    let status = 502;
    await ann.route("**/v1/uploads**", (route) =>
      status ? route.fulfill({ status, contentType: "text/html", body: "<h1>nginx</h1>" }) : route.continue(),
    );

    await sendPhoto(ann, "red");
    await say(ann, "Oops", "Take these");
    const oops = messages(ann).filter({ hasText: "Oops" });
    await oops.locator(".bubble").click({ button: "right" });
    await ann.getByRole("menuitem", { name: "Delete" }).click();
    await oops.waitFor({ state: "detached" });
    await assertAbsent(messages(ann).getByRole("img", { name: TICK }));
    status = 0;
    await becomes(arrived, "photo,Take these");

    status = 413;
    await sendPhoto(ann, "blue");
    await say(ann, "And this");
    await messages(ann)
      .getByText(/status 413/)
      .waitFor();
    await becomes(arrived, "photo,Take these,And this");
  },
  { allowed: /status of (502|413)/ },
);

browserTest("without a connection, a deletion for everyone waits visibly, and leaving is refused", async (visit) => {
  const [ann, bob] = await Promise.all([visit.plainClient("Ann"), visit.plainClient("Bob")]);
  const group = await bob.createGroup("Lake", [ann.user]);
  await group.role(ann.user, "admin");
  await group.send("Rude words");
  await ann.talk(group.conv).send("Wrong chat");
  const page = await (await visit.profile()).newPage();
  let [isCut, socket] = [false];
  await page.routeWebSocket(/./, (next) => (isCut ? next.close() : (socket = next).connectToServer()));
  await page.goto(`${visit.url}/chat/`);
  await enterPassword(page, ann.user);
  const row = page.getByRole("link", { name: /Lake/ });
  await row.click();
  await page.getByText("2 members").waitFor();
  await messages(page).getByText("Wrong chat").waitFor();
  isCut = true;
  await socket.close({ code: 1001 });
  for (const text of ["Rude words", "Wrong chat"]) {
    await messages(page).getByText(text).click({ button: "right" });
    await page.getByRole("menuitem", { name: "Delete for everyone" }).click();
    await page.getByRole("button", { name: "Delete", exact: true }).click();
  }
  const waiting = messages(page).getByText("Deleting for everyone…");
  await becomes(() => waiting.count(), 2);
  await row.click({ button: "right" });
  await page.getByRole("menuitem", { name: /Leave/ }).click();
  await page.getByRole("button", { name: "Leave", exact: true }).click();
  await page.getByText("This needs a connection.").waitFor();
  await page.reload();
  await becomes(() => waiting.count(), 2);

  await group.role(ann.user, "member");
  isCut = false;
  await page.evaluate(() => dispatchEvent(new Event("online")));
  await page.getByText("It was too late to delete a message for everyone.").waitFor();
  await messages(page).filter({ hasText: "Rude words" }).getByText("Not deleted for everyone").waitFor();
  await messages(page).getByText("You deleted this message").waitFor();
});

browserTest("a tab says that another one keeps its keys, and sends when that ends", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
  await talkTo(ann, bob.user);
  // The other tab plays one that a browser has stopped without the event `freeze`.
  const other = await ann.context().newPage();
  await other.goto(`${visit.url}/healthz`);
  await other.evaluate(async () => {
    const { name } = (await indexedDB.databases()).find(({ name }) => name.endsWith(" seal"));
    await new Promise((held) => navigator.locks.request(name, () => new Promise(() => held())));
  });
  await say(ann, "Hello");
  const line = ann.getByText("Another tab of Rookery is in the way.");
  await line.waitFor();
  await other.close();
  await line.waitFor({ state: "detached" });
  await messages(ann).getByRole("img", { name: TICK }).waitFor();
});
