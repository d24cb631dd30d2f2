// Tests that the operator's page shows the live supervision tree.

import { AXE, checkAccessibility } from "../../tests/support/axe.js";
import { browserTest } from "../../tests/support/browser.js";
import { becomes } from "../../tests/support/eventually.js";

browserTest("the operator's page shows the actors of a node, and counts a new one", async (visit) => {
  const context = await visit.profile({ viewport: { width: 390, height: 800 } });
  await context.addInitScript({ path: AXE });
  const page = await context.newPage();
  await page.goto(visit.url.replace(/\d+$/, (port) => Number(port) + 100));
  const tree = page.getByRole("table", { name: "Node a" });
  await tree.getByRole("row", { name: "user 0 0", exact: true }).waitFor();
  const kinds = async () => (await tree.getByRole("rowheader").allTextContents()).slice(2, 7);
  await becomes(kinds, ["shard worker", "user supervisor", "user", "group supervisor", "group"]);

  await (await visit.plainClient("Zoe")).profile({ name: "Zoë" });
  await page.getByRole("row", { name: "user 1 0", exact: true }).waitFor();
  await checkAccessibility(page, "the tree of actors");
});
