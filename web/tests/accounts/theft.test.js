// Tests of the thefts of a token and of an unlocked phone. The owner does what `docs/use/lost-phone.md` says.

import assert from "node:assert/strict";
import { createCode } from "../../e2ee/recovery/spare-code.js";
import { createKeys, nextEntry, sign } from "../../e2ee/device-chain.js";
import { codeLogin } from "../../e2ee/recovery/code-login.js";
import { Nodes } from "../../client/network/http.js";
import { photo } from "../support/attachments.js";
import { assertAbsent, browserTest, isStored, messages, ready } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";
import { pagesWithLanguage } from "../support/invented-language.js";
import { addAuthenticator, onLocalhost } from "../support/invitations.js";
import { openPhone, press, recoveryCode, see } from "./phones.js";

const OPEN = {
  auth: 'open_registration = true\npasskey_domain = "localhost"',
  pages: await pagesWithLanguage(),
  allowed: /status of 404 .*favicon/,
};
const PASSWORD = "correct horse";

async function newPhone(visit) {
  const page = await openPhone(visit, {}, /^[0-9A-Z]{4}$|web-\w+|kiosk/g);
  await page.goto(onLocalhost(visit.url));
  return page;
}

async function signIn(page, user, password = PASSWORD) {
  // After step 1, the form can appear behind the guide.
  await page.locator("settings-sheet").waitFor({ state: "detached" });
  await page.getByLabel("User name").fill(user);
  await page.locator("#password").fill(password);
  await page.keyboard.press("Enter");
  await ready(page);
}

/** Runs a function with the chat of a page. */
const withChat = (page, run, value) => page.locator("talk-list").evaluate(run, value);
const tokenOf = (page) => withChat(page, ({ chat }) => chat.session.token);

/** Gives a page a renewed token, which counts as no fresh sign-in. */
const age = (page) =>
  withChat(page, async ({ chat }) => void (chat.session.token = (await chat.call("POST /v1/token", {})).token));

/** Creates an account with a note, a photo and a backup. Returns its phone and its recovery code. */
async function signUp(visit, user) {
  const page = await newPhone(visit);
  await press(page, "Create account");
  await page.getByLabel("Your name").fill(user);
  await signIn(page, user);
  const { buffer } = await photo(page, "green");
  await withChat(
    page,
    async ({ chat }, bytes) => {
      const notes = chat.talk(`u:${chat.user}`);
      await notes.sendFile(new File([new Uint8Array(bytes)], "1.jpg", { type: "image/jpeg" }));
      await notes.send("Hello choir");
    },
    [...buffer],
  );
  await page
    .getByRole("link", { name: "Hello choir" })
    .getByRole("img", { name: /Sent|Delivered|Read/ })
    .waitFor();
  await press(page, "Turn on");
  const code = await createCodeCard(page);
  await press(page, "Back");
  await press(page, "Close");
  return { page, code };
}

async function createCodeCard(page) {
  await press(page, "Create a recovery code");
  await page.getByText("Save your recovery code").waitFor();
  const code = await recoveryCode(page);
  await press(page, "I have saved it");
  await page.getByText("Last backup:").waitFor();
  return code;
}

async function hasHistory(page, user) {
  await eventually(() => isStored(page, "Hello choir", "messages"));
  const { origin } = new URL(page.url());
  // A reload could be cancelled by the traversal of the history that closes an open sheet.
  await page.goto("about:blank");
  await page.goto(`${origin}/chat/#u:${user}`);
  await messages(page).filter({ hasText: "Hello choir" }).waitFor();
  await page.waitForFunction(() =>
    [...document.querySelectorAll("[role=log] img")].some((image) => image.naturalWidth === 400),
  );
}

async function openGuide(page) {
  await press(page, "Settings");
  await press(page, "Devices");
  await press(page, "My phone was stolen");
}

async function lockOut(page, password = "a new password") {
  await page.getByLabel("New password").fill(password);
  await press(page, "Lock the thief out");
}

async function confirm(page, password) {
  await see(page, "Confirm that it is you");
  await page.getByLabel("Current password").fill(password);
  await press(page, "Continue");
}

/** Does steps 2 to 4 of the guide. */
async function finishGuide(page, code, since) {
  await page.getByText("The thief is locked out").waitFor();
  await page.locator("account-line button").click();
  await see(page, "Your contacts get a warning");
  await press(page, "Start over");
  await see(page, "This also ends your backup and all your recovery codes");
  await page.locator("dialog.ask").getByRole("button", { name: "Start over" }).click();
  await page.locator("settings-sheet form").getByText("This device is approved").waitFor();
  await press(page, "Restore with a code");
  await page.getByRole("textbox", { name: "Recovery code" }).fill(code);
  // The field takes whole minutes, and the backup of a test is seconds old.
  if (since)
    await page.getByLabel("since when").evaluate((input, time) => {
      input.step = "any";
      input.valueAsNumber = time - new Date(time).getTimezoneOffset() * 60_000;
    }, since);
  await press(page, "Continue");
  await page.getByText("Your backup is open").waitFor();
  await press(page, "Backup");
  await createCodeCard(page);
}

/** Waits until a device has received the notice of the lock-out, and has put it aside by itself. */
async function asksForNoStep(page, user) {
  const noticeOf = (name) => JSON.parse(localStorage.getItem(`account-notice ${name}`));
  await becomes(
    () => page.evaluate(noticeOf, user),
    (notice) => notice?.at > 0 && !notice.step,
  );
  await assertAbsent(page.locator("account-line.shown"));
}

