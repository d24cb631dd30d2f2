// Device directory: the device chains of all users, as the nodes serve them and as this device trusts them.

import { timerDelay } from "../client/encryption-port.js";
import { hasBeenWriter } from "./bot-chains.js";
import { ClusterClock } from "./cluster-clock.js";
import { limiter } from "./concurrency-limit.js";
import { continues, devicesOf, readEntry } from "./device-chain.js";
import { hashOf, random, toHex } from "./encoding.js";
import {
  ENDED_MAX,
  endingOf,
  entriesAfter,
  firstContactOf,
  hasPredecessor,
  withEnd,
  withServed,
} from "./ended-chains.js";
import { SealError } from "./error.js";
import { step } from "./event-loop-yield.js";
import { withRemovals } from "./removed-devices.js";
import { userOf } from "./streams.js";
import { askInBatches } from "./user-batches.js";

/** @import { Refusal } from "../client/rookery.js" */
/** @import { ChatPort } from "../client/encryption-port.js" */
/** @import { Ended } from "./ended-chains.js" */
/** @import { Member } from "./mls.js" */
/** @import { Change, Vault } from "./vault.js" */
/**
 * Chain of a user.
 *
 * @typedef {object} ChainRow
 * @property {string} user
 * @property {string[]} chain
 * @property {number} at Time of the last answer of a node.
 * @property {number} [served] Number of entries that the nodes have, if they have lost some.
 * @property {boolean} [compared] Whether the user of this device has compared the safety number.
 * @property {boolean} [isNew] Whether the keys have changed unexpectedly.
 * @property {boolean} [isAgreed] Whether the user has accepted or verified this chain of a contact on this device. Never exported.
 * @property {string[]} [expected] With `isNew`: the last own chain that this device has followed.
 * @property {string[]} [begun] First entries of the earlier chains that this device has begun.
 * @property {boolean} [isHeld] Whether nothing is sent before the user has agreed with the new keys.
 * @property {boolean} [followsWriter] Whether an earlier chain of this user was that of a bot that only writes.
 * @property {Record<string, number>} [leaving] Removed keys whose messages can still arrive, with the time at which the removal was seen.
 * @property {Ended} [ended] Earlier chains, while their messages can still arrive.
 * @property {boolean} [isEnded] Whether the account is deleted. The chain then has no active device.
 * @property {string[]} [lastEntries] Signed entries by which the chain has grown before that, without this device seeing them.
 * @property {boolean} [isStranger] Whether this device has got the chain only after that.
 * @property {string[]} [firsts] First entries of the chains before this one.
 * @property {boolean} [isFork] Whether the chain has the first entry of an earlier one, and may lack a removal of that one.
 * @property {number} [restartSeen] Time at which this device has first seen the chain, if it can follow another one.
 * @property {string} [withheldUpTo] Id of the newest message that the user of this device does not send again for these keys.
 */
/**
 * Checked chain: the active devices and all keys that it has ever contained.
 *
 * @typedef {ChainRow & Awaited<ReturnType<typeof devicesOf>>} Devices
 */

/** Time for which a chain is not loaded again, in milliseconds. */
const HOUR = 3_600_000;
/** The same for users without a chain: they can get one at any time. */
const WITHOUT = 5_000;
/** The same in large groups, where the chain is then loaded in the background. */
const LAZY = 2_700_000;
const LAZY_WITHOUT = 600_000;
/** Users from which on one read of all stored chains is faster than a read for each. */
const MANY = 32;
/** Requests for single chains at once. */
const REQUESTS = 8;
/** Attempts to reach a node, and the first pause between them in milliseconds. Each further pause is twice as long. */
const ATTEMPTS = 7;
const PAUSE = 500;

/**
 * Repeats a request while the nodes cannot be reached.
 *
 * @template T @param {() => Promise<T>} request @param {number} [attempts] @returns {Promise<T>}
 */
