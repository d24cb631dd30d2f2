// Absences: records when this device is connected, and loads the members of its groups after a long time without a connection.
//
// A node can claim a gap and any time, so only the device's own clock proves an absence. The tab with the socket does this work.

import { lastHoleOf } from "../../client/encryption-port.js";
import { withRetry } from "../device-directory.js";
import { afterContact } from "./rules.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Absence, KnownReaders } from "./rules.js" */
/** @import { Parts } from "./watch.js" */

/** Key in the vault's table `self`. */
const ABSENCE = "absence";
/** Time between two records of a lasting connection, in milliseconds. */
const RECORD_EVERY = 3_600_000;

/** @param {string | undefined} state */
const isConnected = (state) => state === "live" || state === "catching-up";

export class Absences {
  #parts;
  #hooks;
  #end;
  /** State of the link. @type {string | undefined} */
  #state;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #isListing = false;
  /** Settles when the last contact is stored. @type {Promise<unknown>} */
  #recorded = Promise.resolve();

  /**
   * @param {Parts} parts
   * @param {{ found: (conv: Conv, members: string[]) => Promise<void>, listed: () => void }} hooks `found` stores the members of a
   * group. `listed` follows when the group has left `unlisted`.
   */
  constructor(parts, hooks) {
    this.#parts = parts;
    this.#hooks = hooks;
    this.#end = parts.chat.link.subscribe(({ state }) => {
      const old = this.#state;
      this.#state = state;
      if (state !== old && (isConnected(state) || isConnected(old))) this.#contact(state === "live");
    });
  }

  /** Returns the groups whose members this device has yet to load after an absence. @returns {Promise<Conv[]>} */
  async unlisted() {
    await this.#recorded;
    return (await this.#stored())?.unlisted ?? [];
  }

  stop() {
    this.#end();
    clearTimeout(this.#timer);
  }

  /** @returns {Promise<Absence | undefined>} */
  #stored() {
    return this.#parts.vault.get("self", ABSENCE);
  }

  /** @param {boolean} hasCaughtUp Whether the chat has just received all events. */
  #contact(hasCaughtUp) {
    const { chat, device } = this.#parts;
    clearTimeout(this.#timer);
    if (isConnected(this.#state)) this.#timer = setTimeout(() => this.#contact(false), RECORD_EVERY);
    if (!chat.leader) return;
    const recording = this.#record(hasCaughtUp);
    this.#recorded = Promise.allSettled([recording]);
    recording
      .then(() => this.#listGroups())
      .catch((error) => {
        if (!device.isOver) console.warn("rookery: cannot check who has joined during an absence:", error);
      });
  }

  /** @param {boolean} hasCaughtUp */
  async #record(hasCaughtUp) {
    const { chat, device, vault } = this.#parts;
    await device.started;
    await vault.locked(async () => {
      const [old, hole] = [await this.#stored(), lastHoleOf(chat.data)];
      const { row, hasMissed } = afterContact(old, { now: Date.now(), hole, hasCaughtUp });
      /** @type {KnownReaders[]} */
      const known = hasMissed ? await vault.all("readers") : [];
      if (hasMissed) row.unlisted = known.flatMap(({ conv, announced }) => (conv[0] === "g" && announced ? conv : []));
      if (JSON.stringify(row) !== JSON.stringify(old)) await vault.write([{ table: "self", key: ABSENCE, row }]);
    });
  }

  async #listGroups() {
    const { vault } = this.#parts;
    if (this.#isListing) return;
    this.#isListing = true;
    try {
      for (let conv; isConnected(this.#state) && (conv = (await this.unlisted())[0]);) {
        const members = await this.#membersOf(conv);
        // The time for this answer can have ended meanwhile.
        if ((await this.unlisted()).includes(conv)) await this.#hooks.found(conv, members);
        await vault.locked(() => this.#markListed(conv));
        this.#hooks.listed();
      }
    } finally {
      this.#isListing = false;
    }
  }

  /** @param {Conv} conv */
  async #markListed(conv) {
    const old = await this.#stored();
    const row = old && { ...old, unlisted: old.unlisted.filter((each) => each !== conv) };
    await this.#parts.vault.write([{ table: "self", key: ABSENCE, row }]);
  }

  /** @param {Conv} conv */
  async #membersOf(conv) {
    const load = () => this.#parts.directory.call("GET /v1/groups/{group}", { group: conv.slice(2) });
    const { members } = await withRetry(load).catch(
      // The nodes describe a group only to its members.
      (error) => (["not_found", "forbidden"].includes(error.code) ? { members: [] } : Promise.reject(error)),
    );
    return members.map(({ user }) => user);
  }
}
