// The way of an operator: from nothing to three machines behind one name, through the loss of each, and of all.

import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { approval, installed, signIn, skip } from "../support/browser.js";
import { filesWith } from "../support/disk-search.js";
import { joinByLink } from "../support/invitations.js";
import { namespaceTest, shell } from "./internet.js";
import { DOMAIN, Machine } from "./machine.js";
import { newcomer, newPage, photoAndCall, reaches, withBrowser } from "./visitors.js";

/** @import { Browser, Page } from "playwright-core" */
/** @import { Internet } from "./internet.js" */

const CREDENTIALS = { ROOKERY_BUCKET_KEY_ID: "key", ROOKERY_BUCKET_SECRET: "secret" };

/** Refuses tokens and a closed port, and survives an interruption. @param {Machine[]} machines @param {string[]} command */
async function joinWithTrouble([machine, other], command) {
  const guess = command.map((word) => word.replace(/^[0-9a-f]{32}/, "0".repeat(32)));
  assert.match(await machine.rookery(2, ...guess), /does not know the token/);
  await machine.drop("tcp dport 743");
  assert.match(await machine.rookery(1, ...command), /node a cannot reach \S+:743.*cannot reach node a at \S+:743/s);
  await machine.pass();
  assert.match(await other.rookery(2, ...command), /another machine has used this token/);
  assert.ok((await machine.isEmpty()) && (await other.isEmpty()));
  await writeFile(join(machine.root, "broken"), "");
  assert.match(await machine.rookery(1, ...command), /systemctl enable/);
  await rm(join(machine.root, "broken"));
  return machine.rookery(0, ...command);
}

/** The old name stays served, and its page approves a device at the new one. @param {Internet} internet @param {Machine} machine @param {Page} old */
async function changeDomain(internet, machine, old) {
  const name = "talk.example.net";
  await internet.setRecords(name, [machine.address]);
  const text = (await readFile(machine.config, "utf8")).replaceAll(DOMAIN, name);
  await writeFile(machine.config, text);
  assert.match(await machine.rookery(0, "check"), /have served chat.example.org.*former_urls/);
  await writeFile(machine.config, text.replace("[http]", `[http]\nformer_urls = ["https://${DOMAIN}"]`));
  await machine.run("systemctl", "restart", "rookery@a");
  await machine.status(0, (status) => status.match(/certificate for \S+: valid/g)?.length === 2);
  await old.reload();
  const opened = old.context().waitForEvent("page");
  await old.locator(".moved-line").getByRole("link", { name }).click();
  const page = await opened;
  await signIn(page, "bob");
  await old.locator("device-line.shown").or(approval(old)).or(old.getByRole("dialog")).first().waitFor();
}

