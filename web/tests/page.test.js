// Tests of the files that browsers load: the page of the README, and the first visit of the chat.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { browserTest } from "./browser.js";

const web = fileURLToPath(new URL("../", import.meta.url));

browserTest("the page of the README works as it is printed", async (visit) => {
  const readme = await readFile(join(web, "../README.md"), "utf8");
  const page = /```html\n(.*?)```/s.exec(readme)?.[1] ?? "";
  assert(page.includes("openChat"), "README.md has no example page");
  const folder = await mkdtemp(join(tmpdir(), "rookery-hello-"));
  const file = join(folder, "hello.html");
  await writeFile(file, page.replaceAll("http://127.0.0.1:8080", visit.url));
  const [ann, bob] = [visit.user("ann"), visit.user("bob")];
  const context = await visit.profile();
  const tabs = [];
  for (const users of [`${ann},${bob}`, `${bob},${ann}`]) {
    const tab = await context.newPage();
    // The page connects when its user has an account.
    await Promise.all([tab.waitForEvent("websocket"), tab.goto(`${pathToFileURL(file)}#${users}`)]);
    tabs.push(tab);
  }
  const [mine, theirs] = /** @type {[import("playwright-core").Page, import("playwright-core").Page]} */ (tabs);
  await mine.getByRole("textbox", { name: "Message" }).fill("hello");
  await mine.keyboard.press("Enter");
  await theirs.getByText(`${ann}: hello (received)`).waitFor();
  await mine.getByText(`${ann}: hello (delivered)`).waitFor();
  await rm(folder, { recursive: true });
});

browserTest("the first visit needs at most 12 requests until the sign-in form", async (visit) => {
  const context = await visit.profile();
  const page = await context.newPage();
  // Modules that load after the form wait for a timer.
  await page.clock.install({ time: 0 });
  await page.clock.pauseAt(60_000);
  /** @type {string[]} */
  const paths = [];
  context.on("request", (request) => paths.push(new URL(request.url()).pathname));
  await page.goto(visit.url);
  await page.getByLabel("User name").waitFor();
  // Browsers with a window also ask for the manifest and the icon of the tab.
  const all = new Set([...paths, "/chat/manifest.webmanifest", "icon of the tab"]);
  assert.ok(all.size <= 12, [...all].join(" "));
  // The page names all its scripts, so that the browser asks for them at once.
  const html = await (await fetch(`${visit.url}/chat/`)).text();
  assert.deepEqual(paths.filter((path) => path.endsWith(".js") && !html.includes(path.slice("/chat/".length))), []);
});
