// Tests that people find each other by name, and can leave the directory.

import assert from "node:assert/strict";
import { until } from "../client/tests/cluster.js";
import { checkAccessibility } from "./support/axe.js";
import { browserTest, ready, say } from "./support/browser.js";
import { enter } from "./support/encrypted-clients.js";
import { becomes } from "./support/eventually.js";
import { LANGUAGE, pagesWithLanguage, phrase, watchTexts } from "./support/invented-language.js";

const PHONE = { width: 390, height: 800 };
const CLUSTER = { auth: "open_registration = true\ndirectory = true", pages: await pagesWithLanguage() };

const button = (page, name) => page.getByRole("button", { name });
const searchField = (page) => page.getByRole("searchbox", { name: phrase("Find people") });
const people = (page) => page.getByRole("list", { name: phrase("People") }).getByRole("listitem");

/** Creates an account without a device. Returns a function for its requests. */
async function addPerson(visit, user, name) {
  let token = "";
  const call = async (method, path, body) => {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    const answer = await fetch(`${visit.url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    assert.ok(answer.ok, `${path}: ${answer.status}`);
    return answer.json();
  };
  ({ token } = await call("POST", "register", { user, password: "correct horse" }));
  await call("PATCH", "profile", { name });
  return call;
}

async function register(page, visit, user, name) {
  await page.goto(visit.url);
  await button(page.getByRole("group"), "Create account").click();
  await page.getByLabel("Your name").fill(name);
  await page.getByLabel("User name").fill(user);
  await page.getByLabel(phrase("Password")).fill("correct horse");
  await page.keyboard.press("Enter");
  await ready(page);
}

async function writeToSuggestedPerson(ann, zoe) {
  const suggested = button(ann.getByRole("list", { name: "On this server" }), "Zoë Müller");
  await suggested.waitFor();
  await checkAccessibility(ann, "suggested people");
  await suggested.click();
  await say(ann, "Hello");
  await until(zoe.conversations, (all) => all.some(({ last }) => last?.body === "Hello"));
  await ann.goBack();
}

async function readPages(ann) {
  await ann.getByRole("searchbox", { name: "Search" }).fill("μελοσ");
  await button(ann, "Find people called").click();
  await button(ann, "Show more people").waitFor();
  await becomes(() => people(ann).count(), 30);
  await checkAccessibility(ann, "directory");
  await button(ann, "Show more people").click();
  await people(ann).nth(30).locator(":focus").waitFor();
  await becomes(() => button(ann, "Show more people").isHidden(), true);
}

async function seeContactBeforeNamesake(ann) {
  await searchField(ann).fill("zoe");
  await people(ann).getByText("@zoe").waitFor();
  await becomes(() => people(ann).locator("small").allTextContents(), ["@b1", "@zoe"]);
}

async function chooseMembers(ann) {
  await searchField(ann).fill("");
  await button(ann, "New group").click();
  await ann.getByLabel("Group name").fill("Lake");
  for (const [text, name] of [
    ["STRAUSS luk", "Łukasz Strauß"],
    ["ULLER", "Zoë Müller"],
    ["@hidden.one", "Hidden One"],
  ]) {
    await searchField(ann).fill(text);
    await ann.getByRole("checkbox", { name }).check();
  }
  await searchField(ann).fill("Hidden Two");
  await ann.getByText("Nobody was found.").waitFor();
  await button(ann, "Create group").click();
  await ann.getByText("@hidden.one").last().waitFor();
  await button(ann, "Do not encrypt").click();
  for (const name of ["Zoë", "Hidden", "Łukasz"]) await button(ann, new RegExp(`^Lake.*${name}`)).waitFor();
}

async function leaveDirectory(ann, visit, other) {
  const finds = async () => (await other("GET", `directory?q=${visit.user("ann")}`)).people.length === 1;
  const openSwitch = async () => {
    await ann.goto(visit.url);
    await button(ann, "Settings").click();
    await button(ann, "Privacy").click();
    return ann.getByRole("checkbox", { name: "List me in the directory" });
  };
  assert.ok(await finds());
  const stored = ann.waitForResponse((answer) => answer.request().method() === "PUT" && /directory/.test(answer.url()));
  await (await openSwitch()).uncheck();
  await stored;
  assert.ok(!(await finds()));
  const listed = await openSwitch();
  await becomes(() => listed.isChecked(), false);
  await checkAccessibility(ann, "privacy");
}

browserTest(
  "a newcomer writes to people of the directory, searches it, and leaves it",
  async (visit) => {
    for (let n = 10; n <= 40; n++) await addPerson(visit, `m${n}`, `Μέλος ${n}`);
    const other = await addPerson(visit, "z1", "Łukasz Strauß");
    for (const name of ["Hidden One", "Hidden Two"]) {
      const call = await addPerson(visit, name.toLowerCase().replace(" ", "."), name);
      await call("PUT", "settings/directory", { listed: false });
    }
    const { chat: zoe } = await enter(visit.url, "b1");
    visit.clients.push(zoe);
    await zoe.profile({ name: "Zoë Müller" });
    const ann = await (await visit.profile({ viewport: PHONE })).newPage();
    await register(ann, visit, visit.user("ann"), "Ann");

    await writeToSuggestedPerson(ann, zoe);
    await readPages(ann);
    await addPerson(visit, "zoe", "Zoë");
    await seeContactBeforeNamesake(ann);
    await chooseMembers(ann);
    await leaveDirectory(ann, visit, other);
  },
  CLUSTER,
);

browserTest(
  "the directory is translated, and the exact user name works while it fails",
  async (visit) => {
    await addPerson(visit, "a1", "Ελένη");
    const found = new Set();
    const context = await visit.profile({ locale: LANGUAGE, viewport: PHONE });
    await context.exposeFunction("foundText", (text) => void found.add(text));
    await context.addInitScript(watchTexts);
    const page = await context.newPage();
    await register(page, visit, "z2", "Νίκος");
    await button(page, "Ελένη").waitFor();
    await button(page, "Settings").click();
    await button(page, "Privacy").click();
    await page.getByRole("checkbox", { name: "List me" }).waitFor();
    await page.reload();

    await page.route("**/v1/directory?*", (route) =>
      route.fulfill({ status: 403, json: { code: "forbidden", retry: false } }),
    );
    await page.getByRole("searchbox").fill("a1");
    await button(page, "Find people called").click();
    await page.getByText("The search is not available").waitFor();
    await people(page).getByText("Ελένη").waitFor();
    const names = /Zoë Müller|ZM|ann-\w+|Ann|English|Rookery/g;
    assert.ok(found.has("Ελένη"), "the page has reported no texts");
    assert.deepEqual(
      [...found].filter((text) => /[a-z]{2}/i.test(text.replace(names, ""))),
      [],
    );
  },
  CLUSTER,
);
