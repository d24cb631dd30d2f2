// Browser tests of clear text: marks, the question before it is sent, and the notice of a browser that cannot encrypt.

import assert from "node:assert/strict";
import { assertAbsent, browserTest, messages, say, talkTo } from "./support/browser.js";
import { becomes, eventually } from "./support/eventually.js";

/** @import { Page } from "playwright-core" */

/** Makes a call of the HTTP API as the user of a page. @param {Page} page @param {string} name @param {object} given @returns {Promise<any>} */
const call = (page, name, given) =>
  page.evaluate((all) => /** @type {any} */ (document.querySelector("talk-list")).chat.call(...all), [name, given]);

/** Returns the kinds of the messages that the node has, without silent ones. @param {Page} page @param {string} user */
const kindsWith = async (page, user) =>
  (await call(page, "GET /v1/conversations/{conv}/messages", { conv: `u:${user}` })).messages
    .map((/** @type {{ kind: string }} */ { kind }) => kind)
    .filter((/** @type {string} */ kind) => kind[0] !== ".");

/** Lets the node claim that a user has no keys. @param {Page} page @param {string} user */
const hideKeys = (page, user) =>
  page.route(`**/v1/users/${user}/devices*`, (route) => route.fulfill({ json: { entries: [] } }));

/** @param {Page} page @param {string} text */
const markOf = (page, text) => messages(page).filter({ hasText: text }).getByRole("img", { name: "Not encrypted" });

/** Opens the chat. Its encryption loads long after a text has arrived. @param {Page} page @param {string} url @param {string} text */
async function openSlowly(page, url, text) {
  const arrival = new Promise((resolve) => {
    page.on("websocket", (socket) =>
      socket.on("framereceived", ({ payload }) => payload.includes(text) && resolve(undefined)),
    );
  });
  await page.clock.install();
  await page.route(/\/seal-\w+\.js/, async (route) => {
    // The library has a module of the same name.
    const response = await route.fetch();
    if ((await response.text()).includes("openSeal")) await arrival.then(() => page.clock.runFor(4_000));
    await route.fulfill({ response });
  });
  await page.goto(url);
}

browserTest(
  "clear text in an encrypted conversation has a mark, and leaves only if the user agrees",
  async (visit) => {
    const [ann, bob] = await Promise.all([visit.person("Ann"), visit.join("Bob")]);
    const [annId, bobId] = [visit.user("ann"), visit.user("bob")];
    const sendClear = (/** @type {object} */ fields) =>
      call(ann, "POST /v1/messages", { to: `u:${bobId}`, kind: "text", cid: crypto.randomUUID(), ...fields });
    await sendClear({ body: "From before" });
    await bob.getByRole("link", { name: /Ann.*From before/ }).click();
    await talkTo(ann, bobId);
    await say(ann, "A secret");
    await messages(bob).filter({ hasText: "A secret" }).waitFor();

    const { mid } = await sendClear({ body: "In between" });
    await sendClear({ kind: ".reaction", body: "👍", reply_to: mid });
    await markOf(bob, "In between").waitFor();
    await bob.getByRole("button", { name: "👍 Ann (not encrypted)" }).waitFor();
    await bob.getByRole("link", { name: /Ann.*Not encrypted: In between/ }).waitFor();
    for (const text of ["From before", "A secret"]) await assertAbsent(markOf(bob, text), text);

    // The browser loses the keys of bob, and the node hides those of ann.
    await bob.goto(`${visit.url}/client/rookery.js`);
    await bob.evaluate(
      (name) =>
        new Promise((resolve) => {
          indexedDB.deleteDatabase(`rookery ${location.host} ${name} seal`).onsuccess = () => resolve(0);
        }),
      bobId,
    );
    await hideKeys(bob, annId);
    await sendClear({ body: "Before the code" });
    await openSlowly(bob, `${visit.url}/chat/#u:${annId}`, "Before the code");
    await bob.getByRole("dialog", { name: "Approve this device" }).getByRole("button", { name: "Later" }).click();
    await markOf(bob, "Before the code").waitFor();
    await say(bob, "My answer");
    await bob.getByRole("button", { name: "Send unencrypted" }).click();
    const question = bob.getByRole("dialog", { name: "Send without encryption?" });
    await question.waitFor();
    assert.deepEqual(await kindsWith(ann, bobId), ["text", "mls", "text", "text"]);
    await question.getByRole("button", { name: "Send unencrypted" }).click();
    for (const page of [ann, bob]) await markOf(page, "My answer").waitFor();
    await say(bob, "The next one");
    await messages(bob).filter({ hasText: "The next one" }).getByRole("button", { name: "Send unencrypted" }).waitFor();
  },
  { allowed: /favicon/ },
);