export async function withRetry(request, attempts = ATTEMPTS) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      const { retry, retryAfterMs = 0 } = /** @type {Refusal} */ (error);
      if (!retry || attempt >= attempts) throw error;
      await new Promise((resolve) => setTimeout(resolve, timerDelay(Math.max(retryAfterMs, PAUSE * 2 ** attempt))));
    }
  }
}

/**
 * Repeats a request until a node answers it, or the vault is closed.
 *
 * @template T @param {() => Promise<T>} request @param {Pick<Vault, "isClosed">} vault @returns {Promise<T>}
 */
export async function untilReached(request, vault) {
  for (;;) {
    try {
      return await withRetry(request, 4);
    } catch (error) {
      if (!Object(error).retry || vault.isClosed) throw error;
    }
  }
}

/** Returns a function that repeats a request as often as the nodes ask for a pause. @param {() => boolean} isOver */
export function pacer(isOver) {
  /** Time at which the nodes accept the next request. They limit the requests of a user. */
  let next = 0;
  /** @template T @param {() => Promise<T>} request @returns {Promise<T>} */
  return async (request) => {
    for (;;) {
      try {
        return await request();
      } catch (error) {
        const { code, retryAfterMs = 1_000 } = /** @type {Refusal} */ (error);
        if (code !== "rate_limited" || isOver()) throw error;
        // Each waiting request gets a time of its own.
        next = Math.max(next, Date.now()) + retryAfterMs;
        await new Promise((resolve) => setTimeout(resolve, timerDelay(next - Date.now())));
      }
    }
  };
}

export class Directory {
  #vault;
  #isOwn;
  /** The last checked chain of each user. @type {Map<string, { text: string, result: ReturnType<typeof devicesOf> }>} */
  #checked = new Map();
  /** @type {Map<string, Promise<Devices | undefined>>} */
  #loading = new Map();
  /**
   * Loads in batches. They can take seconds, so `devices` does not wait for them.
   *
   * @type {Map<string, Promise<Devices | undefined>>}
   */
  #batched = new Map();
  /** Users without a chain, and the times of these answers. @type {Map<string, number>} */
  #without = new Map();
  #limited = limiter(REQUESTS);
  /** Waits out a rate limit. A known chain must not stand in then, because it can contain removed devices. */
  #paced = pacer(() => this.#vault.isClosed);
  /** Stored chains, and the version of the table when they were read. @type {{ rows: Map<string, ChainRow>, version?: string }} */
  #all = { rows: new Map() };

  /** @param {Vault} vault @param {ChatPort["call"]} call @param {(chain: Devices) => boolean} [isOwn] Whether a chain has this device. */
  constructor(vault, call, isOwn = () => false) {
    this.#vault = vault;
    this.#isOwn = isOwn;
    /** Makes any call of the HTTP API. */
    this.call = call;
    this.clock = new ClusterClock(vault);
  }

  /** @param {string} user @returns {Promise<Devices | undefined>} */
  async known(user) {
    const row = await this.#vault.get("chains", user);
    return row && this.#check(row);
  }

  /** Returns all stored chains, for large groups. Reads them again only after a change. @returns {Promise<Map<string, ChainRow>>} */
  async rows() {
    const version = await this.#vault.get("self", "chains");
    if (version !== this.#all.version) {
      /** @type {ChainRow[]} */
      const rows = await this.#vault.all("chains");
      this.#all = { rows: new Map(rows.map((row) => [row.user, row])), version };
    }
    return this.#all.rows;
  }

  /**
   * Returns the trusted devices of a user. Undefined if the user has none. Rejects if the nodes serve a wrong chain.
   *
   * @param {string} user @param {number} [maxAge] Age from which the nodes are asked again, in milliseconds.
   */
  async devices(user, maxAge = HOUR) {
    const known = await this.known(user);
    const isRecent = this.#ageOf(user, known) < (known ? maxAge : Math.min(maxAge, WITHOUT));
    return isRecent && !this.#loading.has(user) ? known : this.#loadOnce(user, known);
  }

