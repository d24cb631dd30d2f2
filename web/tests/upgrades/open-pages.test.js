// Open pages: an application that has imported the library loads no module later, so an upgrade cannot mix two versions.

import { until } from "../../client/tests/cluster.js";
import { browserTest } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

/** Opens a page with `chat`, and `talk` with a user. */
async function openPage(visit, user, other) {
  const page = await (await visit.profile()).newPage();
  await page.goto(`${visit.url}/chat/demo.json`);
  const start = async ([login, conv]) => {
    const { openChat } = await import("/client/rookery.js");
    const seal = { close: async (_, content) => content, open: async ({ kind, body }) => ({ kind, body }) };
    const chat = openChat({ url: location.origin, login, seal });
    for await (const { state } of chat.link) if (state === "live") break;
    Object.assign(window, { chat, talk: chat.talk(conv) }).talk.messages.subscribe(() => {});
  };
  await page.evaluate(start, [{ user, password: "correct horse", register: true }, `u:${other}`]);
  return page;
}

async function exchangeFiles(page, talk) {
  await page.evaluate(async () => void (await window.talk.sendFile(new File(["the way"], "map.txt"))));
  const [map] = await until(talk.messages, (all) => all.length);
  await becomes(async () => (await talk.chat.openFile(map)).text(), "the way");

  await talk.sendFile(new File(["the time"], "plan.txt"));
  await page.waitForFunction(() => window.talk.messages.value.length === 2);
  const open = async () => (await window.chat.openFile(window.talk.messages.value[1])).text();
  await becomes(() => page.evaluate(open), "the time");
  await page.evaluate(() => window.talk.react(window.talk.messages.value[1], "👍"));
  await until(talk.messages, (all) => all[1].reactions.length);
}

browserTest("a page of this version needs no module after its start", async (visit) => {
  const [user, bob] = [visit.user("ann"), await visit.plainClient("Bob")];
  const page = await openPage(visit, user, bob.user);
  await page.route("**/*.js", (route) => route.abort());
  await exchangeFiles(page, bob.talk(`u:${user}`));
});
