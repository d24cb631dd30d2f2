// Test of the screens for a change of the domain, on a phone and in the invented language.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { assertAbsent, browserTest, installed, isStored, ready, UNREACHABLE } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { pagesWithLanguage } from "../support/invented-language.js";
import { addAuthenticator } from "../support/invitations.js";
import { openPhone, press, see } from "./phones.js";

const CONTENT = /\w+\.localhost|^[0-9A-Z]{4}$|Hello again/g;

/** Node under a name. `rookery dev` would wait for that name, which only browsers resolve. */
let node;

async function stopNode() {
  if (node?.kill()) await once(node, "exit");
}

/** Restarts the node under a name, with `old.localhost` as its former one. Returns the address. */
async function serveAt({ cluster, otherHosts, url }, name) {
  const { port } = new URL(url);
  const path = join(cluster.data, "cluster.toml");
  const former = name === "old" ? "" : `former_urls = ["http://old.localhost:${port}"]\n`;
  const text = (await readFile(path, "utf8"))
    .replace(/^url = .*/m, `url = "http://${name}.localhost:${port}"`)
    .replace(/^passkey_domain = .*/m, `passkey_domain = "${name}.localhost"`)
    .replace("[http]\n", `[http]\n${former}`);
  await cluster.down();
  await stopNode();
  await writeFile(path, text);
  node = spawn(program, ["node", "--config", path, "--name", "a"], { stdio: "ignore" });
  const readiness = `http://127.0.0.1:${Number(port) + 100}/readyz`;
  await eventually(() =>
    fetch(readiness).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  for (const each of [port, Number(port) + 300]) otherHosts.add(`${name}.localhost:${each}`);
  return `http://${name}.localhost:${port}`;
}

/** Deletes a file from the node's disk, as its expiry does. */
async function expire({ data }, id) {
  const paths = (await readdir(data, { recursive: true })).filter((path) => path.includes(id.slice(4)));
  assert.ok(paths.length);
  for (const path of paths) await rm(join(data, path));
}

const read = (page, text) => page.getByText(text).last().waitFor();

async function enterPassword(page) {
  await page.getByLabel("User name").fill("anna");
  await page.locator("#password").fill("correct horse");
  await page.keyboard.press("Enter");
  await ready(page);
}

async function addPasskey(page) {
  await press(page, "Use a passkey");
  await page.getByLabel("Current password").fill("correct horse");
  await press(page, "Continue");
  await read(page, "Create a recovery code, too");
  await read(page, "Your chats are backed up");
}

const withChat = (page, run, value) => page.locator("talk-list").evaluate(run, value);

async function move(visit) {
  const before = await serveAt(visit, "old");
  const old = await openPhone(visit, { serviceWorkers: "allow" }, CONTENT);
  await addAuthenticator(old);
  await old.goto(before);
  await press(old, "Create account");
  await old.getByLabel("Your name").fill("Anna");
  await enterPassword(old);
  await installed(old);
  const file = await withChat(old, async ({ chat }) => {
    await chat.talk("u:anna").send("Hello choir");
    return JSON.parse((await chat.talk("u:anna").sendFile(new File(["Hello Ben"], "1"))).body);
  });
  await press(old, "Turn on");
  await old.getByText("More options").click();
  await addPasskey(old);

  await expire(visit.cluster, file.id);
  const after = await serveAt(visit, "new");
  await old.reload();
  await press(old, "Move now");
  await read(old, "After the approval, check");
  const page = await openPhone(visit, {}, CONTENT);
  await addAuthenticator(page);
  await page.goto(after);
  await enterPassword(page);
  const digits = page.getByRole("group", { name: "Digits of this device" });
  const form = old.locator("move-sheet");
  await form.getByRole("textbox").fill(await becomes(() => digits.innerText(), /\d/));
  await page.getByRole("button", { name: "Use your passkey" }).waitFor({ state: "detached" });
  await old.keyboard.press("Enter");
  await digits.waitFor({ state: "detached" });

  const erase = form.getByRole("button", { name: "Erase this address" });
  await press(old, "Check");
  await read(old, "add a recovery code or a passkey");
  await assertAbsent(erase);
  assert.ok(await isStored(page, "Hello choir", "messages"));
  await expire(visit.cluster, file.id);
  assert.equal(await withChat(page, async ({ chat }, file) => (await chat.openFile(file)).text(), file), "Hello Ben");

  await withChat(old, ({ chat }) => chat.data.commit([{ table: "drafts", key: "u:anna", row: "Hello" }]));
  await see(page, "Your backup needs a new recovery code or passkey");
  await press(page, "Details");
  await see(page, "This passkey belongs to");
  await assertAbsent(page.getByText("Your chats are backed up"));
  await addPasskey(page);
  await read(old, "Send or delete your unsent messages");
  await assertAbsent(erase);

  await withChat(old, ({ chat }) => chat.data.commit([{ table: "drafts", key: "u:anna" }]));
  await press(old, "Check");
  await see(old, "The new device has all");
  const questions = () =>
    withChat(old, async ({ chat }) => {
      const rows = await chat.messages.relations("u:anna", "1".padStart(26, "0"));
      return rows.filter(({ body }) => body?.includes("inventory")).length;
    });
  await becomes(questions, 2);
  await withChat(old, ({ chat }) => chat.talk("u:anna").send("Hello again"));
  await becomes(() => isStored(old, "Hello again", "messages"), true);
  await erase.click();
  await press(old, "Delete");
  await becomes(questions, 3);
  await erase.click();
  await press(old, "Delete");
  await old.waitForURL(`${after}/chat/`);
  await old.goto(`${before}/chat/icon.svg`);
  const left = await old.evaluate(async () => [
    ...(await indexedDB.databases()),
    ...(await caches.keys()),
    ...(await navigator.serviceWorker.getRegistrations()),
    ...Object.keys(localStorage),
    ...Object.keys(sessionStorage),
  ]);
  assert.deepEqual(left, []);
  await becomes(() => withChat(page, async ({ chat }) => (await chat.devices()).length), 1);
}

browserTest(
  "a move brings all to the new address, replaces the passkey, and leaves nothing at the old one",
  (visit) => move(visit).finally(stopNode),
  {
    auth: 'open_registration = true\npasskey_domain = "localhost"',
    pages: await pagesWithLanguage(),
    allowed: new RegExp(`${UNREACHABLE.source}|status of 404 .*favicon|Connecting to .ws://new`),
  },
);
