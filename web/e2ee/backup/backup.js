// Encrypted backup: keeps the messages of a user on the nodes, for new devices.
// `docs/clients/backup-format.md` has the format.
//
// A backup is a set of lines (`lines.js`) in encrypted segments (`layout.js`, `remote-files.js`). A signed head (`head.js`) names
// them, and `keys.js` has its key. This file decides when `sync.js` runs. There, `reader.js` stores unknown segments and notes
// them in `inventory.js`. Then `writer.js` adds the lines that `local-rows.js` and `records.js` miss in the inventory.

import {
  DELETE,
  changedConversation,
  isNewGap,
  isSilent,
  live,
  messageIn,
  timerDelay,
} from "../../client/encryption-port.js";
import { queue } from "../concurrency-limit.js";
import { isSpare } from "../device-chain.js";
import { SealError } from "../error.js";
import { presentCoverage } from "./coverages.js";
import { FileCheck } from "./file-check.js";
import { compareWithHistory, uploadMissing } from "./follow-up.js";
import { BackupKeys } from "./keys.js";
import { Status } from "./status.js";
import { Sync } from "./sync.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Change, ChatPort } from "../../client/encryption-port.js" */
/** @import { Content } from "../content-copies.js" */
/** @import { Directory } from "../device-directory.js" */
/** @import { EncryptedConversations } from "../encrypted-conversations.js" */
/** @import { OwnDevice } from "../own-device.js" */
/** @import { SpareRecord, SpareSecret } from "../recovery/spare-key.js" */
/** @import { BackupState, SealOptions } from "../seal.js" */
/** @import { Vault } from "../vault.js" */
/** @import { Options } from "./sync.js" */
/**
 * Other parts of the encryption. `post` encrypts and sends a message. `ended` is called after each run.
 *
 * @typedef {{ chat: ChatPort, device: OwnDevice, vault: Vault, directory: Directory, conversations: EncryptedConversations,
 *   spares: { records(): Promise<SpareRecord[]> }, settings?: SealOptions["settings"],
 *   post: (conv: Conv, content: Content) => Promise<void>, ended: () => void }} Parts
 */

/** Time from a change to its write, unless the page is hidden before. All times are in milliseconds. */
const WRITE_AFTER = 300_000;
/** The same for a message of this device. No other user can send it again after the loss of the device. */
const OWN_AFTER = 7_000;
/** Time between two runs without new messages. Such a run finds changed settings. */
const RUN_EVERY = 600_000;
/** Pause after the first failure. Each further one is twice as long. */
const RETRY_AFTER = 30_000;
const RETRY_MAX = 3_600_000;
/** Time for which a logout waits for the backup. */
const LOGOUT_WAIT = 10_000;
const NOTICE_FOR = 7 * 86_400_000;
/** Number of attempts while other devices write first. */
const ATTEMPTS = 8;

/** States for the reasons that are no failure. @type {Record<string, BackupState["state"] | undefined>} */
const IDLE_STATES = { backup_off: "off", backup_no_spare: "none" };

/** Returns the reason for the user. @param {any} cause */
function reasonFor(cause) {
  if (cause instanceof SealError) return cause;
  if (cause?.code === "too_large")
    return new SealError("backup_full", `the backup is over a limit: ${cause.message}`, { cause });
  return new SealError("backup_unreachable", `the backup was not stored: ${cause?.message ?? cause}`, { cause });
}

/** Returns the time from a change of the chat to its write. @param {Change} change @param {string} user */
function waitAfter(change, user) {
  const { table, row, sent, isLocal } = change;
  // A backup has no disappearing message.
  const isOwnErasure = messageIn(change)?.erased && row.from === user && !row.ttl_s;
  if (isOwnErasure || isNewGap(change) || (table === "outbox" && row?.kind === DELETE && !row.sealed && !row.refusal))
    return 0;
  if (table === "nicknames" && row?.isLocal) return 0;
  if (isLocal && sent && !sent.ttl_s && (!isSilent(sent) || sent.reply_to)) return OWN_AFTER;
  return changedConversation(change) ? WRITE_AFTER : Infinity;
}

