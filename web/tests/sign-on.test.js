// Tests of single sign-on with a real OpenID Connect provider.

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../client/tests/cluster.js";
import { AXE, checkAccessibility } from "./support/axe.js";
import { assertAbsent, browserTest, messages, ready, say } from "./support/browser.js";
import { becomes } from "./support/eventually.js";
import { IdentityProvider } from "./support/identity-provider.js";
import { LANGUAGE, pagesWithLanguage, watchTexts } from "./support/invented-language.js";
import { backdate } from "./support/tokens.js";

const provider = new IdentityProvider();
const options = { settings: await provider.listen(), pages: await pagesWithLanguage() };

const button = (page) => page.getByRole("button", { name: /Sign in with\s+Corp/ });
const sees = (page, hasText) => messages(page).filter({ hasText }).waitFor();
const refuses = (page, hasText) => page.getByRole("alert").filter({ hasText }).waitFor();

async function newPhone(visit, more) {
  provider.serve(visit.url);
  visit.otherHosts.add(new URL(provider.url).host);
  return (await visit.profile({ viewport: { width: 390, height: 800 }, ...more })).newPage();
}

async function logInAtProvider(page, subject) {
  await page.getByLabel("Employee").fill(subject);
  await page.getByRole("button", { name: "Continue" }).click();
}

async function addAccount(page) {
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByRole("button", { name: "Another account" }).click();
  await button(page).click();
}

/** Changes the answer or the body of the next call of a step. */
const intercept = (page, step, handler) => page.route(`**/v1/sso/${step}`, handler, { times: 1 });

/** Replaces the stored token by the same one from two days ago. The chat must be closed. */
async function passTwoDays(visit, page, token) {
  const expired = await backdate(visit.cluster, token, 2);
  const { sub } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
  await page.evaluate(
    async ([user, token]) => {
      const result = (request) =>
        new Promise((done) => request.addEventListener("success", () => done(request.result)));
      const db = await result(indexedDB.open(`rookery ${location.host} ${user}`));
      const store = db.transaction(db.objectStoreNames, "readwrite").objectStore(db.objectStoreNames[0]);
      const [key, session] = await result(store.get(["self", "session"]));
      store.put([key, { ...session, token }], ["self", key]);
      await new Promise((done) => store.transaction.addEventListener("complete", done));
    },
    [sub, expired],
  );
}

browserTest(
  "an employee follows a link, and keeps name, messages and keys after the session has ended",
  async (visit) => {
    provider.people.set("00u8X2", { name: "Eve Müller", preferred_username: "Eve", email: "em@corp.example" });
    const bob = await visit.encryptedClient("Bob");
    const toEve = bob.talk("u:eve");
    const reachesBob = (text) => until(toEve.messages, (all) => all.some(({ body }) => body === text));
    const eve = await newPhone(visit);
    const link = `${visit.url}/chat/#u:${visit.user("bob")}`;
    await eve.goto(link);
    await button(eve).click();
    const issued = eve.waitForResponse("**/v1/sso/token");
    await logInAtProvider(eve, "00u8X2");
    const { token } = await (await issued).json();
    await ready(eve);
    await becomes(() => eve.url(), link);
    await say(eve, "first day");
    await reachesBob("first day");
    await until(bob.person("eve"), ({ name }) => name === "Eve Müller");

    // This page has the storage of the chat, but no script and no favicon.
    await eve.goto(`${visit.url}/chat/icon.svg`);
    await passTwoDays(visit, eve, token);
    await toEve.send("during the night");
    provider.people.set("00u8X2", { name: "Eve Smith", preferred_username: "esmith", email: "es@corp.example" });
    await eve.goto(link);
    await button(eve).click();
    await sees(eve, "during the night");
    await sees(eve, "first day");
    await say(eve, "third day");
    await reachesBob("third day");
    const account = JSON.parse(await visit.cluster.command("user", "show", "eve", "--json"));
    assert.deepEqual([account.devices.length, account.mail], [1, "es@corp.example"]);

    await visit.cluster.command("user", "lock", "eve");
    await button(eve).click();
    await refuses(eve, "account is locked");

    // The provider has a session of Eve in this browser, and must ask nevertheless.
    await visit.cluster.command("user", "unlock", "eve");
    await button(eve).click();
    await sees(eve, "third day");
    await eve.getByRole("button", { name: /^Back/ }).click();
    await addAccount(eve);
    await eve.getByRole("button", { name: "Deny" }).click();
    await eve.getByRole("button", { name: "Back to your chats" }).click();
    await addAccount(eve);
    provider.people.set("00u9Y3", { preferred_username: "eve" });
    await logInAtProvider(eve, "00u9Y3");
    await eve.getByRole("button", { name: "Settings" }).click();
    await eve.getByText("@eve2").waitFor();
  },
  { ...options, hasServiceWorker: true, allowed: /status of 404 .*favicon/ },
);

