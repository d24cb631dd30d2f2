// Open pages: an application that has imported the library of a release uses its other parts only after an upgrade.

import { until } from "../../client/tests/cluster.js";
import { browserTest, keeps } from "../support/browser.js";
import { becomes } from "../support/eventually.js";
import { RELEASES } from "./recordings.js";
import { lacks, modulesOf } from "./released-sources.js";

/** Late modules that a page has used before the upgrade. Each mixes the two versions in another way. */
const USED = [[], ["media/open.js"], ["media/send.js"]];

/** Opens a page with `chat`, and `talk` with a user. `serve` answers its imports, until the page has started. */
async function openPage(visit, { user, other, used, serve }) {
  const page = await (await visit.profile()).newPage();
  await page.goto(`${visit.url}/chat/demo.json`);
  await page.route("**/client/**", serve);
  const start = async ([login, conv, paths]) => {
    const [{ openChat }] = await Promise.all(["rookery.js", ...paths].map((path) => import(`/client/${path}`)));
    const seal = { close: async (_, content) => content, open: async ({ kind, body }) => ({ kind, body }) };
    const chat = openChat({ url: location.origin, login, seal });
    for await (const { state } of chat.link) if (state === "live") break;
    Object.assign(window, { chat, talk: chat.talk(conv) }).talk.messages.subscribe(() => {});
  };
  await page.evaluate(start, [{ user, password: "correct horse", register: true }, `u:${other}`, used]);
  await page.unroute("**/client/**");
  return page;
}

async function exchangeFiles(page, talk) {
  await page.evaluate(async () => void (await window.talk.sendFile(new File(["the way"], "map.txt"))));
  const [map] = await until(talk.messages, (all) => all.length);
  await becomes(async () => (await talk.chat.openFile(map)).text(), "the way");

  const answer = await talk.sendFile(new File(["the time"], "plan.txt"));
  await page.waitForFunction(() => window.talk.messages.value.length === 2);
  const open = async () => (await window.chat.openFile(window.talk.messages.value[1])).text();
  await becomes(() => page.evaluate(open), "the time");
  await page.evaluate(() => window.talk.react(window.talk.messages.value[1], "👍"));
  await until(talk.messages, (all) => all[1].reactions.length);
  return answer;
}

for (const { version, commit } of RELEASES) {
  browserTest(
    `an open page of ${version} sends, opens and erases files after an upgrade`,
    async (visit) => {
      const [modules, bob] = await Promise.all([modulesOf(commit), visit.plainClient("Bob")]);
      const serve = (route, request) =>
        route.fulfill({ contentType: "text/javascript", body: modules.get(request.url().split("/client/")[1]) });
      for (const [index, used] of USED.entries()) {
        const user = visit.user(`ann${index}`);
        const page = await openPage(visit, { user, other: bob.user, used, serve });
        const talk = bob.talk(`u:${user}`);
        const opened = await exchangeFiles(page, talk);
        await keeps(page, "opened", 1);
        await talk.erase(opened);
        await page.waitForFunction(() => window.talk.messages.value[1].erased);
        // Earlier pages leave the cached copy to the next page.
        if (!["0.2.0", "0.3.0"].includes(version)) await keeps(page, "opened", 0);
      }
    },
    { skip: lacks(commit) },
  );
}

browserTest("a page of this version needs no module after its start", async (visit) => {
  const [user, bob] = [visit.user("ann"), await visit.plainClient("Bob")];
  const page = await openPage(visit, { user, other: bob.user, used: [], serve: (route) => route.continue() });
  await page.route("**/*.js", (route) => route.abort());
  await exchangeFiles(page, bob.talk(`u:${user}`));
});
