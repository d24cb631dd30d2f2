// Own device: its keys, its place in the device chain, and the approval of other devices.

import { live, timerDelay } from "../client/encryption-port.js";
import { offerOf } from "./backup/key-handover.js";
import { createKeys, devicesOf, digitsOf, isSpare, nextEntry, readEntry, sign } from "./device-chain.js";
import { withRetry } from "./device-directory.js";
import { noteChainStart } from "./earlier-messages/chain-start.js";
import { hashOf } from "./encoding.js";
import { SealError } from "./error.js";
import { Supply } from "./own-key-packages.js";
import { admitsVisitors, isShared, visitorEntry } from "./public-account.js";
import { awaitedDevices, oncePerRestore } from "./restores.js";
import { KEEP_FOR } from "./streams.js";

/** @import { Events, Refusal } from "../client/rookery.js" */
/** @import { Keys } from "./device-chain.js" */
/** @import { Devices, Directory } from "./device-directory.js" */
/** @import { DeviceState } from "./seal.js" */
/** @import { Vault } from "./vault.js" */
/** Request of a device to be approved. @typedef {{ device: string, key: string, text: string, at: number, offer?: string }} RequestRow */

/** Kind of the message by which a device asks the others for approval. Its body is an entry of the device chain. */
export const REQUEST = ".device";

const DAY = 86_400_000;
/** Time between two looks at the device chain while this device waits, in milliseconds. Longer after 10 minutes. */
const LOOK_EVERY = 2_000;
const LATER_EVERY = 60_000;
const LATER = 600_000;
/** Time between two looks while all is well, or after an error. */
const CHECK_EVERY = 3_600_000;
const RETRY_AFTER = 30_000;
/** Time after which a new device takes the place of signed-out ones. */
const ALONE_AFTER = 1_500;
/** Time in which another device can repeat its request, because the chain has grown. */
const REPEAT_WAIT = 30_000;
/** Entries that a visitor of a public account tries to append in one look. */
const VISITOR_ATTEMPTS = 6;
/** Time for which a device of the chain can be missing in the list of the cluster. A new one is listed later. */
const UNLISTED_FOR = 600_000;
/** Age from which a request for approval is ignored. */
const REQUEST_FOR = 7 * DAY;

export class OwnDevice {
  state = live(/** @type {DeviceState} */ ({ state: "starting" }));
  requests = live(/** @type {readonly { device: string }[]} */ ([]));
  /** Missing until the device has started. @type {Keys} */
  keys = /** @type {any} */ (undefined);
  #vault;
  #directory;
  #isPublic;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** Whether the user has signed out, or the page closes. */
  isOver = false;
  /** Whether the browser or the address lacks the cryptography, so that this device can never have keys. */
  isUnsupported = !globalThis.crypto?.subtle;
  /** @type {Promise<void> | undefined} */
  #looking;
  /** Whether this tab compares the device with the chain from time to time. Only one tab does. */
  #isKeeper = false;
  #end = () => {};
  /** Signed part of the request that was sent last. */
  #requested = "";
  /** Time from which this device is not in the chain. */
  #waitingSince = 0;
  /** Time from which no device that could approve this one is in the list of the cluster. */
  #aloneSince = 0;
  #wake = () => {};

  /**
   * @param {string} user @param {string} device @param {Vault} vault @param {Directory} directory
   * @param {boolean} [isPublic] Whether the password of the account is published.
   */
  constructor(user, device, vault, directory, isPublic = false) {
    this.user = user;
    this.device = device;
    this.id = `${user}/${device}`;
    this.#vault = vault;
    this.#directory = directory;
    this.#isPublic = isPublic;
    this.supply = new Supply(this, vault, directory);
    this.started = this.#start();
  }

  /** Whether this device is active in a chain of its user, and follows it. @param {Devices} [chain] */
  isIn(chain) {
    return chain?.active.get(this.device) === this.keys.publicKey && !chain.isNew;
  }

  /** Resolves when it is known whether this device can encrypt. */
  async ready() {
    await this.started;
    for await (const { state } of this.state) if (state !== "starting" || this.isOver) return;
  }

