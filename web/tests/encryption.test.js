// Tests of end-to-end encryption as people use it.

import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { until } from "../client/tests/cluster.js";
import { approval, browserTest, enterPassword, messages, say, signIn, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "./support/browser.js" */

// The cluster creates its data directories here.
const folder = await mkdtemp(join(tmpdir(), "rookery-encryption-"));
process.env.TMPDIR = folder;
after(() => rm(folder, { recursive: true, force: true }));

/** Opens a conversation, and returns its note about the encryption. @param {Page} page @param {string} user */
async function encryptedTalk(page, user) {
  await talkTo(page, user);
  const note = page.getByRole("button", { name: "Messages are end-to-end encrypted" });
  await note.waitFor();
  return note;
}

/** Counts the files of all nodes that contain a text. @param {string} text */
async function filesWith(text) {
  let count = 0;
  const clusters = (await readdir(folder)).filter((name) => name.startsWith("rookery-web-"));
  for (const cluster of clusters) {
    for (const entry of await readdir(join(folder, cluster), { recursive: true, withFileTypes: true })) {
      // Nodes replace files while they run.
      const content = entry.isFile()
        ? await readFile(join(entry.parentPath, entry.name)).catch(() => undefined)
        : undefined;
      if (content?.includes(text)) count++;
    }
  }
  return count;
}

browserTest(
  "two people chat encrypted, and no node has stored a word",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.person("Ann"), visit.join("Bob")]);
    const note = await encryptedTalk(ann, visit.user("bob"));
    await say(ann, "The word is wolpertinger");
    await bob.getByRole("link", { name: /Ann.*wolpertinger/ }).click();
    await say(bob, "I like every wolpertinger");
    await messages(ann).filter({ hasText: "I like every" }).waitFor();

    // Both see the same safety number.
    await note.click();
    await bob.getByRole("button", { name: "Messages are end-to-end encrypted" }).click();
    const numberOf = (page) => page.getByRole("group", { name: "Safety number" }).innerText();
    const number = await becomes(() => numberOf(ann), /^\s*(\d\s*){60}$/);
    await becomes(() => numberOf(bob), number);
    const compared = ann.getByRole("checkbox", { name: "I have compared it" });
    await compared.check();
    await eventually(async () => {
      await ann.keyboard.press("Escape");
      await ann.getByRole("button", { name: /^Encryption/ }).click();
      return compared.isChecked();
    });

    assert.equal(await filesWith("wolpertinger"), 0);
  },
  { nodes: 3 },
);

/** Opens the chat with a further device, which waits for approval. @param {Visit} visit @param {string} user */
async function newDevice(visit, user) {
  const page = await (await visit.profile()).newPage();
  await page.goto(visit.url);
  await enterPassword(page, user);
  const explanation = approval(page);
  const digits = await becomes(
    () => explanation.getByRole("group", { name: "Digits of this device" }).innerText(),
    /\d/,
  );
  await explanation.getByRole("button", { name: "Later" }).click();
  return { page, digits };
}

/**
 * Stores messages of last year on a device. No node has them any more.
 *
 * @param {Page} page @param {string} user @param {string} other @param {number} count
 */
const remember = (page, user, other, count) =>
  page.evaluate(
    async ([name, from, number]) => {
      const opening = indexedDB.open(`rookery ${location.host} ${name}`);
      await new Promise((resolve) => {
        opening.onsuccess = resolve;
      });
      const transaction = opening.result.transaction("rows", "readwrite");
      for (let i = 0; i < Number(number); i++) {
        const conv = `u:${from}`;
        const time = `01HV${i.toString(32).toUpperCase().padStart(6, "0")}`;
        const row = {
          conv,
          from,
          mid: `${time}AAAAAAAAAAAAAAAA`,
          seq: 0,
          n: 0,
          at: 1_700_000_000_000 + i,
          kind: "text",
          body: `Postcard ${i} from the lake`,
        };
        transaction.objectStore("rows").put(row, ["messages", conv, `${time}${"0".repeat(16)}`]);
      }
      await new Promise((resolve) => {
        transaction.oncomplete = resolve;
      });
      opening.result.close();
    },
    [user, other, `${count}`],
  );

