// Request delays: changes the order of a page's requests to the API, so that races show. `DELAY_SEED` switches them on.

import { createHash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";

/** Longest delay, in milliseconds. It is far below the timeouts of the page. */
const LONGEST_MS = 400;

let profiles = 0;

/** Delays half of the HTTP requests of a profile. Frames of sockets keep their pace. @param {import("playwright-core").BrowserContext} context */
export async function delayRequests(context) {
  const seed = process.env.DELAY_SEED;
  if (!seed) return;
  const profile = ++profiles;
  let requests = 0;
  await context.route("**/v1/**", async (route) => {
    const [choice, share] = createHash("sha256").update(`${seed} ${profile} ${++requests}`).digest();
    if (choice % 2) await pause((share / 255) * LONGEST_MS);
    await route.fallback();
  });
}