  /** Loads the keys, or creates them. */
  async #start() {
    try {
      if (this.isUnsupported) throw new Error("the page needs an address with https");
      this.keys = await this.#loadKeys();
      await this.show();
      this.#keepChain();
      if (this.state.peek().state === "starting") this.look();
    } catch (error) {
      const reason = `this browser cannot encrypt messages: ${/** @type {Error} */ (error).message}`;
      this.state.set({ state: "failed", reason, reasonCode: "seal_browser_unsupported" });
    }
  }

  /** Looks at the chain regularly, in one tab at a time. */
  #keepChain() {
    this.#vault.alone("device", async (lost) => {
      // The turn of this tab can come after its end.
      if (this.isOver) return;
      this.#isKeeper = true;
      this.look();
      await new Promise((resolve) => {
        this.#end = () => resolve(undefined);
        lost.addEventListener("abort", this.#end);
      });
      this.#isKeeper = false;
      clearTimeout(this.#timer);
      if (!this.isOver) this.#keepChain();
    });
  }

  stop() {
    this.isOver = true;
    clearTimeout(this.#timer);
    this.#end();
    this.#wake();
    this.state.set({ state: "starting" });
  }

  /** @param {boolean} [isRenewal] Whether the stored keys are of no use any more. @returns {Promise<Keys>} */
  #loadKeys(isRenewal) {
    return this.#vault.locked(async () => {
      const stored = await this.#vault.get("self", "keys");
      if (stored?.device === this.device && !(isRenewal && stored.publicKey === this.keys.publicKey)) return stored;
      const keys = await createKeys().catch((error) => {
        this.isUnsupported = true;
        throw error;
      });
      const row = { ...keys, device: this.device };
      // Key packages contain the key of the device, so none is offered again. Waiting messages can need those of this device.
      const until = this.#directory.clock.now() + KEEP_FOR;
      const packages = (await this.#vault.all("packages")).map((old) => ({
        table: "packages",
        key: old.ref,
        ...(stored?.device === this.device && { row: { ...old, since: 0, until: Math.min(old.until, until) } }),
      }));
      await this.#vault.write([{ table: "self", key: "keys", row }, ...packages]);
      return row;
    });
  }

  async renewKeys() {
    this.keys = await this.#loadKeys(true);
  }

  /** Shows a state in all tabs, also at the next start. @param {DeviceState} state */
  async #show(state) {
    if (this.isOver || JSON.stringify(state) === JSON.stringify(this.state.peek())) return;
    this.state.set(state);
    // The cause of a failure may be gone at the next start.
    if (state.state === "failed") return;
    await this.#vault.write([{ table: "self", key: "state", row: { ...state, device: this.device } }]);
  }

  /** Compares this device with the device chain, and continues the chain if necessary. @returns {Promise<void>} */
  look() {
    return (this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    }));
  }

  /** Looks after the cluster has changed. A running look may have seen the state before. */
  async lookAgain() {
    await this.#looking;
    await this.look();
  }

  async #look() {
    clearTimeout(this.#timer);
    let wait = RETRY_AFTER;
    try {
      const isActive = await this.#join();
      this.#waitingSince = isActive ? 0 : this.#waitingSince || Date.now();
      wait = isActive ? CHECK_EVERY : Date.now() < this.#waitingSince + LATER ? LOOK_EVERY : LATER_EVERY;
      if (isActive) {
        await this.supply.refill();
        await this.#show({ state: "active" });
        await this.#removeUnlisted();
      }
    } catch (error) {
      if (this.isOver) return;
      const { message, retry, code } = /** @type {Refusal} */ (error);
      // An active device needs no connection to the key directory to stay active.
      if (!retry && this.state.peek().state === "starting") {
        const isOld = code === "not_found" || code === "bad_request";
        await this.#show({
          state: "failed",
          reason: isOld ? "this version of the cluster cannot store keys" : message,
          reasonCode: isOld ? "seal_cluster_too_old" : undefined,
        });
        wait = CHECK_EVERY;
      }
      console.warn("rookery: cannot check the keys of this device:", error);
    }
    if (this.#isKeeper && !this.isOver) this.#timer = setTimeout(() => this.look(), timerDelay(wait));
  }

  /** Returns whether this device is in the chain. Begins the chain, or asks the other devices. @returns {Promise<boolean>} */
  async #join() {
    const { user, device, keys } = this;
    const own = await this.#directory.devices(user, 0);
    for (const entry of own?.chain.slice(own.served ?? own.chain.length) ?? []) await this.append(entry);
    if (this.isIn(own)) {
      // The nodes accept no chain that follows one which they never had. Only a restore explains that.
      const isLost = own?.served === 0 && !(await this.#directory.served(user)).length;
      if (isLost && (await oncePerRestore(this.#vault, () => this.#begin([])))) return this.#join();
      return true;
    }
    // Another device has begun anew. A request would let it approve this one, so the user decides.
    if (own?.isNew) {
      await this.#show({ state: "waiting" });
      return false;
    }
    // A chain accepts each key once: after its removal, a device needs another one.
    if (own?.all.has(keys.publicKey)) {
      await this.renewKeys();
      return this.#join();
    }
    if (this.#isPublic && admitsVisitors(own)) return this.#joinAsVisitor(own);
    const others = await this.#others(own);
    if (others === "unclear") return false;
    if (!own || others === "none") {
      if (this.#isPublic) return this.#joinAsVisitor(own);
      await this.#begin(own?.chain ?? []);
      return this.isIn(await this.#directory.devices(user, 0));
    }
    const signed = await nextEntry(user, own.chain, { add: device, key: keys.publicKey });
    await this.#show({ state: "waiting", digits: await digitsOf(user, device, keys.publicKey) });
    if (this.#requested !== signed) {
      const body = await sign(signed, device, keys);
      const offer = await offerOf(this);
      // One message a day at most, also after restarts. Safari's signatures are random, so the id covers none.
      const cid = `device-${new Date().toISOString().slice(0, 10)}-${(await hashOf(signed)).slice(0, 32)}`;
      await this.#directory.call("POST /v1/messages", { to: `u:${user}`, kind: REQUEST, body, cid, client: { offer } });
      this.#requested = signed;
    }
    return false;
  }

  /** Adds this device to the chain of a public account. Returns whether it is in the chain. @param {Devices} [own] */
  async #joinAsVisitor(own) {
    const { user, device, keys } = this;
    for (let attempt = 0; attempt < VISITOR_ATTEMPTS; attempt++) {
      const { entry, displaced } = await visitorEntry(user, own, device, keys);
      // The earliest visitor is signed out, or that device would take the place of the next one.
      if ((await this.append(entry)) && displaced && (await this.listed()).has(displaced)) {
        await this.#directory.call("DELETE /v1/devices/{device}", { device: displaced });
      }
      own = await this.#directory.devices(user, 0);
      if (own?.isNew && admitsVisitors(own)) {
        await this.#directory.agree(own);
        own = await this.#directory.known(user);
      }
      if (this.isIn(own) || !admitsVisitors(own)) break;
    }
    return this.isIn(own);
  }

  /**
   * Whether there are devices that can approve this one. Those that have signed out cannot.
   *
   * @param {Devices} [own] @returns {Promise<"some" | "none" | "unclear">}
   */
  async #others(own) {
    // The name of this device with another key counts, too: its keys may only be out of reach.
    const active = [...(own?.active.keys() ?? [])];
    if (!active.length) return "none";
    // A new chain would end the spare keys, so only the user can decide on it.
    if (active.some(isSpare)) return "some";
    const listed = await this.listed();
    const isAlone = !active.some((device) => listed.has(device));
    // A device is in the list once it has connected: this one, too.
    this.#aloneSince = isAlone && listed.has(this.device) ? this.#aloneSince || Date.now() : 0;
    if (!isAlone) return "some";
    return this.#aloneSince && this.#aloneSince < Date.now() - ALONE_AFTER ? "none" : "unclear";
  }

  /** Devices of the user that the cluster knows. @returns {Promise<Set<string>>} */
  async listed() {
    const { devices } = await withRetry(() => this.#directory.call("GET /v1/devices", {}));
    return new Set(devices.map(({ device }) => device));
  }

  /**
   * Adds an entry to the own chain. Returns false if another device was faster.
   *
   * @param {string} entry @param {{ spare?: string, spares?: boolean }} [fields] Further fields of the request.
   */
  async append(entry, fields) {
    const spares = isSpare(readEntry(entry).device) || undefined;
    try {
      await this.#directory.call("POST /v1/devices", { entry, spares, ...fields });
      return true;
    } catch (error) {
      if (/** @type {Refusal} */ (error).code !== "conflict") throw error;
      return false;
    }
  }

  /**
   * Begins a chain with this device. Returns false if another device was faster.
   *
   * @param {readonly string[]} before Chain that it replaces. @param {boolean} [endsSpares] Whether the user gives up its spare keys.
   */
  async #begin(before, endsSpares) {
    const { user, device, keys } = this;
    const entry = await sign(await nextEntry(user, before, { add: device, key: keys.publicKey }, true), device, keys);
    const hasBegun = await this.append(entry, endsSpares ? { spares: true } : {});
    if (hasBegun) await noteChainStart(this.#vault, entry);
    return hasBegun;
  }

  // Key packages

  /** A key package was used up. */
  used() {
    this.supply.refill().catch((error) => this.isOver || console.warn("rookery: cannot upload new keys:", error));
  }

  // Other devices

  /** Another device of the user, or an earlier one, asks for approval. @param {Events["message"]} message */
  async requested({ from, conv, body = "", at, client }) {
    const entry = readEntry(body);
    const { user, verb, device, key } = entry;
    const isOwn = from === this.user && conv === `u:${from}` && user === from && verb === "add";
    if (!isOwn || device === this.device || isSpare(device)) return;
    const isOld = () => at < this.#directory.clock.now() - REQUEST_FOR;
    // The clock of this device may have been changed since the last reading.
    if (isOld()) await withRetry(() => this.supply.read());
    if (isOld()) return;
    const old = await this.#vault.get("requests", device);
    if (old?.at > at) return;
    const row = { device, key, text: body, at, offer: Object(client).offer };
    await this.#vault.write([{ table: "requests", key: device, row }]);
    this.#wake();
  }

  /** Shows the stored state of this device, and the devices that wait for approval. */
  async show() {
    await this.#directory.clock.load();
    const { device: present, ...state } = (await this.#vault.get("self", "state")) ?? {};
    if (present === this.device) {
      // Another tab can have renewed them.
      this.keys = await this.#vault.get("self", "keys");
      if (JSON.stringify(state) !== JSON.stringify(this.state.peek())) this.state.set(state);
    }
    const own = await this.#directory.known(this.user);
    /** @type {RequestRow[]} */
    const rows = await this.#vault.all("requests");
    const waiting = rows.filter(({ key }) => own && !own.all.has(key)).map(({ device }) => ({ device }));
    if (JSON.stringify(waiting) !== JSON.stringify(this.requests.peek())) this.requests.set(waiting);
  }

  /**
   * @param {string} device @param {string} digits
   * @param {(request: RequestRow) => Promise<void>} prepare Runs before the approval, after which this device can close at once.
   */
  async approve(device, digits, prepare) {
    const { user, keys } = this;
    /** @type {RequestRow | undefined} */
    let request = await this.#vault.get("requests", device);
    if (!request) throw new SealError("seal_no_approval_request", `${device} does not wait for approval`);
    const { key } = request;
    if (digits.replace(/\D/g, "") !== (await digitsOf(user, device, key)).replace(/ /g, "")) {
      throw new SealError("seal_wrong_digits", "these are not the digits of the other device. Compare them again");
    }
    for (const end = Date.now() + REPEAT_WAIT; Date.now() < end && !this.isOver;) {
      const own = await this.#directory.devices(user, 0);
      if (!own || !this.isIn(own))
        throw new SealError("seal_device_not_approved", "this device is not approved itself");
      if (own.all.has(key)) return;
      request = await this.#vault.get("requests", device);
      const isNext =
        request && readEntry(request.text).signed === (await nextEntry(user, own.chain, { add: device, key }));
      // A device that has lost its newest keys is still in the chain with them.
      if (own.active.has(device)) await this.remove(device);
      // The entry of the other device must follow the newest one. It sends another one after each change of the chain.
      else if (request && isNext) {
        const entry = await sign(request.text, this.device, keys);
        // A wrong entry would spoil the whole chain.
        await devicesOf(user, [...own.chain, entry]);
        await prepare(request);
        await this.append(entry);
      } else
        await new Promise((resolve) => {
          this.#wake = () => resolve(undefined);
          setTimeout(resolve, 1_000);
        });
    }
    throw new SealError(
      "seal_device_offline",
      `${device} must be online for its approval. Open the chat there, and try again`,
    );
  }

  /** Removes a device from the chain, so that it gets no more keys. @param {string} device */
  async remove(device) {
    for (let attempt = 0; attempt < 5; attempt++) {
      const own = await this.#directory.devices(this.user, 0);
      if (!own?.active.has(device)) return;
      await this.append(await sign(await nextEntry(this.user, own.chain, { remove: device }), this.device, this.keys));
    }
  }

  /** Removes devices that the user has removed from the cluster, or signed out. */
  async #removeUnlisted() {
    const own = await this.#directory.known(this.user);
    const listed = await this.listed();
    const awaited = await awaitedDevices(this.#vault, listed, this.#directory.clock.now());
    const unlisted = [...(own?.active ?? [])]
      .filter(([device, key]) => !listed.has(device) && device !== this.device && !isShared(key))
      .map(([device]) => device)
      .filter((device) => !awaited.includes(device) && !isSpare(device));
    /** Time of the first look that has missed each device. It is stored, because a page may live for seconds. @type {Map<string, number>} */
    const before = new Map(await this.#vault.get("self", "unlisted"));
    const now = this.#directory.clock.now();
    const row = unlisted.map((device) => /** @type {const} */ ([device, Math.min(before.get(device) ?? now, now)]));
    if (`${row}` !== `${[...before]}`) await this.#vault.write([{ table: "self", key: "unlisted", row }]);
    for (const [device, since] of row) if (since <= now - UNLISTED_FOR) await this.remove(device);
  }

  /** Begins a new device chain with this device alone. */
  async beginAnew() {
    const served = await this.#directory.served(this.user);
    const hasSpares = served.some((entry) => entry.includes("\nadd .spare-"));
    if (!(await this.#begin(served, hasSpares)))
      throw new SealError("seal_devices_changed", "another device has changed the list of devices. Try again");
    await this.lookAgain();
  }
}