export class Backup {
  state = live(/** @type {BackupState} */ ({ state: "unknown" }));
  #parts;
  #status;
  #keys;
  #fileCheck = new FileCheck();
  #end = new AbortController();
  #queues = { sync: queue(), files: queue(), history: queue() };
  /** Conversations with changes since the last run. Missing if the next run compares all. @type {Set<Conv> | undefined} */
  #changed;
  /** Newest entry of the own chain at the last look. @type {string | undefined} */
  #entry;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #dueAt = Infinity;
  /** Whether a run waits for its turn. It covers all changes until then. */
  #isQueued = false;
  #failures = 0;
  /** Number of times that this page may have missed erasures, beginning with its start, and that number before the last run. */
  #absences = { seen: 1, read: 0 };
  #subscriptions;

  /** @param {Parts} parts */
  constructor(parts) {
    const { chat, device } = parts;
    this.#parts = parts;
    this.#status = new Status(parts.vault);
    this.#keys = new BackupKeys(parts, this.#status);
    this.#subscriptions = [
      device.state.subscribe(({ state }) => state === "active" && this.#schedule()),
      chat.link.subscribe(({ state }) => state === "live" && this.#schedule()),
      chat.on("changed", (changes) => this.#noteChanges(changes)),
      chat.on("logout", (waitFor) => waitFor(this.#saveBeforeLogout())),
    ];
    // A phone stops a hidden page after a few seconds.
    const saveIfHidden = () => document.hidden && this.#changed?.size && this.#schedule();
    globalThis.document?.addEventListener("visibilitychange", saveIfHidden, { signal: this.#end.signal });
  }

  /** Resolves when the nodes have all that this device has. @param {{ replace?: boolean }} [options] */
  save({ replace } = {}) {
    return this.#run({ replace });
  }

  /** Opens the backup with a spare key, and loads it in the background. @param {SpareSecret} spare @param {number} [before] */
  async unlock(spare, before) {
    const isOpen = await this.#keys.unlock(spare, before);
    if (isOpen) await this.#status.show({ state: "loading", progress: 0, reasonCode: undefined });
    this.#changed = undefined;
    await this.show();
    this.#schedule();
    return isOpen;
  }

  /** Takes a decrypted message of the kind `.backup`. @param {{ conv: string, from: string, at: number }} message @param {string} body */
  async receive({ conv, from, at }, body) {
    if (from !== this.#parts.device.user || conv !== `u:${from}`) return;
    await this.#keys.receive(body, at);
    this.#schedule();
  }

  /** @param {Parameters<BackupKeys["handOver"]>[0]} request Request of a device that is about to be approved. */
  handOver(request) {
    return this.#keys.handOver(request);
  }

  /** @param {Parameters<BackupKeys["takeOver"]>[0]} message Message that `handOver` has sent. */
  async takeOver(message) {
    await this.#keys.takeOver(message);
    this.#schedule();
  }

  /** Whether the backup still brings messages, or these wait for the erasures in the nodes' history. */
  async isRestoring() {
    const { shown, isHistoryDue } = await this.#status.read();
    return this.#absences.read < this.#absences.seen || shown.state === "loading" || !!isHistoryDue;
  }

  /** Shows the stored state. A changed device chain can need another head. */
  async show() {
    const { device, directory } = this.#parts;
    const entry = (await directory.known(device.user))?.chain.at(-1);
    if (entry !== this.#entry) this.#schedule();
    this.#entry = entry;
    const { shown, noticeAt = 0 } = await this.#status.read();
    // A spare key opens the backup before the approval, which can fail.
    if (shown.state === "loading" && device.state.peek().state !== "active") return;
    const state = noticeAt > Date.now() - NOTICE_FOR ? shown : { ...shown, notice: undefined };
    if (JSON.stringify(state) !== JSON.stringify(this.state.peek())) this.state.set(state);
  }

  stop() {
    this.#end.abort();
    clearTimeout(this.#timer);
    for (const end of this.#subscriptions) end();
  }

  /** @param {Change[]} changes */
  #noteChanges(changes) {
    for (const change of changes) {
      const conv = changedConversation(change);
      if (conv) this.#changed?.add(conv);
      if (isNewGap(change)) this.#absences.seen++;
      if (!this.#failures) this.#schedule(waitAfter(change, this.#parts.device.user));
    }
  }

  #schedule(wait = 0) {
    const at = performance.now() + wait;
    if (at >= this.#dueAt || this.#end.signal.aborted) return;
    this.#dueAt = at;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#dueAt = Infinity;
      // The approval and the next connection plan another run.
      if (this.#isReady && !this.#isQueued) this.#run({}, true).catch((error) => this.#log(error));
    }, timerDelay(wait));
  }

  get #isReady() {
    const { chat, device } = this.#parts;
    return device.state.peek().state === "active" && chat.link.value.state === "live";
  }

  /** @param {any} error */
  #log(error) {
    const isExpected = IDLE_STATES[error.reasonCode] || error.reasonCode === "backup_locked";
    if (!isExpected && !this.#end.signal.aborted) console.warn("rookery: cannot update the backup:", error);
  }

  async #saveBeforeLogout() {
    if (!this.#isReady) return;
    const late = new Promise((resolve) => (AbortSignal.timeout(LOGOUT_WAIT).onabort = resolve));
    await Promise.race([this.#run({}, true).catch((error) => this.#log(error)), late]);
  }

  /**
   * Runs a task while no tab runs another one of its kind. Its signal aborts at the end of the session, and at a freeze. The task
   * then runs again when the page wakes.
   *
   * @param {"sync" | "files" | "history"} kind @param {(signal: AbortSignal) => Promise<void>} task
   */
  #exclusive(kind, task) {
    return this.#queues[kind](
      () =>
        new Promise((resolve, reject) => {
          /** @returns {void} */
          const run = () =>
            this.#parts.vault.alone(`backup ${kind}`, (lost) =>
              task(AbortSignal.any([this.#end.signal, lost])).then(resolve, (error) =>
                lost.aborted && !this.#end.signal.aborted ? run() : reject(error),
              ),
            );
          run();
        }),
    );
  }

  /** @param {Options} options @param {boolean} [isAutomatic] Whether to compare only the changed conversations. */
  async #run(options, isAutomatic) {
    this.#isQueued = true;
    try {
      await this.#exclusive("sync", async (signal) => {
        this.#isQueued = false;
        const convs = isAutomatic ? this.#changed : undefined;
        this.#changed = new Set();
        const { seen } = this.#absences;
        const given = { ...options, convs, coverage: presentCoverage(this.#parts) };
        const failure = await this.#synchronise(given, signal).then(() => undefined, reasonFor);
        if (failure?.reasonCode !== "backup_unreachable") this.#absences.read = seen;
        if (failure) await this.#fail(failure, signal);
        const cleared = { progress: undefined, reasonCode: undefined, failingSince: undefined };
        // A notice would be about the replaced backup.
        await this.#status.show({ state: "saved", ...cleared, ...(options.replace && { notice: undefined }) });
        await this.show();
      });
      await this.#exclusive("files", (signal) =>
        uploadMissing(this.#parts, this.#status, signal).catch((error) => this.#fail(reasonFor(error), signal)),
      );
      this.#failures = 0;
    } finally {
      this.#schedule(this.#failures ? Math.min(RETRY_AFTER * 2 ** (this.#failures - 1), RETRY_MAX) : RUN_EVERY);
      void this.#exclusive("history", (signal) => compareWithHistory(this.#parts, this.#status, signal))
        .catch((error) => this.#log(error))
        .then(this.#parts.ended);
    }
  }

  /** @param {Options} options @param {AbortSignal} signal */
  async #synchronise(options, signal) {
    const { device, directory } = this.#parts;
    const names = [...((await directory.known(device.user))?.all.values() ?? [])];
    // An account that never had a spare key makes no request.
    if (!names.some(isSpare) && !(await this.#status.read()).earlier?.length)
      throw new SealError("backup_no_spare", "a backup needs a passkey or a recovery code");
    for (let attempt = 1; ; options.convs = undefined) {
      try {
        if (await new Sync(this.#parts, this.#status, this.#keys, this.#fileCheck, signal).run(options)) return;
      } catch (error) {
        const { code, reasonCode, fault } = Object(error);
        const isDamage = reasonCode === "backup_damaged" || fault?.reason === "missing";
        if (isDamage && !options.isRepair) options.isRepair = true;
        else if (code !== "conflict" || attempt++ >= ATTEMPTS) throw error;
      }
    }
  }

  /** Shows the reason why the backup is not up to date, and throws it. @param {SealError} error @param {AbortSignal} signal @returns {Promise<never>} */
  async #fail(error, signal) {
    const { reasonCode } = error;
    const idle = IDLE_STATES[reasonCode ?? ""];
    const state = idle ?? (reasonCode === "backup_locked" ? "locked" : "failed");
    this.#changed = undefined;
    if (signal.aborted) throw error;
    this.#failures = idle ? 0 : this.#failures + 1;
    const failingSince = idle ? undefined : ((await this.#status.read()).shown.failingSince ?? Date.now());
    await this.#status.show({ state, reasonCode, failingSince, progress: undefined });
    await this.show();
    throw error;
  }
}