browserTest(
  "each failure is explained in the user's language, and the link of a group survives them all",
  async (visit) => {
    const host = await visit.plainClient("Ann");
    const { group } = await host.call("POST /v1/groups", { cid: "g", title: "Corp", members: [] });
    const { secret } = await host.call("POST /v1/groups/{group}/link", { group });
    const page = await newPhone(visit, { locale: LANGUAGE });
    const untranslated = [];
    await page.exposeFunction("foundText", (text) => untranslated.push(text));
    await page.goto(`${visit.url}/chat/#join/${secret}`);

    provider.isDown = true;
    await button(page).waitFor();
    await page.evaluate(watchTexts);
    await button(page).click();
    await refuses(page, "not available at the moment");
    provider.isDown = false;
    await page.evaluate(await readFile(AXE, "utf8"));
    await checkAccessibility(page, "single sign-on");
    assert.deepEqual(
      untranslated.filter((text) => /[a-z]/i.test(text.replace(/Corp|Rookery/g, ""))),
      [],
    );

    await button(page).click();
    await page.getByRole("button", { name: "Deny" }).click();
    await refuses(page, "was cancelled");

    await intercept(page, "code", async (route) => {
      await provider.expire(route.request().postDataJSON().code);
      await route.continue();
    });
    await button(page).click();
    await logInAtProvider(page, "joe");
    await refuses(page, "has expired");

    for (const parameter of ["state", "code_challenge"]) {
      await intercept(page, "start", async (route) => {
        const flow = await (await route.fetch()).json();
        const url = new URL(flow.url);
        url.searchParams.set(parameter, "x".repeat(43));
        await route.fulfill({ json: { ...flow, url } });
      });
      await Promise.all([page.waitForEvent("load"), button(page).click()]);
      await refuses(page, "has expired");
    }

    const [exchange] = await Promise.all([page.waitForRequest("**/v1/sso/code"), button(page).click()]);
    await page.getByRole("dialog").getByRole("button", { name: /Join/ }).click();
    await page.waitForURL(`**/#g:${group}`);
    const used = exchange.postDataJSON();
    for (const given of [used, { ...used, code: "guessed" }]) {
      await assert.rejects(host.call("POST /v1/sso/code", given), { code: "unauthenticated" });
    }
  },
  { ...options, allowed: /status of 503 .*\/v1\/sso\/start/ },
);

