// Foreign key packages: the keys with which other devices are invited to a group.

import { timerDelay } from "../client/encryption-port.js";
import { pacer, withRetry } from "./device-directory.js";
import { SealError } from "./error.js";
import { limiter } from "./concurrency-limit.js";
import { readPackage } from "./mls.js";
import { namesOf } from "./readers.js";
import { askInBatches } from "./user-batches.js";

/** @import { Directory } from "./device-directory.js" */
/** @import { ForeignPackage } from "./mls.js" */
/** @import { OwnDevice } from "./own-device.js" */
/** @import { Audience } from "./readers.js" */
/** @import { Change, Vault } from "./vault.js" */
/** Packages of a user for the next group of a stream. @typedef {{ stream: string, user: string, at: number, packages: string[] }} PackagesRow */
/** Valid package, with the unchecked ones that came after it. @typedef {ForeignPackage & { further: string[] }} Offer */
/** Packages that have passed the check for one new group, by their text. @typedef {Map<string, ForeignPackage>} Checked */

/** Requests for single users at once. */
const REQUESTS = 6;
/** Longest time between two attempts to get the first key package of a user, in milliseconds. */
const WAIT = 4_000;
/** Time for which packages are kept for a group that was not created, because the page has closed. */
const KEPT = 86_400_000;

export class Packages {
  #device;
  #vault;
  #directory;
  #limited = limiter(REQUESTS);
  #paced = pacer(() => this.#device.isOver);

  /** @param {OwnDevice} device @param {Vault} vault @param {Directory} directory */
  constructor(device, vault, directory) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /**
   * Returns a package of each other device. Fails if other users have keys, but none has a package.
   *
   * @param {string} stream @param {Audience} audience @param {Checked} checked
   * @param {number} [wait] Time until the next attempt.
   * @returns {Promise<ForeignPackage[]>}
   */
  async of(stream, audience, checked, wait = 500) {
    const { users, devices, keyless } = audience;
    const { user: me } = this.#device;
    const packages = await this.ofDevices(stream, devices, checked);
    const others = users.filter((user) => user !== me && !keyless?.includes(user));
    if (!others.length || packages.some(({ id }) => !id.startsWith(`${me}/`))) return packages;
    if (wait > WAIT)
      throw new SealError(
        "seal_no_key_packages",
        `no device of ${namesOf(others)} has keys for new messages. Try again later`,
      );
    // A new device uploads its packages after its approval.
    await new Promise((resolve) => setTimeout(resolve, timerDelay(wait)));
    return this.of(stream, audience, checked, 2 * wait);
  }

