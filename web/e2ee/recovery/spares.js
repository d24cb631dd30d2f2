// Spare keys of the signed-in user: adds them, lets one approve this device, and follows their uses and changes.
//
// The checked chain decides which spare keys exist. This device keeps a copy of their records, and gives it back to nodes that
// have lost one. It stores no seed and no private key of a spare key.

import { live } from "../../client/encryption-port.js";
import { queue } from "../concurrency-limit.js";
import { isSpare, nextEntry, readEntry, sign } from "../device-chain.js";
import { hashOf, random, toHex } from "../encoding.js";
import { SealError } from "../error.js";
import { admitsVisitors, countDevices, DEVICES_MAX } from "../public-account.js";
import { lastUse, noticesOf } from "./notices.js";
import { seedOf } from "./spare-code.js";
import { checkRecord, deriveSpare, recordOf } from "./spare-key.js";

/** @import { Calls } from "../../client/rookery.js" */
/** @import { Devices, Directory } from "../device-directory.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { Seed, SparesState } from "../seal.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Seen } from "./notices.js" */
/** @import { SpareSecret } from "./spare-key.js" */
/** @typedef {Calls["GET /v1/spares"]["ok"]} Served */
/** Spare key with a checked record. @typedef {Served["spares"][number] & { record: string, kind: string }} Checked */
/** @typedef {{ enabled: boolean, spares: Checked[], seen?: Seen }} SparesRow */

/** Kind of the message that makes the user's other devices load the spare keys again. It has no content, and proves nothing. */
export const SPARE_HINT = ".spare";

/** Limit of the nodes. */
const SPARES_MAX = 4;
const PRF_BYTES = 32;
/** Entries that one action tries to append, while other devices change the chain. */
const ATTEMPTS = 6;
/** Age from which the records are loaded again, in milliseconds: below the time between two looks at the chain. */
const MAX_AGE = 3_000_000;

/** @param {Devices} [own] */
const namesIn = (own) => [...(own?.active.keys() ?? [])].filter(isSpare);
const changedMeanwhile = () =>
  new SealError("seal_devices_changed", "another device has changed the list of devices. Try again");

export class Spares {
  state = live(/** @type {SparesState} */ ({ canAdd: false, list: [], notices: [] }));
  #device;
  #vault;
  #directory;
  #inOrder = queue();
  /** Newest entry of the chain at the last attempt to load the records, and its time. @type {{ last?: string, at: number }} */
  #attempt = { at: 0 };
  /** Loading that has not begun. Further callers share it. @type {Promise<void> | undefined} */
  #planned;
  /** State that the present notices cover. @type {Seen | undefined} */
  #shown;

  /** @param {OwnDevice} device @param {Vault} vault @param {Directory} directory */
  constructor(device, vault, directory) {
    this.#device = device;
    this.#vault = vault;
    this.#directory = directory;
  }

