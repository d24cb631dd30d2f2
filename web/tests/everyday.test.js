// Browser tests of details that people meet every day.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { assertAbsent, boxOf, browserTest, messages, say, signIn, talkTo, TICK } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

browserTest("a link to a person leads to the conversation, also after creating an account", async (visit) => {
  await visit.encryptedClient("Ann");
  const page = await (await visit.profile()).newPage();
  await page.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await page.getByLabel("Your name").fill("Bob");
  await page.getByLabel("User name").fill(visit.user("bob"));
  await page.getByLabel("Password", { exact: true }).fill("correct horse");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Say hello" }).click();
  await messages(page).filter({ hasText: "👋" }).waitFor();
  await page.getByRole("button", { name: "Ann", exact: false }).first().waitFor();
});

browserTest("the accounts of a demonstration do not move the sign-in form", async (visit) => {
  const page = await (await visit.profile()).newPage();
  // The page gives up on the accounts after some seconds.
  await page.clock.install({ time: 0 });
  await page.clock.pauseAt(60_000);
  let request;
  await page.route("**/demo.json", (route) => void (request = route));
  const [options] = await Promise.all([page.waitForResponse("**/v1/sign-in"), page.goto(`${visit.url}/chat/`)]);
  await options.finished();
  await eventually(() => request);
  await page.clock.runFor(500);
  const create = page.getByRole("button", { name: "Create account" });
  await assertAbsent(create, "the form waits for the accounts");
  await request.fulfill({ json: { accounts: [{ user: "mia", name: "Mia Lund", password: "correct horse" }] } });
  await create.waitFor();
  const account = page.getByRole("button", { name: "Look around as Mia" });
  await assertAbsent(page.locator("sign-in").filter({ hasNot: account }), "the accounts appear with the form");
  await account.waitFor();
});

browserTest("a device that is logged in learns the operator's name at its start", async (visit) => {
  const page = await visit.person("Ann");
  await page.route("**/v1/sign-in", async (route) => {
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), operator: "Olga" } });
  });
  await page.reload();
  await becomes(() => page.evaluate(() => localStorage.getItem("operator-name")), "Olga");
});

browserTest("messages keep their shape below the mouse", async (visit) => {
  const page = await visit.person("Ann");
  await page.setViewportSize({ width: 820, height: 700 });
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("button", { name: "Notes to yourself" }).click();
  await say(page, "This message has several lines in a window of this width. ".repeat(3), "Another one");
  // Each new check mark replaces the bubble.
  await messages(page).filter({ hasText: "Another one" }).getByRole("img", { name: "Read" }).waitFor();
  const message = messages(page).filter({ hasText: "several lines" });
  const bubble = message.locator(".bubble");
  await page.getByRole("textbox", { name: "Message" }).hover();
  const before = await boxOf(bubble);
  await bubble.hover();
  await message.getByRole("button", { name: "Reply" }).waitFor();
  assert.deepEqual(await boxOf(bubble), before);
});

browserTest("the list names the author of a group's last message", async (visit) => {
  const [ann] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Bob")]);
  await ann.getByRole("button", { name: "New chat" }).click();
  await ann.getByRole("button", { name: "New group" }).click();
  await ann.getByLabel("Group name").fill("Lake");
  await ann.getByRole("searchbox", { name: "Find people" }).fill(visit.user("bob"));
  await ann.getByRole("checkbox", { name: "Bob" }).check();
  await ann.getByRole("button", { name: "Create group" }).click();
  await ann.getByRole("button", { name: "Lake" }).first().waitFor();
  await say(ann, "Who comes?");
  await messages(ann).getByRole("img", { name: "Delivered" }).waitFor();
  // This device has not seen Ann's profile before. It cannot read an encrypted message.
  const bob = await (await visit.profile()).newPage();
  await bob.goto(visit.url);
  await signIn(bob, visit.user("bob"));
  await bob
    .getByRole("link", { name: "Lake" })
    .filter({ hasText: /Ann: (Who comes|Not readable)/ })
    .waitFor();
});

