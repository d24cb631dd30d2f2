// Browser test of the history for new members, with an imported chat.

import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest, messages } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

browserTest("people who are invited to an imported chat see it as the admin's word", async (visit) => {
  const [ann, bob] = await Promise.all(
    ["Ann", "Bob"].map(async (name) => {
      const context = await visit.profile({ viewport: { width: 390, height: 760 } });
      await context.addInitScript({ path: AXE });
      const page = await context.newPage();
      await page.goto(visit.url);
      return visit.register(page, name);
    }),
  );
  const click = (name) => ann.getByRole("button", { name, exact: true }).click();
  const buffer = Buffer.from("24/12/2020, 14:05 - Ann: Hello\n25/12/2020, 09:00 - Tom: Merry Christmas");
  await click("New chat");
  await click(/Import a chat/);
  await ann
    .getByLabel("Choose the file")
    .setInputFiles({ name: "WhatsApp Chat with Tom.txt", mimeType: "text/plain", buffer });
  await ann.getByRole("radio", { name: /Ann/ }).check();
  await click("Import");
  await click("Invite people");
  const setting = (page, checked) => page.getByRole("checkbox", { name: /History for new members/, checked });
  await setting(ann, true).waitFor();
  await checkAccessibility(ann, "history setting");
  await click(/Invite link/);
  await click("Create invite link");
  await bob.goto(await becomes(() => ann.locator("output.address").textContent(), /^http/));
  await bob.getByRole("button", { name: "Join", exact: true }).click();
  await bob.getByText("New members get all earlier messages").waitFor();

  // The offer survives the page.
  await ann.reload();
  await ann
    .getByRole("status")
    .filter({ hasText: `@${visit.user("bob")}) is new here` })
    .waitFor();
  await checkAccessibility(ann, "history offer");
  await click("Share");
  await messages(bob)
    .filter({ hasText: /Tom.*Shared by Ann.*Merry Christmas/ })
    .waitFor();
  await checkAccessibility(bob, "shared history");

  for (const page of [ann, bob]) await page.locator("talk-view .identity").click();
  await becomes(() => setting(bob, true).isDisabled(), true);
  await setting(ann, true).click();
  await setting(bob, false).waitFor();
  await bob.getByRole("log").getByText("Ann turned off history for new members").waitFor();
});
