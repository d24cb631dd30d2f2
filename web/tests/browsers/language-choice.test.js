// Test of the real catalogues in a browser: the choice of the language, regional forms, and the start without a node.

import assert from "node:assert/strict";
import { readCatalogues } from "../../bundler/catalogues.js";
import { checkAccessibility } from "../support/axe.js";
import { browserTest, ready, UNREACHABLE } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const { ar, de } = await readCatalogues();
const MACHINE_MADE = "All languages except English are machine translations. They can have mistakes.";

const click = (page, name) => page.getByRole("button", { name }).last().click();
const heading = (page, name) => page.getByRole("heading", { name, exact: true });

/** Waits until the service worker has the catalogue of this language, and no other. */
const storesOnly = (page, language) =>
  eventually(async () => {
    const addresses = await page.evaluate(async () => {
      const [name] = await caches.keys();
      return name ? (await (await caches.open(name)).keys()).map(({ url }) => url) : [];
    });
    return addresses.flatMap((address) => /\/(\w\w)-\w+\.json$/.exec(address)?.[1] ?? []).join() === language;
  });

browserTest(
  "a user chooses Arabic at the sign-in and German in the settings, and the chat starts offline in that language",
  async (visit) => {
    const context = await visit.profile({ viewport: { width: 390, height: 800 } });
    await context.addInitScript(() => Object.defineProperty(navigator, "languages", { value: ["en-GB", "ar-EG"] }));
    const page = await context.newPage();
    await page.goto(visit.url);
    await click(page, "Language: English");
    await page.getByText(MACHINE_MADE).waitFor();
    await checkAccessibility(page, "languages");
    await click(page, "العربية");

    await click(page, ar["Create account"]);
    await becomes(() => page.locator("html").evaluate(({ lang, dir }) => [lang, dir]), ["ar", "rtl"]);
    for (const [name, user] of [
      ["李娜", /^user\d{4}$/],
      ["ياسمين", /^yasmin$/],
    ]) {
      await page.getByLabel(ar["Your name"], { exact: true }).fill(name);
      await becomes(() => page.getByLabel(ar["User name"]).inputValue(), user);
    }
    await page.getByLabel(ar.Password, { exact: true }).fill("correct horse");
    await page.keyboard.press("Enter");
    await ready(page);
    await (await visit.plainClient("Bob")).talk("u:yasmin").send("مرحبا");
    await page
      .getByRole("link", { name: /Bob/ })
      .getByText(/[٠-٩]:[٠-٩]/)
      .waitFor();
    await storesOnly(page, "ar");

    await click(page, ar.Settings);
    await click(page, "العربية");
    await click(page, "Deutsch");
    await heading(page, de.Chats).waitFor();
    await storesOnly(page, "de");

    await visit.cluster.down();
    await (await context.newCDPSession(page)).send("Network.clearBrowserCache");
    await page.reload();
    await click(page, de.Settings);
    await click(page, "Deutsch");
    await click(page, "Русский");
    await page.getByText(de["This needs a connection. Try again later."]).waitFor();
    assert.equal(await page.evaluate(() => localStorage.getItem("language")), "de");
  },
  { hasServiceWorker: true, allowed: UNREACHABLE },
);
