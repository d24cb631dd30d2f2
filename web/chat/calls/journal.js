// Journal: gives each call its line, even if the caller's page ends before it has sent one. Each device records the calls that
// ring on it or that it begins. If the message stays away, a called device shows its record, and the caller's sends the message.
//
// Each tab records its own calls, and holds the lock of the conversation meanwhile. The tab with the socket does the rest.

import { hasDisappeared, isDeletion, isQuiet, sendOnce, withLock } from "../../client/internal.js";
import { PUSHED_RINGS } from "../notifications/pushed-rings.js";
import { cidOf, closedBy, isHeardPush, TOLERANCE } from "./journal-rules.js";
import { running } from "./running-calls.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { CallRecord, Change, Client } from "../../client/internal.js" */
/** @typedef {Pick<CallRecord, "outcome" | "ms" | "video">} Result */

/** Time between the end of a call and its line, in milliseconds. A call that still rings does so twice meanwhile. */
const OVERDUE_AFTER = 7_000;
/** Time after its first ring in which a missed call is reported, in milliseconds. */
const NEWS_FOR = 120_000;
/** Maximum number of records. */
const KEPT = 200;
/** Number of the newest messages about calls that are compared with the records of a conversation. */
const COMPARED = 50;

const lockOf = (/** @type {Conv} */ conv) => `call ${conv}`;
const keyOf = (/** @type {Conv} */ conv, /** @type {string} */ call) => `${conv} call ${call}`;
const warn = (/** @type {unknown} */ error) => console.warn("call: cannot write its line:", error);

/** Returns the time by the cluster's clock. @param {Chat} chat */
export const clusterTime = (chat) => Date.now() - /** @type {Client} */ (chat).data.clockAhead;

export class CallJournal {
  #chat;
  /** Conversations whose open records wait for their messages. @type {Set<Conv>} */
  #awaited = new Set();
  /** Number of changes of the connection. */
  #linkChanges = 0;

