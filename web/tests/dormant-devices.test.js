// Tests that the page Devices shows a dormant device, and ends it. A route plays the month of silence.

import { browserTest } from "./support/browser.js";

browserTest("Devices shows a dormant device, and logs it out", async (visit) => {
  const ann = await visit.join("Ann");
  let dormant = [
    { device: "old", label: "Old phone", last_seen_ms: 1e12, acked_n: 0, connected: false, current: false },
  ];
  await ann.route(/\/v1\/devices\??$/, async (route) => {
    if (route.request().method() !== "GET") return route.fallback();
    return route.fulfill({ json: { ...(await (await route.fetch()).json()), dormant } });
  });
  await ann.route("**/v1/devices/old*", (route) => {
    if (route.request().method() === "DELETE") dormant = [];
    return route.fulfill({ status: 204 });
  });
  await ann.getByRole("button", { name: "Settings" }).click();
  await ann.getByRole("button", { name: /^Devices/ }).click();
  const note = ann.getByText("Inactive, but still gets notifications");
  await note.waitFor();
  await ann.getByRole("button", { name: /^Log out \W?Old phone/ }).click();
  await ann
    .getByRole("dialog", { name: /Old phone/ })
    .getByRole("button", { name: "Log out" })
    .click();
  await note.waitFor({ state: "detached" });
  await ann.getByText("This device", { exact: true }).waitFor();
  await ann.unrouteAll({ behavior: "ignoreErrors" });
});
