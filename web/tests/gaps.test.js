// Browser test of the screens after a long absence. The judge in `absences/` causes these states with a real node.

import { assertAbsent, browserTest, makeContacts, messages, ready, say, talkTo, TICK } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const ingest = (page, input) =>
  page.evaluate((given) => document.querySelector("talk-list").chat.messages.ingest([given]), input);

/** Returns the stored row with a text. */
const rowOf = (page, conv, text) =>
  page.evaluate(
    async (given) => {
      const rows = await document.querySelector("talk-list").chat.messages.before(given.conv, 50);
      return rows.find(({ body }) => body === given.text);
    },
    { conv, text },
  );

browserTest(
  "a gap is a line until it is filled, and an expired message can be sent again or deleted",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
    const conv = `u:${visit.user("bob")}`;
    await makeContacts(ann, bob);
    await talkTo(ann, visit.user("bob"));
    const toAnn = bob.talk(`u:${visit.user("ann")}`);
    toAnn.messages.subscribe(() => {});
    for (const text of ["Before", "After"]) await toAnn.send(text);
    await messages(ann).filter({ hasText: "After" }).waitFor();

    const { n } = await rowOf(ann, conv, "After");
    const range = [n - 1, n];
    const shown = async () =>
      (await messages(ann).allInnerTexts()).flatMap((row) => /Before|After|are missing|Lake|Wood/.exec(row) ?? []);
    await ingest(ann, { type: "gap", conv, range });
    await ann.reload();
    await ready(ann);
    await becomes(shown, ["Before", "are missing", "After"]);

    await say(ann, "Lake", "Wood");
    for (const text of ["Lake", "Wood"]) {
      await messages(ann).filter({ hasText: text }).getByRole("img", { name: TICK }).waitFor();
      const { mid, seq } = await becomes(() => rowOf(ann, conv, text), Boolean);
      await ingest(ann, { type: "event", frame: { ev: "expired", d: { conv, mid, seq } } });
    }
    await ann.getByRole("button", { name: "Try again" }).nth(1).waitFor();
    await messages(ann).filter({ hasText: "Wood" }).getByRole("button", { name: "Delete" }).click();
    await messages(ann).filter({ hasText: "Lake" }).getByRole("button", { name: "Try again" }).click();
    await becomes(() => toAnn.messages.value.filter(({ body }) => body === "Lake").length, 2);
    await ingest(ann, { type: "covered", conv, era: 0, ranges: [range] });
    await becomes(shown, ["Before", "After", "Lake"]);
    await assertAbsent(ann.getByRole("button", { name: "Try again" }));
  },
);
