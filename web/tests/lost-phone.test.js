// Tests of the screens for backup and recovery, on a phone and in the invented language.

import assert from "node:assert/strict";
import { createCode, seedOf } from "../e2ee/recovery/spare-code.js";
import { openPhone, press, recoveryCode, see } from "./accounts/phones.js";
import { photo } from "./support/attachments.js";
import { assertAbsent, browserTest, isStored, makeContacts, messages, ready, say, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";
import { dataUrl, holdUp, installCamera } from "./support/camera.js";
import { filesWith } from "./support/disk-search.js";
import { pagesWithLanguage } from "./support/invented-language.js";
import { addAuthenticator, onLocalhost } from "./support/invitations.js";

const OPEN = {
  auth: 'open_registration = true\npasskey_domain = "localhost"',
  pages: await pagesWithLanguage(),
  allowed: /status of 404 .*favicon/,
};
/** Blocks of a code, and the user name of the contact. */
const CONTENT = /^[0-9A-Z]{4}$|ben-\w+/g;

/** Opens a phone, and records all that it sends. */
async function newPhone(visit) {
  const page = await openPhone(visit, { hasTouch: true }, CONTENT);
  const sent = [];
  page.on("request", (request) => sent.push(`${request.url()} ${request.postData()}`));
  page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(`${payload}`)));
  await page.addInitScript(installCamera);
  await page.goto(onLocalhost(visit.url));
  return { page, sent };
}

async function enterPassword(page, user) {
  await page.getByLabel("User name").fill(user);
  await page.locator("#password").fill("correct horse");
  await page.keyboard.press("Enter");
  await ready(page);
}

async function signUp(page, name) {
  await press(page, "Create account");
  await page.getByLabel("Your name").fill(name);
  await enterPassword(page, name.toLowerCase());
}

/** Waits for a text on a screen without technical words. */
async function read(page, text) {
  await page.getByText(text).last().waitFor();
  // A word that goes by itself is a fault, too, so this check does not repeat.
  const shown = await page.locator("sign-in, dialog[open], talk-list > .offer, .link-place").allInnerTexts();
  assert.doesNotMatch(shown.join(" "), /\bkeys?\b|chain|crypt/i);
}

/** Also checks the screen for barriers and for its width. */
async function inspect(page, text) {
  await read(page, text);
  await see(page, text);
}

/** Deletes all that the browser has stored. The passkeys stay, as they do in the user's password manager. */
async function losePhone(page) {
  const { origin } = new URL(page.url());
  await page.goto(`${origin}/chat/icon.svg`);
  await page.evaluate(() => sessionStorage.clear());
  const session = await page.context().newCDPSession(page);
  await session.send("Storage.clearDataForOrigin", { origin, storageTypes: "all" });
  await page.goto(origin);
}

const openTalk = (page, user) => page.evaluate((name) => void (location.hash = `u:${name}`), user);

/** Sends a text and a photo. Only the backup can bring the user's own messages back. */
async function writeTo(page, user) {
  const { buffer } = await photo(page, "green");
  await page.locator("talk-list").evaluate(
    async ({ chat }, [name, bytes]) => {
      await chat.talk(`u:${name}`).sendFile(new File([new Uint8Array(bytes)], "1.jpg", { type: "image/jpeg" }));
      await chat.talk(`u:${name}`).send("Hello choir");
    },
    [user, [...buffer]],
  );
}

async function seeHistory(page, user) {
  // A page of the nodes' history can overwrite a message that is restored at the same moment, until the next backup.
  await eventually(() => isStored(page, "Hello choir", "messages"));
  await openTalk(page, user);
  await messages(page).filter({ hasText: "Hello choir" }).waitFor();
  await page.waitForFunction(() =>
    [...document.querySelectorAll("[role=log] img")].some((image) => image.naturalWidth === 400),
  );
}

async function shownCode(page) {
  await read(page, "Save your recovery code");
  return recoveryCode(page);
}

