// Tests that a report travels from the chat to the operator's page, with only the chosen messages.

import { sendReport } from "../../client/rookery.js";
import { until } from "../../client/tests/cluster.js";
import { photo } from "../support/attachments.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { assertAbsent, browserTest, messages, say, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

const TOKEN = "admin-token-of-the-test";
const OPTIONS = { settings: `[admin]\ntoken = "${TOKEN}"\n` };
const INSULT = "<img src=x onerror=alert(1)> fool";

const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
const dialog = (page) => page.getByRole("dialog").last();

async function openPhone(visit, url) {
  const context = await visit.profile({ viewport: { width: 390, height: 800 } });
  await context.addInitScript({ path: AXE });
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

async function openReports(visit) {
  const page = await openPhone(
    visit,
    visit.url.replace(/\d+$/, (port) => Number(port) + 100),
  );
  await page.getByRole("link", { name: "Reports" }).click();
  await page.getByLabel("Token", { exact: true }).fill(TOKEN);
  await press(page, "Continue");
  return page;
}

browserTest(
  "the operator reads only the chosen messages of an encrypted chat, as text and as the reporter's word",
  async (visit) => {
    const [joe, eve] = await Promise.all([
      visit.register(await openPhone(visit, visit.url), "Joe"),
      visit.encryptedClient("Eve"),
    ]);
    await talkTo(joe, visit.user("eve"));
    await say(joe, "my secret");
    const toJoe = eve.talk(`u:${visit.user("joe")}`);
    await until(toJoe.messages, ({ length }) => length);
    await toJoe.send(INSULT);
    await toJoe.sendFile(new Blob([(await photo(joe, "red")).buffer], { type: "image/jpeg" }));
    await joe.getByRole("button", { name: /Open photo/ }).waitFor();

    await messages(joe).getByText(INSULT).click({ button: "right" });
    await joe.getByRole("menuitem", { name: "Report" }).click();
    await joe.getByText("The server admin can read the messages that you choose").waitFor();
    await joe.getByRole("checkbox", { name: "my secret" }).waitFor();
    await assertAbsent(joe.getByRole("checkbox", { name: "my secret", checked: true }));
    await joe.getByRole("checkbox", { name: "Photo" }).check();
    await joe.getByRole("checkbox", { name: "Also block" }).check();
    await joe.getByLabel("Comment").fill("<b>every day</b>");
    await checkAccessibility(joe, "report");
    await press(joe, "Report and reveal 2 messages");
    await joe.getByText("Report sent").waitFor();

    await joe.locator("talk-view header").getByRole("button", { name: /Eve/ }).click();
    await dialog(joe).getByRole("button", { name: "Unblock Eve" }).waitFor();
    await press(joe, "Report person");
    await joe.getByRole("button", { name: "Report without messages" }).waitFor();
    await press(dialog(joe), "Close");
    await joe.keyboard.press("Escape");
    const club = await (await visit.plainClient("Sam")).createGroup("Club", [visit.user("joe")]);
    await joe.goto(`${visit.url}/chat/#${club.conv}`);
    await joe.locator("talk-view header").getByRole("button", { name: /Club/ }).click();
    await press(joe, "Report group");
    await joe.getByRole("heading", { name: "Report group" }).waitFor();

    const page = await openReports(visit);
    await page.getByText("1 open report").waitFor();
    await checkAccessibility(page, "reports");
    await page.getByRole("button", { name: /reports @eve.*2 messages · 1 file/ }).click();
    await dialog(page).getByText("the reporter’s word").waitFor();
    await becomes(() => dialog(page).locator("blockquote").allTextContents(), ["<b>every day</b>", INSULT, ""]);
    await dialog(page)
      .getByText(/^rookery files block [a-z2-7]{32}$/)
      .waitFor();
    await checkAccessibility(page, "report");
    await press(page, "Close the report");
    await press(page, "Close and delete");
    await page.getByText("No open reports.").waitFor();
  },
  OPTIONS,
);

browserTest(
  "a damaged message and a removal from the group prevent no report, and a flood is folded",
  async (visit) => {
    const [joe, eve] = await Promise.all([visit.plainClient("Joe"), visit.plainClient("Eve")]);
    const group = await eve.createGroup("<i>Deals</i>", [visit.user("joe")]);
    const file = { id: "a".repeat(32), key: "A".repeat(43), sha256: "0".repeat(64), size: 1, type: "image/png" };
    const damages = [{ id: "?" }, { key: "B".repeat(43) }, { size: 2 ** 50 }, { pack: "zip" }, { text: "\ud800" }];
    for (const damage of damages) await group.send({ kind: "media", body: JSON.stringify({ ...file, ...damage }) });
    const talk = joe.talk(group.conv);
    const received = () => talk.messages.value.filter(({ kind }) => kind === "media");
    await until(talk.messages, () => received().length === damages.length);
    await group.remove(visit.user("joe"));
    for (const message of received()) await sendReport(talk, { reason: "spam", messages: [message] });

    const page = await openReports(visit);
    await page.getByText("2 more reports from @joe").click();
    await page.getByRole("button", { name: /reports a group.*1 file/ }).click();
    await dialog(page).getByText("<i>Deals</i>").waitFor();
  },
  OPTIONS,
);
