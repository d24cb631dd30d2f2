// Browser test of a club's first evening, on a server with the settings of `setup`. Clients of the library play the crowd.

import assert from "node:assert/strict";
import { Nodes } from "../../client/network/http.js";
import { until } from "../../client/tests/cluster.js";
import { checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, messages, ready, say } from "../support/browser.js";
import { PHONE } from "../support/chat-scene.js";
import { enter } from "../support/encrypted-clients.js";
import { becomes } from "../support/eventually.js";
import { joinByLink, linkFinished } from "../support/invitations.js";

const SETUP = { auth: 'invite = "users"\ndirectory = true\nall_known = true' };
const CROWD = ["Zoe", "Ben", "Yara", "Carl", "Xenia", "Dora", "Will", "Emil", "Vera", "Finn"];
const IPHONE = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) Version/18.0 Mobile/15E148 Safari/604.1";
const [WELCOME, DESCRIPTION, password] = ["Welcome to the club", "We row on Fridays", "correct horse"];

const press = (page, name) =>
  page
    .getByRole("button", { name, exact: typeof name === "string" })
    .last()
    .click();
const openInfo = (page) => page.locator("talk-view .identity").click();

async function see(page, text) {
  await page.getByText(text).last().waitFor();
  await checkAccessibility(page, `${text}`);
}

/** Ann prepares the group, and returns its conversation and its link. */
async function prepare(ann) {
  const conv = await ann.locator("talk-list").evaluate(async ({ chat }, status) => {
    const talk = await chat.createGroup("Rowing Club", []);
    await talk.update({ status });
    return (location.hash = talk.conv);
  }, DESCRIPTION);
  await ann.getByRole("button", { name: "Messages are end-to-end encrypted" }).waitFor();
  await say(ann, WELCOME);
  await openInfo(ann);
  for (const name of [/History for new members/, /Only admins can call/])
    await ann.getByRole("checkbox", { name }).click();
  await ann.getByRole("log").getByText("You allowed only admins to call").waitFor();
  await press(ann, /Invite link/);
  await press(ann, "Create invite link");
  await see(ann, "with or without an account");
  await ann.getByRole("img", { name: "QR code of the invitation" }).waitFor();
  await ann.getByText("It works until").waitFor();
  const link = await ann.locator("output.address").innerText();
  for (const name of ["Back", "Close"]) await press(ann, name);
  await ann.getByRole("log").getByText("You turned on the invite link").waitFor();
  return [conv, link];
}

/** Pia has installed the app on her iPhone, and has no account. */
async function joinFromApp(visit, link) {
  const context = await visit.profile({ ...PHONE, userAgent: IPHONE });
  await context.addInitScript(() => (navigator.standalone = true));
  const pia = await context.newPage();
  await pia.goto(visit.url);
  await see(pia, "Paste your invitation");
  await pia.getByRole("textbox", { name: "Link" }).fill(link);
  await press(pia, "Open");
  await see(pia, /Ann.* invites you to the group .*Rowing Club/);
  await pia.getByLabel("Your name").fill("Pia");
  await pia.locator("#password").fill(password);
  await press(pia, "Join");
  await pia.getByRole("dialog", { name: "Your user name" }).getByRole("button").click();
  await ready(pia);
  await linkFinished(pia);
  return pia;
}

async function shareHistory(ann, pia, { zoe, ben }, conv) {
  await see(ann, "11 people are new here");
  await press(ann, "Share…");
  await see(ann, "Choose only people whom you expected");
  await becomes(() => ann.getByRole("dialog").getByRole("checkbox", { checked: true }).count(), 11);
  await ann.getByRole("checkbox", { name: /@zoe/ }).uncheck();
  await press(ann, "Share");
  await messages(pia).filter({ hasText: WELCOME }).waitFor();
  const hasWelcome = (all) => all.some(({ body }) => body === WELCOME);
  await until(ben.talk(conv).messages, hasWelcome);
  await ann.getByText("are new here").waitFor({ state: "detached" });
  assert.ok(!hasWelcome(zoe.talk(conv).messages.value));
}