/** Checks the requests, the nodes' files and output, and the browser's databases. */
async function isNowhere({ cluster }, { page, sent }, seed, ...texts) {
  const bytes = Buffer.from(seed);
  assert.equal(await filesWith(cluster.data, bytes), 0);
  const forms = ["hex", "base64", "base64url"].map((form) => bytes.toString(form).slice(0, 20));
  for (const text of [...forms, JSON.stringify(Uint8Array.from(seed)), ...texts]) {
    assert.equal(`${sent} ${cluster.output()}`.includes(text), false);
    assert.equal(await filesWith(cluster.data, text), 0);
    assert.equal(await isStored(page, text), false);
  }
}

async function safetyNumber(page) {
  await page.getByRole("button", { name: "Messages are end-to-end encrypted" }).click();
  const number = await becomes(() => page.getByRole("group", { name: "Safety number" }).innerText(), /\d/);
  await press(page, "Back");
  await press(page, "Close");
  return number;
}

browserTest(
  "the printed card brings the chats to a new phone, and the contact notices nothing",
  async (visit) => {
    const [phone, ben] = await Promise.all([newPhone(visit), visit.join("Ben")]);
    const { page } = phone;
    await signUp(page, "Anna");
    await makeContacts(page, ben);
    await writeTo(page, visit.user("ben"));
    await talkTo(ben, "anna");
    const number = await safetyNumber(ben);
    await inspect(page, "Back up your chats");
    await press(page, "Turn on");
    await read(page, "Your chats are not backed up");
    await press(page, "Create a recovery code");
    const code = await shownCode(page);
    await inspect(page, "I have saved it");
    await page.emulateMedia({ media: "print" });
    await page.getByRole("button").first().waitFor({ state: "hidden" });
    const card = await page.locator(".printout .qr-code").screenshot();
    await page.emulateMedia({ media: null });
    await press(page, "I have saved it");
    await inspect(page, "Last backup:");

    await losePhone(page);
    await press(page, "I have a recovery code");
    await read(page, "Restore your chats");
    await page.getByLabel("User name").fill("@Anna");
    for (const [wrong, text] of [
      [code.slice(1), "28 letters and digits"],
      [code.slice(0, -1) + (code.endsWith("2") ? "3" : "2"), "has a typo"],
      [await createCode(), "belongs to another user name"],
    ]) {
      await page.getByLabel("Recovery code").fill(wrong);
      await press(page, "Continue");
      await read(page, text);
    }
    await inspect(page, "Restore your chats");
    await page.getByLabel("User name").clear();
    await holdUp(page, dataUrl("image/png", card));
    await press(page, "Scan the printed code");
    await inspect(page, "Have you lost a device?");
    await page.getByRole("checkbox").check();
    const removal = page.waitForResponse((answer) => answer.ok() && /\\nremove web-/.test(answer.request().postData()));
    await press(page, "Log out");
    await removal;
    await seeHistory(page, visit.user("ben"));
    await say(page, "Hello Ben");
    await press(page, "Send");
    await messages(ben).filter({ hasText: "Hello Ben" }).waitFor();
    assert.equal(await safetyNumber(ben), number);
    await assertAbsent(ben.locator("key-notice:not(:empty)"));
    await isNowhere(visit, phone, await seedOf(code), code, code.replaceAll(" ", ""));
  },
  OPEN,
);

