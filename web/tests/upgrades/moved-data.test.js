// Test of `rookery upgrade --back` on a server whose data has moved to a second disk since the upgrade.

import assert from "node:assert/strict";
import { cp, mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { namespaceTest } from "../servers/internet.js";
import { DOMAIN, Machine } from "../servers/machine.js";

namespaceTest("a rollback keeps the moved data and the later settings", import.meta.url, false, async (internet) => {
  const [machine] = await Machine.create(internet, 1);
  await internet.setRecords(DOMAIN, [machine.address]);
  await machine.rookery(0, "setup", DOMAIN, ...internet.authority);
  const next = join(internet.folder, "next");
  await writeFile(next, `#!/bin/sh\nexec ${program} "$@"\n`);
  await machine.rookery(0, "upgrade", next, "--without-backup");

  // The first directory stays behind as an outdated copy.
  const first = /^data = "(.*)"/m.exec(await readFile(machine.config, "utf8"))[1];
  const disk = join(machine.root, "ssd");
  await machine.run("systemctl", "stop", "rookery@a");
  await mkdir(disk);
  await rename(first, join(disk, "a"));
  await cp(join(disk, "a"), `${first}-copy`, { recursive: true });
  await machine.rookery(0, "setup", "--data", disk);
  await rename(`${first}-copy`, first);
  await machine.rookery(0, "user", "add", "ann", "--generate");
  const moved = await readFile(machine.config, "utf8");

  await writeFile(machine.config, `${moved}\n[setting_of_the_new_version]\n`);
  assert.match(await machine.rookery(2, "upgrade", "--back"), /nothing was changed.*setting_of_the_new_version/s);
  await writeFile(machine.config, moved.replace(disk, `${disk}-not-mounted`));
  assert.match(await machine.rookery(2, "upgrade", "--back"), /the data of node a is missing in .*not-mounted/);

  await rm(first, { recursive: true });
  await writeFile(machine.config, moved);
  await machine.rookery(0, "upgrade", "--back");
  assert.equal(await readFile(machine.config, "utf8"), moved);
  assert.match(await machine.rookery(0, "user", "list"), /ann/);
});
