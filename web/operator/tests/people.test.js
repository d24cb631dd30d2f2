// Tests that an operator manages people in the browser.

import assert from "node:assert/strict";
import decodeQR from "qr/decode.js";
import { until } from "../../client/tests/cluster.js";
import { AXE, checkAccessibility } from "../../tests/support/axe.js";
import { browserTest, UNREACHABLE } from "../../tests/support/browser.js";
import { becomes, eventually } from "../../tests/support/eventually.js";

const TOKEN = "admin-token-of-the-test";
const ADMIN = { authorization: `Bearer ${TOKEN}` };
const PASSWORD = "correct horse";
const OPTIONS = {
  settings: `[admin]\ntoken = "${TOKEN}"\naudit_log = "audit.jsonl"\n`,
  allowed: new RegExp(`status of 4\\d\\d .*/admin/|${UNREACHABLE.source}`),
};

const adminUrl = (visit) => visit.url.replace(/\d+$/, (port) => Number(port) + 100);
const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
const rows = (page, name) => page.getByRole("region", { name }).getByRole("listitem");
const dialog = (page) => page.getByRole("dialog").last();

/** Returns the status of the answer. */
async function post(url, body, headers) {
  const options = { method: "POST", headers: { "content-type": "application/json", ...headers } };
  return (await fetch(url, { ...options, body: JSON.stringify(body) })).status;
}

async function enterToken(page, token) {
  await page.getByLabel("Token", { exact: true }).fill(token);
  await press(page, "Continue");
}

async function openPeople(visit, token = TOKEN) {
  const context = await visit.profile({
    viewport: { width: 390, height: 800 },
    permissions: ["clipboard-read", "clipboard-write"],
  });
  await context.addInitScript({ path: AXE });
  const page = await context.newPage();
  await page.goto(adminUrl(visit));
  await page.getByRole("heading", { name: "Nodes", exact: true }).waitFor();
  await page.getByRole("link", { name: "People" }).click();
  await enterToken(page, token);
  return page;
}

/** Returns the secret of the shown link. Its field, its QR code and its copy must agree. */
async function shownSecret(page) {
  const link = await becomes(() => page.getByRole("textbox", { name: "Link" }).inputValue(), /^http/);
  const pixels = await page.getByRole("img", { name: "QR code" }).evaluate(async (picture) => {
    await picture.decode();
    const context = new OffscreenCanvas(240, 240).getContext("2d");
    context.drawImage(picture, 0, 0, 240, 240);
    return context.getImageData(0, 0, 240, 240).data;
  });
  assert.equal(decodeQR({ width: 240, height: 240, data: pixels }, { timeLimit: Infinity }), link);
  await press(page, "Copy");
  await page.getByText("Copied.").waitFor();
  await becomes(() => page.evaluate(() => navigator.clipboard.readText()), link);
  return link.split("/").at(-1);
}

browserTest(
  "the list of people needs the admin token, has pages, and finds a part of a name",
  async (visit) => {
    const users = [..."abcdefghijklmnopqrst"].map((letter) => `a${letter}`);
    for (const user of users)
      assert.equal(await post(`${adminUrl(visit)}/admin/users`, { user, password: PASSWORD }, ADMIN), 201);
    await (await visit.plainClient("Zoe")).profile({ name: "Zoë <b>Müller</b>" });

    const page = await openPeople(visit, "“mistyped”");
    await page.getByText("The node refused this token.").waitFor();
    await checkAccessibility(page, "token");
    await enterToken(page, TOKEN);
    await page.getByText("Page 1").waitFor();
    await becomes(() => rows(page, "Accounts").locator("bdi").allTextContents(), users);
    await press(page, "Next");
    await page.getByText("Page 2").waitFor();
    await becomes(() => rows(page, "Accounts").locator("bdi").allTextContents(), ["Zoë <b>Müller</b>"]);
    await press(page, "Previous");
    await page.getByText("@aa").waitFor();

    await page.getByLabel("Find an account").fill(" MULL ");
    await page.getByText("1 account", { exact: true }).waitFor();
    await becomes(() => rows(page, "Accounts").textContent(), /Müller.*Online/);
    await page.getByLabel("Find an account").fill("nobody & co");
    await page.getByText("No account matches “nobody & co”.").waitFor();

    await press(page, "Forget the admin token");
    await page.getByRole("heading", { name: "Admin token" }).waitFor();
  },
  OPTIONS,
);

