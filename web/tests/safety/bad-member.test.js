// Tests of an encrypted group with a member whose keys are bad.

import assert from "node:assert/strict";
import { Nodes } from "../../client/network/http.js";
import { until } from "../../client/tests/cluster.js";
import { createKeys, nextEntry, sign } from "../../e2ee/device-chain.js";
import { FLAWS, packageWith } from "../../e2ee/tests/bad-packages.js";
import { AXE, checkAccessibility } from "../support/axe.js";
import { browserTest, say } from "../support/browser.js";

browserTest("a group names a member with bad key packages, and goes on encrypted", async (visit) => {
  const context = await visit.profile();
  await context.addInitScript({ path: AXE });
  const page = await context.newPage();
  await page.goto(visit.url);
  const [ann, bob] = await Promise.all([visit.register(page, "Ann"), visit.encryptedClient("Bob")]);

  const [nodes, user, keys] = [new Nodes(visit.url), visit.user("eve"), await createKeys()];
  const { token } = await nodes.call("POST /v1/register", { user, password: "correct horse" });
  const entry = await sign(await nextEntry(user, [], { add: "phone", key: keys.publicKey }), "phone", keys);
  await nodes.call("POST /v1/devices", { entry }, token);
  const [last, long] = await Promise.all(
    ["a wrong signature of the leaf", "an init key of small order"].map((flaw) =>
      packageWith(`${user}/phone`, keys, FLAWS[flaw]),
    ),
  );
  await nodes.call("PUT /v1/devices/{device}/keys", { device: "phone", single: [], last, long }, token);
  const members = [visit.user("ann"), visit.user("bob")];
  const { group } = await nodes.call("POST /v1/groups", { title: "Choir", members, cid: "choir" }, token);

  await ann.getByRole("link", { name: /Choir/ }).click();
  await say(ann, "We sing on Friday");
  await until(bob.talk(`g:${group}`).messages, (all) => all.some(({ body }) => body === "We sing on Friday"));
  const notice = ann.getByRole("status").filter({ hasText: `@${user} needs to open Rookery` });
  await notice.waitFor();
  await checkAccessibility(ann, "left-out member");
  const { messages } = await nodes.call("GET /v1/groups/{group}/messages", { group }, token);
  assert.equal(messages.at(-1)?.kind, "mls");

  await nodes.call("DELETE /v1/groups/{group}/members/{user}", { group, user }, token);
  await notice.waitFor({ state: "detached" });
});
