// Synchronisation: one attempt to bring this device and the backup to the same lines.
//
// Promises: reads all segments before it writes, and uploads all files before their head.
// Never replaces a head that it cannot read, unless this device has read the whole backup before, or the user asks for it.

import { hashOf } from "../encoding.js";
import { SealError } from "../error.js";
import { removedKeys } from "../removed-devices.js";
import { applyCoverages } from "./coverages.js";
import { checkHead, writeHead } from "./head.js";
import { listOf } from "./layout.js";
import { Inventory } from "./inventory.js";
import { LocalRows } from "./local-rows.js";
import { Reader } from "./reader.js";
import { Records } from "./records.js";
import { RemoteFiles } from "./remote-files.js";
import { Writer } from "./writer.js";

/** @import { Calls, Conv } from "../../client/rookery.js" */
/** @import { Coverage } from "../../client/encryption-port.js" */
/** @import { Devices } from "../device-directory.js" */
/** @import { Parts } from "./backup.js" */
/** @import { FileCheck } from "./file-check.js" */
/** @import { Head } from "./head.js" */
/** @import { BackupKeys } from "./keys.js" */
/** @import { Index, Root } from "./layout.js" */
/** @import { Status } from "./status.js" */
/** @typedef {{ fileCheck: FileCheck, files: RemoteFiles, inventory: Inventory, records: Records, rows: LocalRows }} Workspace */
/** @typedef {Calls["GET /v1/backup"]["ok"]} Served */
/**
 * Readable part of the stored backup. `problem`: reason why more may exist.
 *
 * @typedef {{ root: Root, index: Index, head?: Head, key?: string, isIntact?: boolean, problem?: SealError }} Base
 */
/**
 * `convs`: changed conversations, if all others are known to be saved. `isRepair`: checks all files. `replace`: gives up a backup
 * that this device cannot read. `coverage`: that of this device before the run.
 *
 * @typedef {{ convs?: Set<Conv>, isRepair?: boolean, replace?: boolean, coverage?: Coverage }} Options
 */

/** Time between two checks of a segment, in milliseconds. */
const VERIFY_EVERY = 86_400_000;

export class Sync {
  #parts;
  #status;
  #keys;
  #workspace;
  #reader;

