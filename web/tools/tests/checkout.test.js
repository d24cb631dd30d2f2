// Tests of the lasting checkout of `.ci/run`, with a small repository and a cache in a temporary directory.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

/** Creates a repository with the scripts of the project. Returns a function that runs shell lines in it. */
async function repository(t) {
  const folder = await mkdtemp(join(tmpdir(), "rookery-checkout-"));
  t.after(() => rm(folder, { recursive: true }));
  const cwd = join(folder, "source");
  for (const name of [".ci", ".cargo"])
    await cp(new URL(`../../../${name}`, import.meta.url), join(cwd, name), { recursive: true });
  const env = { PATH: process.env.PATH, HOME: folder, XDG_CACHE_HOME: join(folder, "cache") };
  const shell = async (lines) => (await promisify(execFile)("bash", ["-ec", lines], { cwd, env })).stdout.trim();
  await shell(`git init --quiet; git config user.name Ann; git config user.email ann@example.org
    printf '/target\\n*.log\\n' > .gitignore; echo 'version = "1.0.0"' > Cargo.toml
    for name in same edited deleted tracked.log; do echo old > $name; done
    git add --all; git add --force tracked.log; git commit --quiet -m First`);
  return shell;
}

test("the checkout gets uncommitted changes, keeps builds and equal files, and loses leftovers", async (t) => {
  const shell = await repository(t);
  const time = await shell(`.ci/in-checkout sh -c 'mkdir target; touch target/build left left.log; stat -c %y same'`);
  await shell("echo new > edited; echo new > added; echo new > ignored.log; rm deleted");
  const status = await shell("git status --porcelain");

  const files = await shell(".ci/in-checkout ls . target");
  assert.deepEqual(
    files.split(/\s+/),
    ".: Cargo.toml added edited same target tracked.log target: build tmp".split(" "),
  );
  assert.equal(await shell(".ci/in-checkout cat edited"), "new");
  assert.equal(await shell(".ci/in-checkout stat -c %y same"), time);
  assert.equal(await shell("git status --porcelain"), status);
});

test("a file that a run has changed is put back, and the command's exit code is that of the run", async (t) => {
  const shell = await repository(t);
  await assert.rejects(shell(".ci/in-checkout sh -c 'echo broken > same; touch .git/index.lock; exit 7'"), { code: 7 });
  assert.equal(await shell(".ci/in-checkout cat same"), "old");
});

test("no command runs in a checkout that differs from the working tree", async (t) => {
  const shell = await repository(t);
  await shell(`.ci/in-checkout git config filter.spoil.smudge 'sed s/new/spoilt/'
    .ci/in-checkout sh -c 'mkdir -p .git/info; echo "edited filter=spoil" > .git/info/attributes'; echo new > edited`);
  await assert.rejects(shell(".ci/in-checkout echo ran"), { code: 1, stdout: "", stderr: /has the tree .* delete/ });
});

test("a second run waits for the command of the first, also if its script is killed", async (t) => {
  const shell = await repository(t);
  const order = await shell(`export LOG="$HOME/log"; touch "$LOG"
    .ci/in-checkout sh -c 'echo first >> $LOG; until grep -qE "waiting|second" $LOG; do sleep 0.05; done; echo end >> $LOG' &
    until grep -q first "$LOG"; do sleep 0.05; done; kill -9 $!
    .ci/in-checkout echo second >> "$LOG" 2>&1; cut -d ' ' -f 1 "$LOG"`);
  assert.deepEqual(order.split("\n"), ["first", "waiting", "end", "running", "second"]);
});

test("the checkout gets the whole history after a call from a shallow clone", async (t) => {
  const shell = await repository(t);
  await shell(`git commit --quiet --allow-empty -m Second; git clone --quiet --depth 1 "file://$PWD" ../shallow
    ../shallow/.ci/in-checkout true`);
  assert.match(await shell(".ci/in-checkout git log --format=%s"), /First$/);
});

test("builds above the limit are deleted", async (t) => {
  const shell = await repository(t);
  await shell(".ci/in-checkout sh -c 'mkdir target; head -c 4M /dev/urandom > target/build'");
  assert.equal(await shell("ROOKERY_CACHE_MAX_MIB=8 .ci/in-checkout ls target"), "build\ntmp");
  assert.doesNotMatch(await shell("ROOKERY_CACHE_MAX_MIB=3 .ci/in-checkout ls"), /target/);
});

test("the checkout optimises the crates that the second tier optimises", async (t) => {
  const shell = await repository(t);
  const settings = await shell(".ci/in-checkout cat ../.cargo/config.toml");
  assert.match(settings, /^profile\.dev\.package\.rookery-actors\.opt-level=1$/m);
});

test("a previous release with the version of the working tree is refused", async (t) => {
  const shell = await repository(t);
  await assert.rejects(shell(".ci/build-previous HEAD"), { code: 1, stderr: /both have version 1\.0\.0/ });
});
