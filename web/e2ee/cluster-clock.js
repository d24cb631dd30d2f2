// Cluster clock: the time for keys. The clock of a device can be days off, and all devices must agree on lifetimes.

/** @import { Vault } from "./vault.js" */

/** Difference between two readings that counts as a change of the device's clock, in milliseconds. */
const TOLERANCE = 60_000;

export class ClusterClock {
  #vault;
  /** Milliseconds by which the cluster is ahead of this device. */
  #offset = 0;

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  /** Returns the time of the cluster, in milliseconds since 1970. Before the first reading, that of the device. */
  now() {
    return Date.now() + this.#offset;
  }

  /** Takes the last reading of any tab. */
  async load() {
    this.#offset = (await this.#vault.get("self", "clock")) ?? this.#offset;
  }

  /** Takes the time in the answer of a node. @param {{ server_time_ms?: number }} answer */
  async set({ server_time_ms: time }) {
    if (time === undefined || Math.abs(time - this.now()) < TOLERANCE) return;
    const offset = time - Date.now();
    await this.#vault.write([{ table: "self", key: "clock", row: offset }]);
    this.#offset = offset;
  }
}