  /** @param {Seed} seed */
  async secretOf(seed) {
    if ("code" in seed) return deriveSpare(this.#device.user, await seedOf(seed.code));
    if (seed.prf?.length !== PRF_BYTES) throw new TypeError(`\`prf\` must be a Uint8Array of ${PRF_BYTES} bytes`);
    return deriveSpare(this.#device.user, seed.prf);
  }

  /** Returns the checked records of the present spare keys. */
  async records() {
    await this.refresh();
    const own = await this.#directory.known(this.#device.user);
    // A node can serve an invented chain at any moment, and its spare keys would get the backup key.
    if (!own || !this.#device.isIn(own)) throw new SealError("seal_device_not_approved", "this device is not approved");
    const { spares } = await this.#row();
    const records = await Promise.all(spares.map(({ record }) => checkRecord(record, own)));
    return records.filter((record) => !!record);
  }

  /** Adds a spare key, and returns its name. A repetition changes nothing. @param {Seed} seed */
  async add(seed) {
    const secret = await this.secretOf(seed);
    const { name, keys } = secret;
    const { user, device } = this.#device;
    const spare = await recordOf(user, "code" in seed ? "code" : "passkey", secret);
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      await this.refresh();
      const own = await this.#directory.known(user);
      if (!own || !this.#device.isIn(own))
        throw new SealError("seal_device_not_approved", "this device is not approved itself");
      if (own.active.get(name) === keys.publicKey) return name;
      if (own.all.has(keys.publicKey))
        throw new SealError("seal_spare_removed", "this spare key was removed. Create a new code or passkey");
      if (!(await this.#row()).enabled || admitsVisitors(own))
        throw new SealError("seal_spares_off", "the cluster stores no spare keys for this account");
      if (namesIn(own).length >= SPARES_MAX)
        throw new SealError("seal_too_many_spares", `an account has up to ${SPARES_MAX} spare keys. Remove one first`);
      const entry = await sign(await nextEntry(user, own.chain, { add: name, key: keys.publicKey }), name, keys);
      if (!(await this.#device.append(await sign(entry, device, this.#device.keys), { spare }))) continue;
      await this.announce();
      return name;
    }
    throw changedMeanwhile();
  }

  /**
   * Adds this device to the chain. The spare key's own entry proves that no node has invented the chain.
   *
   * @param {SpareSecret} secret @param {() => Promise<unknown>} prepare Runs once after this proof, and before the addition.
   */
  async approveThisDevice({ name, keys }, prepare) {
    const { user } = this.#device;
    await this.#undoReplacement({ name, keys });
    let prepared;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const own = await this.#directory.devices(user, 0);
      if (own?.active.get(name) !== keys.publicKey) {
        throw own?.all.has(keys.publicKey)
          ? new SealError("seal_spare_removed", "this spare key was removed. Use another one")
          : new SealError("seal_spare_unknown", `the device chain of ${user} does not have this spare key`);
      }
      const isIn = this.#device.isIn(own);
      // The earlier chain may be invented, and have these keys. A node could serve it again, and get the restored messages.
      if (own.isNew) {
        await this.#device.renewKeys();
        await this.#directory.agree(own);
      }
      await (prepared ??= prepare());
      if (isIn) return;
      // After its removal, a device gets other keys with its next look.
      if (own.all.has(this.#device.keys.publicKey)) await this.#device.lookAgain();
      else await this.#device.append(await sign(await this.#nextEntry(own), name, keys));
    }
    throw changedMeanwhile();
  }

  /** Brings back the chain of a spare key, if an older token has replaced it. @param {Pick<SpareSecret, "name" | "keys">} secret */
  async #undoReplacement({ name, keys }) {
    const { user } = this.#device;
    const own = await this.#directory.devices(user, 0);
    if (!own || own.all.has(keys.publicKey) || /^0+$/.test(readEntry(own.chain[0]).before)) return;
    const text = `rookery undo 1\nuser ${user}\nchain ${await hashOf(own.chain[own.chain.length - 1])}\n`;
    const signature = (await sign(text, name, keys)).trimEnd().split(" ").at(-1) ?? "";
    await this.#directory.call("POST /v1/spares/undo", { signature }).catch((error) => {
      // The caller reports a spare key that stays unknown.
      if (error.retry) throw error;
    });
  }

  /** Returns the entry that adds this device, or one that makes room for it. @param {Devices} own */
  async #nextEntry(own) {
    const { user, device, keys } = this.#device;
    // This device has lost its earlier keys.
    if (own.active.has(device)) return nextEntry(user, own.chain, { remove: device });
    if (countDevices(own) < DEVICES_MAX)
      return sign(await nextEntry(user, own.chain, { add: device, key: keys.publicKey }), device, keys);
    const listed = await this.#device.listed();
    const gone = [...own.active.keys()].find((each) => !isSpare(each) && !listed.has(each));
    if (gone) return nextEntry(user, own.chain, { remove: gone });
    throw new SealError("seal_too_many_devices", `an account has up to ${DEVICES_MAX} devices. Remove one first`);
  }

  /** Shows a change on all devices. Never rejects: they also find it with their next look at the chain. */
  async announce() {
    const hint = { to: `u:${this.#device.user}`, kind: SPARE_HINT, body: "", cid: `spare-${toHex(random(16))}` };
    await this.#directory.call("POST /v1/messages", hint).catch((error) => this.#warn(error));
    await this.check();
  }

  /** Loads the chain and the records. */
  refresh() {
    return (this.#planned ??= this.#inOrder(async () => {
      this.#planned = undefined;
      await this.#load();
      await this.#show();
    }));
  }

  /** Does the same, and never rejects. */
  check() {
    return this.refresh().catch((error) => this.#warn(error));
  }

  /** The chat has a connection. A code may have been used meanwhile. */
  connected() {
    if (this.state.peek().list.length) void this.check();
  }

  /** Shows the stored state. Loads the records after a change of the chain. */
  async show() {
    const last = (await this.#show())?.chain.at(-1);
    if (!last || (last === this.#attempt.last && Math.abs(Date.now() - this.#attempt.at) < MAX_AGE)) return;
    this.#attempt = { last, at: Date.now() };
    void this.check();
  }

  async dismissNotices() {
    const seen = this.#shown;
    await this.#vault.locked(async () => this.#store({ ...(await this.#row()), seen }));
    await this.#show();
  }

  async #load() {
    await this.#device.started;
    const own = this.#device.keys && (await this.#directory.devices(this.#device.user, 0));
    if (!own) return;
    this.#attempt = { last: own.chain.at(-1), at: Date.now() };
    /** @type {Served} */
    const served = await this.#directory.call("GET /v1/spares", {});
    const spares = await this.#vault.locked(async () => {
      const before = await this.#row();
      /** @type {Map<string, Checked>} */
      const valid = new Map();
      for (const spare of [...before.spares, ...served.spares]) {
        const record = spare.record ?? "";
        const checked = await checkRecord(record, own);
        if (checked?.name === spare.name) valid.set(spare.name, { ...spare, record, kind: checked.kind });
      }
      const row = { enabled: served.enabled, spares: [...valid.values()], seen: this.#seen(own, before, served) };
      if (JSON.stringify(row) !== JSON.stringify(before)) await this.#store(row);
      return row.spares;
    });
    if (served.enabled && this.#device.isIn(own)) await this.#repair(spares, served);
  }

  /** Stores records again that the nodes have lost, and codes whose sign-in ended with all logins. @param {Checked[]} spares @param {Served} served */
  async #repair(spares, served) {
    for (const { name, record, kind } of spares) {
      const stored = served.spares.find((each) => each.name === name && each.record === record);
      if (stored && (stored.signs_in || kind !== "code")) continue;
      await this.#directory.call("PUT /v1/spares/{name}", { name, record }).catch((error) => this.#warn(error));
    }
  }

  /** Notices begin after the entry of this device. @param {Devices} own @param {SparesRow} before @param {Served} served */
  #seen(own, { seen, spares }, served) {
    const [first] = own.chain;
    if (seen?.first === first || !this.#device.isIn(own)) return seen;
    const entries = own.chain.findIndex((entry) => readEntry(entry).key === this.#device.keys.publicKey) + 1;
    return { first, entries, usedAt: lastUse(served.spares), isLost: !!seen && spares.length > 0 };
  }

  /** Returns the chain that it has shown. */
  async #show() {
    if (!this.#device.keys) return;
    const [own, { enabled, spares, seen }] = await Promise.all([this.#directory.known(this.#device.user), this.#row()]);
    if (!own || this.#device.isOver) return;
    const list = namesIn(own).map((name) => {
      const { kind, added_at: addedAt } = spares.find((spare) => spare.name === name) ?? {};
      return { name, kind, addedAt };
    });
    const isFollowed = seen?.first === own.chain[0];
    this.#shown = isFollowed ? { first: seen.first, entries: own.chain.length, usedAt: lastUse(spares) } : seen;
    const state = {
      canAdd: enabled && this.#device.isIn(own) && !admitsVisitors(own) && list.length < SPARES_MAX,
      list,
      notices: isFollowed ? noticesOf(own.chain, spares, seen, this.#device.device) : [],
    };
    if (JSON.stringify(state) !== JSON.stringify(this.state.peek())) this.state.set(state);
    return own;
  }

  /** @returns {Promise<SparesRow>} */
  async #row() {
    return (await this.#vault.get("self", "spares")) ?? { enabled: false, spares: [] };
  }

  /** @param {SparesRow} row */
  #store(row) {
    return this.#vault.write([{ table: "self", key: "spares", row }]);
  }

  /** @param {unknown} error */
  #warn(error) {
    if (!this.#device.isOver) console.warn("rookery: cannot update the spare keys:", error);
  }
}
