// Tests of the files that browsers load: the page of the README, and the modules of the chat.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";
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

/** Returns the modules that a module imports, directly or not. @param {string} file @param {Set<string>} found */
async function imported(file, found = new Set()) {
  if (found.has(file)) return found;
  found.add(file);
  const text = await readFile(file, "utf8");
  for (const [, path = ""] of text.matchAll(/^(?:import|export)\b[^;]*?"(\.[^"]+)";/gm)) await imported(join(dirname(file), path), found);
  return found;
}

test("the browser is told at once of all modules that the list needs", async () => {
  const page = await readFile(join(web, "chat/index.html"), "utf8");
  const modules = await imported(join(web, "chat/app.js"));
  modules.delete(join(web, "chat/app.js"));
  const preloaded = [...page.matchAll(/<link rel="modulepreload" href="([^"]+)">/g)].map(([, path]) => path);
  assert.deepEqual(preloaded.sort(), [...modules].map((file) => relative(join(web, "chat"), file)).sort());
  // Each request takes time on a slow line. The view of a conversation is not counted: it loads after the list.
  const scripts = page.match(/<script type="module"/g) ?? [];
  assert.ok(preloaded.length + scripts.length <= 30, `the page begins with ${preloaded.length + scripts.length} modules`);
});
