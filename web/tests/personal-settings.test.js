// Browser tests of what people set for themselves: nicknames, the text size, heard voice messages and linked devices.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { approval, browserTest, enterPassword, makeContacts, messages, settled, talkTo } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const click = (page, name) => page.getByRole("button", { name }).click();

/** Returns a silent recording of a tenth of a second. */
function recording() {
  const head = "UklGRkQDAABXQVZFZm10IBAAAAABAAEAQB8AAEAfAAABAAgAZGF0YSADAAA=";
  return new Blob([Buffer.from(head, "base64"), Buffer.alloc(800, 128)], { type: "audio/wav" });
}

browserTest("a nickname replaces a name on the screens, and is in no message", async (visit) => {
  const [ann, bob] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Bob")]);
  await bob.profile({ name: "Bob Marsh" });
  await makeContacts(ann, bob);
  const group = await bob.createGroup("Lake", [visit.user("ann")]);
  await group.send("Who comes?");
  await bob.talk(`u:${visit.user("ann")}`).send("Hello");
  await talkTo(ann, bob.user);
  const bar = ann.locator("talk-view header");
  await click(bar, "Bob");
  await click(ann, "Add nickname");
  await ann.getByRole("textbox", { name: "Nickname" }).fill("Uncle Robert");
  await ann.keyboard.press("Enter");
  await bar.getByText("Uncle Robert").waitFor();
  await ann.getByRole("searchbox").fill("marsh");
  await ann.getByRole("link", { name: /^Uncle Robert/ }).waitFor();
  await ann.getByRole("searchbox").clear();

  await ann.getByRole("link", { name: /Lake.*Uncle Robert.*Who comes/ }).click();
  await messages(ann).getByText("Uncle Robert").waitFor();
  await ann.getByRole("textbox", { name: "Message" }).fill("@unc");
  await ann.getByRole("option", { name: "Uncle Robert" }).click();
  await ann.keyboard.press("Enter");
  await messages(ann).getByRole("button", { name: "@Uncle Robert" }).waitFor();
  await click(ann.locator("compose-box"), "Add");
  await ann.getByRole("menuitem", { name: "Contact" }).click();
  await ann.getByRole("checkbox", { name: "Uncle Robert" }).check();
  await click(ann.locator("contact-sheet"), "Send");
  const texts = await until(group.messages, (all) => all.at(-1)?.body.startsWith("👤"));
  assert.deepEqual(
    texts.slice(-2).map(({ body }) => body),
    [`@${bob.user}`, `👤 Bob Marsh (@${bob.user})`],
  );

  await click(messages(ann), "@Uncle Robert");
  await click(ann, "Edit nickname");
  await click(ann, "Delete nickname");
  await messages(ann).getByRole("button", { name: "@Bob" }).waitFor();
});

browserTest("a voice message has a mark until it is played, also after a reload", async (visit) => {
  const [ann, cy] = await Promise.all([visit.person("Ann"), visit.encryptedClient("Cy")]);
  await makeContacts(ann, cy);
  const talk = cy.talk(`u:${visit.user("ann")}`);
  await talkTo(ann, cy.user);
  for (let i = 0; i < 2; i++) await talk.sendFile(recording(), { voice: { ms: 100, wave: [9] } });
  const marks = ann.getByRole("img", { name: "Not played yet" });
  await becomes(() => marks.count(), 2);
  await ann.getByRole("button", { name: "Play," }).last().click();
  await becomes(() => marks.count(), 1);
  await settled(ann);
  await ann.reload();
  await becomes(() => ann.locator("voice-message").count(), 2);
  await becomes(() => marks.count(), 1);
});

browserTest("a linked device has a name and a text size of its own", async (visit) => {
  const ann = await visit.person("Ann");
  await click(ann, "Settings");
  await click(ann, "Devices");
  await click(ann, "Link a device");
  const phone = await (await visit.profile({ viewport: { width: 390, height: 800 } })).newPage();
  await phone.goto(await ann.locator("output.address").textContent());
  await enterPassword(phone, visit.user("ann"));
  const digits = await approval(phone).getByRole("group", { name: "Digits of this device" }).textContent();
  await ann.getByRole("button", { name: "Scan QR code" }).and(ann.locator(":focus")).waitFor();
  await ann.getByRole("textbox", { name: "Digits of" }).fill(digits);
  await ann.keyboard.press("Enter");
  const names = ann.getByRole("dialog").getByText(/^Chrome on \w+ \(\d{4}\)$/);
  await becomes(() => names.count(), 2);
  await becomes(() => ann.getByText(/^Linked on /).count(), 2);

  await phone.getByText("This device is approved.").waitFor();
  await click(phone, "Settings");
  await click(phone, "Text size");
  await phone.getByRole("radio", { name: "Extra large" }).check();
  // The size must not wait for the app.
  await phone.route("**/app*.js", (route) => route.fulfill({ contentType: "text/javascript", body: "" }));
  await phone.reload();
  const sizeOf = (page) => page.evaluate(() => getComputedStyle(document.body).fontSize);
  assert.deepEqual([await sizeOf(phone), await sizeOf(ann)], ["21.6px", "16px"]);
});