browserTest("a message is forwarded to another conversation", async (visit) => {
  const [ann, finn] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Finn")]);
  const talk = finn.talk(`u:${visit.user("ann")}`);
  await talk.send("Good morning");
  await ann.getByRole("link", { name: /Finn/ }).click();
  const choices = ann.getByRole("list", { name: "Forward to" });
  const forward = async () => {
    await messages(ann).filter({ hasText: "Good morning" }).click({ button: "right" });
    await ann.getByRole("menuitem", { name: "Forward" }).click();
    await choices.getByRole("checkbox", { name: "Notes to yourself" }).waitFor();
  };
  await forward();
  await assertAbsent(choices.getByRole("checkbox", { name: /finn/i }), "the sender of a request is not offered");
  await ann.getByRole("dialog").getByRole("button", { name: "Close" }).click();
  await ann.locator("forward-sheet").waitFor({ state: "detached" });
  await ann.getByRole("button", { name: "Accept" }).click();
  await ann.getByRole("textbox", { name: "Message" }).waitFor();
  await forward();
  await choices.getByRole("checkbox", { name: "Finn" }).check();
  await ann.getByRole("dialog").getByRole("button", { name: "Send", exact: true }).click();
  await messages(ann)
    .filter({ hasText: /Forwarded.*Good morning/ })
    .waitFor();
  await until(talk.messages, (all) => all.some(({ body, client }) => body === "Good morning" && client?.forwarded));
});

browserTest("an archived conversation comes back with one click", async (visit) => {
  const page = await visit.person("Ann");
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("button", { name: "Notes to yourself" }).click();
  await say(page, "Milk and bread");
  const notes = page.getByRole("link", { name: "Notes to yourself" });
  await notes.click({ button: "right" });
  await page.getByRole("menuitem", { name: "Archive" }).click();
  await notes.waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Undo" }).click();
  await notes.waitFor();
});

browserTest("the user can go on when the browser does not open its storage", async (visit) => {
  // In an encrypted conversation, a device without its storage needs another approval.
  const [page, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  const talk = bob.talk(`u:${visit.user("ann")}`);
  talk.messages.subscribe(() => talk.read());
  await talkTo(page, visit.user("bob"));
  await say(page, "Buy milk");
  await messages(page).getByRole("img", { name: "Read" }).waitFor();
  // Damaged storage gives neither a result nor an error.
  await page.addInitScript(() => {
    IDBFactory.prototype.open = () => /** @type {any} */ ({});
  });
  await page.goto(`${visit.url}/chat/`);
  await page.getByRole("alert").filter({ hasText: "does not open" }).waitFor();
  await signIn(page, visit.user("ann"));
  await page.getByRole("link", { name: /Buy milk/ }).click();
  await say(page, "Buy bread");
  await messages(page).filter({ hasText: "Buy bread" }).getByRole("img", { name: "Read" }).waitFor();
});

browserTest("the last list is visible before any data is read, but not after logging out", async (visit) => {
  const page = await visit.join("Ann");
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("button", { name: "Notes to yourself" }).click();
  await say(page, "Buy milk");
  // Unsent messages would need another confirmation to log out.
  await messages(page).getByRole("img", { name: TICK }).waitFor();
  const row = page.locator("talk-row").filter({ hasText: "Buy milk" });
  await row.waitFor();
  // Without this file, the page reads no data.
  await page.route("**/assets/app-*.js", (route) => route.fulfill({ contentType: "text/javascript", body: "" }));
  await page.goto(`${visit.url}/chat/`);
  await row.waitFor();
  await assertAbsent(page.getByRole("heading", { name: "Chats" }), "a screen reader waits for the real list");
  await page.unrouteAll();
  await page.reload();
  await page.getByRole("button", { name: "Settings" }).click();
  await becomes(() => row.count(), 1);
  await page.getByRole("button", { name: "Log out", exact: true }).click();
  await page.getByRole("dialog", { name: "Log out?" }).getByRole("button", { name: "Log out" }).click();
  await page.getByLabel("User name").waitFor();
  await page.reload();
  await page.getByLabel("User name").waitFor();
  await assertAbsent(row);
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(localStorage)), /milk/);
});
