// Vault batch: many steps on the vault with one write. Each row is read once, and a step sees the changes of the earlier ones.
// The caller holds the lock of the vault until `commit`, and hands out no result before it.

/** @import { Key } from "../client/rookery.js" */
/** @import { Change, Vault } from "./vault.js" */

export class VaultBatch {
  #vault;
  /** Results of the vault, by what was read. @type {Map<string, Promise<any>>} */
  #reads = new Map();
  /** Unwritten changes, by table and key. @type {Map<string, Map<string, Change>>} */
  #tables = new Map();

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  /** Number of unwritten rows. */
  get size() {
    return [...this.#tables.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Whether a table has unwritten changes. @param {string} table */
  hasChanged(table) {
    return this.#tables.has(table);
  }

  /** @param {string} table @param {Key} key @returns {Promise<any>} */
  async get(table, key) {
    const change = this.#tables.get(table)?.get(JSON.stringify(key));
    return change ? change.row : this.#once(["get", table, key], () => this.#vault.get(table, key));
  }

  /**
   * Returns all rows in any order, or those whose key begins with `start`.
   *
   * @param {string} table @param {(row: any) => Key} keyOf @param {string} [start] @returns {Promise<any[]>}
   */
  async all(table, keyOf, start) {
    const stored = await this.#once(["all", table, start], () => this.#vault.all(table, start));
    const changes = this.#tables.get(table);
    if (!changes) return stored;
    return [
      ...stored.filter((row) => !changes.has(JSON.stringify(keyOf(row)))),
      ...[...changes.values()].flatMap(({ key, row }) => (row && (!start || key[0] === start) ? [row] : [])),
    ];
  }

  /** Adds changes for `commit`. @param {Change[]} changes */
  async write(changes) {
    for (const change of changes) {
      const rows = this.#tables.get(change.table) ?? new Map();
      this.#tables.set(change.table, rows.set(JSON.stringify(change.key), change));
    }
  }

  /** Writes all changes or none. */
  async commit() {
    if (this.size) await this.#vault.write([...this.#tables.values()].flatMap((rows) => [...rows.values()]));
  }

  /** @template T @param {unknown[]} what @param {() => Promise<T>} read @returns {Promise<T>} */
  #once(what, read) {
    const id = JSON.stringify(what);
    let result = this.#reads.get(id);
    if (!result) {
      this.#reads.set(id, (result = read()));
      // The caller gets the error, and the next step makes another attempt.
      result.catch(() => this.#reads.delete(id));
    }
    return result;
  }
}
