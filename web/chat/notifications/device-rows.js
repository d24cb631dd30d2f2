// Device rows: the service worker's access to the database of the library. It opens the database for one transaction at a time.

import { timeOf } from "../../client/internal.js";
import { readSnapshot } from "../../e2ee/row-snapshot.js";
import { Namesakes, peopleIn } from "../ui/namesakes.js";
import { ANNOUNCED } from "./announced.js";
import { LANGUAGE_SETTING, SOUND_OFF, TEXT_HIDDEN } from "./notification-text.js";

/** @import { Position } from "../../client/rookery.js" */
/** @import { Row, SessionRow, Summary } from "../../client/internal.js" */
/** @import { Heard } from "./announced.js" */
/** @import { InTime } from "./deadline.js" */

/**
 * Rows of this device that a push needs.
 *
 * @typedef {{ talks: Map<string, Summary>, people: Map<string, any>, nicknames: Map<string, { user: string, name: string }>,
 *   requests: Map<string, true>, announced: Map<string, Heard>, session?: SessionRow, position?: Position, language?: string,
 *   isSilenced?: boolean, isHidden?: boolean }} Stored
 */

/**
 * This device during one push. `inReadTime` limits an access to the database, and `inTime` any other step.
 *
 * @typedef {{ user: string, stored: Stored, inTime: InTime, inReadTime: InTime }} Device
 */

/** Stands for a database that cannot be read. @type {Stored} */
export const NOTHING_STORED = {
  talks: new Map(),
  people: new Map(),
  nicknames: new Map(),
  requests: new Map(),
  announced: new Map(),
};

/** Name of the library's database. @param {string} user */
export const databaseOf = (user) => `rookery ${location.host} ${user}`;

/** @param {string} user @returns {Promise<Stored>} */
export async function readDevice(user) {
  const settings = ["session", "position", LANGUAGE_SETTING, SOUND_OFF, TEXT_HIDDEN];
  const copy = await readSnapshot(databaseOf(user), [
    ...settings.map((key) => /** @type {[string, string]} */ (["self", key])),
    ["talks"],
    ["people"],
    ["nicknames"],
    ["requests"],
    [ANNOUNCED],
  ]);
  const rowsOf = async (/** @type {string} */ table) =>
    new Map(/** @type {[string, any][]} */ (await copy.read(table, { from: "", to: "\uffff" })));
  const self = await rowsOf("self");
  const [session, position, language, isSilenced, isHidden] = settings.map((key) => self.get(key));
  return {
    talks: await rowsOf("talks"),
    people: await rowsOf("people"),
    nicknames: await rowsOf("nicknames"),
    requests: await rowsOf("requests"),
    announced: await rowsOf(ANNOUNCED),
    ...{ session, position, language, isSilenced, isHidden },
  };
}

/** Reads rows that are stored with their keys. @param {string} user @param {[table: string, key: string][]} keys @returns {Promise<any[]>} */
export async function readRows(user, keys) {
  const copy = await readSnapshot(databaseOf(user), keys);
  return Promise.all(
    keys.map(async ([table, key]) => /** @type {any[]} */ (await copy.read(table, { from: key, to: key }))[0]?.[1]),
  );
}

/** Returns those of some messages that a tab has stored. @param {string} user @param {string} conv @param {string[]} mids */
export async function readMessages(user, conv, mids) {
  const rangeOf = (/** @type {string} */ time) =>
    IDBKeyRange.bound(["messages", conv, time], ["messages", conv, `${time}\uffff`]);
  const requests = await transact(user, "readonly", (rows) => mids.map((mid) => rows.getAll(rangeOf(timeOf(mid)))));
  return requests.flatMap(({ result }) => /** @type {Row[]} */ (result));
}

/** @param {string} user @param {[key: string[], row: unknown][]} changes Each key begins with its table. */
export async function writeRows(user, changes) {
  await transact(user, "readwrite", (rows) => changes.map(([key, row]) => rows.put(row, key)));
}

/** Returns a function that names people as the tabs do. @param {Device} device */
export function namesOn({ user: me, stored: { talks, people, nicknames } }) {
  const convs = [...talks].flatMap(([conv, { at }]) => (at ? conv : []));
  const namesakes = new Namesakes(
    peopleIn([`u:${me}`, ...convs], (key) => people.get(key)),
    [...nicknames.values()],
  );
  return (/** @type {string} */ user, /** @type {string} */ name = people.get(user)?.name || user) =>
    namesakes.fullName(user, nicknames.get(user)?.name || name);
}

/**
 * Makes requests in one transaction, and returns them after its end.
 *
 * @param {string} user @param {IDBTransactionMode} mode @param {(rows: IDBObjectStore) => IDBRequest[]} ask
 * @returns {Promise<IDBRequest[]>}
 */
function transact(user, mode, ask) {
  const opening = indexedDB.open(databaseOf(user));
  // The user has signed out: an empty database must not take the place of the next one.
  opening.onupgradeneeded = () => opening.transaction?.abort();
  return new Promise((resolve, reject) => {
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      const transaction = opening.result.transaction("rows", mode);
      const requests = ask(transaction.objectStore("rows"));
      transaction.oncomplete = () => resolve(requests);
      transaction.onabort = () => reject(transaction.error);
      opening.result.close();
    };
  });
}

/** Returns the settings of a chat as this device has stored them. @param {Device} device @param {string} conv */
export function storedSettingsOf({ stored }, conv) {
  const { archived, muted_until, muted_except, unread } = stored.talks.get(conv)?.state ?? {};
  return { archived, mutedUntil: muted_until, mutedExcept: muted_except, markedUnread: unread };
}
