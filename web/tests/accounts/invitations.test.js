// Tests of invitations on a server with closed registration.

import assert from "node:assert/strict";
import { Nodes } from "../../client/network/http.js";
import { isLive, open } from "../../client/tests/cluster.js";
import { browserTest, messages, ready } from "../support/browser.js";
import { enter } from "../support/encrypted-clients.js";
import { becomes } from "../support/eventually.js";
import { pagesWithLanguage } from "../support/invented-language.js";
import {
  addAuthenticator,
  createInvitation,
  joinByLink,
  linkFinished,
  onLocalhost,
  openInvitations,
} from "../support/invitations.js";
import { openPhone, press, see } from "./phones.js";

const CLOSED = { auth: 'invite = "users"\npasskey_domain = "localhost"', pages: await pagesWithLanguage() };
const IPHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) Version/18.0 Mobile/15E148 Safari/604.1";
const password = "correct horse";

const operatorLink = async (visit, ...options) => onLocalhost(await visit.cluster.command("invite", ...options));

async function loseAnswer(route) {
  await route.fetch();
  await route.abort();
}

/** Closes the group, and checks that a link opens it without a question. */
async function reopensChoir(page, link) {
  await press(page, "Back to the list");
  await page.waitForURL(({ hash }) => !hash);
  await page.goto(link);
  await page.waitForURL(/#g:/);
  await linkFinished(page);
  await page.locator("talk-view header").getByText("Choir").waitFor();
}

async function seeCompared(page, name) {
  await page.locator("talk-view header").getByRole("button", { name }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Encryption" }).click();
  await becomes(() => page.getByLabel("I have compared it").isChecked(), true);
}

browserTest(
  "one field and a passkey lead from a link to an encrypted message, with compared keys",
  async (visit) => {
    const [anna, ben] = [await openPhone(visit), await openPhone(visit, { hasTouch: true, isMobile: true })];
    const sent = [];
    for (const page of [anna, ben]) {
      await addAuthenticator(page);
      page.on("request", (request) => sent.push(`${request.url().split("#")[0]} ${request.postData()}`));
      page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(payload)));
    }
    await anna.route("**/v1/register", loseAnswer, { times: 1 });
    await joinByLink(anna, await operatorLink(visit), "Anna");
    await openInvitations(anna);
    await anna.getByText("Only the admins of a group can invite").waitFor();
    const link = await createInvitation(anna);
    await see(anna, "1 person can join");

    await ben.goto(link);
    await ben.getByLabel("Your name").waitFor();
    await ben.reload();
    await see(ben, "Anna invites you to chat");
    await becomes(() => ben.locator("input:visible").count(), 1);
    // Both fields have the focus without a tap.
    await ben.keyboard.insertText("Ben");
    await press(ben, "Join with a passkey");
    await ben.locator("textarea:focus").waitFor();
    await linkFinished(ben);
    await ben.keyboard.insertText("Hello Anna");
    await press(ben, "Send");
    await ben.getByText("Messages are end-to-end encrypted").waitFor();
    await ben.waitForURL(({ hash }) => hash === "#u:anna");

    await press(anna, "Back");
    await anna.getByRole("button", { name: "Used" }).waitFor();
    await press(anna, "Close");
    await anna.getByRole("link", { name: "Ben" }).click();
    await messages(anna).filter({ hasText: "Hello Anna" }).waitFor();
    await seeCompared(anna, "Ben");
    await seeCompared(ben, "Anna");
    const [secret, proof] = link.split("/").slice(-2);
    assert.deepEqual(
      [secret, proof, "Hello"].map((text) => sent.join().includes(text)),
      [true, false, false],
    );

    const late = await openPhone(visit);
    await late.goto(link);
    await see(late, "This link was already used");
    await late.goto(link.slice(0, -50));
    await late.getByText("This link is incomplete").waitFor();
    await press(late, "Create account");
    await see(late, "You need an invitation");
  },
  { ...CLOSED, allowed: /ERR_FAILED/ },
);

browserTest(
  "people join a group with a taken name, or with an account, until the link is revoked",
  async (visit) => {
    const first = await operatorLink(visit, "--group", "Choir");
    const cleo = await joinByLink(await openPhone(visit), first, "Cleo", { password });
    await reopensChoir(cleo, first);
    await press(cleo, "Back to the list");
    await openInvitations(cleo);
    const personal = await createInvitation(cleo);
    await press(cleo, "Back");
    const link = await createInvitation(cleo, { uses: 5, group: "Choir" });
    assert.equal(new URL(link).hash.split("/").length, 2, "a link for several people has no proof");

    const other = await openPhone(visit);
    await addAuthenticator(other);
    await other.goto(personal.replace(/[\w-]+$/, "A".repeat(43)));
    await other.getByLabel("Your name").fill("Cleo");
    await press(other, "Use a password instead");
    await press(other, "Join");
    await see(other, "Enter your password");
    await other.locator("#password").fill("another password");
    await press(other, "Join");
    await press(other, "I am somebody else");
    await see(other, "Your user name");
    await becomes(() => other.locator("dialog output").innerText(), /^cleo\d\d$/);
    // A node that has replaced the keys would also hide the inviter.
    await other.route("**/v1/invitations/accept", (route) => route.fulfill({ json: { by: null, groups: [] } }), {
      times: 1,
    });
    await press(other, "OK");
    await see(other, "do not match the invitation");
    await press(other, "OK");

    await other.goto(link);
    await other.getByRole("dialog", { name: "Choir" }).waitFor();
    await other.reload();
    await see(other, "Cleo invites you to the group Choir");
    await press(other, "Join");
    await other.locator("talk-view header").getByText("Choir").waitFor();
    await other.getByText("Members do not see messages from before they joined").waitFor();

    await press(cleo, "Back");
    await see(cleo, "4 people can join");
    await cleo.getByRole("button", { name: "4 people can join" }).click();
    await becomes(() => cleo.locator("dialog output").innerText(), link);
    await press(cleo, "Revoke invitation");
    await press(cleo, "Revoke");
    await cleo.getByRole("heading", { name: "Invite people" }).waitFor();
    await other.goto(link);
    await see(other, "no longer valid");
  },
  CLOSED,
);

