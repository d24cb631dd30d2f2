// Tests of the files that browsers load at the first visit of the chat.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { assertAbsent, browserTest, enterPassword, hold, messages, ready, say, signIn } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

const web = fileURLToPath(new URL("../", import.meta.url));

browserTest(
  "the first visit needs at most 12 requests until the sign-in form, also with a catalogue",
  async (visit) => {
    const context = await visit.profile({ locale: "de-DE" });
    const page = await context.newPage();
    // Modules that load after the form wait for a timer.
    await page.clock.install({ time: 0 });
    await page.clock.pauseAt(60_000);
    /** @type {string[]} */
    const paths = [];
    context.on("request", (request) => paths.push(new URL(request.url()).pathname));
    await page.goto(visit.url);
    await page.locator("html[lang=de] input[name=user]").waitFor();
    // The browser asks for these at a time of its choice.
    const linked = await page
      .locator("link[rel=manifest], link[rel=icon]:not([href^='data:'])")
      .evaluateAll((links) => links.map(({ href }) => new URL(href).pathname));
    const all = [...paths, ...linked.filter((path) => !paths.includes(path))];
    assert.ok(all.length <= 12, all.join(" "));
    // The page names all its scripts, so that the browser asks for them at once.
    const html = await (await fetch(`${visit.url}/chat/`)).text();
    assert.deepEqual(
      paths.filter((path) => path.endsWith(".js") && !html.includes(path.slice("/chat/".length))),
      [],
    );
  },
  { hasServiceWorker: true },
);

browserTest("the app waits for a late catalogue, so that its constants are translated", async (visit) => {
  const german = JSON.parse(await readFile(join(web, "chat/i18n/de.json"), "utf8"));
  const page = await (await visit.profile({ locale: "de-DE" })).newPage();
  const releaseCatalogue = await hold(page, "**/assets/de-*.json");
  await page.route("**/v1/login", (route) => route.fulfill({ status: 413, json: { code: "too_large" } }));
  const app = page.waitForEvent("requestfinished", (request) => request.url().includes("/assets/chunk-"));
  await page.goto(visit.url);
  // The files of the app do not wait for the catalogue.
  await app;
  releaseCatalogue();
  await page.locator("input[name=user]").fill("ann");
  await page.locator("input[name=password]").fill("correct horse");
  await page.keyboard.press("Enter");
  await page.getByText(german["This is too large."]).waitFor();
});

browserTest(
  "the app starts in English if the catalogue does not arrive",
  async (visit) => {
    const page = await (await visit.profile({ locale: "ar" })).newPage();
    await page.route("**/assets/ar-*.json", (route) => route.fulfill({ status: 404 }));
    await page.goto(visit.url);
    await page.locator("html[lang=en][dir=ltr]").getByLabel("User name").waitFor();
  },
  { allowed: /status of 404 .*\/ar-/ },
);

browserTest("a page whose files arrive late shows each step, sends no clear text, and is ready last", async (visit) => {
  const bob = await visit.join("Bob");
  const page = await (await visit.profile()).newPage();
  /** @type {string[]} */
  const frames = [];
  page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => frames.push(payload.toString())));
  const isReady = () => page.evaluate(() => "ready" in document.documentElement.dataset);
  const releaseApp = await hold(page, "**/assets/app-*.js");
  const releaseSession = await hold(page, "**/assets/session-*.js");
  const releaseEncryption = await hold(page, "**/assets/seal-*.js");
  const releaseAnnouncement = await hold(page, "**/assets/new-device-announcement-*.js");
  await page.goto(`${visit.url}/chat/#u:${visit.user("bob")}`, { waitUntil: "commit" });
  const loading = page.getByText("Loading Rookery");
  await loading.waitFor();

  releaseApp();
  await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
  await assertAbsent(loading.filter({ visible: true }));
  await page.getByLabel("Your name").fill("Ann");
  await enterPassword(page, visit.user("ann"));
  await page.getByRole("heading", { name: "Chats" }).waitFor();
  assert.equal(await isReady(), false);

  releaseSession();
  await say(page, "An early wolpertinger");
  await messages(page).filter({ hasText: "wolpertinger" }).waitFor();
  assert.equal(await isReady(), false);

  releaseEncryption();
  await bob.getByRole("link", { name: /An early wolpertinger/ }).waitFor();
  assert.ok(frames.some((frame) => frame.includes("mls")));
  assert.deepEqual(
    frames.filter((frame) => frame.includes("wolpertinger")),
    [],
  );
  assert.equal(await isReady(), false);

  releaseAnnouncement();
  await ready(page);
  const profile = await page
    .locator("talk-list")
    .evaluate((list) => /** @type {any} */ (list).chat.call("GET /v1/profile", {}));
  assert.equal(profile.name, "Ann");
  await page.locator("talk-list").evaluate((list) => /** @type {any} */ (list).chat.signOut());
  await page.getByLabel("User name").waitFor();
  assert.equal(await isReady(), false);
});