browserTest(
  "a new device gets the earlier messages after its approval",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.encryptedClient("Ann"), visit.join("Bob")]);
    const talk = ann.talk(`u:${visit.user("bob")}`);
    for (const text of ["Before the approval", "A second one"]) await talk.send(text);
    await bob.getByRole("link", { name: /Ann.*A second one/ }).click();
    await messages(bob).filter({ hasText: "Before the approval" }).click({ button: "right" });
    await bob.getByRole("menuitemradio", { name: "👍" }).click();
    await until(talk.messages, (all) => all.some(({ reactions }) => reactions[0]?.emoji === "👍"));

    await remember(bob, visit.user("bob"), visit.user("ann"), 2_000);

    const { page: phone, digits } = await newDevice(visit, visit.user("bob"));
    await phone.getByRole("link", { name: /Ann.*Not readable on this device/ }).click();
    await messages(phone).filter({ hasText: "2 messages are not readable on this device" }).waitFor();
    await say(phone, "Too early");
    await messages(phone).filter({ hasText: "Too early" }).getByText("This device is not approved yet.").waitFor();

    await bob
      .getByRole("status")
      .filter({ hasText: "A new device" })
      .getByRole("button", { name: "Approve it" })
      .click();
    const field = bob.getByRole("textbox", { name: /^Digits of/ });
    await field.fill("1".repeat(24));
    await bob.getByRole("button", { name: "Approve", exact: true }).click();
    await bob.getByRole("alert").filter({ hasText: "not the digits" }).waitFor();
    await field.fill(digits);
    // One notice can replace the other between two looks at the page.
    const shown = await phone.evaluateHandle(() => {
      /** @type {string[]} */
      const texts = [];
      new MutationObserver((changes) =>
        texts.push(...changes.flatMap(({ addedNodes }) => [...addedNodes].map((node) => node.textContent ?? ""))),
      ).observe(document.body, { childList: true, subtree: true });
      return texts;
    });
    await bob.getByRole("button", { name: "Approve", exact: true }).click();

    // The page is not reloaded.
    for (const notice of ["This device is approved.", "Your earlier messages are here."]) {
      await eventually(() => shown.evaluate((texts, wanted) => texts.some((text) => text.includes(wanted)), notice));
    }
    await messages(phone).filter({ hasText: "Before the approval" }).filter({ hasText: "👍" }).waitFor();
    await messages(phone).filter({ hasText: "A second one" }).waitFor();
    await phone.getByRole("button", { name: "Try again" }).click();
    await until(talk.messages, (all) => all.some(({ body }) => body === "Too early"));
    await talk.send("After the approval");
    await messages(phone).filter({ hasText: "After the approval" }).waitFor();
    await phone.getByRole("searchbox", { name: "Search" }).fill("Postcard 1999");
    await phone.locator("talk-list .found").getByText("Postcard 1999 from the lake").click();
    await messages(phone).filter({ hasText: "Postcard 1998 from the lake" }).waitFor();
  },
  { nodes: 3 },
);