  /** @param {Chat} given @param {(record: CallRecord) => void} onMissed Called when a call that has just rung gets its line. */
  constructor(given, onMissed) {
    const chat = (this.#chat = /** @type {Client} */ (given));
    chat.link.subscribe(() => {
      this.#linkChanges++;
      this.#resume().catch(warn);
    });
    // A page can wake with the same connection.
    document.addEventListener("visibilitychange", () => document.hidden || this.#resume().catch(warn));
    chat.on("changed", (/** @type {Change[]} */ changes) => {
      const relevant = changes.filter(
        (change) => change.table === "calls" || change.row?.kind === "call" || isDeletion(change),
      );
      for (const { table, row } of relevant) if (table === "calls" && row?.isUnread && this.#isNews(row)) onMissed(row);
      // Changes are announced before their write begins.
      for (const conv of new Set(relevant.flatMap(({ row }) => row?.conv ?? [])))
        queueMicrotask(() => void this.#review(conv).catch(warn));
    });
  }

  get #isInCharge() {
    return !!this.#chat.leader && this.#chat.link.value.state === "live";
  }

  get #newestFirst() {
    return [...this.#chat.tables.calls.values()].sort((a, b) => b.at - a.at);
  }

  /** A push has its own notification. @param {CallRecord} record */
  #isNews({ conv, state, call, at }) {
    const item = this.#chat.conversations.value.find((each) => each.conv === conv) ?? {};
    return state === "shown" && !!call && clusterTime(this.#chat) - at < NEWS_FOR && !isQuiet(item);
  }

  /** @param {Conv} conv */
  #recordsOf(conv) {
    return [...this.#chat.tables.calls.values()].filter((record) => record.conv === conv);
  }

  // Calls of this tab

  /**
   * Records a call, unless another tab has done so.
   *
   * @param {{ conv: Conv, id: string, video: boolean }} call @param {string} from Caller.
   * @param {number} [age] Longest time for which the call can have rung before, in milliseconds.
   */
  add({ conv, id, video }, from, age = 0) {
    const key = keyOf(conv, id);
    if (this.#chat.tables.calls.has(key)) return;
    const record = this.#newRecord(key, conv, clusterTime(this.#chat));
    void this.#write(
      [{ ...record, since: record.since - age, call: id, from, video }],
      this.#newestFirst.slice(KEPT - 1),
    );
  }

  /** Keeps the records of a conversation open until a call has ended. @param {Conv} conv @param {Promise<unknown>} end */
  holdUntil(conv, end) {
    withLock(lockOf(conv), () => end).catch(warn);
  }

  /** Notes how far a call has got. @param {{ conv: Conv, id: string }} call @param {Result} result */
  update({ conv, id }, result) {
    const record = this.#chat.tables.calls.get(keyOf(conv, id));
    // Another tab only knows that the call has stopped ringing.
    const isNews = record && (result.outcome !== "started" || record.outcome === "missed");
    if (isNews && record.state === "open") void this.#write([{ ...record, ...result }]);
  }

  /** Forgets an own call that leaves no line. @param {{ conv: Conv, id: string }} call */
  remove({ conv, id }) {
    void this.#chat.data.commit([{ table: "calls", key: keyOf(conv, id), conv }]);
  }

  /** Sends the message about an own call. @param {{ conv: Conv, id: string }} call @param {Result} result */
  send({ conv, id }, { outcome, video, ms = 0 }) {
    // Another tab has sent it while this one was frozen.
    if (this.#chat.tables.calls.get(keyOf(conv, id))?.state === "closed") return;
    // A message that names its call ends the ringing, which goes on for the other members of a group.
    const call = conv.startsWith("g:") && outcome === "started" ? undefined : id;
    const body = JSON.stringify({ outcome, video, ms, call });
    // `send` of the conversation would delete its draft.
    sendOnce(this.#chat.talk(conv), { kind: "call", body }, cidOf(id)).catch(() => {
      // The row of the message shows a refusal.
    });
  }

  // Records

  /** @param {string} key @param {Conv} conv @param {number} at @returns {CallRecord} */
  #newRecord(key, conv, at) {
    const { position, era } = this.#chat.data;
    const ttl_s = this.#chat.talk(conv).timer.value || undefined;
    return { key, conv, state: "open", outcome: "missed", at, since: at - TOLERANCE, n: position?.n ?? 0, era, ttl_s };
  }

  /** @param {CallRecord[]} written @param {CallRecord[]} [deleted] @param {Change[]} [more] */
  async #write(written, deleted = [], more = []) {
    const changes = [
      ...written.map((row) => ({ table: "calls", key: row.key, row })),
      ...deleted.map(({ key, conv }) => ({ table: "calls", key, conv })),
      ...more,
    ];
    if (changes.length) await this.#chat.data.commit(changes);
  }

  /** Takes over the rings that the service worker has shown, and the records of earlier pages. */
  async #resume() {
    const { data } = this.#chat;
    if (!this.#isInCharge) return;
    const pushed = /** @type {{ conv: Conv, at: number }[]} */ (
      (await data.store?.read(PUSHED_RINGS, { from: "", to: "\uffff" })) ?? []
    );
    // The service worker may have reached no node. The call of a stranger must not bypass the message requests.
    const areStrangers = await Promise.all(pushed.map(({ conv }) => this.#chat.requests.isWithStranger(conv)));
    if (data !== this.#chat.data) return;
    const added = pushed
      .filter((_, index) => !areStrangers[index])
      .map(({ conv, at }) => ({
        ...this.#newRecord(`${conv} push ${at}`, conv, at),
        from: conv.startsWith("u:") ? conv.slice(2) : undefined,
      }));
    const stored = this.#newestFirst;
    const taken = pushed.map(({ conv, at }) => ({ table: PUSHED_RINGS, key: [conv, `${at}`] }));
    const unknown = added.filter(({ key }) => !data.tables.calls.has(key));
    await this.#write(unknown, stored.slice(KEPT), taken);
    for (const conv of new Set(stored.map((record) => record.conv))) await this.#review(conv);
  }

  /** Closes the records of a conversation that have their messages, and waits for the others. @param {Conv} conv */
  async #review(conv) {
    if (!this.#chat.leader) return;
    await this.#compare(conv);
    const open = this.#recordsOf(conv).filter(({ state }) => state === "open");
    if (!open.length || this.#awaited.has(conv) || !this.#isInCharge) return;
    this.#awaited.add(conv);
    await this.#awaitMessages(conv, new Set(open.map(({ key }) => key))).finally(() => this.#awaited.delete(conv));
    await this.#review(conv);
  }

  /** @param {Conv} conv */
  async #compare(conv) {
    const { data, messages } = this.#chat;
    const isDue = this.#recordsOf(conv).some(({ state }) => state !== "closed");
    const unsent = [...data.tables.outbox.values()].filter((row) => row.conv === conv && row.kind === "call");
    const keys = isDue ? (await messages.keysOfKind("call", conv)).slice(-COMPARED) : [];
    const lines = [...unsent, ...(await messages.rowsOfKind("call", keys))];
    if (data !== this.#chat.data) return;
    const all = this.#recordsOf(conv);
    const isOver = (/** @type {CallRecord} */ record) =>
      record.state !== "open" &&
      (hasDisappeared(record, clusterTime(this.#chat)) || messages.deletions.isCleared(record));
    const outdated = all.filter((record) => isHeardPush(record, all) || isOver(record));
    const kept = all.filter((record) => !outdated.includes(record));
    await this.#write(closedBy(kept, lines), outdated);
  }

  /** Gives some records their lines, if the conversation has no call for a while. @param {Conv} conv @param {Set<string>} keys */
  async #awaitMessages(conv, keys) {
    await withLock(lockOf(conv), async () => {});
    const linkChanges = this.#linkChanges;
    await new Promise((resolve) => setTimeout(resolve, OVERDUE_AFTER));
    const { held = [] } = await navigator.locks.query();
    await this.#compare(conv);
    const hasCall = running.value.has(conv) || held.some(({ name }) => name === lockOf(conv));
    if (hasCall || linkChanges !== this.#linkChanges) return;
    const overdue = this.#recordsOf(conv).filter(({ key, state }) => keys.has(key) && state === "open");
    const own = overdue.filter(({ from }) => from === this.#chat.user);
    for (const record of own) this.send({ conv, id: record.call ?? "" }, record);
    const others = overdue.filter((record) => !own.includes(record));
    // Like the change of a group, a line without a caller has no badge.
    const isUnread = (/** @type {CallRecord} */ { outcome, from }) => outcome === "missed" && !!from;
    await this.#write(others.map((record) => ({ ...record, state: "shown", isUnread: isUnread(record) })));
  }
}
