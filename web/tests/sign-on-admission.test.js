// Tests of single sign-on at a server that admits only some of the provider's people.

import { browserTest } from "./support/browser.js";
import { IdentityProvider } from "./support/identity-provider.js";

const provider = new IdentityProvider();
const settings = await provider.listen('{ invited = true, mail_domains = ["corp.example"] }');

browserTest(
  "a stranger is told to ask for an invitation, and joins its group with one",
  async (visit) => {
    provider.serve(visit.url);
    provider.people.set("guest", { name: "Gus", email: "gus@other.example", email_verified: true });
    visit.otherHosts.add(new URL(provider.url).host);
    const page = await (await visit.profile()).newPage();
    const signIn = page.getByRole("button", { name: /Sign in with\s+Corp/ });
    await page.goto(`${visit.url}/chat/`);
    await signIn.click();
    await page.getByLabel("Employee").fill("guest");
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByRole("alert").filter({ hasText: "You need an invitation" }).waitFor();

    const { secret } = JSON.parse(await visit.cluster.command("invite", "--group", "Guests", "--json"));
    await page.goto(`${visit.url}/chat/#invite/${secret}`);
    await page.getByText("Enter your name to join").waitFor();
    await signIn.click();
    await page.getByRole("main").getByText("Guests").first().waitFor();
  },
  { settings, allowed: /status of (403|404 .*favicon)/ },
);