browserTest(
  "an employee's recovery code brings the chats back, but only after the provider's sign-in",
  async (visit) => {
    provider.people.set("00u5R1", { name: "Rita", preferred_username: "rita" });
    const press = (page, name) => page.getByRole("button", { name }).click();
    const notes = `${visit.url}/chat/#u:rita`;
    const old = await newPhone(visit);
    await old.goto(notes);
    await button(old).click();
    await logInAtProvider(old, "00u5R1");
    await ready(old);
    await old.locator("talk-list").evaluate(async ({ chat }) => void (await chat.talk("u:rita").send("my note")));
    await old.evaluate(() => void (location.hash = ""));
    await press(old, "Turn on");
    await press(old, "Create a recovery code");
    const code = await becomes(() => old.locator("code-card .digits").innerText(), /\w/);
    await press(old, "I have saved it");
    await old.getByText("Last backup:").waitFor();
    await old.close();

    const page = await newPhone(visit);
    const enterCode = async () => {
      await page.getByRole("textbox", { name: "Recovery code" }).fill(code);
      await press(page, "Continue");
    };
    await page.goto(notes);
    await press(page, "I have a recovery code");
    await page.getByRole("heading", { name: "Restore your chats" }).waitFor();
    await page.getByLabel("User name").fill("rita");
    await enterCode();
    await page.getByText("Log in another way first").waitFor();
    await press(page, "Log in another way");
    await button(page).click();
    await logInAtProvider(page, "00u5R1");
    await press(page, "Enter your recovery code");
    await enterCode();
    await press(page, "Keep all");
    await sees(page, "my note");
  },
  options,
);

browserTest(
  "an older sign-in is confirmed at the provider before a lost phone is logged out, and the phone erases itself",
  async (visit) => {
    const press = (page, name) => page.getByRole("button", { name }).last().click();
    const [laptop, phone] = [await newPhone(visit), await newPhone(visit)];
    for (const page of [laptop, phone]) {
      await page.goto(`${visit.url}/chat/`);
      await button(page).click();
      await logInAtProvider(page, "lou");
      if (page === laptop) await ready(laptop);
    }
    const digits = phone.getByRole("group", { name: "Digits of this device" });
    const shown = await becomes(() => digits.textContent(), /\d{3}/);
    await press(laptop, "Approve it");
    await laptop.getByRole("textbox", { name: /^Digits of/ }).pressSequentially(shown);
    await laptop.keyboard.press("Enter");
    await digits.waitFor({ state: "detached" });
    await laptop.reload();
    await ready(laptop);
    // A renewed token is not fresh.
    await laptop.locator("talk-list").evaluate(async ({ chat }) => {
      chat.session.token = (await chat.call("POST /v1/token", {})).token;
    });
    await press(laptop, "Settings");
    await press(laptop, /^Devices/);
    const logOutAs = async (subject) => {
      await press(laptop, /^Log out (?!all|on all)./);
      await press(laptop, /^Log out$/);
      const [popup] = await Promise.all([laptop.context().waitForEvent("page"), button(laptop).click()]);
      await Promise.all([popup.waitForEvent("close"), logInAtProvider(popup, subject)]);
    };
    await logOutAs("another");
    await laptop.getByText("logged in with another account").waitFor();
    await logOutAs("lou");
    await button(phone).waitFor();
    await becomes(
      () =>
        phone.evaluate(async () => (await indexedDB.databases()).filter(({ name }) => name.endsWith(" lou")).length),
      0,
    );
  },
  options,
);

browserTest(
  "without passwords and own tokens, the button is the only way in",
  async (visit) => {
    const file = join(visit.cluster.data, "cluster.toml");
    const open = await readFile(file, "utf8");
    await visit.cluster.down();
    await writeFile(file, open.replace("open_registration = true", "login = false\nown_tokens = false"));
    await visit.cluster.up();
    const page = await newPhone(visit);
    await page.goto(`${visit.url}/chat/?code=of-somebody-else&state=guessed`);
    await refuses(page, "began in another tab");
    await button(page).waitFor();
    await assertAbsent(page.getByRole("textbox"));
    await button(page).click();
    await logInAtProvider(page, "kim");
    await ready(page);
    for (const name of ["Settings", /^Account/, "Delete account"]) await page.getByRole("button", { name }).click();
    await page.getByText("That login cannot get an account here again.").waitFor();
  },
  options,
);