browserTest(
  "a message from a time without any device comes again, once the sender agrees with the new keys",
  async (visit) => {
    const [ann, cleo] = await Promise.all([visit.person("Ann"), visit.join("Cleo")]);
    await encryptedTalk(ann, visit.user("cleo"));
    await say(ann, "Hello Cleo");
    await cleo.getByRole("link", { name: /Ann.*Hello Cleo/ }).waitFor();
    await cleo.getByRole("button", { name: "Settings" }).click();
    await cleo.getByRole("button", { name: "Log out", exact: true }).click();
    await cleo.getByRole("dialog", { name: "Log out?" }).getByRole("button", { name: "Log out" }).click();
    await cleo.getByLabel("User name").waitFor();
    await say(ann, "While you were away");

    const phone = await (await visit.profile()).newPage();
    await phone.goto(visit.url);
    await signIn(phone, visit.user("cleo"));
    await phone.getByRole("link", { name: /Ann/ }).click();
    await messages(phone).filter({ hasText: "not readable on this device" }).waitFor();
    await ann
      .getByRole("status")
      .filter({ hasText: "safety number with Cleo has changed" })
      .getByRole("button", { name: "OK" })
      .click();
    await ann
      .getByRole("dialog", { name: "Send your messages of the last 30 days again?" })
      .getByRole("button", { name: "Send again" })
      .click();
    await messages(phone).filter({ hasText: "While you were away" }).waitFor();
  },
  { nodes: 3 },
);

browserTest(
  "a user who has lost all devices begins anew, and contacts are told",
  async (visit) => {
    const [ann, dan] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Dan")]);
    await encryptedTalk(ann, visit.user("dan"));
    await say(ann, "Hello Dan");
    await until(dan.talk(`u:${visit.user("ann")}`).messages, (all) => all.at(-1)?.body === "Hello Dan");
    await dan.close();

    const phone = await (await visit.profile()).newPage();
    await phone.goto(visit.url);
    await signIn(phone, visit.user("dan"));
    await phone.getByRole("button", { name: "Show code" }).click();
    await phone.getByRole("button", { name: "I have no other device" }).click();
    await phone
      .getByRole("dialog", { name: "Have you lost all other devices?" })
      .getByRole("button", { name: "Start over" })
      .click();
    await phone.getByText("This device is approved.").waitFor();
    await phone.getByRole("button", { name: "Back" }).click();
    await phone.getByRole("button", { name: "Close" }).click();
    await phone.getByRole("link", { name: /Ann/ }).click();
    await say(phone, "I have a new phone");
    await messages(ann).filter({ hasText: "I have a new phone" }).waitFor();

    const notice = ann.getByRole("status").filter({ hasText: "safety number with Dan has changed" });
    await notice.getByRole("button", { name: "OK" }).click();
    await ann.getByRole("button", { name: "Do not send" }).click();
    await notice.waitFor({ state: "detached" });
    await say(ann, "Congratulations");
    await messages(phone).filter({ hasText: "Congratulations" }).waitFor();
  },
  { nodes: 3 },
);

browserTest(
  "a conversation with a client without encryption says so, and has messages",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.person("Ann"), visit.plainClient("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await say(ann, "Hello basilisk");
    await until(bob.talk(`u:${visit.user("ann")}`).messages, (all) => all.at(-1)?.body === "Hello basilisk");
    // The test of an encrypted word would find an unencrypted one.
    assert.notEqual(await filesWith("basilisk"), 0);
    await ann.getByRole("button", { name: "Messages are not end-to-end encrypted" }).click();
    await ann.getByText("cannot receive encrypted messages yet").waitFor();
  },
  { nodes: 3 },
);

browserTest(
  "a device whose connection breaks before it announces its keys does so at its next start",
  async (visit) => {
    const page = await visit.join("Ann");
    const isAnnounced = () => page.evaluate(() => "keys-announced" in localStorage);
    await page.evaluate(() => localStorage.removeItem("keys-announced"));
    await page.route("**/assets/new-device-announcement-*.js", (route) => route.abort("connectionreset"), { times: 1 });
    await Promise.all([
      page.waitForEvent("requestfailed", (request) => request.url().includes("/new-device-announcement-")),
      page.reload(),
    ]);
    await eventually(async () => !(await isAnnounced()));
    await page.reload();
    await eventually(isAnnounced);
  },
  { nodes: 3, allowed: /ERR_CONNECTION_RESET/ },
);
