// Browser tests of message requests, namesakes, blocked people and the privacy settings.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { until } from "../../client/tests/cluster.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, messages, ready, say } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "../support/browser.js" */

const PHOTO = await readFile(new URL("../../chat/icon-192.png", import.meta.url));

/** @param {Pick<Page, "getByRole">} scope @param {string} name */
const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
/** @param {Page} page */
const card = (page) => page.locator("request-card");
/** @param {Page} page */
const requests = (page) => page.locator(".requests").getByRole("link");
/** @param {string} call @param {boolean} video */
const ring = (call, video) => JSON.stringify({ call, leg: "a", n: 1, type: "ring", video });

/** Ann on a phone, and two people called Mum who are in a group with her. @param {Visit} visit */
async function family(visit) {
  const context = await visit.profile({ viewport: { width: 390, height: 800 } });
  await context.addInitScript({ path: AXE });
  const ann = await context.newPage();
  await ann.goto(visit.url);
  await visit.register(ann, "Ann");
  const [mum, eve] = [await visit.plainClient("Mum"), await visit.plainClient("Eve")];
  await eve.profile({ name: "Mum" });
  const group = await mum.createGroup("Choir", [visit.user("ann"), visit.user("eve")]);
  return { ann, mum, eve, group, toAnn: /** @type {const} */ (`u:${visit.user("ann")}`) };
}

browserTest("a stranger gets no receipt, ring, link, file or story until the request is accepted", async (visit) => {
  const { ann, mum, eve, toAnn } = await family(visit);
  await mum.talk(toAnn).send("Dinner at six");
  await requests(ann).click();
  await say(ann, "I will be there");
  await card(ann).waitFor({ state: "hidden" });
  await press(ann, "Back to the list");

  let downloads = 0;
  ann.on("request", (request) => (downloads += Number(/\/v1\/media\/\w/.test(request.url()))));
  const talk = eve.talk(toAnn);
  await eve.signal(toAnn, ring("1", true));
  await talk.send({ kind: ".story", body: "At the lake", ttl: 3_600 });
  await talk.sendFile(new Blob([PHOTO], { type: "image/png" }));
  await talk.send("My new number: https://example.org/pay");
  await requests(ann).getByText("My new number").waitFor();
  await eve.signal(toAnn, ring("2", true));
  for (const name of ["mum", "eve"]) await ann.getByRole("link", { name: `Mum @${visit.user(name)}` }).waitFor();
  await assertAbsent(ann.getByRole("list", { name: "Stories" }));
  await checkAccessibility(ann, "list with a request");

  await requests(ann).click();
  for (const text of [`@${visit.user("eve")}`, /created (to|yester)day/, "both in Choir", "a name like this"])
    await card(ann).getByText(text).waitFor();
  await messages(ann).getByText("Shown after you accept").waitFor();
  await ann.waitForFunction(() => document.title === "Rookery");
  await checkAccessibility(ann, "request");
  await assertAbsent(ann.getByRole("dialog"));
  await ann.reload();
  await ready(ann);
  await messages(ann).getByText("example.org").waitFor();
  await assertAbsent(messages(ann).getByRole("link"));
  assert.equal(downloads, 0);
  await until(talk.messages, (all) => all.at(-1)?.state === "delivered");

  await press(card(ann), "Accept");
  await messages(ann).getByRole("link").waitFor();
  await messages(ann).locator("media-picture.loaded").waitFor();
  await until(talk.messages, (all) => all.at(-1)?.state === "read");
  await press(ann, "Back to the list");
  await ann.getByRole("button", { name: `Mum (@${visit.user("eve")}), new story` }).waitFor();
  await eve.signal(toAnn, ring("3", false));
  await ann
    .getByRole("dialog", { name: "Voice call" })
    .getByText(`Mum (@${visit.user("eve")})`)
    .waitFor();
});

browserTest("a request is blocked and deleted, and the privacy settings hold", async (visit) => {
  const { ann, mum, eve, group, toAnn } = await family(visit);
  await eve.talk(toAnn).send("Send me money");
  await requests(ann).click();
  await press(card(ann), "Report");
  await press(ann.locator("report-sheet"), "Close");
  await press(card(ann), "Block");
  await press(ann.getByRole("dialog"), "Block");
  await ann.getByText("You have blocked this person.").waitFor();
  const row = ann.locator("talk-row").getByText("Blocked", { exact: true });
  await press(ann, "Back to the list");
  await row.click();
  await press(card(ann), "Delete");
  await ann
    .getByRole("dialog")
    .getByRole("button", { name: /^Delete/ })
    .click();
  await row.waitFor({ state: "detached" });

  await group.send("Rehearsal at seven");
  await eve.talk(group.conv).send("Still here");
  await ann.getByRole("link", { name: /Choir.*Message from a blocked person/ }).click();
  await messages(ann).getByText("Message from a blocked person").waitFor();
  await messages(ann).getByText("1 unread message").waitFor();
  await assertAbsent(ann.getByText("Still here"));
  await ann
    .locator(".identity")
    .getByText(`Mum (@${visit.user("mum")})`)
    .waitFor();
  await checkAccessibility(ann, "folded message");
  await press(messages(ann), "Show");
  await messages(ann)
    .filter({ hasText: "Still here" })
    .getByText(`Mum (@${visit.user("eve")})`)
    .waitFor();
  await press(ann, "Back to the list");

  await press(ann, "Settings");
  await ann.getByRole("button", { name: /^Privacy/ }).click();
  await ann.getByRole("radiogroup", { name: "add you to groups" }).getByRole("radio", { name: "My contacts" }).click();
  // The first change draws the page again, which could fall between the two halves of a click.
  await ann.getByRole("checkbox", { name: "Send read receipts" }).dispatchEvent("click");
  const laptop = await visit.plainClient("Ann");
  await until(laptop.privacy, (now) => now.groupAdd === "contacts" && !now.readReceipts);
  await assert.rejects(mum.createGroup("Lake", [visit.user("ann")]), { code: "forbidden" });
  await checkAccessibility(ann, "privacy");

  await ann.reload();
  for (const name of ["Bob", "Cem", "Dora", "Finn"]) await (await visit.plainClient(name)).talk(toAnn).send("Hello");
  await ann.getByRole("button", { name: "Show all 4" }).waitFor();
  await becomes(() => requests(ann).count(), 3);
  await press(ann, "Show all 4");
  await becomes(() => requests(ann).count(), 4);
});