  /** @param {Parts} parts @param {Status} status @param {BackupKeys} keys @param {FileCheck} fileCheck @param {AbortSignal} signal */
  constructor(parts, status, keys, fileCheck, signal) {
    const { chat, vault } = parts;
    const inventory = new Inventory(vault);
    this.#parts = parts;
    this.#status = status;
    this.#keys = keys;
    this.#workspace = {
      inventory,
      fileCheck,
      files: new RemoteFiles(chat, signal),
      records: new Records(parts, inventory),
      rows: new LocalRows(chat, vault, inventory, signal),
    };
    this.#reader = new Reader(this.#workspace, (progress) =>
      status.update(({ n, earlier, shown }) =>
        n && !earlier?.length ? {} : { shown: { ...shown, state: "loading", progress }, isHistoryDue: true },
      ),
    );
  }

  /** Returns whether the backup has all lines of this device. @param {Options} options */
  async run(options) {
    const { device, directory } = this.#parts;
    const { inventory, records } = this.#workspace;
    // The answer has the last head that these devices have written.
    const removed = removedKeys((await directory.known(device.user))?.chain);
    const served = await directory.call("GET /v1/backup", {});
    // The chain is loaded second, so that it has the signer of the head.
    const own = await directory.devices(device.user, 0);
    if (!own || !device.isIn(own)) throw new SealError("seal_device_not_approved", "this device is not approved");
    await inventory.load();
    const base = await this.#open(served, own);
    if (removed.length)
      await this.#status.update(({ ended }) => ({
        ended: { ...Object.fromEntries(removed.map((key) => [key, served.n])), ...ended },
      }));
    const writer = await this.#read(base, served, options);
    if (base.problem && !options.replace) throw base.problem;
    if (!served.enabled) throw new SealError("backup_off", "this cluster stores no backups");
    const spares = await this.#parts.spares.records();
    if (!spares.length) throw new SealError("backup_no_spare", "a backup needs a passkey or a recovery code");

    const lost = await inventory.retain(writer.segments);
    const convs = options.convs && new Set([...options.convs, ...lost]);
    const { epoch } = this.#workspace.rows.log;
    const { isCoverageDue: wasDue = false, epoch: before = epoch } = await this.#status.read();
    // Not each renewal leaves a fork, by which the coverage of the earlier epoch stays valid.
    const isCoverageDue = await writer.addUnsaved(convs, options.coverage, wasDue || epoch !== before);
    await writer.compact();
    const root = await writer.finish(served, !!options.isRepair);
    const { head } = base;
    const key = (!head?.isKeyExposed && base.key) || (await this.#keys.create(own.chain));
    const isForAll = spares.every(({ name }) => head?.wrapped.has(name));
    const isSame = base.isIntact && key === base.key && JSON.stringify(root) === JSON.stringify(base.root);
    if (!isSame || !isForAll || options.isRepair)
      await this.#commit({ n: served.n + 1, at: directory.clock.now(), chain: own.chain, spares, key, root });
    await this.#status.update(() => ({ isCoverageDue, epoch }));
    await records.saved();
    await inventory.retain(writer.segments);
    await this.#reader.repair(writer.segments);
    await this.#status.show({ filesLeftOut: writer.filesLeftOut, damagedParts: writer.damaged.length });
    return !writer.hasMore;
  }

  /** @param {Served} served @param {Devices} own @returns {Promise<Base>} */
  async #open(served, own) {
    const { n: known = 0, index: knownIndex, ended = {}, taken } = await this.#status.read();
    /** @type {Base} */
    const empty = { root: { recent: [] }, index: { segments: [] } };
    await this.#status.show({ bytes: served.bytes, limit: served.bytes_max, ...(!served.head && { at: undefined }) });
    let head;
    try {
      head = served.head ? await checkHead(served.head, own) : undefined;
    } catch (error) {
      if (!(error instanceof SealError)) throw error;
      await this.#status.show({ notice: error.reasonCode === "backup_foreign" ? "foreign" : "damaged" });
      // A later head can have lines that this device lacks.
      return { ...empty, problem: known && served.n <= known ? undefined : error };
    }
    const n = head?.n ?? served.n;
    if (n < Math.max(known, served.n)) await this.#status.show({ notice: "older" });
    if (!head) return empty;
    const hash = await hashOf(served.head ?? "");
    if (head.signerKey in ended && hash !== taken) {
      await this.#status.show({ notice: known ? "older" : "foreign" });
      const problem = new SealError("backup_foreign", "a removed device has written this backup");
      return known ? empty : { ...empty, problem };
    }
    await this.#status.update(({ shown }) => ({ taken: hash, shown: { ...shown, at: head.at } }));
    const opened = await this.#keys.open(head);
    if (!opened) {
      const text = "this device lacks the key of the backup. Open the chat on another device, or use a spare key";
      return n < known ? empty : { ...empty, problem: new SealError("backup_locked", text) };
    }
    const index = await this.#reader.loadIndex(opened.root);
    if (index) return { ...opened, head, index, isIntact: true };
    await this.#status.show({ notice: "damaged" });
    const isKnown = opened.root.index?.id === knownIndex;
    const problem = isKnown ? undefined : new SealError("backup_damaged", "the index of the backup is damaged");
    return { ...empty, root: { recent: opened.root.recent }, head, key: opened.key, problem };
  }

  /** Stores all unknown lines. Returns a writer for the intact segments. @param {Base} base @param {Served} served @param {Options} options */
  async #read({ root, index, head, problem }, served, { convs, isRepair }) {
    const { trusted, earlier = [], verifiedAt = 0 } = await this.#status.read();
    const reader = this.#reader;
    const writer = new Writer(this.#workspace, root, index);
    const { segments } = writer;
    const isTrusted = !!head?.isSignerActive || trusted === served.head;
    const damaged = await reader.read(segments, isTrusted);
    const now = this.#parts.directory.clock.now();
    if (isRepair || now > verifiedAt + VERIFY_EVERY) {
      const turn = Math.floor(now / VERIFY_EVERY) % segments.length;
      damaged.push(...(await reader.verify(isRepair ? segments : segments.slice(turn, turn + 1))));
      await this.#status.update(() => ({ verifiedAt: now }));
    }
    // A file can return, for example with the disk of a node.
    const stillDamaged = convs ? writer.damaged : await reader.read(writer.damaged, isTrusted);
    writer.damaged = writer.damaged.filter((part) => stillDamaged.includes(part));
    writer.setAside(damaged, now);
    if (damaged.length) await this.#status.show({ notice: "damaged", damagedParts: writer.damaged.length });
    // The erasures of the present head are known by now, and hold for the replaced ones, too.
    for (const each of earlier)
      await reader.read(
        [...each.root.recent, ...((await reader.loadIndex(each.root))?.segments ?? [])],
        each.isTrusted,
      );
    await applyCoverages(this.#parts, !problem && !writer.damaged.length);
    await this.#status.update((row) => ({
      earlier: row.earlier?.slice(earlier.length),
      ...(head && !problem && { n: head.n, index: root.index?.id ?? row.index }),
    }));
    return writer;
  }

  /** @param {Omit<Parameters<typeof writeHead>[1], "list">} content */
  async #commit(content) {
    const { device, directory } = this.#parts;
    const { n, at, key, root } = content;
    const list = await this.#workspace.files.storeList(listOf(root.recent.concat(root.index ?? [])).text);
    const head = await writeHead(device, { ...content, list });
    const answer = await directory.call("PUT /v1/backup", { head });
    await this.#status.update(({ shown, missing = [] }) => ({
      n,
      index: root.index?.id,
      key,
      missing: [...new Set([...missing, ...answer.missing])],
      shown: { ...shown, at, bytes: answer.bytes },
    }));
  }
}