browserTest("a browser that cannot encrypt shows one notice before the sign-in", async (visit) => {
  /** Opens the chat, and checks its notice. @param {string} url @param {RegExp} notice @param {(page: Page) => Promise<unknown>} prepare */
  const open = async (url, notice, prepare) => {
    const page = await (await visit.profile()).newPage();
    await prepare(page);
    await page.goto(`${url}/chat/`);
    await becomes(() => page.getByRole("alert").innerText(), notice);
    await assertAbsent(page.getByLabel("User name"));
    return page;
  };
  const goOn = (/** @type {Page} */ page) => page.getByRole("button", { name: "Continue without encryption" });

  // A browser without modules, and without a newer feature.
  const old = await open(visit.url, /too old[^]*Firefox 130/, async (page) => {
    await page.route(/\/(app|first-paint)-\w+\.js/, (route) =>
      route.fulfill({ contentType: "text/javascript", body: "" }),
    );
    await page.addInitScript(() => Reflect.deleteProperty(AbortSignal, "any"));
  });
  await assertAbsent(goOn(old));

  await open(visit.url, /cannot encrypt[^]*Chrome or Edge 137/, (page) =>
    page.addInitScript(() => {
      Object.assign(crypto.subtle, {
        generateKey: () => Promise.reject(new DOMException("Unrecognized name", "NotSupportedError")),
      });
    }),
  );

  // The test answers all requests for this name with those of its node.
  const named = "http://chat.test";
  const insecure = await open(named, /not secure[^]*https:\/\//, (page) =>
    page.route(`${named}/**`, async (route) =>
      route.fulfill({ response: await route.fetch({ url: route.request().url().replace(named, visit.url) }) }),
    ),
  );
  await goOn(insecure).click();
  await insecure.getByLabel("User name").waitFor();
  await insecure.reload();
  await insecure.getByLabel("User name").waitFor();
  await insecure.unrouteAll({ behavior: "ignoreErrors" });
  await insecure.close();
  visit.faults = visit.faults.filter((fault) => !fault.includes(named));
});

browserTest(
  "the creator of a group decides whether it is encrypted without members who have no keys",
  async (visit) => {
    const [ann, script] = await Promise.all([visit.person("Ann"), visit.plainClient("Script")]);
    for (const [answer, kind] of [
      ["Do not encrypt", "text"],
      ["Encrypt", "mls"],
    ]) {
      await ann.getByRole("button", { name: "New chat" }).click();
      await ann.getByRole("button", { name: "New group" }).click();
      await ann.getByLabel("Group name").fill(`Group ${kind}`);
      await ann.getByRole("searchbox", { name: "Find people" }).fill(script.user);
      await ann.getByRole("checkbox", { name: "Script" }).check();
      await ann.getByRole("button", { name: "Create group" }).click();
      const question = ann.getByText(`Not ready for encryption: @${script.user}`);
      await question.waitFor();
      // Without an answer, there is no group.
      await ann.keyboard.press("Escape");
      await question.waitFor({ state: "detached" });
      await ann.getByRole("button", { name: "Create group" }).click();
      await ann.getByRole("button", { name: answer, exact: true }).click();
      await ann
        .getByRole("button", { name: `Group ${kind}` })
        .first()
        .waitFor();
      await say(ann, "Hello");
      await eventually(() =>
        script.conversations.value.some(({ title, last }) => title === `Group ${kind}` && last?.kind === kind),
      );
    }
    assert.equal((await script.call("GET /v1/groups", {})).groups.length, 2);
  },
);
