// Test of an upgrade: a server that `setup` of the previous release has made gets this version, further machines and a bucket.

import assert from "node:assert/strict";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { namespaceTest } from "../servers/internet.js";
import { DOMAIN, Machine } from "../servers/machine.js";
import { PREVIOUS } from "./programs.js";

async function growAfterUpgrade(internet) {
  const [a, b, c, other] = await Machine.create(internet, 4);
  await internet.setRecords(DOMAIN, [a.address]);
  a.program = PREVIOUS.previous;
  await a.rookery(0, "setup", DOMAIN, ...internet.authority);
  await a.rookery(0, "user", "add", "ann", "--generate", "--config", a.config);
  assert.equal((await a.run("systemctl", "start", "rookery-backup")).code, 0);

  a.program = program;
  assert.equal((await a.run("install", program, join(a.root, "usr/local/bin/rookery"))).code, 0);
  await a.run("systemctl", "restart", "rookery@a");
  await a.status(0, (text) => text.includes("last backup: just now"));
  await b.rookery(0, ...(await a.invite()));
  await internet.copyRecords(await c.rookery(0, ...(await b.invite())));
  await c.isSafe();
  Object.assign(a.env, { ROOKERY_BUCKET_KEY_ID: "key", ROOKERY_BUCKET_SECRET: "secret" });
  await a.rookery(0, "setup", "--backup-to", internet.bucket);
  assert.match((await a.run("systemctl", "start", "rookery-backup")).text, /to s3:.*the backup is complete/s);
  assert.match((await b.run("systemctl", "start", "rookery-backup")).text, /node a has made this night's backup/);

  await other.rookery(0, "setup", "--restore", join(a.root, "var/backups/rookery"), ...internet.authority);
  await other.rookery(0, "user", "show", "ann");
}

namespaceTest(
  "a server of the previous release grows, and its backups open",
  import.meta.url,
  PREVIOUS.skip,
  growAfterUpgrade,
);