browserTest(
  "an operator removes a device, locks and unlocks, and the audit log shows each",
  async (visit) => {
    const [chat, user] = [await visit.plainClient("Bob"), visit.user("bob")];
    const logIn = () => post(`${visit.url}/v1/login`, { user, password: PASSWORD });
    const page = await openPeople(visit);
    await page.getByLabel("Find an account").fill(user);
    await press(page, /@bob/);
    await press(page, /^Remove /);
    await page.getByText("The device is logged out, and keeps its messages.").waitFor();
    await checkAccessibility(page, "removal");
    await press(page, "Cancel");
    assert.equal((await chat.devices()).length, 1);
    await checkAccessibility(page, "account");
    await press(page, /^Remove /);
    await press(page, "Remove the device");
    await page.getByText("This account has no device.").waitFor();
    await until(chat.link, ({ state }) => state === "signed-out");

    await press(page, "Lock");
    await page.context().setOffline(true);
    await press(page, "Lock");
    await dialog(page).getByText("This node does not answer.").waitFor();
    await page.context().setOffline(false);
    await press(page, "Lock");
    await rows(page, "Accounts").getByText("Locked").waitFor();
    assert.equal(await logIn(), 403);
    await press(page, "Unlock");
    await dialog(page).getByText("Active").waitFor();
    assert.equal(await logIn(), 200);

    await press(page, "Log out everywhere");
    await press(page, "Log out");
    await dialog(page).getByText("Active").waitFor();
    // More than a page of reads must not hide the changes.
    for (let read = 0; read < 110; read++)
      await (await fetch(`${adminUrl(visit)}/admin/users/${user}`, { headers: ADMIN })).json();

    // The node writes the log after its answer.
    const changes = dialog(page).getByRole("listitem").filter({ hasText: "by operator" }).locator("bdi");
    await eventually(async () => {
      await press(dialog(page), "Audit log");
      await dialog(page).getByText("the newest first").waitFor();
      if ((await changes.count()) >= 4) return true;
      await press(page, "Done");
      return false;
    });
    await becomes(
      () => changes.allTextContents(),
      [`logout @${user}`, `unlock @${user}`, `lock @${user}`, `remove device @${user}`],
    );
    await checkAccessibility(page, "audit log");
  },
  OPTIONS,
);

browserTest(
  "links for a new account and a forgotten password work until the operator revokes them",
  async (visit) => {
    const page = await openPeople(visit);
    await press(page, "Invite people");
    await page.getByLabel("Number of people").fill("3");
    await page.getByLabel("Group to join").fill("Choir");
    await page.getByLabel("Note").fill("Tenors");
    await checkAccessibility(page, "new invitation");
    await press(page, "Create link");
    const invitation = await shownSecret(page);
    await checkAccessibility(page, "link");
    const register = (user) => post(`${visit.url}/v1/register`, { user, password: PASSWORD, invitation });
    assert.equal(await register("cem"), 201);
    await page.reload();
    await becomes(() => rows(page, "Invitations").textContent(), /Tenors.*Choir.*1 of 3 used.*@cem/);
    await checkAccessibility(page, "people");
    await press(page, "Invite people");
    await becomes(() => page.getByLabel("Group to join").inputValue(), "Choir");
    await press(page, "Cancel");
    await press(page, "Revoke Tenors");
    await press(page, "Revoke");
    await page.getByText("No invitation of an operator is open.").waitFor();
    assert.equal(await register("dora"), 404);

    const createLink = async () => {
      await press(page, "Forgotten password");
      await press(page, "Create link");
      return shownSecret(page);
    };
    const reset = (secret) => post(`${visit.url}/v1/reset`, { secret, password: "another horse" });
    await page.getByLabel("Find an account").fill("@cem");
    await press(page, /@cem/);
    const revoked = await createLink();
    await press(page, "Revoke the link");
    await page.getByRole("heading", { name: "Devices" }).waitFor();
    assert.equal(await reset(revoked), 404);
    assert.equal(await reset(await createLink()), 200);
    assert.equal(await post(`${visit.url}/v1/login`, { user: "cem", password: "another horse" }), 200);
  },
  OPTIONS,
);

browserTest(
  "a link with the token opens the people, and the token leaves the address",
  async (visit) => {
    const page = await (await visit.profile()).newPage();
    const listed = page.waitForResponse(/\/admin\/users/);
    await page.goto(`${adminUrl(visit)}/#people/${TOKEN}`);
    assert.equal((await listed).status(), 200);
    assert.equal(page.url(), `${adminUrl(visit)}/#people`);
  },
  OPTIONS,
);
