// Tests of an iPhone's rules that WebKitGTK lacks. Chromium plays them.

import assert from "node:assert/strict";
import { assertAbsent, boxOf, browserTest, makeContacts, messages, ready } from "../support/browser.js";
import { becomes, eventually } from "../support/eventually.js";

const PHONE = { viewport: { width: 390, height: 780 }, hasTouch: true, isMobile: true };
const IPHONE =
  "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 Version/26.0 Mobile/15E148 Safari/604.1";

/** Runs in a page. The keyboard covers the page, and only the visual viewport tells of it. */
function showKeyboard(height) {
  Object.defineProperty(visualViewport, "height", { value: innerHeight - height, configurable: true });
  visualViewport.dispatchEvent(new Event("resize"));
}

browserTest("a long press selects no text, and the keyboard leaves header and input in view", async (visit) => {
  const ann = await visit.join("Ann", { options: PHONE });
  await ann.goto(`${visit.url}/chat/#u:${visit.user("ann")}`);
  const input = ann.getByRole("textbox", { name: "Message" });
  await input.fill("Hold me");
  await ann.getByRole("button", { name: "Send", exact: true }).tap();
  const hasNoSelection = (place) =>
    becomes(() => place.evaluate((element) => getComputedStyle(element).userSelect), "none");
  for (const place of [messages(ann).getByText("Hold me"), ann.locator("compose-box .send")])
    await hasNoSelection(place);

  const bottomOf = (locator) => () => boxOf(locator).then(({ y, height }) => y + height);
  await ann.evaluate(showKeyboard, 300);
  await becomes(bottomOf(input), (bottom) => bottom > 440 && bottom <= 480);
  await becomes(bottomOf(messages(ann).getByText("Hold me")), (bottom) => bottom < 440);
  assert.ok((await boxOf(ann.getByRole("button", { name: "Back to the list" }))).y >= 0);
  await ann.evaluate(showKeyboard, 0);
  await becomes(bottomOf(input), (bottom) => bottom > 740);
  await ann.goBack();
  await hasNoSelection(ann.locator("talk-row b"));
});

browserTest(
  "Safari leads a member to the app, which takes the pasted link of a group or of a person",
  async (visit) => {
    const [app, bob] = await Promise.all([visit.join("Ann", { options: PHONE }), visit.encryptedClient("Bob")]);
    const { secret } = await (await bob.createGroup("Choir", [])).link();
    const safari = await (
      await visit.profile({ ...PHONE, userAgent: IPHONE, permissions: ["clipboard-read", "clipboard-write"] })
    ).newPage();
    await safari.goto(`${visit.url}/chat/#join/${secret}`);
    await safari.getByText("The browser does not know the account in your app").waitFor();
    await assertAbsent(safari.getByRole("button", { name: "Create account" }));
    await safari.getByRole("button", { name: "Copy link" }).click();
    const copied = await eventually(() => safari.evaluate(() => navigator.clipboard.readText()));

    const asked = [];
    app.on("request", (request) => asked.push(request.url()));
    await app.getByRole("searchbox").fill(`Come along: ${copied}.`);
    await app.getByRole("button", { name: "Open this link" }).waitFor();
    await assertAbsent(app.getByRole("button", { name: /Find people called/ }));
    await app.getByRole("button", { name: "Open this link" }).click();
    await app.getByRole("button", { name: "Join", exact: true }).click();
    await app.locator("talk-view").getByText("Choir").first().waitFor();
    assert.deepEqual(
      asked.filter((url) => url.includes(secret)),
      [],
    );

    await app.getByRole("button", { name: "Back to the list" }).click();
    await app.getByRole("button", { name: "New chat" }).click();
    await app.getByRole("button", { name: "I have a link" }).click();
    await app.getByRole("textbox", { name: "Link" }).fill(`${visit.url}/chat/#u:${bob.user}`);
    await app.getByRole("button", { name: "Open", exact: true }).click();
    await app.locator("talk-view").getByText("Bob").first().waitFor();
  },
);

browserTest("a notification makes the sound that the page may not make", async (visit) => {
  const context = await visit.profile();
  await context.addInitScript(() => {
    document.hasFocus = () => false;
    globalThis.notified = [];
    globalThis.Notification = class extends EventTarget {
      static permission = "granted";
      constructor(title, { body, silent }) {
        super();
        globalThis.notified.push([body, silent]);
      }
    };
    const { get } = Object.getOwnPropertyDescriptor(BaseAudioContext.prototype, "state");
    Object.defineProperty(BaseAudioContext.prototype, "state", {
      get() {
        return globalThis.isForbidden ? "suspended" : get.call(this);
      },
    });
  });
  const ann = await context.newPage();
  await ann.goto(visit.url);
  const [bob] = await Promise.all([visit.encryptedClient("Bob"), visit.register(ann, "Ann")]);
  await makeContacts(ann, bob);
  const toAnn = bob.talk(`u:${visit.user("ann")}`);
  await toAnn.send("Heard");
  await becomes(() => ann.evaluate(() => globalThis.notified), [["Heard", true]]);
  await ann.reload();
  await ready(ann);
  await ann.evaluate(() => (globalThis.isForbidden = true));
  await toAnn.send("Not heard");
  await becomes(() => ann.evaluate(() => globalThis.notified), [["Heard\nNot heard", false]]);
});
