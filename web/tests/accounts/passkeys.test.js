// Tests of passkeys with Chromium's virtual authenticator, and of reset links.

import assert from "node:assert/strict";
import { assertAbsent, browserTest, messages, ready, say } from "../support/browser.js";
import { pagesWithLanguage } from "../support/invented-language.js";
import { addAuthenticator, onLocalhost } from "../support/invitations.js";
import { openPhone, press, see } from "./phones.js";

const OPEN = { auth: 'open_registration = true\npasskey_domain = "localhost"', pages: await pagesWithLanguage() };

/** Creates an account with a passkey, and writes an encrypted note. */
async function signUp(visit, name) {
  const page = await openPhone(visit);
  await addAuthenticator(page);
  await page.goto(onLocalhost(visit.url));
  await press(page, "Use a passkey");
  await page.getByText("is not available here").waitFor();
  await press(page, "Create account");
  await page.getByLabel("Your name").fill(name);
  const request = page.waitForRequest("**/v1/register");
  await press(page, "Use a passkey instead");
  assert.deepEqual(Object.keys((await request).postDataJSON().passkey), ["state", "client_data", "attestation"]);
  await ready(page);
  await page.goto(`${page.url()}#u:${name.toLowerCase()}`);
  await say(page, "Hello");
  await messages(page)
    .getByRole("img", { name: /Sent|Delivered|Read/ })
    .waitFor();
  await page.goBack();
  return page;
}

/** A new device could not read the note. */
async function hasItsNote(page) {
  await ready(page);
  await page.getByRole("link", { name: "Hello" }).waitFor();
}

async function logOutEverywhere(page) {
  await press(page, "Devices");
  await press(page, "Log out on all devices");
  await press(page, "Log out everywhere");
  await page.getByLabel("User name").waitFor();
}

/** Runs in a page: returns the length of a key that its passkey derives. */
async function derivedBytes() {
  const input = new Uint8Array(32);
  const publicKey = { challenge: input, userVerification: "required", extensions: { prf: { eval: { first: input } } } };
  return (await navigator.credentials.get({ publicKey })).getClientExtensionResults().prf.results?.first.byteLength;
}

browserTest(
  "a passkey signs up and in, and the account page works without a password",
  async (visit) => {
    const page = await signUp(visit, "Anna");
    assert.equal(await page.evaluate(derivedBytes), 32);
    await press(page, "Settings");
    await logOutEverywhere(page);
    await press(page, "Use a passkey");
    await ready(page);
    await page.reload();
    await hasItsNote(page);

    await press(page, "Settings");
    await press(page, "Account");
    await see(page, "your only way to log in");
    await assertAbsent(page.getByRole("button", { name: "Remove" }));
    await press(page, "Add a passkey");
    await press(page, "Continue");
    await page.getByText("already has a passkey").waitFor();
    await page.getByLabel("New password").fill("correct horse");
    await press(page, "Set password");
    await press(page, "Account");
    await see(page, "Leave it empty");
    await press(page, "Remove the passkey .*");
    await press(page, "Remove");
    await page.getByText("Added on").waitFor({ state: "detached" });
    await press(page, "Back");
    await logOutEverywhere(page);
    await press(page, "Use a passkey");
    await see(page, "does not know this passkey");

    await page.getByLabel("User name").fill("anna");
    await page.locator("#password").fill("correct horse");
    await press(page, "Log in");
    await press(page, "Settings");
    await press(page, "Account");
    for (const [password, result] of [
      ["wrong horse", "password is wrong"],
      ["correct horse", "Added on"],
    ]) {
      await press(page, "Add a passkey");
      await page.getByRole("dialog", { name: "Add a passkey" }).getByLabel("Current password").fill(password);
      await press(page, "Continue");
      await page.getByText(result).waitFor();
    }
  },
  OPEN,
);

browserTest(
  "a reset link works once, signed in or out, and the device keeps its messages",
  async (visit) => {
    const page = await signUp(visit, "Finn");
    const newLink = async () => onLocalhost(await visit.cluster.command("invite", "--reset", "finn"));
    const first = await newLink();
    await page.goto(first);
    await press(page, "Use a password instead");
    await see(page, "At least 8 characters");
    await page.locator("#password").fill("correct horse");
    await Promise.all([page.waitForEvent("load"), press(page, "Set password")]);
    await hasItsNote(page);

    await press(page, "Settings");
    await logOutEverywhere(page);
    await press(page, "Forgot password\\?");
    await see(page, "for a reset link");
    await page.goto(first);
    await page.getByText("This link was already used").waitFor();
    await page.goto(await newLink());
    await page.reload();
    await see(page, "Choose how you log in as finn");
    await press(page, "Create a passkey");
    await hasItsNote(page);
    await page.waitForURL(({ hash }) => !hash);
  },
  OPEN,
);
