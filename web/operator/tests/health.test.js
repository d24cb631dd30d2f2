// Tests the summary of the cluster at the top of the operator's page.

import { browserTest } from "../../tests/support/browser.js";
import { becomes } from "../../tests/support/eventually.js";

browserTest("a hint shows its command as code, without backticks", async (visit) => {
  const page = await (await visit.profile()).newPage();
  await page.goto(visit.url.replace(/\d+$/, (port) => Number(port) + 100));
  const hint = page.getByText("No account gets alerts.");
  await becomes(() => hint.innerText(), "No account gets alerts. Name a recipient with rookery user alerts USER.");
  await becomes(() => hint.getByRole("code").innerText(), "rookery user alerts USER");
});

browserTest("the headline is green only when there is a backup", async (visit) => {
  const page = await (await visit.profile()).newPage();
  await page.goto(visit.url.replace(/\d+$/, (port) => Number(port) + 100));
  await page.locator("#health.warning").getByText("The cluster is complete, but has no backup yet.").waitFor();
  await visit.cluster.command("backup");
  await page.locator("#health.good").getByText("The cluster is complete.").waitFor();
});
