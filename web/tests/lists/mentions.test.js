// Browser tests of the messages that concern the user, and of private replies.

import assert from "node:assert/strict";
import { until } from "../../client/tests/cluster.js";
import { browserTest, isStored, messages, say } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const rowOf = (page, text) => messages(page).filter({ hasText: text });

async function choose(page, text, name) {
  await rowOf(page, text)
    .locator(".bubble")
    .click({ button: "right", position: { x: 8, y: 8 } });
  await page.getByRole("menuitem", { name, exact: true }).click();
}

browserTest(
  "the @ button leads to each mention and reply, also after a jump to the end and a reload",
  async (visit) => {
    const [page, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
    const ann = visit.user("ann");
    const talk = await bob.createGroup("Club", [ann]);
    const entry = page.getByRole("link", { name: /Club/ });
    await entry.waitFor();
    const ask = async ({ chat }, conv) => (await chat.talk(conv).send("Who has the key?")).mid;
    const replyTo = await page.locator("talk-list").evaluate(ask, talk.conv);
    const special = { 30: { body: "I have it", replyTo }, 55: { body: `Lunch, @${ann}?`, mentions: [ann] } };
    await Promise.all(Array.from({ length: 90 }, (_, i) => talk.send(special[i] ?? `Text ${i}`)));
    await entry.getByText("90 unread").waitFor();
    await entry.click();

    const button = (left) => page.getByRole("button", { name: `Go to the next mention or reply, ${left} left` });
    const mark = entry.getByRole("img", { name: "Mentions you or replies to you" });
    await button(2).waitFor();
    await page.getByRole("button", { name: /^Go to the newest message/ }).click();
    await entry.locator(".badge").waitFor({ state: "detached" });
    await eventually(() => isStored(page, 'isSkipped":true', "unread"));
    await page.reload();
    await mark.waitFor();
    for (const [left, text] of [
      [2, "I have it"],
      [1, "Lunch"],
    ]) {
      await button(left).click();
      await rowOf(page, text).and(page.locator(":focus")).waitFor();
    }
    await mark.waitFor({ state: "detached" });
    await page.locator(".jump-mention").waitFor({ state: "hidden" });

    await say(page, "Cake for");
    await rowOf(page, "Cake for")
      .getByRole("img", { name: /Sent|Delivered/ })
      .waitFor();
    await choose(page, "Cake for", "Edit");
    await page.getByRole("textbox", { name: "Message" }).fill("Cake for @Bob!");
    await page.keyboard.press("Enter");
    await rowOf(page, "Cake for").getByRole("button", { name: "@Bob" }).waitFor();
    const [{ mentioned }] = await until(bob.conversations, ([{ last }]) => last.mentions.includes(bob.user));
    assert.equal(mentioned, undefined);
  },
);

browserTest(
  "a private reply quotes the device's own copy of an announcement, which nodes never hear of",
  async (visit) => {
    const [page, bob] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    const ann = visit.user("ann");
    const group = await bob.createGroup("Club", [ann]);
    await group.update({ post: "admins" });
    const news = await group.send("We need a cake");
    const requests = [];
    page.on("request", (request) => requests.push(request.url()));
    await page.getByRole("link", { name: /Club/ }).click();
    await choose(page, "We need a cake", "Reply privately");
    const banner = page.locator("compose-box .banner", { hasText: /Reply to Bob · Club.*We need a cake/ });
    await banner.waitFor();
    await eventually(() => isStored(page, news.mid, "replies"));
    await page.reload();
    await banner.waitFor();
    await say(page, "I can bake");

    const direct = bob.talk(`u:${ann}`);
    const [reply] = await until(direct.messages, ([first]) => first?.body === "I can bake");
    assert.deepEqual([reply.quote, reply.replyTo], [{ conv: group.conv, mid: news.mid }, undefined]);
    const atNode = JSON.stringify(await bob.call("GET /v1/messages/{mid}", { mid: reply.mid }));
    assert.ok(!atNode.includes(news.mid) && !atNode.includes(group.conv.slice(2)));

    const quote = (text) => rowOf(page, text).locator(".quote");
    await becomes(() => quote("I can bake").textContent(), "Bob · ClubWe need a cake");
    const unknown = { conv: group.conv, mid: "0".repeat(26) };
    await direct.send({ body: "You promised", quote: unknown });
    await quote("You promised").getByText("The original message is not available").waitFor();
    await group.erase(news);
    await quote("I can bake").getByText("Message deleted").waitFor();
    assert.deepEqual(
      requests.filter((url) => url.includes(news.mid) || url.includes(unknown.mid)),
      [],
    );
  },
);
