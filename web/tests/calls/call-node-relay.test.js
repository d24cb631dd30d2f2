// Browser test of a call through the relay of a node, with its default settings.

import { browserTest } from "../support/browser.js";
import { flows, open, pair, press } from "./call-pages.js";

/** @import { Visit } from "../support/browser.js" */

/** Creates a user who reaches nothing but the relay. @param {Visit} visit @param {string} name @param {"udp" | "tcp"} transport */
async function behindFirewall(visit, name, transport) {
  const page = await open(visit, { iceTransportPolicy: "relay" });
  await page.route("**/v1/turn", async (route) => {
    const access = await (await route.fetch()).json();
    const urls = access.urls.filter((/** @type {string} */ url) => url.endsWith(transport));
    await route.fulfill({ json: { ...access, urls } });
  });
  return visit.register(page, name);
}

browserTest(
  "a node relays sound and picture between a device with UDP and one with only TCP",
  async (visit) => {
    const [ann, bob] = await pair(behindFirewall(visit, "Ann", "udp"), behindFirewall(visit, "Bob", "tcp"));
    await ann.getByRole("button", { name: "Video call" }).click();
    await press(bob, "Accept");
    await Promise.all([flows(ann), flows(bob)]);
  },
  { hasRelay: true },
);
