// File store: a store for Node.js. Each line of its file is one transaction: a JSON list of `[table, key, row]`, without
// `row` for a removal.

import { mkdir, open, readFile, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { memoryStore } from "../client/storage/memory-store.js";
import { lock } from "./lock-file.js";

/** @import { Key, Store } from "../client/rookery.js" */
/** @typedef {[table: string, key: Key, row?: unknown]} Change */

/** First line of the file. */
const HEADER = "rookery store 1\n";
/** Growth that never causes a rewrite, in bytes. */
const SLACK = 2 ** 20;
/** Longest time for which a removed row stays in the file of a running program, in milliseconds. */
const REMOVED_WITHIN = 600_000;
/** Number of rows in one write of a rewrite. */
const ROWS_AT_ONCE = 1_000;

/** Stores of this program by their paths. @type {Map<string, FileStore>} */
const stores = new Map();

/** @param {string} path @returns {Store} */
export function fileStore(path) {
  const absolute = resolve(path);
  const store = stores.get(absolute) ?? new FileStore(absolute);
  stores.set(absolute, store);
  return store;
}

/** @implements {Store} */
class FileStore {
  #path;
  /** JSON of each row with its table and key. @type {Map<string, string>} */
  #rows = new Map();
  /** The same texts in the order of their keys. */
  #ordered = memoryStore();
  /** Valid length of the file in bytes, now and after its last rewrite. 0 until it is loaded. */
  #size = 0;
  #rewrittenSize = 0;
  /** @type {Promise<unknown>} */
  #last = Promise.resolve();
  /** Set while the file has removed rows. @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {string} path */
  constructor(path) {
    this.#path = path;
  }

  /** @type {Store["read"]} */
  read(table, range) {
    return this.#inTurn(async () => (await this.#ordered.read(table, range)).map((text) => JSON.parse(`${text}`)[2]));
  }

  /** @type {Store["write"]} */
  async write(rows) {
    const changes = rows.map(({ table, key, row }) => encoded(row === undefined ? [table, key] : [table, key, row]));
    await this.#inTurn(async () => {
      await this.#append(Buffer.from(`[${changes.map(({ json }) => json).join(",")}]\n`));
      await this.#apply(changes);
      if (this.#size > 2 * this.#rewrittenSize + SLACK) await this.#tidy();
      else this.#timer ??= setTimeout(() => this.#inTurn(() => this.#tidy()), REMOVED_WITHIN).unref();
    });
  }

  erase() {
    return this.#inTurn(async () => {
      await this.#rewrite([]);
      this.#rows.clear();
      await this.#ordered.erase();
    });
  }

  /** @template T @param {() => Promise<T>} work */
  #inTurn(work) {
    const result = this.#last.then(async () => {
      if (!this.#size) await this.#load();
      return work();
    });
    this.#last = Promise.allSettled([result]).then(() => {});
    return result;
  }

  async #load() {
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    await lock(`${this.#path}.lock`);
    const bytes = await readFile(this.#path).catch((error) => {
      if (error.code !== "ENOENT") throw error;
    });
    if (!bytes) return this.#rewrite([]);
    if (bytes.toString("utf8", 0, HEADER.length) !== HEADER)
      throw new Error(`${this.#path} is no store: choose another path`);
    // A crash can tear the last line. Its write was never confirmed.
    let from = HEADER.length;
    for (let to; (to = bytes.indexOf("\n", from) + 1); from = to) {
      const changes = changesIn(bytes.toString("utf8", from, to));
      if (!changes && to < bytes.length)
        throw new Error(`${this.#path} is damaged at byte ${from}: restore it from a backup`);
      if (!changes) break;
      await this.#apply(changes.map(encoded));
    }
    this.#size = from;
    await this.#tidy();
  }

  /** @param {ReturnType<typeof encoded>[]} changes */
  #apply(changes) {
    for (const { table, key, row } of changes) {
      const id = [table, key].flat().join("\0");
      if (row) this.#rows.set(id, row);
      else this.#rows.delete(id);
    }
    return this.#ordered.write(changes);
  }

  /** @param {Buffer} line */
  async #append(line) {
    await withFile(this.#path, "r+", async (file) => {
      // An earlier write can have failed in the middle.
      await file.truncate(this.#size);
      for (let done = 0; done < line.length;)
        done += (await file.write(line, done, line.length - done, this.#size + done)).bytesWritten;
      await file.datasync();
    });
    this.#size += line.length;
  }

  /** Takes removed rows out of the file. After a failure, a later write leads to another attempt. */
  async #tidy() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#rewrittenSize = this.#size;
    await this.#rewrite([...this.#rows.values()]).catch((error) =>
      console.warn(`rookery: cannot rewrite ${this.#path}:`, error),
    );
  }

  /** @param {string[]} rows */
  async #rewrite(rows) {
    const next = `${this.#path}.new`;
    const size = await withFile(next, "w", async (file) => {
      await file.appendFile(HEADER);
      for (let from = 0; from < rows.length; from += ROWS_AT_ONCE)
        await file.appendFile(
          rows
            .slice(from, from + ROWS_AT_ONCE)
            .map((row) => `[${row}]\n`)
            .join(""),
        );
      await file.sync();
      return (await file.stat()).size;
    }).catch(async (error) => {
      await rm(next, { force: true });
      throw error;
    });
    await rename(next, this.#path);
    this.#size = this.#rewrittenSize = size;
    // Windows cannot open a folder.
    if (process.platform !== "win32") await withFile(dirname(this.#path), "r", (folder) => folder.sync());
  }
}

/** Returns a change with its JSON. That text is also its `row` in memory, unless it is a removal. @param {Change} change */
function encoded(change) {
  const json = JSON.stringify(change);
  return { table: change[0], key: change[1], json, row: change.length > 2 ? json : undefined };
}

/** Undefined for a damaged line. @param {string} line @returns {Change[] | undefined} */
function changesIn(line) {
  try {
    const changes = JSON.parse(line);
    return changes.every(Array.isArray) ? changes : undefined;
  } catch {
    // The caller knows whether this line may be damaged.
    return undefined;
  }
}

/** @template T @param {string} path @param {string} flags @param {(file: import("node:fs/promises").FileHandle) => Promise<T>} work */
async function withFile(path, flags, work) {
  const file = await open(path, flags, 0o600);
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}
