// Browser test: one message that cannot be displayed leaves the rest of its conversation alone.

import { browserTest, messages } from "./support/browser.js";

browserTest("a row that throws is a placeholder with a menu, and the other rows stay", async (visit) => {
  const page = await visit.join("Ann");
  await page.locator("talk-list").evaluate(
    async ({ chat }, conv) => {
      const create = document.createElement.bind(document);
      document.createElement = (name, options) => create(name === "payment-card" ? "no name" : name, options);
      console.error = () => {};
      await chat.talk(conv).send({ kind: "payment-request", body: "{}" });
      await chat.talk(conv).send("Still here");
      location.hash = conv;
    },
    `u:${visit.user("ann")}`,
  );
  await messages(page).filter({ hasText: "Still here" }).waitFor();
  await messages(page).getByText("cannot be shown here").click({ button: "right" });
  await page.getByRole("menuitem", { name: "Delete for me" }).waitFor();
});
