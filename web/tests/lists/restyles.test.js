// Browser test of the number of elements whose style Chromium computes again after a small change.

import assert from "node:assert/strict";
import { once } from "node:events";
import { browserTest, messages, talkTo } from "../support/browser.js";

const ROWS = 40;

/** Returns the number of styles that an action causes. */
async function stylesOf(page, act) {
  const session = await page.context().newCDPSession(page);
  const events = [];
  session.on("Tracing.dataCollected", ({ value }) => events.push(...value));
  await session.send("Tracing.start", { traceConfig: { includedCategories: ["devtools.timeline"] } });
  await act();
  await Promise.all([once(session, "Tracing.tracingComplete"), session.send("Tracing.end")]);
  const [start, end] = ["start", "end"].map((mark) => events.find(({ args }) => args.data?.message === mark).ts);
  const updates = events.filter(({ name, ts }) => name === "UpdateLayoutTree" && ts >= start && ts <= end);
  return updates.reduce((sum, { args }) => sum + args.elementCount, 0);
}

/** Runs in one task of the page, so that no other change is counted. */
function copyBubble(bubble) {
  bubble.getBoundingClientRect();
  console.timeStamp("start");
  bubble.after(bubble.cloneNode(true));
  bubble.getBoundingClientRect();
  console.timeStamp("end");
}

browserTest("a new bubble restyles no earlier message", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.plainClient("Bob")]);
  await talkTo(ann, bob.user);
  const talk = bob.talk(`u:${visit.user("ann")}`);
  await Promise.all(Array.from({ length: ROWS }, (_, i) => talk.send(`Line ${i + 1}.`)));
  const last = messages(ann)
    .filter({ hasText: `Line ${ROWS}.` })
    .locator(".bubble");
  await last.waitFor();

  const styles = await stylesOf(ann, () => last.evaluate(copyBubble));
  assert.ok(styles > 0 && styles < ROWS, `${styles} styles`);
});