/** Pia and Ben have only the group in common. He can call her, but gets none of her stories. */
async function meet(pia, ben) {
  await press(pia, "Back to the list");
  await press(pia, "New chat");
  const names = pia.getByRole("list", { name: "People" }).locator("b");
  await becomes(
    () => names.allInnerTexts(),
    (all) => all.includes("Zoe") && `${all}` === `${all.toSorted()}`,
  );
  await press(pia, "Close");
  await ben.talk("u:pia").send("Hello Pia");
  await pia.getByRole("link", { name: /Hello Pia/ }).waitFor();
  assert.equal(await ben.requests.mayBeUnaccepted("u:pia"), false);
  await ben.settings({ lastSeen: "contacts" });
  const mayTell = (user) => ben.requests.allowsAutomaticMessage(`u:${user}`);
  assert.deepEqual([await mayTell("pia"), await mayTell("zoe")], [true, false]);
  await press(pia, "New chat");
  await press(pia, /New story/);
  await pia.getByText("All contacts (0)").waitFor();
}

async function removeGuest(ann, { zoe }, secret) {
  await openInfo(ann);
  await ann.getByRole("searchbox", { name: "Search members" }).fill("zo");
  await becomes(() => ann.getByRole("list", { name: "Members" }).getByRole("listitem").count(), 1);
  await see(ann, "@zoe");
  await press(ann, /@zoe/);
  await ann.getByRole("menuitem", { name: "Remove from group" }).click();
  await press(ann, "Remove");
  await see(ann, "Replace the invite link?");
  await assert.rejects(zoe.joinGroup(secret), { code: "forbidden" });
  await press(ann, "Replace");
  await becomes(
    () => ann.locator("output.address").innerText(),
    (link) => !link.includes(secret),
  );
  await assert.rejects(zoe.joinGroup(secret), { code: "not_found" });
  for (const name of ["Back", "Close"]) await press(ann, name);
}

browserTest(
  "a club moves in by one link, and its admin stays in charge",
  async (visit) => {
    const first = (await visit.cluster.command("invite")).trim();
    const ann = await joinByLink(await (await visit.profile()).newPage(), first, "Ann", { password });
    const [conv, link] = await prepare(ann);
    const secret = link.split("/").at(-1);
    const crowd = {};
    for (const name of CROWD) {
      const user = name.toLowerCase();
      await new Nodes(visit.url).call("POST /v1/register", { user, name, password, invitation: secret });
      crowd[user] = (await enter(visit.url, user, { login: { user, password }, requests: true })).chat;
      visit.clients.push(crowd[user]);
    }

    const pia = await joinFromApp(visit, link);
    await pia.locator(".beginning").getByText("12 members").waitFor();
    await see(pia, DESCRIPTION);
    await assertAbsent(pia.locator("call-buttons button"));
    await press(ann, "11 people joined");
    await see(ann, /Finn.* joined/);
    await press(ann, "11 people joined");
    await shareHistory(ann, pia, crowd, conv);

    // Only those who were there count for a check mark.
    await say(pia, "Hello all");
    await press(pia, "Send");
    await messages(ann).filter({ hasText: "Hello all" }).waitFor();
    await messages(ann).filter({ hasText: WELCOME }).getByRole("img", { name: "Sent" }).waitFor();
    await meet(pia, crowd.ben);
    await removeGuest(ann, crowd, secret);

    await ann.locator("talk-view header").getByRole("button", { name: "Actions" }).click();
    await ann.getByRole("menuitem", { name: "Leave group" }).click();
    await see(ann, "You are the only admin");
    await ann.getByLabel("Who takes over?").selectOption("dora");
    await press(ann, "Leave");
    const { members } = await until(crowd.dora.talk(conv).group, (group) => group.members.length === 10);
    assert.deepEqual(
      members.flatMap(({ user, role }) => (role === "admin" ? user : [])),
      ["dora"],
    );
  },
  SETUP,
);
