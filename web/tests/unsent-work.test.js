// Browser tests: recordings and edits stay until the user sends or deletes them, and one part of the page has the sound.

import { pair, press } from "./calls/call-pages.js";
import { assertAbsent, browserTest, keeps, messages, say, talkTo, TICK } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const recorded = (page) =>
  page
    .locator("voice-recorder time")
    .getByText(/0:(0[2-9]|[1-5]\d)/)
    .waitFor();

async function openNotes(page) {
  await page.locator("talk-list").evaluate(({ chat }) => void (location.hash = `u:${chat.user}`));
  await page.locator("talk-view .identity").getByText("Notes to yourself").waitFor();
}

async function choose(page, row, entry) {
  await row.getByRole("img", { name: TICK }).waitFor();
  await row.locator(".bubble").click({ button: "right" });
  await page.getByRole("menuitem", { name: entry }).click();
}

browserTest("a recording outlasts a call, another chat and a reload, and plays until its deletion", async (visit) => {
  const [ann, bob] = await pair(visit.person("Ann"), visit.person("Bob"));
  await say(ann, "Question");
  await choose(ann, messages(ann).last(), "Reply");
  await button(ann, "Record a voice message").click();
  await recorded(ann);
  await talkTo(bob, visit.user("ann"));
  await button(bob, "Voice call").click();
  await press(ann, "Accept");
  await ann.locator("voice-recorder.paused").waitFor({ state: "attached" });
  await press(ann, "Hang up");

  await openNotes(ann);
  await assertAbsent(ann.locator("voice-recorder"));
  await talkTo(ann, visit.user("bob"));
  await recorded(ann);
  await ann.reload();
  await recorded(ann);
  await ann.locator("compose-box .banner").waitFor();
  await button(ann, "Send").click();
  const row = messages(ann).filter({ has: ann.locator("voice-message") });
  await row.locator(".quote").getByText("Question").waitFor();
  await ann.locator("compose-box .banner").waitFor({ state: "hidden" });
  await keeps(ann, "recordings", 0);

  await bob.evaluate(() => {
    const { play } = HTMLAudioElement.prototype;
    HTMLAudioElement.prototype.play = function () {
      return play.call(Object.assign(this, { loop: true }));
    };
  });
  await bob.getByRole("button", { name: /^Play, / }).click();
  await openNotes(bob);
  const line = bob.locator("player-line");
  await button(line, "Pause").waitFor();
  await choose(ann, row, "Delete for everyone");
  await button(ann, "Delete").click();
  await line.waitFor({ state: "hidden" });
});

browserTest("a begun edit outlasts a reload and a refusal", async (visit) => {
  const ann = await visit.person("Ann");
  const input = ann.getByRole("textbox", { name: "Message" });
  await openNotes(ann);
  await say(ann, "Milk");
  await choose(ann, messages(ann).last(), "Edit");
  await input.fill("Milk and bread");
  await ann.reload();
  await becomes(
    () => input.inputValue(),
    (text) => text.startsWith("Milk"),
  );
  const long = "é".repeat(200_000);
  await input.fill(long);
  await button(ann, "Save").click();
  await ann.locator(".toast").waitFor();
  await becomes(async () => (await input.inputValue()) === long, true);
  await input.fill("Milk and eggs");
  await button(ann, "Save").click();
  await messages(ann).getByText("Milk and eggs").waitFor();
  await keeps(ann, "edits", 0);
});