  /**
   * Returns a usable package of each of these devices. Records the devices that have none.
   *
   * @param {string} stream @param {ReadonlyMap<string, string>} devices @param {Checked} checked
   */
  async ofDevices(stream, devices, checked) {
    const { id: own } = this.#device;
    /** Keys of the devices of each user. @type {Map<string, Map<string, string>>} */
    const wanted = new Map();
    for (const [id, key] of devices) {
      const [user] = id.split("/");
      if (id !== own) wanted.set(user, (wanted.get(user) ?? new Map()).set(id, key));
    }
    /** @type {PackagesRow[]} */
    const rows = await this.#vault.all("fetched", stream);
    const kept = new Map(
      rows.filter(({ at }) => at > this.#directory.clock.now() - KEPT).map((row) => [row.user, row.packages]),
    );
    const { clock } = this.#directory;
    /** @type {Map<string, Offer[]>} */
    const offers = new Map();
    /** @param {Map<string, string[]>} texts Packages by user. */
    const check = (texts) =>
      Promise.all(
        [...texts].map(async ([user, each]) =>
          offers.set(user, await read(each, wanted.get(user), clock.now(), checked)),
        ),
      );
    await check(kept);
    const missing = [...wanted].filter(([user, keys]) => offers.get(user)?.length !== keys.size).map(([user]) => user);
    await check(await this.#load(stream, missing));
    const packages = await withUniqueKeys([...offers.values()].flat(), clock.now());
    const present = new Set([own, ...packages.map(({ id }) => id)]);
    await this.#record(stream, [...devices.keys()], present);
    return packages;
  }

  /** Deletes the packages that a group has used. @param {string} stream @returns {Promise<Change[]>} */
  async used(stream) {
    /** @type {PackagesRow[]} */
    const rows = await this.#vault.all("fetched", stream);
    return rows.map(({ user }) => ({ table: "fetched", key: [stream, user] }));
  }

  /**
   * Takes packages of users. They are stored at once, so that the end of the page wastes none.
   *
   * @param {string} stream @param {string[]} users
   */
  async #load(stream, users) {
    const { clock } = this.#directory;
    /** @type {Map<string, string[]>} */
    const texts = new Map();
    /** @param {{ user: string, keys: { package: string, long?: string }[] }[]} taken */
    const store = (taken) => {
      const rows = taken.map(({ user, keys }) => {
        const packages = keys.flatMap((key) => (key.long ? [key.package, key.long] : key.package));
        texts.set(user, packages);
        return { table: "fetched", key: [stream, user], row: { stream, user, at: clock.now(), packages } };
      });
      return this.#vault.write(rows);
    };
    const left = await askInBatches(users, async (batch) => {
      const answer = await withRetry(() => this.#paced(() => this.#directory.call("POST /v1/keys", { users: batch })));
      await clock.set(answer);
      await store(answer.users.filter(({ user }) => batch.includes(user)));
      return answer.later;
    });
    let isOver = false;
    const loadOne = async (/** @type {string} */ user) => {
      if (isOver) return;
      const request = () => this.#directory.call("POST /v1/users/{user}/keys", { user });
      const answer = await withRetry(() => this.#paced(request));
      await clock.set(answer);
      await store([{ user, keys: answer.keys }]);
    };
    // After an error, the next attempt makes the other requests.
    await Promise.all(left.map((user) => this.#limited(() => loadOne(user)))).finally(() => {
      isOver = true;
    });
    return texts;
  }

  /** Records which devices have no package. @param {string} stream @param {string[]} ids @param {ReadonlySet<string>} present */
  async #record(stream, ids, present) {
    const known = new Map((await this.#vault.all("absent")).map((row) => [row.id, row]));
    const now = this.#directory.clock.now();
    const absent = ids.filter((id) => !present.has(id));
    await this.#vault.write([
      ...ids.filter((id) => known.has(id) && present.has(id)).map((id) => ({ table: "absent", key: id })),
      ...absent.map((id) => ({ table: "absent", key: id, row: { id, since: known.get(id)?.since ?? now, at: now } })),
      // The next attempt needs other packages.
      ...absent.map((id) => ({ table: "fetched", key: [stream, id.split("/")[0]] })),
    ]);
  }
}

/**
 * Returns the first valid package of each device. Nodes can invent packages, but no keys of the device chain.
 *
 * @param {string[]} texts @param {ReadonlyMap<string, string> | undefined} keys @param {number} now @param {Checked} [checked]
 */
async function read(texts, keys, now, checked) {
  /** @type {Offer[]} */
  const offers = [];
  const wanted = new Map(keys);
  for (const [i, text] of texts.entries()) {
    // A damaged or expired package counts as a missing one.
    const found = checked?.get(text) ?? (await readPackage(text, now, wanted).catch(() => undefined));
    if (!found || wanted.get(found.id) !== found.key) continue;
    checked?.set(text, found);
    wanted.delete(found.id);
    offers.push({ ...found, further: texts.slice(i + 1) });
  }
  return offers;
}

/**
 * Returns packages that fit into one group. A member can copy a public key of another one, and nothing shows its owner. So both
 * devices fall back on their next package.
 *
 * @param {Offer[]} offers @param {number} now @returns {Promise<ForeignPackage[]>}
 */
async function withUniqueKeys(offers, now) {
  const uses = new Map();
  for (const key of offers.flatMap(({ uniqueKeys }) => uniqueKeys)) uses.set(key, (uses.get(key) ?? 0) + 1);
  const isUnique = (/** @type {Offer} */ { uniqueKeys }) => uniqueKeys.every((key) => uses.get(key) === 1);
  if (offers.every(isUnique)) return offers;
  const next = offers.map(async (offer) =>
    isUnique(offer) ? [offer] : read(offer.further, new Map([[offer.id, offer.key]]), now),
  );
  return withUniqueKeys((await Promise.all(next)).flat(), now);
}
