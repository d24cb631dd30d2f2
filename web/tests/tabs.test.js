// Tests of several tabs and several devices of one user.

import { isLive, open } from "../client/tests/cluster.js";
import { browserTest, messages, say, signIn, TICK } from "./support/browser.js";
import { eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

browserTest(
  "the tabs of a user share one socket, and another tab takes over",
  async (visit) => {
    const ann = await visit.join("Ann");
    const toAnn = (await visit.encryptedClient("Bob")).talk(`u:${visit.user("ann")}`);
    await toAnn.send("Hello");
    await ann.getByRole("link", { name: /Bob/ }).click();
    const tabs = [ann];
    for (let count = 0; count < 2; count++) {
      const tab = await ann.context().newPage();
      await tab.goto(ann.url());
      await messages(tab).filter({ hasText: "Hello" }).waitFor();
      tabs.push(tab);
    }
    /** Waits until exactly one tab has a socket, and returns it. */
    const leader = () =>
      eventually(() => {
        const leaders = tabs.filter((tab) => visit.sockets.get(tab)?.size);
        return leaders.length === 1 ? leaders[0] : undefined;
      });
    const leave = async (/** @type {Page} */ tab, /** @type {() => unknown} */ end) => {
      tabs.splice(tabs.indexOf(tab), 1);
      await end();
    };

    const first = await leader();
    await leave(first, () => first.close());
    const second = await leader();
    await toAnn.send("The first tab was closed");
    for (const tab of tabs) await messages(tab).filter({ hasText: "was closed" }).waitFor();

    const debug = await second.context().newCDPSession(second);
    const crashed = second.waitForEvent("crash");
    await leave(second, () => {
      debug.send("Page.crash").catch(() => {});
    });
    await crashed;
    await leader();
    await toAnn.send("The second tab crashed");
    await messages(/** @type {Page} */ (tabs[0]))
      .filter({ hasText: "crashed" })
      .waitFor();
  },
  { hasServiceWorker: true },
);

browserTest("the ninth device is told to log out another one, and then connects", async (visit) => {
  const user = visit.user("ann");
  const others = [];
  try {
    for (let count = 0; count < 8; count++) {
      const chat = open(visit.url, user);
      others.push(chat);
      await isLive(chat);
    }
    const ninth = await (await visit.profile()).newPage();
    await ninth.goto(visit.url);
    await signIn(ninth, user);
    await ninth.getByRole("button", { name: "Log one out" }).click();
    await ninth
      .getByRole("dialog")
      .getByRole("button", { name: /^Log out (?!on|all)/ })
      .first()
      .click();
    await ninth
      .getByRole("dialog", { name: /^Log out .+\?$/ })
      .getByRole("button", { name: "Log out" })
      .click();
    await ninth.getByRole("button", { name: "Log one out" }).waitFor({ state: "detached" });
    await ninth.getByRole("button", { name: "Back", exact: true }).click();
    await ninth.getByRole("button", { name: "Close" }).click();
    await ninth.getByRole("button", { name: "New chat" }).click();
    await ninth.getByRole("button", { name: "Notes to yourself" }).click();
    await say(ninth, "Connected");
    await messages(ninth).getByRole("img", { name: TICK }).waitFor();
  } finally {
    for (const chat of others) await chat.close();
  }
});