  /**
   * Returns the same for the members of a group, in their order. In a large group, chains that will soon be too old are loaded
   * in the background.
   *
   * @param {readonly string[]} users @param {(user: string) => number | undefined} maxAgeOf @param {boolean} isLarge
   * @returns {Promise<PromiseSettledResult<Devices | undefined>[]>}
   */
  async devicesOfAll(users, maxAgeOf, isLarge) {
    const rows = isLarge ? await this.rows() : await this.#stored(users);
    const ageOf = (/** @type {string} */ user) => this.#ageOf(user, rows.get(user));
    const mustWait = (/** @type {string} */ user) =>
      ageOf(user) >= Math.min(maxAgeOf(user) ?? HOUR, isLarge || rows.has(user) ? Infinity : WITHOUT) ||
      (!isLarge && this.#loading.has(user));
    const awaited = new Set(users.filter(mustWait));
    const isDue = (/** @type {string} */ user) => isLarge && ageOf(user) >= (rows.has(user) ? LAZY : LAZY_WITHOUT);
    const due = users.filter((user) => awaited.has(user) || isDue(user));
    const loads = this.#loadAll(due, rows);
    // After a failure in the background, the known chain is recent enough, and the next use loads it again.
    void Promise.allSettled(loads.values());
    return Promise.allSettled(
      users.map((user) => (awaited.has(user) ? loads.get(user) : step().then(() => this.#checkOf(rows, user)))),
    );
  }

  /** Reads stored chains, at least those of these users. @param {readonly string[]} users */
  async #stored(users) {
    /** @type {(ChainRow | undefined)[]} */
    const rows = await (users.length < MANY
      ? Promise.all(users.map((user) => this.#vault.get("chains", user)))
      : this.#vault.all("chains"));
    return new Map(rows.flatMap((row) => (row ? [[row.user, row]] : [])));
  }

  /** @param {Map<string, ChainRow>} rows @param {string} user */
  async #checkOf(rows, user) {
    const row = rows.get(user);
    return row && this.#check(row);
  }

  /** Returns the load of each user's chain, and starts the missing ones. @param {string[]} users @param {Map<string, ChainRow>} rows */
  #loadAll(users, rows) {
    const running = (/** @type {string} */ user) => this.#loading.get(user) ?? this.#batched.get(user);
    const wanted = users.filter((user) => !running(user));
    /** @type {Map<string, Devices | Error | undefined>} */
    const results = new Map();
    const failure = askInBatches(wanted, (batch) => this.#loadBatch(batch, rows, results)).then(
      () => undefined,
      (/** @type {Refusal} */ error) => error,
    );
    const resultOf = async (/** @type {string} */ user) => {
      const error = await failure;
      const result = results.get(user);
      if (result instanceof Error) throw result;
      if (results.has(user)) return result;
      const known = await this.#checkOf(rows, user);
      if (!error) return this.#loadOnce(user, known);
      // The nodes cannot be reached. The known chain is still good.
      if (known && error.retry) return known;
      throw error;
    };
    for (const user of wanted) {
      const loading = resultOf(user).finally(() => this.#batched.delete(user));
      this.#batched.set(user, loading);
    }
    return new Map(users.map((user) => [user, running(user)]));
  }

  /**
   * Loads the changed chains of a batch, and stores all in one write. Returns the users who must be asked again.
   *
   * @param {string[]} users @param {Map<string, ChainRow>} rows
   * @param {Map<string, Devices | Error | undefined>} results Gets the result of each other user.
   */
  async #loadBatch(users, rows, results) {
    const known = await Promise.all(users.flatMap((user) => rows.get(user)?.chain.slice(-1) ?? []).map(hashOf));
    let at = 0;
    const ask = () => {
      at = Date.now();
      return this.call("POST /v1/chains", { users, known });
    };
    const { chains, later } = await withRetry(() => this.#paced(ask), known.length === users.length ? 1 : undefined);
    const changed = new Map(chains.map(({ user, entries }) => [user, entries]));
    /** @type {Map<string, string[]>} */
    const valid = new Map();
    const check = async (/** @type {string} */ user) => {
      await step();
      const before = await this.#checkOf(rows, user);
      await this.#verified(user, changed.get(user) ?? before?.chain ?? [], before).then(
        (chain) => valid.set(user, chain),
        (error) => results.set(user, error),
      );
    };
    await Promise.all(users.filter((user) => !later.includes(user)).map(check));
    // A request for one user can have overtaken the batch.
    const isNewer = (/** @type {ChainRow} */ row) => row.at > at && row.at !== rows.get(row.user)?.at;
    const stored = await this.#store(valid, at, isNewer);
    for (const user of valid.keys()) results.set(user, await this.#withDeletion(await this.#checkOf(stored, user)));
    return later;
  }

  /** Time since the last answer of a node. @param {string} user @param {ChainRow} [known] */
  #ageOf(user, known) {
    // A clock that was set back must not keep a chain from being loaded again.
    return Math.abs(Date.now() - (known?.at ?? this.#without.get(user) ?? 0));
  }

  /** @param {string} user @param {Devices} [known] */
  #loadOnce(user, known) {
    let loading = this.#loading.get(user);
    if (!loading) {
      loading = this.#limited(() => this.#load(user, known)).finally(() => this.#loading.delete(user));
      this.#loading.set(user, loading);
    }
    return loading;
  }

  /** Returns the devices that the nodes have at this moment. Waits for a connection. @param {string} user */
  async present(user) {
    for (const start = Date.now(); ; await new Promise((resolve) => setTimeout(resolve, PAUSE))) {
      try {
        const devices = await this.devices(user, 0);
        if (!devices || devices.at >= start) return devices;
      } catch (error) {
        if (!(/** @type {Refusal} */ (error).retry)) throw error;
      }
    }
  }

  /** Loads the chains that a user has ended, and stores those that count. @param {string} user */
  async loadEnded(user) {
    const ask = () => this.call("GET /v1/users/{user}/devices", { user, ended: true });
    const { entries, ended = [] } = await this.#paced(ask);
    const checked = await Promise.allSettled(ended.slice(-ENDED_MAX).map((chain) => devicesOf(user, chain)));
    const valid = ended.slice(-ENDED_MAX).filter((chain, i) => chain.length && checked[i].status === "fulfilled");
    const newest = valid.at(-1);
    if (!newest) return;
    await this.#vault.locked(async () => {
      /** @type {ChainRow | undefined} */
      const before = await this.#vault.get("chains", user);
      const now = this.clock.now();
      let row = before ?? (entries.length ? undefined : firstContactOf(user, newest, { at: Date.now(), now }));
      if (!row) return;
      // A restored cluster can lack a chain, too, but does not name it as ended.
      const isDeleted = !entries.length && valid.some((chain) => chain[0] === before?.chain[0]);
      if (isDeleted && !row.isEnded)
        row = { ...row, ...endingOf(row, now), isEnded: true, lastEntries: entriesAfter(row.chain, valid) };
      await this.#vault.write(chainRows([await withServed(row, valid)]));
    });
  }

  /** Returns the entries that the nodes have. @param {string} user @param {number} [attempts] @returns {Promise<string[]>} */
  async served(user, attempts) {
    const ask = () => this.call("GET /v1/users/{user}/devices", { user });
    try {
      return (await withRetry(() => this.#paced(ask), attempts)).entries;
    } catch (error) {
      if (/** @type {Refusal} */ (error).code === "not_found") return [];
      throw error;
    }
  }

  /** @param {string} user @param {Devices} [known] */
  async #load(user, known) {
    /** @type {string[]} */
    let chain;
    try {
      chain = await this.served(user, known && 1);
    } catch (error) {
      // The nodes cannot be reached. The known chain is still good.
      if (known && /** @type {Refusal} */ (error).retry) return known;
      throw error;
    }
    const valid = new Map([[user, await this.#verified(user, chain, known)]]);
    return this.#withDeletion(await this.#checkOf(await this.#store(valid, Date.now()), user));
  }

  /** Finds out whether a known chain that the nodes no longer serve has ended. @param {Devices | undefined} loaded */
  async #withDeletion(loaded) {
    if (loaded?.served !== 0 || loaded.isEnded || this.#isOwn(loaded)) return loaded;
    // After a failure, the next load asks again.
    await Promise.allSettled([this.loadEnded(loaded.user)]);
    return this.known(loaded.user);
  }

  /** Returns the served entries that count. Rejects a wrong chain. @param {string} user @param {string[]} chain @param {Devices} [known] */
  async #verified(user, chain, known) {
    try {
      await this.#checkedOnce(user, chain, known?.chain);
    } catch (cause) {
      if (cause instanceof SealError) throw cause;
      throw new SealError("seal_forged_chain", `the device chain of ${user} is forged or damaged`, { cause });
    }
    // A restored cluster can serve the chain from before the user began anew. It then lacks all entries of the present one.
    const isEarlier =
      known && this.#isOwn(known) && readEntry(known.chain[0]).before === (await hashOf(chain.at(-1) ?? ""));
    return isEarlier ? [] : chain;
  }

  /**
   * Stores verified chains. Returns the rows of their users.
   *
   * @param {Map<string, string[]>} chains @param {number} at @param {(row: ChainRow) => boolean} [stays] Whether a stored row stays.
   */
  #store(chains, at, stays) {
    return this.#vault.locked(async () => {
      const rows = await this.#stored([...chains.keys()]);
      /** @type {ChainRow[]} */
      const changed = [];
      for (const [user, chain] of chains) {
        const before = rows.get(user);
        if (before && stays?.(before)) continue;
        let row = accept(before, user, chain, at);
        if (before && row?.isNew) row = judgeOwn(before, row, (await this.#vault.get("self", "keys"))?.publicKey);
        if (row && row.chain[0] !== before?.chain[0] && (await this.#mayFollow(row, before)))
          row = { ...row, restartSeen: at };
        if (row) changed.push(withRemovals(withEnd(row, before, this.clock.now()), before, this.clock.now()));
        else this.#without.set(user, at);
      }
      if (changed.length) await this.#vault.write(chainRows(changed));
      for (const row of changed) rows.set(row.user, row);
      return rows;
    });
  }

  /** Whether other devices can have used another chain of this user. @param {ChainRow} row @param {ChainRow} [before] */
  async #mayFollow({ chain }, before) {
    return !!before || hasPredecessor(chain) || !!(await this.#vault.get("self", "restore"));
  }

  /** Ends the keys of all devices whose removal is known, and those of ended chains. The log has no more messages from before it. */
  endRemovedKeys() {
    return this.#vault.locked(async () => {
      const rows = [...(await this.rows()).values()].filter(({ leaving, ended }) => leaving || ended);
      if (rows.length) await this.#vault.write(chainRows(rows.map(({ leaving, ended, ...row }) => row)));
    });
  }

  /** @param {ChainRow} row @returns {Promise<Devices>} */
  async #check(row) {
    // Only checked chains are stored.
    const devices = await this.#checkedOnce(row.user, row.chain, row.chain);
    return { ...row, ...devices, ...(row.isEnded && { active: new Map() }) };
  }

  /** @param {string} user @param {string[]} chain @param {string[]} [stored] */
  #checkedOnce(user, chain, stored) {
    const text = chain.join("");
    let checked = this.#checked.get(user);
    if (checked?.text !== text) this.#checked.set(user, (checked = { text, result: devicesOf(user, chain, stored) }));
    return checked.result;
  }

  /**
   * Returns rows that make `devices` ask the nodes again, for users with devices that only others know so far.
   *
   * @param {readonly Member[]} members Members of an MLS group. @returns {Promise<Change[]>}
   */
  async outdated(members) {
    const rows = await this.rows();
    /** @type {ChainRow[]} */
    const changed = [];
    for (const member of members) {
      const row = rows.get(userOf(member));
      if (row && !(await this.#check(row)).all.has(member.key)) changed.push({ ...row, at: 0 });
    }
    return changed.length ? chainRows(changed) : [];
  }

  /** Agrees with new keys, unless the nodes have served yet another chain. @param {ChainRow} agreed */
  async agree({ user, chain }) {
    await this.change(user, (row) => (continues(row.chain, chain) ? { isNew: false, isHeld: false } : {}));
  }

  /** Counts a chain that was taken on first use as new keys, because the user may have written to another one. @param {ChainRow} first */
  async markNew({ user, chain }) {
    await this.change(user, (row) => (row.chain[0] === chain[0] && !row.isAgreed ? { isNew: true } : {}));
  }

  /** Changes the trust in a user. @param {string} user @param {(row: ChainRow) => Partial<ChainRow>} change */
  async change(user, change) {
    await this.#vault.locked(async () => {
      const row = await this.#vault.get("chains", user);
      if (row) await this.#vault.write(chainRows([{ ...row, ...change(row) }]));
    });
  }
}

/** Returns the rows to write for chains, with another version of the table. @param {ChainRow[]} rows @returns {Change[]} */
export const chainRows = (rows) => [
  ...rows.map((row) => ({ table: "chains", key: row.user, row })),
  { table: "self", key: "chains", row: toHex(random(8)) },
];

/**
 * Decides about a chain that the nodes serve, by the one that is known.
 *
 * @param {ChainRow | undefined} known @param {string} user @param {string[]} chain @param {number} at
 * @returns {ChainRow | undefined}
 */
export function accept(known, user, chain, at) {
  if (!known) return chain.length ? { user, chain, at } : undefined;
  const { isEnded, lastEntries, isStranger, ...present } = known;
  if (continues(chain, known.chain)) return { ...present, chain, at, served: undefined };
  // An older state, for example after the loss of a node's disk. Removed devices stay removed.
  if (continues(known.chain, chain)) return { ...known, at, served: chain.length };
  const isHeld = known.compared || known.isHeld;
  const firsts = [...new Set([...(known.firsts ?? []), known.chain[0]])];
  const past = { firsts, ...(firsts.includes(chain[0]) && { isFork: true }) };
  return { user, chain, at, isNew: true, isHeld, ...past, ...(hasBeenWriter(known) && { followsWriter: true }) };
}

/**
 * Follows an own chain that this device has just begun, or a branch with all known removals, as a restore can cause it. Leaves any
 * other to the user: a node can replay old entries and requests for approval. Changes nothing for contacts, whose chains lack the key.
 *
 * @param {ChainRow} known @param {ChainRow} row Row with `isNew`. @param {string} [key] Of this device. @returns {ChainRow}
 */
function judgeOwn(known, row, key) {
  const hasKey = (/** @type {string} */ entry) => readEntry(entry).key === key;
  const { chain } = row;
  const expected = known.isNew ? (known.expected ?? []) : known.chain;
  const begun = [...new Set([...(known.begun ?? []), known.chain[0]])].filter(hasKey);
  if (![...chain, ...expected, ...begun].some(hasKey)) return row;
  const isBegun = hasKey(chain[0]) && !begun.includes(chain[0]);
  const isBranch =
    chain[0] === expected[0] && expected.every((entry) => readEntry(entry).verb === "add" || chain.includes(entry));
  const follows = isBegun || (isBranch && chain.some(hasKey));
  return { ...row, begun, ...(follows ? { isNew: false, isHeld: false } : { expected }) };
}
