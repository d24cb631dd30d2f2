// Lock file: names the process that uses a store. Two programs with the same keys would destroy them.

import { rmSync } from "node:fs";
import { link, mkdir, readFile, rm, rmdir, stat, writeFile } from "node:fs/promises";

/** Lock files of this process. @type {Set<string>} */
const held = new Set();

/** Id of this start of the machine. Only Linux has it. */
const bootId = async () => (await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch(() => "")).trim();

/** Holds a lock until the program ends. Takes over that of a program that was killed. @param {string} path */
export async function lock(path) {
  if (held.has(path)) return;
  // A link appears together with its content.
  const own = `${path}.${crypto.randomUUID()}`;
  try {
    await writeFile(own, `${process.pid} ${await bootId()}`);
    while (!(await isCreated(link(own, path)))) await removeIfStale(path);
  } finally {
    await rm(own, { force: true });
  }
  if (!held.size) process.once("exit", () => held.forEach((each) => rmSync(each, { force: true })));
  held.add(path);
}

/** Throws if the holder is running. @param {string} path */
async function removeIfStale(path) {
  // Without this turn, a second program could remove the new lock of the first one.
  const turn = `${path}.turn`;
  if (!(await isCreated(mkdir(turn))))
    throw new Error(`another program opens this store: if none does, delete ${turn}`);
  try {
    const [id = "", boot = ""] = (await readFile(path, "utf8")).trim().split(" ");
    // In a container, each start of a program can have the same id.
    const isEarlier = Number(id) === process.pid && (await stat(path)).mtimeMs < Date.now() - 1_000 * process.uptime();
    if ((!boot || boot === (await bootId())) && !isEarlier && isRunning(Number(id)))
      throw new Error(`process ${id} uses this store: end it, or delete ${path} if it is another program`);
    await rm(path);
  } catch (error) {
    // The holder has ended meanwhile.
    if (Object(error).code !== "ENOENT") throw error;
  } finally {
    await rmdir(turn);
  }
}

/** @param {Promise<unknown>} creation */
async function isCreated(creation) {
  try {
    await creation;
    return true;
  } catch (error) {
    if (Object(error).code === "EEXIST") return false;
    throw error;
  }
}

/** @param {number} id */
function isRunning(id) {
  try {
    return id > 0 && process.kill(id, 0);
  } catch (error) {
    return Object(error).code === "EPERM";
  }
}
