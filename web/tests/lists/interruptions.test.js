// Browser tests of actions that a reload, the Back key or a narrower window interrupts.

import { browserTest, isStored, messages, ready, say, settled, talkTo, TICK } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const input = (page) => page.getByRole("textbox", { name: "Message" });

async function openEmptyChat(visit) {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.plainClient("Bob")]);
  await talkTo(ann, bob.user);
  return ann;
}

/** Sends a message, and chooses entries of its menu. */
async function sendAndChoose(page, ...entries) {
  await say(page, "Milk");
  await messages(page).getByRole("img", { name: TICK }).waitFor();
  for (const name of entries) {
    await messages(page).getByText("Milk").click({ button: "right" });
    await page.getByRole("menuitem", { name, exact: true }).click();
    await page.getByText(/Message info|1 selected/).waitFor();
  }
}

browserTest("the draft of a chat without messages is shown after a reload", async (visit) => {
  const ann = await openEmptyChat(visit);
  await input(ann).fill("Dear Bob");
  await eventually(() => isStored(ann, "Dear Bob", "drafts"));
  await ann.reload();
  await ready(ann);
  await becomes(() => input(ann).inputValue(), "Dear Bob");
});

browserTest("the Back key ends a selection, and the chat stays open", async (visit) => {
  const ann = await openEmptyChat(visit);
  await sendAndChoose(ann, "Select");
  await ann.goBack();
  await ann.locator("selection-bar").waitFor({ state: "detached" });
  await becomes(() => input(ann).isVisible(), true);
});

browserTest("a column that lost its room below a dialog becomes modal after that dialog", async (visit) => {
  const ann = await openEmptyChat(visit);
  await sendAndChoose(ann, "Info", "Forward");
  await ann.getByRole("list", { name: "Forward to" }).waitFor();
  await ann.setViewportSize({ width: 820, height: 800 });
  await settled(ann);
  await ann.keyboard.press("Escape");
  await ann.locator("dialog:modal message-info-sheet").waitFor();
});