/** @param {Internet} internet @param {Machine[]} machines @param {Browser} browser */
async function run(internet, [a, b, c, successor, last], browser) {
  await internet.setRecords(DOMAIN, [a.address]);
  Object.assign(a.env, CREDENTIALS);
  const first = await a.rookery(0, "setup", DOMAIN, "--backup-to", internet.bucket, ...internet.authority);
  const [link, key] = [/^open (\S+)$/m, /backup key: (\S+)/].map((form) => form.exec(first)?.[1] ?? assert.fail(first));
  const ann = await newcomer(browser, link, "Ann");
  const bob = await joinByLink(await newPage(browser), link, "Bob", { password: "correct horse" });
  const sleepers = [];
  for (const name of ["Cem", "Dora", "Emil"]) {
    const page = await newcomer(browser, link, name);
    await installed(page);
    sleepers.push({ context: page.context(), address: page.url() });
    await page.close();
  }
  // An open tab loads further screens from the files that its service worker has fetched.
  await Promise.all([ann, bob].map(installed));
  await reaches(ann, bob, "The word is wolpertinger");
  assert.match(await a.status(0, () => true), /does not survive the loss of a: it is the only machine/);

  assert.match(await joinWithTrouble([b, c], await a.invite()), /two machines survive nothing yet/);
  const grown = await c.rookery(0, ...(await a.invite()));
  assert.match(
    await a.status(0, () => true),
    /not survive the loss of a.*add the record `b.chat.example.org A 11.0.0.2`/s,
  );
  await internet.copyRecords(grown);
  await a.isSafe();
  await a.rookery(0, "user", "alerts", "ann");
  await ann.locator("talk-list").getByText("This server tells you here").waitFor();

  for (const [index, dead] of [a, b, c].entries()) {
    const living = [a, b, c].filter((machine) => machine !== dead);
    const addresses = living.map(({ address }) => address);
    await internet.setRecords(DOMAIN, [dead.address, ...addresses]);
    // From the second loss on, the browsers can use only port 443.
    if (index === 1)
      await shell("nft 'table inet narrow { chain out { type filter hook output priority 0; th dport 3478 drop; }; }'");
    await dead.drop();
    await reaches(ann, bob, `Machine ${index} is gone`);
    const sleeper = await sleepers[index].context.newPage();
    await sleeper.goto(sleepers[index].address);
    await reaches(sleeper, ann, `Back after loss ${index}`);
    await sleeper.context().close();
    await photoAndCall(ann, bob, index);
    assert.match((await living[0].run("systemctl", "start", "rookery-backup")).text, /to s3:.*the backup is complete/s);
    await living[1].status(1, (text) =>
      text.includes(`record of ${DOMAIN} with ${dead.address} leads to no running node`),
    );
    await internet.setRecords(DOMAIN, addresses);
    const visitor = await newcomer(browser, link, `Visitor ${index}`);
    await reaches(visitor, ann, `New after loss ${index}`);
    await visitor.context().close();
    if (dead === c) break;
    await internet.setRecords(DOMAIN, [dead.address, ...addresses]);
    await dead.pass();
    await dead.isSafe();
  }

  await c.destroy();
  assert.match(await a.rookery(1, "nodes", "invite"), /node c is down.*nodes invite c/);
  await internet.copyRecords(await successor.rookery(0, ...(await b.invite("c"))));
  await successor.isSafe();
  await a.rookery(0, "backup");
  assert.ok((await filesWith(a.root, "Everyone")) && !(await filesWith(join(a.root, "var"), "wolpertinger")));

  for (const machine of [a, b, successor]) await machine.destroy();
  const before = await internet.objects();
  const restore = ["setup", "--restore", internet.bucket, ...internet.authority];
  Object.assign(last.env, CREDENTIALS, { ROOKERY_BACKUP_KEY: "0".repeat(64) });
  assert.match(await last.rookery(3, ...restore), /wrong key/);
  assert.ok(await last.isEmpty());
  last.env.ROOKERY_BACKUP_KEY = key;
  assert.match(await last.rookery(0, ...restore), /Nothing goes to the bucket/);
  assert.match(
    await readFile(join(last.root, "var/log/rookery/restored-audit-a.jsonl"), "utf8"),
    /invite_node.*join_node/s,
  );
  // The browsers remember the lost addresses for a minute, so the new machine takes one of them.
  await shell(`nsenter ${a.network} ip address flush dev eth0; nsenter ${last.network} ip address add ${a.address}/24 dev eth0
    ip neighbour flush dev hub`);
  await internet.setRecords(DOMAIN, [last.address]);
  for (const page of [ann, bob]) await page.reload();
  await reaches(ann, bob, "All is back");
  assert.match((await last.run("systemctl", "start", "rookery-backup")).text, /3 files.*to \S+var.backups.*complete/s);
  assert.deepEqual(await internet.objects(), before);
  await last.rookery(0, "setup", "--backup-to", internet.bucket);
  assert.match(await last.rookery(0, "backup"), /to s3:.*0 files new/s);

  await changeDomain(internet, last, bob);
}

namespaceTest(
  "three machines in five commands survive the loss of each, and a backup that of all",
  import.meta.url,
  skip,
  async (internet) => {
    const machines = await Machine.create(internet, 5);
    await withBrowser(machines, (browser) => run(internet, machines, browser));
  },
);
