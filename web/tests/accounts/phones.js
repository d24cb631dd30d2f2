// Phones: narrow browser profiles in the invented language, so that each test also finds untranslated and too wide texts.

import { checkAccessibility } from "../support/axe.js";
import { becomes } from "../support/eventually.js";
import { LANGUAGE, phrase, watchTexts } from "../support/invented-language.js";

/** Latin letters in the names, initials, addresses and messages of these tests. */
const CONTENT = /https?:\S+|Chrome on \w+|\b(anna|ben|cleo|dora|emil|finn|user\d+|choir|hello|rookery|NY)\d*\b/gi;

/**
 * @param {import("../support/browser.js").Visit} visit @param {import("playwright-core").BrowserContextOptions} [options]
 * @param {RegExp} [content] Further texts that need no translation.
 */
export async function openPhone(visit, options, content = CONTENT) {
  const context = await visit.profile({ locale: LANGUAGE, viewport: { width: 390, height: 780 }, ...options });
  await context.exposeFunction("foundText", (text) => {
    if (/[a-z]{2}/i.test(text.replace(content, "").replace(CONTENT, ""))) visit.faults.push(`not translated: ${text}`);
  });
  await context.addInitScript(watchTexts);
  return context.newPage();
}

/** Presses the last button whose name begins with a whole phrase. */
export const press = (page, name) =>
  page
    .getByRole("button", { name: phrase(name) })
    .last()
    .click();

/** Returns the recovery code that the page shows. */
export const recoveryCode = (page) =>
  becomes(async () => (await page.locator("code-card .digits span").allInnerTexts()).join(" "), /^(\w{4} ){6}\w{4}$/);

/** Waits for a text, and checks the screen for barriers and for its width. */
export async function see(page, text) {
  await page.getByText(text).last().waitFor();
  const isTooWide = () =>
    page
      .locator("sign-in, dialog[open], .sheet-body")
      .evaluateAll((boxes) => boxes.some((box) => box.scrollWidth > box.clientWidth + 1));
  await becomes(isTooWide, false, text);
  await checkAccessibility(page, text);
}