browserTest(
  "an iPhone is led to the installation, and a lost answer creates one account",
  async (visit) => {
    const link = await operatorLink(visit, "--uses", "5");
    const safari = await openPhone(visit, { userAgent: IPHONE, permissions: ["clipboard-read", "clipboard-write"] });
    await safari.goto(link);
    await see(safari, "Open this link in the Rookery app");
    await press(safari, "Copy link");
    await safari.getByText("Link copied").waitFor();
    const copied = await safari.evaluate(() => navigator.clipboard.readText());
    await press(safari, "Continue in the browser");
    await safari.getByLabel("Your name").waitFor();

    const app = await openPhone(visit);
    const authenticator = await addAuthenticator(app);
    await app.goto(onLocalhost(visit.url));
    await press(app, "I have a link");
    await app.getByRole("dialog").getByRole("textbox").fill(copied.slice(0, 20));
    await see(app, "Paste the whole link");
    await app.getByRole("dialog").getByRole("textbox").fill(` ${copied}. `);
    await press(app, "Open");
    await app.getByLabel("Your name").fill("李娜");
    await app.route("**/v1/register", loseAnswer);
    await press(app, "Join with a passkey");
    await app.getByText("The server cannot be reached").waitFor();
    await app.unroute("**/v1/register");
    await press(app, "Use a password instead");
    await app.locator("#password").fill(password);
    await press(app, "Join");
    await ready(app);
    await linkFinished(app);
    assert.equal((await authenticator.passkeys()).length, 1);
    await press(app, "Settings");
    await app.getByRole("button", { name: /李娜 @user\d{3}/ }).waitFor();
  },
  { ...CLOSED, allowed: /ERR_FAILED/ },
);

browserTest(
  "the link of a group names the group, and waits for the sign-in",
  async (visit) => {
    const invitation = (await operatorLink(visit, "--uses", "2")).split("/").at(-1);
    const [dora] = await Promise.all(
      ["dora", "emil"].map(async (user) => {
        const issue = async (device) =>
          (await chat.nodes.call("POST /v1/register", { user, password, invitation, ...device })).token;
        const chat = open(visit.url, user, { login: { user, issue } });
        visit.clients.push(chat);
        await isLive(chat);
        return chat;
      }),
    );
    const { secret } = await (await dora.createGroup("Choir", [])).link();
    const emil = await openPhone(visit);
    await emil.goto(`${visit.url}/chat/#u:dora`);
    await emil.getByText("to write to @dora").waitFor();
    await emil.goto(`${visit.url}/chat/#join/${secret.slice(0, -1)}`);
    await emil.getByText("This link is incomplete").waitFor();
    await emil.goto("about:blank");
    await emil.goto(`${visit.url}/chat/#join/${secret}`);
    await see(emil, "You are invited to the group Choir");
    await emil.getByLabel("User name").fill("emil");
    await emil.locator("#password").fill(password);
    await press(emil, "Log in");
    await press(emil.getByRole("dialog", { name: "Choir" }), "Join");
    await emil.locator("talk-view header").getByText("Choir").waitFor();
    await reopensChoir(emil, `${visit.url}/chat/#join/${secret}`);
  },
  CLOSED,
);

browserTest(
  "a member who opens the invitation on a second device signs in, and gets no second account",
  async (visit) => {
    const link = await operatorLink(visit, "--uses", "5", "--group", "Choir");
    const [login, secret] = [{ user: "finn", password }, link.split("/").at(-1)];
    await new Nodes(visit.url).call("POST /v1/register", { ...login, invitation: secret });
    const { chat } = await enter(visit.url, "finn", { login });
    visit.clients.push(chat);
    await chat.profile({ name: "Finn" });
    await chat.call("POST /v1/invitations/accept", { secret });
    const tablet = await openPhone(visit);
    const authenticator = await addAuthenticator(tablet);
    await tablet.goto(link);
    await tablet.getByLabel("Your name").fill("Finn");
    await press(tablet, "Join with a passkey");
    await press(tablet, "Cancel");
    await press(tablet, "Join with a passkey");
    await see(tablet, "Finn is already here. Is that you?");
    await press(tablet, "Log in");
    await becomes(() => tablet.getByLabel("User name").inputValue(), "finn");
    await tablet.locator("#password").fill(password);
    await press(tablet, "Log in");
    await tablet.waitForURL(/#g:/);
    assert.deepEqual(await authenticator.passkeys(), []);
  },
  CLOSED,
);
