// Disk of a device in a walk: the parts of IndexedDB and `localStorage` that the library uses. It can be slow or full.

import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";

/** An array in a key is larger than all texts. */
const textOf = (key) => key.map((part) => (Array.isArray(part) ? "\uffff" : part)).join("\0");
const tableOf = (text) => text.split("\0", 1)[0];

/** Returns the index of the first row at or after a key. */
function indexOf(rows, key) {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rows[middle].text < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export const IDBKeyRange = {
  bound: (from, to, isOpen) => ({ from: textOf(from) + (isOpen ? "\0" : ""), to: `${textOf(to)}\0` }),
};

export const within = (rows, { from, to }) => rows.slice(indexOf(rows, from), indexOf(rows, to));

/** Returns a storage whose keys are its own properties. */
export function webStorage() {
  return Object.create({
    getItem(key) {
      return Object.hasOwn(this, key) ? this[key] : null;
    },
    setItem(key, value) {
      this[key] = `${value}`;
    },
    removeItem(key) {
      delete this[key];
    },
  });
}

export class Disk {
  /** Time that each transaction takes, in milliseconds. */
  delay = 0;
  /** Whether the disk refuses new rows. It still deletes. */
  isFull = false;
  localStorage = webStorage();
  /** Sorted rows of each database, and the end of its last transaction. */
  #databases = new Map();

  #database(name) {
    if (!this.#databases.has(name)) this.#databases.set(name, { rows: [], last: Promise.resolve() });
    return this.#databases.get(name);
  }

  /** Returns a disk with the same contents. No tab may be open. */
  copy() {
    const disk = new Disk();
    Object.assign(disk.localStorage, this.localStorage);
    for (const [name, { rows }] of this.#databases) disk.#database(name).rows = rows;
    return disk;
  }

  /** Returns `indexedDB` for a tab. */
  indexedDbFor(tab) {
    const request = (result) => {
      const asked = {};
      void tab.work(result).then((value) => Object.assign(asked, { result: value }).onsuccess());
      return asked;
    };
    const connection = (name) => ({ close() {}, transaction: () => this.#transaction(this.#database(name), tab) });
    return {
      open: (name) => request(turn().then(() => connection(name))),
      deleteDatabase: (name) => request(turn().then(() => this.#databases.delete(name))),
    };
  }

  /** Transactions of a database take effect in the order of their creation, each as a whole. */
  #transaction(database, tab) {
    const changes = [];
    let readTable;
    const transaction = { commit() {}, abort: () => changes.splice(0) };
    database.last = database.last.then(async () => {
      // The caller fills the transaction before this turn.
      await (this.delay ? sleep(this.delay) : turn());
      await tab.delays?.wait(...(changes.length ? ["write", tableOf(changes[0].text)] : ["read", readTable]));
      const isRefused = this.isFull && changes.some(({ value }) => value !== undefined);
      if (isRefused) transaction.error = new DOMException("the disk is full", "QuotaExceededError");
      else if (changes.length && tab.mayWrite()) database.rows = withChanges(database.rows, changes);
      return database.rows;
    });
    const snapshot = tab.work(database.last);
    void snapshot.then(() => (transaction.error ? transaction.onabort?.() : transaction.oncomplete?.()));
    const answer = (request, resultOf) => {
      void snapshot.then((rows) => Object.assign(request, { result: resultOf(rows) }).onsuccess?.());
      return request;
    };
    const store = {
      put: (value, key) => changes.push({ key, text: textOf(key), value: structuredClone(value) }) && {},
      delete: (key) => changes.push({ text: textOf(key) }) && {},
      getAll(range, limit) {
        readTable ??= tableOf(range.from);
        return answer({}, (rows) =>
          structuredClone(
            within(rows, range)
              .slice(0, limit)
              .map(({ value }) => value),
          ),
        );
      },
      getAllKeys: (range) => answer({}, (rows) => within(rows, range).map(({ key }) => key)),
      openKeyCursor(range) {
        readTable ??= tableOf(range.from);
        const request = { onsuccess() {} };
        const cursorAt = (back) => (rows) => {
          const { key } = within(rows, range).at(-1 - back) ?? {};
          return key ? { key, advance: (count) => answer(request, cursorAt(back + count)) } : null;
        };
        return answer(request, cursorAt(0));
      },
    };
    return Object.assign(transaction, { objectStore: () => store });
  }

  /** Returns the values of a table, from all databases. @param {string} table */
  valuesOf(table) {
    const rows = [...this.#databases.values()].flatMap((database) => database.rows);
    return rows.filter(({ key }) => key[0] === table).map(({ value }) => value);
  }

  /** Returns each stored value as text, with its place. */
  async contents() {
    const found = Object.entries(this.localStorage).map(([key, text]) => ({ place: `localStorage ${key}`, text }));
    for (const [name, { rows }] of this.#databases) {
      for (const row of rows) {
        const { key, value } = row;
        // A row never changes, and a judge reads it at each look.
        row.content ??= JSON.stringify(value) + ((await value?.content?.text?.()) ?? "");
        found.push({ place: `${name.split(" ")[3] ?? "chat"}/${key[0]}`, text: row.content });
      }
    }
    return found;
  }
}

/** Returns a copy, so that running reads keep their rows. */
export function withChanges(old, changes) {
  const rows = [...old];
  for (const change of changes) {
    const at = indexOf(rows, change.text);
    rows.splice(at, Number(rows[at]?.text === change.text), ...(change.value === undefined ? [] : [change]));
  }
  return rows;
}
