// Records: the lines of a backup that are no messages, such as the keys of contacts and the settings of conversations.
//
// Devices can differ for good, for example in their colours. So a device writes a record only if the backup lacks it, or if its
// value differs from its *base*: the value that this device had after its last comparison with the backup.

import { messagesOf, readTimer } from "../../client/encryption-port.js";
import { contactRecords, takeContacts } from "../contact-records.js";
import { allAudiences, takeAudiences } from "../earlier-messages/audiences.js";
import { chainStartLines, takeChainStartLines } from "../earlier-messages/chain-start.js";
import { allNicknames, takeNicknames } from "../nicknames.js";
import { coverageLine, keepCoverage } from "./coverages.js";
import { hashOfRecord } from "./inventory.js";
import { keyOf } from "./lines.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Coverage } from "../../client/encryption-port.js" */
/** @import { Parts } from "./backup.js" */
/** @import { Inventory } from "./inventory.js" */
/** @import { Line } from "./lines.js" */
/** @typedef {{ key: string, hash: string, compared?: boolean }} Base */

const TABLE = "backup-bases";
/** Start of the name of a setting that is a nickname. Releases without nicknames keep such a line up to date, too. */
const NICKNAME = "nickname ";

export class Records {
  #parts;
  #inventory;
  /** Bases to store when the backup has all changed records. @type {Base[]} */
  #changed = [];

  /** @param {Parts} parts @param {Inventory} inventory */
  constructor(parts, inventory) {
    this.#parts = parts;
    this.#inventory = inventory;
  }

  /** @returns {Promise<Line[]>} */
  async #present() {
    const { chat, device, directory, vault, settings = {} } = this.#parts;
    const encrypted = new Set((await vault.all("conversations")).map(({ conv }) => conv));
    const talks = messagesOf(chat).summaries.map(({ conv, title, state, stateAt, timer }) => ({
      talk: conv,
      title: title ?? undefined,
      state: state && { ...state, seq: undefined },
      stateAt,
      timer,
      encrypted: encrypted.has(conv),
    }));
    const values = Object.entries(settings).map(([setting, { get }]) => ({ setting, value: get() }));
    return [...(await contactRecords(directory, device.user)), ...talks, ...values];
  }

  /** Returns the records to write. @returns {Promise<Line[]>} */
  async unsaved() {
    const { device, directory, vault } = this.#parts;
    const bases = new Map((await vault.all(TABLE)).map(({ key, hash }) => [key, hash]));
    const lines = [];
    for (const line of await this.#present()) {
      const key = keyOf(line) ?? "";
      // The default of a new device is no choice of the user.
      if (line.setting && line.value === undefined && !bases.has(key)) continue;
      const hash = await hashOfRecord(line);
      const saved = this.#inventory.entries.get(key);
      const isChanged = hash !== bases.get(key);
      if (isChanged) this.#changed.push({ key, hash, compared: line.compared });
      if (!saved || (isChanged && hash !== saved.hash))
        lines.push({ ...line, at: Math.max(directory.clock.now(), (saved?.at ?? 0) + 1) });
    }
    // These never change.
    const fixed = [...(await allAudiences(vault)), ...(await chainStartLines(vault, directory, device.user))];
    const added = fixed.filter((line) => !this.#inventory.entries.has(keyOf(line) ?? ""));
    return [...lines, ...this.#unsavedNicknames(), ...added.map((line) => ({ ...line, at: directory.clock.now() }))];
  }

  /** All devices agree on a nickname by the time of its change, so it needs no base. @returns {Line[]} */
  #unsavedNicknames() {
    return allNicknames(this.#parts.chat)
      .map(({ user, name, at }) => ({ setting: NICKNAME + user, value: name, at }))
      .filter((line) => line.at > (this.#inventory.entries.get(keyOf(line) ?? "")?.at ?? 0));
  }

  /** Returns the record for the coverage of this device. @param {Coverage} coverage */
  async ofCoverage(coverage) {
    const line = await coverageLine(this.#parts, coverage);
    const saved = this.#inventory.entries.get(keyOf(line) ?? "");
    return { ...line, at: Math.max(this.#parts.directory.clock.now(), (saved?.at ?? 0) + 1) };
  }

  /** The backup has the result of `unsaved`. */
  async saved() {
    const rows = this.#changed.splice(0).map((row) => ({ table: TABLE, key: row.key, row }));
    if (rows.length) await this.#parts.vault.write(rows);
  }

  /** Takes the records of a segment. @param {readonly Line[]} lines @param {boolean} isTrusted Whether the keys of contacts count. */
  async restore(lines, isTrusted) {
    const { device, directory, vault } = this.#parts;
    await takeAudiences(
      vault,
      lines.filter((line) => line.audience),
    );
    if (isTrusted) await takeChainStartLines(vault, lines);
    const nicknames = lines.flatMap(({ setting, value: name, at }) =>
      `${setting}`.startsWith(NICKNAME) ? { user: setting.slice(NICKNAME.length), name, at } : [],
    );
    if (nicknames.length) await takeNicknames(this.#parts.chat, nicknames);
    const records = lines.filter((line) => line.talk || line.setting || line.coverage || (line.contact && isTrusted));
    for (const [key = "", line] of new Map(records.sort((a, b) => a.at - b.at).map((each) => [keyOf(each), each]))) {
      if (!key || line.at <= (this.#inventory.entries.get(key)?.at ?? 0)) continue;
      /** @type {Base | undefined} */
      const base = await vault.get(TABLE, key);
      if (line.contact) await takeContacts({ vault, clock: directory.clock, me: device.user }, [line], base);
      else if (line.talk) await this.#restoreTalk(line);
      else if (line.coverage) await keepCoverage(this.#parts, line);
      else if (!base) await this.#restoreSetting(line);
    }
  }

  /** @param {Line} line */
  async #restoreTalk({ talk: name, title, state, stateAt = 0, timer: saved, encrypted }) {
    const { chat, conversations, device } = this.#parts;
    const conv = /** @type {Conv} */ (name);
    if (encrypted) await conversations.add(conv);
    if (device.isOver) return;
    const read = readTimer(saved, Infinity);
    const timer = read && { ...read, ...(saved.isCopy && { isCopy: true }) };
    const settings = { title: typeof title === "string" ? title : undefined, state, stateAt, timer };
    await messagesOf(chat).ingest([{ type: "settings", conv, ...settings }]);
  }

  /** @param {Line} line */
  async #restoreSetting({ setting: name, value }) {
    const { settings = {} } = this.#parts;
    if (Object.hasOwn(settings, name) && value !== undefined && settings[name].get() === undefined)
      await settings[name].set(value);
  }
}
