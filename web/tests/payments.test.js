// Browser tests of payment requests.

import { assertAbsent, browserTest, makeContacts, messages, talkTo } from "./support/browser.js";
import { becomes } from "./support/eventually.js";

browserTest("a payment request shows its amount and its way, and a damaged one is shown as text", async (visit) => {
  const [ann, bob] = await Promise.all([visit.join("Ann"), visit.join("Bob", { options: { locale: "it-IT" } })]);
  await makeContacts(ann, bob);
  await talkTo(ann, visit.user("bob"));
  const request = async () => {
    await ann.getByRole("button", { name: "Add", exact: true }).click();
    await ann.getByRole("menuitem", { name: "Payment request" }).click();
    return ann.getByRole("dialog");
  };
  const sheet = await request();
  await sheet.getByLabel("Amount").fill("12.505");
  await sheet.getByLabel("IBAN").fill("DE02 1203 0000 0000 2020 52");
  await sheet.getByRole("button", { name: "Send request" }).click();
  await sheet.getByText("Enter an amount such as €12.50.").waitFor();
  await sheet.getByText("This is not a valid IBAN").waitFor();
  await sheet.getByLabel("Amount").fill("12.50");
  await sheet.getByLabel("IBAN").fill("DE02 1203 0000 0000 2020 51");
  await sheet.getByLabel("What is it for?").fill("Dinner");
  await sheet.getByRole("button", { name: "Send request" }).click();

  await bob.getByRole("link", { name: /Ann.*Payment request: 12,50/ }).click();
  const card = messages(bob).last();
  await card.getByText(/^12,50\s€$/).waitFor();
  await card.getByRole("img", { name: /QR code for your banking app: 12,50\s€ to Ann/ }).waitFor();
  await card.getByRole("button", { name: "DE02 1203 0000 0000 2020 51" }).waitFor();

  await request();
  await sheet.getByRole("button", { name: "Payment link" }).click();
  await sheet.getByLabel("Amount").fill("1,250");
  await sheet.getByLabel("Link").fill("http://pay.example.org/ann");
  await sheet.getByRole("button", { name: "Send request" }).click();
  await sheet.getByText("Enter a link that begins with https://.").waitFor();
  await sheet.getByLabel("Link").fill("https://pay.example.org/ann");
  await sheet.getByRole("button", { name: "Send request" }).click();
  const link = messages(bob).last().getByRole("link", { name: "Open payment page" });
  await link.waitFor();
  await messages(bob).last().getByText("pay.example.org", { exact: true }).waitFor();
  await becomes(
    () => link.evaluate((/** @type {HTMLAnchorElement} */ { href, rel, target }) => ({ href, rel, target })),
    { href: "https://pay.example.org/ann", rel: "noopener noreferrer", target: "_blank" },
  );

  // Another program sends a link that is no web page.
  await ann.evaluate(async (to) => {
    const { openChat } = await import(/** @type {string} */ ("/client/rookery.js"));
    const body = JSON.stringify({
      amount: "5",
      currency: "EUR",
      link: "javascript:alert(1)",
      note: "<img src=x onerror=alert(1)>",
    });
    await openChat({ url: location.origin }).talk(`u:${to}`).send({ kind: "payment-request", body });
  }, visit.user("bob"));
  await messages(bob).last().getByText("javascript:alert(1)").waitFor();
  await assertAbsent(messages(bob).last().getByRole("link"));
});
