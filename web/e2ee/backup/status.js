// Status: the stored state of the backup on this device, which all tabs share.

/** @import { BackupState } from "../seal.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Root } from "./layout.js" */
/**
 * @typedef {object} StatusRow
 * @property {BackupState} shown
 * @property {number} [noticeAt] Time of `shown.notice`.
 * @property {number} [n] Number of the last head that this device has read to its end, or written.
 * @property {string} [index] Id of the index of that head.
 * @property {string} [key] Backup key of the last opened head.
 * @property {{ key: string, at: number }[]} [keys] Other backup keys, newest first.
 * @property {string[]} [handed] Backup keys that came with the approval.
 * @property {{ n: number, at: number }} [asked] Last question for the key of a head.
 * @property {number} [questionAt] Time of the newest question of another device.
 * @property {number} [answeredAt] Value of `questionAt` at the last answer.
 * @property {string} [trusted] Head whose signer was active when a spare key opened it.
 * @property {Record<string, number>} [ended] Removed devices whose heads no longer count, by key, with the number of the head then.
 * @property {string} [taken] Hash of the last head that has counted. It stays valid after the end of its signer.
 * @property {{ root: Root, isTrusted: boolean }[]} [earlier] Replaced heads that a spare key has opened, until they are read.
 * @property {number} [verifiedAt] Time of the last download that only checked a segment.
 * @property {string[]} [missing] Attachments that the nodes lack, until this device has looked for its copies.
 * @property {boolean} [isHistoryDue] Whether restored messages wait for their comparison with the nodes' history.
 * @property {string} [epoch] Of the log at the last write.
 * @property {boolean} [isCoverageDue] Whether this device has saved lines after its last coverage.
 */

export class Status {
  #vault;

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  /** @returns {Promise<StatusRow>} */
  async read() {
    return (await this.#vault.get("self", "backup")) ?? { shown: { state: "unknown" } };
  }

  /** @param {(row: StatusRow) => Partial<StatusRow>} change */
  update(change) {
    return this.#vault.locked(async () => {
      const old = await this.read();
      const row = { ...old, ...change(old) };
      if (JSON.stringify(row) !== JSON.stringify(old)) await this.#vault.write([{ table: "self", key: "backup", row }]);
    });
  }

  /** @param {Partial<BackupState>} changes */
  show(changes) {
    return this.update(({ shown }) => ({
      shown: { ...shown, ...changes },
      ...(changes.notice && { noticeAt: Date.now() }),
    }));
  }
}
