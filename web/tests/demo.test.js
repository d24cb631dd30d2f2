// Browser tests of the demonstration of `rookery dev`: its content, its visitors, and nodes that lie about it.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Nodes } from "../client/network/http.js";
import { skip, start } from "../client/tests/cluster.js";
import { approval, assertAbsent, browserTest, messages, ready, say, TICK } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */
/** @import { Visit } from "./support/browser.js" */

const DAY = 86_400_000;
const PASSWORD = "look around";
const settings = `demo_accounts = [
  { user = "mia-keller", name = "Mia Keller", password = "${PASSWORD}" },
  { user = "leo-brandt", name = "Leo Brandt", password = "${PASSWORD}" },
]`;

/** Picks an invented account in a new profile. @param {Visit} visit @param {string} name @param {object[]} [accounts] Replace those of the node. */
async function lookAround(visit, name, accounts) {
  const context = await visit.profile();
  if (accounts) await context.route("**/demo.json", (route) => route.fulfill({ json: { accounts } }));
  const page = await context.newPage();
  await page.goto(visit.url);
  await page.getByRole("button", { name: `Look around as ${name}` }).click();
  await ready(page);
  return page;
}

/** Waits until the browser has decoded a picture of this width. @param {import("playwright-core").Locator} picture @param {number} width */
const hasWidth = (picture, width) => becomes(() => picture.evaluate(({ naturalWidth }) => naturalWidth), width);

/** @param {Page} page */
const storyOfAna = (page) =>
  page.getByRole("list", { name: "Stories" }).getByRole("button", { name: /^Ana.*new story/ });

browserTest(
  "a visitor finds a photo, a voice message and a story, and encrypts in the group",
  async (visit) => {
    const mia = await lookAround(visit, "Mia");
    await mia.getByRole("link", { name: /^Ana Ruiz/ }).waitFor();
    await assertAbsent(mia.getByRole("heading", { name: "Message requests" }));
    await mia.getByRole("link", { name: /^Leo Brandt/ }).click();
    await mia.getByRole("button", { name: "Demo: encryption starts when both log in" }).waitFor();
    await mia.getByRole("link", { name: /Lake weekend/ }).click();
    const photo = messages(mia).filter({ hasText: "Our hut" });
    await photo.scrollIntoViewIfNeeded();
    await photo.locator(".sender", { hasText: "Ana Ruiz" }).waitFor();
    await hasWidth(photo.locator("media-picture.loaded img").last(), 960);
    await messages(mia)
      .getByRole("button", { name: /^Play, 0:0[89]/ })
      .click();
    const position = messages(mia).getByRole("slider", { name: "Position" });
    await eventually(() => position.evaluate((/** @type {HTMLInputElement} */ slider) => slider.valueAsNumber > 100));
    await storyOfAna(mia).click();
    await hasWidth(mia.getByRole("dialog", { name: /^Ana/ }).getByRole("img", { name: /Six in the morning/ }), 540);
    await mia.keyboard.press("Escape");
    await say(mia, "Who brings the boat?");
    const { token } = await new Nodes(visit.url).call("POST /v1/login", { user: "mia-keller", password: PASSWORD });
    await messages(mia).filter({ hasText: "Who brings the boat?" }).getByRole("img", { name: TICK }).waitFor();
    const { messages: stored } = await new Nodes(visit.url).call("GET /v1/messages", {}, token);
    assert.doesNotMatch(JSON.stringify(stored), /Who brings/);
  },
  { settings },
);

browserTest(
  "a second visitor needs no approval, also when the first one has left",
  async (visit) => {
    const [first, leo] = await Promise.all([lookAround(visit, "Mia"), lookAround(visit, "Leo")]);
    await first.getByRole("link", { name: /^Leo Brandt/ }).click();
    await say(first, "From the first visitor");
    await leo.getByRole("link", { name: /^Mia Keller.*From the first visitor/ }).click();
    await first.context().close();

    const second = await lookAround(visit, "Mia");
    await storyOfAna(second).waitFor();
    await second.getByRole("link", { name: /^Leo Brandt/ }).click();
    await messages(second).filter({ hasText: "See you at seven!" }).waitFor();
    await say(leo, "Welcome back");
    await messages(second).filter({ hasText: "Welcome back" }).waitFor();
    await say(second, "From the second visitor");
    await messages(leo).filter({ hasText: "From the second visitor" }).waitFor();
    await assertAbsent(approval(second));
    for (const page of [second, leo])
      await assertAbsent(page.getByText(/new keys|not approved|new device|Open Rookery/i));

    const nodes = new Nodes(visit.url);
    const { token } = await nodes.call("POST /v1/login", { user: "mia-keller", password: PASSWORD });
    const { messages: stored } = await nodes.call(
      "GET /v1/conversations/{conv}/messages",
      { conv: "u:leo-brandt" },
      token,
    );
    assert.deepEqual(
      stored
        .filter(({ kind = "" }) => kind[0] !== ".")
        .slice(-3)
        .map(({ kind }) => kind),
      ["mls", "mls", "mls"],
    );
  },
  { settings },
);

browserTest(
  "a node that offers a real account as an invented one does not switch its approval off",
  async (visit) => {
    const user = visit.user("ann");
    await new Nodes(visit.url).call("POST /v1/register", { user, password: PASSWORD });
    const accounts = [{ user, name: "Ann", password: PASSWORD }];
    await lookAround(visit, "Ann", accounts);
    await approval(await lookAround(visit, "Ann", accounts)).waitFor();
  },
  { settings },
);

test(
  "`dev` sends another story when it starts days later, and none when it starts again at once",
  { skip },
  async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "rookery-demo-"));
    const offset = join(folder, "clock-offset");
    await writeFile(offset, `${-3 * DAY}`);
    // The nodes of a debug build add the milliseconds in this file to their clocks.
    process.env.ROOKERY_CLOCK_OFFSET_FILE = offset;
    const cluster = await start(1, settings);
    t.after(async () => {
      delete process.env.ROOKERY_CLOCK_OFFSET_FILE;
      await cluster.stop();
      await rm(folder, { recursive: true });
    });
    const nodes = new Nodes(cluster.urls);
    const storiesAfterRestart = async () => {
      await cluster.down();
      await writeFile(offset, "0");
      await cluster.up();
      const { token } = await nodes.call("POST /v1/login", { user: "leo-brandt", password: PASSWORD });
      const { messages: stored } = await nodes.call("GET /v1/messages", { since_ms: Date.now() - DAY }, token);
      return stored.filter(({ kind }) => kind === ".story").map(({ mid }) => mid);
    };
    const stories = await storiesAfterRestart();
    assert.equal(stories.length, 1);
    assert.deepEqual(await storiesAfterRestart(), stories);
  },
);