browserTest(
  "a tab offers to reload when the nodes no longer have one of its files",
  async (visit) => {
    const page = await visit.join("Ann");
    await page.route("**/assets/settings-sheet-*.js", (route) => route.fulfill({ status: 404 }), { times: 1 });
    await page.getByRole("button", { name: "Settings" }).click();
    await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Reload" }).click()]);
    await page.getByRole("button", { name: "Settings" }).click();
    await page.getByRole("button", { name: "Log out", exact: true }).waitFor();
  },
  { allowed: /status of 404 .*settings-sheet/ },
);

browserTest(
  "a start that fails shows the cause and a button, before the first page and after it",
  async (visit) => {
    const page = await visit.join("Ann");
    await page.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
    for (const [file, answer, cause] of [
      ["app-*.js", { status: 404 }, /assets\/app-/],
      ["app-*.css", { status: 404 }, /assets\/app-/],
      ["first-paint-*.css", { status: 404 }, /assets\/first-paint-/],
      ["seal-*.js*", { status: 404 }, /assets\/seal-/],
      ["session-*.js", { status: 404 }, /assets\/session-/],
      ["session-*.js", { contentType: "text/javascript", body: 'throw new Error("planted fault");' }, /planted fault/],
    ]) {
      await page.route(`**/assets/${file}`, (route) => route.fulfill(answer));
      await page.reload();
      await page.getByRole("alert").filter({ hasText: "not loaded completely" }).getByText(cause).first().waitFor();
      if (file.endsWith(".js"))
        await page.locator(".skeleton:visible, .loading:visible").first().waitFor({ state: "hidden" });
      await page.unrouteAll();
      await page.getByRole("button", { name: "Reload" }).first().click();
      await ready(page);
    }
  },
  { allowed: /status of 404 .*assets/ },
);

browserTest("a new account gets its name although the first sockets fail", async (visit) => {
  const page = await (await visit.profile()).newPage();
  let first;
  await page.routeWebSocket("**/v1/socket", (socket) => {
    first ??= Date.now();
    // Longer than an action of the user waits for a connection.
    if (Date.now() < first + 2_500) void socket.close();
    else socket.connectToServer();
  });
  await page.goto(visit.url);
  await visit.register(page, "Nora");
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByRole("button", { name: /^Nora/ }).waitFor();
});

browserTest("a name that is saved before the profile has arrived keeps the status", async (visit) => {
  const ann = await visit.plainClient("Ann");
  await ann.profile({ about: "At the lake" });
  const page = await (await visit.profile()).newPage();
  await hold(page, `**/v1/users/${ann.user}/profile*`);
  await page.goto(visit.url);
  await signIn(page, ann.user);
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByRole("button", { name: `@${ann.user}` }).click();
  await becomes(() => page.getByRole("textbox", { name: "About" }).inputValue(), "");
  await page.getByRole("textbox", { name: "Name" }).fill("Anna");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("button", { name: /^Anna/ }).waitFor();
  assert.equal((await ann.profile()).about, "At the lake");
});