/** Opens the other steps that end the code, or its login. The device waits for approval, so it cannot renew that login. */
async function warnsAboutCode(page) {
  for (const name of ["Later", "Settings", "Devices"]) await press(page, name);
  for (const name of ["Log out all other devices", "Log out on all devices"]) {
    await press(page, name);
    await page.locator("dialog.ask").getByText("a recovery code cannot log you in").waitFor();
    await press(page, "Cancel");
  }
  for (const name of ["Back", "Account"]) await press(page, name);
  await page.locator("settings-sheet form").getByText("a recovery code cannot log you in").waitFor();
  await press(page, "Delete account");
  await page.getByText("Your backup and your recovery codes are deleted").waitFor();
}

browserTest(
  "a stolen token erases no device, and its owner gets everything back",
  async (visit) => {
    const { page, code } = await signUp(visit, "anna");
    const nodes = new Nodes(visit.url);
    const login = await nodes.call("POST /v1/login", { user: "anna", password: PASSWORD, device: "kiosk" });
    const { token } = await nodes.call("POST /v1/token", {}, login.token);
    const steal = (call, given = {}) => nodes.call(call, given, token);
    const { entries } = await steal("GET /v1/users/{user}/devices", { user: "anna" });
    const keys = await createKeys();
    const first = await nextEntry("anna", entries, { add: "kiosk", key: keys.publicKey }, true);
    await steal("POST /v1/devices", { entry: await sign(first, "kiosk", keys), spares: true });
    const { device } = (await steal("GET /v1/devices")).devices.find(({ current }) => !current);
    await steal("DELETE /v1/devices/{device}", { device });
    await page.getByLabel("User name").waitFor();
    await steal("DELETE /v1/account", { confirm: "anna" });

    const tablet = await newPhone(visit);
    await press(tablet, "I have a recovery code");
    await tablet.getByLabel("User name").fill("anna");
    await tablet.getByLabel("Recovery code").fill(code);
    await press(tablet, "Continue");
    await press(tablet, "Keep all");
    await see(tablet, "Somebody had deleted your account");
    await hasHistory(tablet, "anna");

    await signIn(page, "anna");
    await page.getByRole("link", { name: "Hello choir" }).waitFor();
    await age(page);
    await openGuide(page);
    await see(page, "Your recovery code will no longer log you in");
    await lockOut(page);
    await confirm(page, "a wrong one");
    await page.getByText("The current password is wrong").waitFor();
    await confirm(page, PASSWORD);
    await press(page, "Keep all");
    await signIn(page, "anna", "a new password");
    await finishGuide(page, code);
    await hasHistory(page, "anna");
    await tablet.getByLabel("User name").waitFor();
    assert.equal(await isStored(tablet, "Hello choir", "messages"), true);
    await assert.rejects(steal("GET /v1/devices"), { code: "unauthenticated" });
  },
  OPEN,
);

browserTest(
  "the thief of an unlocked phone is locked out, and the deleted chats come back",
  async (visit) => {
    const { page: stolen, code } = await signUp(visit, "cleo");
    await age(stolen);
    const since = Date.now();
    await press(stolen, "Settings");
    await press(stolen, "Backup");
    await press(stolen, "Create a recovery code");
    await see(stolen, "Confirm that it is you");
    await press(stolen, "Cancel");
    // A thief with the tools of a developer needs no screen.
    const ofThief = await createCode();
    await stolen.locator("backup-page").evaluate(async ({ chat }, added) => {
      await chat.talk("u:cleo").delete();
      const running = await chat.options.seal.ready;
      const [{ name }] = running.spares.value.list;
      await running.addSpare({ code: added });
      await running.remove(name);
      await running.backUp();
    }, ofThief);
    const { issue } = await codeLogin(visit.url, "cleo", ofThief);
    const tokens = [await tokenOf(stolen), await issue({ device: "kiosk" })];

    const page = await newPhone(visit);
    await signIn(page, "cleo");
    await press(page, "Later");
    await openGuide(page);
    await lockOut(page, PASSWORD);
    await page.getByText("This is your current password").waitFor();
    await lockOut(page);
    await signIn(page, "cleo", "a new password");
    await finishGuide(page, code, since);
    await hasHistory(page, "cleo");
    const replacement = await newPhone(visit);
    await signIn(replacement, "cleo", "a new password");
    await asksForNoStep(replacement, "cleo");
    await warnsAboutCode(replacement);

    await stolen.getByLabel("User name").waitFor();
    for (const token of tokens)
      await assert.rejects(new Nodes(visit.url).call("GET /v1/backup", {}, token), { code: "unauthenticated" });
    await assert.rejects(issue({ device: "kiosk" }), { code: "unauthenticated" });
  },
  OPEN,
);

for (const [version, kind] of Object.entries({
  "2.0": { ctap2Version: "ctap2_0" },
  2.1: { ctap2Version: "ctap2_1" },
  2.2: { ctap2Version: "ctap2_2", hasHmacSecretMc: true },
})) {
  browserTest(
    `a security key of CTAP ${version} creates an account, and signs in`,
    async (visit) => {
      const page = await newPhone(visit);
      await addAuthenticator(page, { hasPrf: false, transport: "usb", hasHmacSecret: true, ...kind });
      await press(page, "Create account");
      await page.getByLabel("Your name").fill(`User${version.at(-1)}`);
      await press(page, "Use a passkey instead");
      await ready(page);
      await withChat(page, ({ chat }) => void chat.signOut());
      await press(page, "Use a passkey");
      await page.locator("talk-list").waitFor();
    },
    OPEN,
  );
}
