// Invitations and passkeys: steps for tests. Passkeys need an address with a name, such as `localhost`.

import { ready } from "./browser.js";
import { becomes } from "./eventually.js";

/** @import { Page } from "playwright-core" */

/** @param {string} address */
export const onLocalhost = (address) => address.trim().replace("//127.0.0.1:", "//localhost:");

/** Gives a page a virtual authenticator, like the screen lock of a phone. It keeps its passkeys until the page closes. @param {Page} page */
export async function addAuthenticator(page, options = {}) {
  const session = await page.context().newCDPSession(page);
  await session.send("WebAuthn.enable");
  const { authenticatorId } = await session.send("WebAuthn.addVirtualAuthenticator", {
    options: {
      protocol: "ctap2",
      transport: "internal",
      hasResidentKey: true,
      hasUserVerification: true,
      isUserVerified: true,
      hasPrf: true,
      ...options,
    },
  });
  return {
    passkeys: async () => (await session.send("WebAuthn.getCredentials", { authenticatorId })).credentials,
  };
}

/**
 * Creates an account by an invitation: with a passkey after `addAuthenticator`, and else with `password`.
 *
 * @param {Page} page @param {string} link @param {string} name @param {{ password?: string }} [how]
 */
export async function joinByLink(page, link, name, { password } = {}) {
  await page.goto(link);
  await page.getByLabel("Your name").fill(name);
  if (password) await page.locator("#password").fill(password);
  await page.getByRole("button", { name: password ? "Join" : "Join with a passkey" }).click();
  if (password) await page.getByRole("dialog", { name: "Your user name" }).getByRole("button").click();
  await ready(page);
  await linkFinished(page);
  return page;
}

/** Waits until the page has joined the groups of its link, and compared the keys. @param {Page} page */
export const linkFinished = (page) => page.waitForFunction(() => !sessionStorage.getItem("pending-link"));

/** Opens the sheet with the invitations. On a phone, the list of conversations must be visible. @param {Page} page */
export async function openInvitations(page) {
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Invite by link" }).click();
  await page.getByRole("heading", { name: "Invite people" }).waitFor();
}

/** Creates an invitation in the open sheet, and returns its link. @param {Page} page @param {{ uses?: 1 | 5 | 30, group?: string }} [choices] */
export async function createInvitation(page, { uses = 1, group } = {}) {
  await page.getByLabel("Number of people").selectOption(`${uses}`);
  if (group) await page.getByRole("checkbox", { name: group }).check();
  await page.getByRole("button", { name: "Create invitation" }).click();
  return becomes(() => page.locator("invitations-sheet output").innerText(), /^http/);
}