browserTest(
  "one fingerprint brings the chats back, also those written just before a logout",
  async (visit) => {
    const phone = await newPhone(visit);
    const { page } = phone;
    const authenticator = await addAuthenticator(page);
    const touches = async () => (await authenticator.passkeys())[0].signCount;
    await signUp(page, "Cleo");
    await press(page, "Turn on");
    await page.getByRole("button", { name: "Create a recovery code" }).waitFor();
    await assertAbsent(page.getByRole("button", { name: /Restore|Use a passkey/ }));
    await page.getByText("More options").click();
    await press(page, "Use a passkey");
    await page.getByLabel("Current password").fill("correct horse");
    await press(page, "Continue");
    await read(page, "Last backup:");
    await press(page, "Back");

    await page.route("**/v1/backup", (route) =>
      route.fulfill({ status: 413, json: { code: "too_large", message: "" } }),
    );
    await writeTo(page, "cleo");
    await press(page, "Log out");
    await read(page, "a password does not bring them back");
    await press(page, "Log out");
    await read(page, "could not be backed up");
    await press(page, "Cancel");
    await press(page, "Backup");
    await read(page, "Your backup storage is full. Delete chats");
    await page.unrouteAll();
    await press(page, "Back");
    await press(page, "Log out");
    await read(page, "a password does not bring them back");
    await press(page, "Log out");
    await page.getByLabel("User name").waitFor();

    await losePhone(page);
    const before = await touches();
    await press(page, "Use a passkey");
    await ready(page);
    await seeHistory(page, "cleo");
    assert.equal(await touches(), before + 1);

    await losePhone(page);
    await enterPassword(page, "cleo");
    await press(page, "Use your passkey");
    await press(page, "Keep all");
    await seeHistory(page, "cleo");
    const seed = await page.evaluate(async () => {
      const first = new TextEncoder().encode("rookery recovery 1");
      const publicKey = { challenge: first, userVerification: "required", extensions: { prf: { eval: { first } } } };
      const credential = await navigator.credentials.get({ publicKey });
      return [...new Uint8Array(credential.getClientExtensionResults().prf.results.first)];
    });
    await isNowhere(visit, phone, seed);
  },
  OPEN,
);

browserTest(
  "a code stands in for a passkey without PRF, its use is shown, and it outlasts a new beginning",
  async (visit) => {
    const [{ page: old }, { page }] = await Promise.all([newPhone(visit), newPhone(visit)]);
    await addAuthenticator(old, { hasPrf: false });
    await signUp(old, "Dora");
    await writeTo(old, "dora");
    await press(old, "Turn on");
    await old.getByText("More options").click();
    await press(old, "Use a passkey");
    await old.getByLabel("Current password").fill("correct horse");
    await press(old, "Continue");
    await read(old, "This passkey cannot open a backup");
    await press(old, "Create a recovery code");
    const code = await shownCode(old);
    await press(old, "Back");
    await press(old, "Close");
    await read(old, "Have you saved your recovery code?");
    await press(old, "Not now");
    await old.getByRole("region", { name: "Backup" }).waitFor({ state: "detached" });
    const enterCode = async () => {
      await page.getByRole("textbox", { name: "Recovery code" }).fill(code.toLowerCase().replaceAll("0", "o"));
      await page.keyboard.press("Enter");
    };

    await enterPassword(page, "dora");
    await read(page, "Or use another device");
    await press(page, "Enter your recovery code");
    await inspect(page, "Scan the printed code");
    await enterCode();
    await press(page, "Keep all");
    await read(old, "was used on another device");
    await press(old, "Details");
    await inspect(old, "If that was not you");
    await press(old, "Got it");
    await old.locator("backup-line span").waitFor({ state: "detached" });
    await read(old, "Last backup:");
    await press(old, "Remove");
    await read(old, "You have no other one");
    await read(old, "This turns your backup off");
    await old.close();

    await losePhone(page);
    await enterPassword(page, "dora");
    await press(page, "I have none of these");
    await read(page, "You also give up your backup");
    await press(page, "Start over");
    // The one notice above the list is about the earlier devices.
    await press(page, "Settings");
    await page.getByRole("button", { name: /^⟦?Backup/ }).click();
    await page.getByText("More options").click();
    await press(page, "Restore with a code");
    await page.getByLabel("since when").fill("2001-01-01T00:00");
    await enterCode();
    await read(page, "no backup from before that time");
    await page.getByLabel("since when").clear();
    await enterCode();
    await page.getByRole("textbox", { name: "Recovery code" }).waitFor({ state: "detached" });
    await seeHistory(page, "dora");
  },
  OPEN,
);
