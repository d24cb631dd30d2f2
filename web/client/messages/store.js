// Message store: the only writer of a device's messages and summaries. `docs/internals/client-storage.md` explains it.
//
// Promises: an input is merged with the rows as they are at its write, also if several tabs write. One write has the messages,
// the summary and the unread index that are derived from them, and the caller's own rows.

import { expiryChanges } from "./expiry-index.js";
import { indexChanges } from "./kind-index.js";
import { deriveLast } from "./last-message.js";
import { Lookups } from "./lookups.js";
import { MessageReader } from "./reader.js";
import { isEqual } from "./row-changes.js";
import { headsAt, indexUnread } from "./unread-index.js";
import { Update } from "./update.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Storage } from "./tables.js" */
/** @import { Input } from "./inputs.js" */
/**
 * @typedef {object} Options
 * @property {AbortSignal} [signal] Gives up a write that has not begun, or that waits for space.
 * @property {(arrived: Row[]) => Change[]} [more] Returns rows of other tables for the same write, at its start.
 */
/** Result of an attempt. @typedef {{ arrived: Row[], isStored: Promise<boolean> }} Write */

/** Tables that an update reads from memory. */
const IN_MEMORY = ["talks", "floors", "revisions", "deleted", "cuts", "purges", "self"];
/** Key in the table `self` of the last position that this version has stored. Only for a store without locks. */
const INDEXED_UP_TO = "unreadUpTo";
/** Number of conversations that are refreshed in one write. */
const BATCH = 50;

export class MessageStore extends MessageReader {
  #owner;
  /** End of the last attempt of this tab. An attempt ends when its write begins: later reads include its rows. @type {Promise<unknown>} */
  #turn = Promise.resolve();

  /** @param {Storage} data @param {{ user: string, reloaded?(convs: Conv[]): void }} owner `reloaded`: this tab has missed changes of conversations. */
  constructor(data, owner) {
    super(data);
    this.#owner = owner;
    data.indexChanges = (change) => [...indexChanges(change), ...expiryChanges(change), ...this.#markOf(change)];
  }

  /**
   * Stores inputs of any source, all or none. Waits while the store is full.
   *
   * @param {readonly Input[]} inputs @param {Options} [options]
   * @returns {Promise<Row[] | undefined>} New messages of other users in the log. Undefined if the write was given up.
   */
  async ingest(inputs, { signal, more } = {}) {
    const { data } = this;
    /** @type {Set<Conv>} */
    const convs = new Set(data.locks ? this.#update(inputs, new Lookups(data)).conversations.keys() : []);
    // An attempt fails if another tab takes its lock.
    while (data.store && !data.isClosed && !signal?.aborted) {
      const end = new AbortController();
      const abort = () => end.abort();
      signal?.addEventListener("abort", abort);
      const attempt = async () => {
        const write = await this.#inTurn(() => this.#begin(inputs, convs, { signal: end.signal, more }));
        if (!write || (await write.isStored)) return write?.arrived;
        // The tab has shown changes that the store lacks, also of the outbox.
        await this.#inTurn(() => this.#reload([...convs], Object.keys(data.tables)));
      };
      const running = data.locks?.hold(convs, end, attempt) ?? attempt();
      const arrived = await running.finally(() => signal?.removeEventListener("abort", abort));
      if (arrived) return arrived;
    }
  }

  /** Derives the summaries of conversations again. @param {readonly Conv[]} convs @param {AbortSignal} [signal] */
  async refresh(convs, signal) {
    const inputs = convs.map((conv) => /** @type {const} */ ({ type: "refresh", conv }));
    while (inputs.length) await this.ingest(inputs.splice(0, BATCH), { signal });
  }

  /** Derives the unread index again where an earlier release has written. @param {AbortSignal} [signal] */
  reindex(signal) {
    const outdated = this.conversations.filter((conv) => this.isOutdated(conv));
    return this.refresh(outdated, signal);
  }

  /**
   * Without locks, no release counts revisions. If one has moved the position, this counts a write of each conversation.
   * Call it before the next position is stored.
   *
   * @param {AbortSignal} signal
   */
  async countMissedWrites(signal) {
    const { locks, position, tables } = this.data;
    if (locks || tables.self.get(INDEXED_UP_TO) === position?.n) return;
    const revisions = this.conversations.map((key) => ({
      table: "revisions",
      key,
      row: (tables.revisions.get(key) ?? 0) + 1,
    }));
    await this.data.commit([...revisions, { table: "self", key: INDEXED_UP_TO, row: position?.n }], signal);
  }

  /** @param {Change} change @returns {Change[]} */
  #markOf({ table, key, row }) {
    return table === "self" && key === "position" && !this.data.locks
      ? [{ table, key: INDEXED_UP_TO, row: row?.n }]
      : [];
  }

  /** Returns a summary without the messages whose time is over, although they are not erased yet. @param {Summary} stored @param {number} now Cluster's time. */
  async withoutExpired(stored, now) {
    const { data, deletions } = this;
    const summary = { ...stored, unreadPages: await headsAt(data, stored, now) };
    await deriveLast(summary, { data, changes: [], deletions, me: this.#owner.user }, now);
    return summary;
  }

  /** Returns the changes of another tab without summaries that are older than those in memory. @param {Change[]} changes */
  receive(changes) {
    const { revisions } = this.data.tables;
    const steps = new Map(
      changes.flatMap(({ table, key, row }) =>
        table === "revisions" ? [[key, row - (revisions.get(`${key}`) ?? 0)]] : [],
      ),
    );
    const missed = /** @type {Conv[]} */ ([...steps].flatMap(([conv, step]) => (step > 1 ? conv : [])));
    if (missed.length) {
      this.#inTurn(() => this.#reload(missed)).catch((error) =>
        console.warn("rookery: cannot read missed changes:", error),
      );
    }
    const isOutdated = (/** @type {Change} */ { table, key }) =>
      ["talks", "floors", "revisions", "cuts"].includes(table) && (steps.get(key) ?? 1) < 1;
    return changes.filter((change) => !isOutdated(change));
  }

  /** @template T @param {() => Promise<T>} task */
  #inTurn(task) {
    const result = this.#turn.then(task);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  /** @param {readonly Input[]} inputs @param {Lookups} lookups */
  #update(inputs, lookups) {
    return new Update(inputs, { data: this.data, stored: this, lookups, me: this.#owner.user });
  }

  /** Begins the write, unless the attempt must be repeated. @param {readonly Input[]} inputs @param {Set<Conv>} locked @param {Options} options @returns {Promise<Write | undefined>} */
  async #begin(inputs, locked, { signal, more }) {
    const { data } = this;
    const update = await this.#prepare(inputs, locked);
    const { conversations, arrived } = update;
    const bases = [...conversations.keys()].map((conv) => data.tables.talks.get(conv));
    const changes = await this.#derive(update);
    const { size } = locked;
    for (const conv of conversations.keys()) locked.add(conv);
    const isOvertaken = [...conversations.keys()].some((conv, i) => !isEqual(data.tables.talks.get(conv), bases[i]));
    if (signal?.aborted || data.isClosed || isOvertaken || (data.locks && locked.size > size)) return;
    const all = [...changes, ...this.#summaryChanges(update, changes), ...(more?.(arrived) ?? [])];
    return { arrived, isStored: all.length ? data.commit(all, signal) : this.#afterRunningWrites(signal) };
  }

  /** Derives the last messages and the unread index. Returns the changes of all tables but the summaries. @param {Update} update */
  async #derive({ conversations, changes, deletions }) {
    const byConv = new Map([...conversations.keys()].map((conv) => [conv, /** @type {Change[]} */ ([])]));
    for (const change of changes) byConv.get(conversationOf(change))?.push(change);
    const derived = [...conversations].map(async ([conv, conversation]) => {
      const state = { data: this.data, stored: this, changes: byConv.get(conv) ?? [], deletions, me: this.#owner.user };
      const { summary, isLastDue } = conversation;
      const [pages] = await Promise.all([indexUnread(conversation, state), isLastDue && deriveLast(summary, state)]);
      return pages;
    });
    return [...changes, ...(await Promise.all(derived)).flat()];
  }

  /** Inputs that change nothing are safe only when the rows that they were compared with are stored. @param {AbortSignal} [signal] */
  async #afterRunningWrites(signal) {
    const { unstored, idle } = this.data;
    if (![...unstored].some((changes) => changes.some(({ table }) => table === "revisions"))) return true;
    await Promise.race([idle, new Promise((resolve) => signal?.addEventListener("abort", resolve))]);
    return !signal?.aborted && !this.data.isClosed;
  }

  /** Returns the update for the present rows. @param {readonly Input[]} inputs @param {Set<Conv>} locked */
  async #prepare(inputs, locked) {
    const lookups = new Lookups(this.data);
    let update = this.#update(inputs, lookups);
    if (this.data.locks) {
      const [missed] = await Promise.all([this.#findMissed([...locked]), lookups.load()]);
      if (missed.length) await this.#reload(missed);
      update = this.#update(inputs, lookups);
    }
    while (!lookups.isComplete) {
      await lookups.load();
      update = this.#update(inputs, lookups);
    }
    return update;
  }

  /** Returns the conversations that another tab has written, and whose notice has not arrived. @param {Conv[]} convs */
  async #findMissed(convs) {
    const { store, tables, unstored, isClosed } = this.data;
    // This tab has had the lock since its running write began.
    const own = new Set([...unstored].flat().flatMap(({ table, key }) => (table === "revisions" ? key : [])));
    const differs = async (/** @type {"talks" | "revisions"} */ table, /** @type {Conv} */ conv) => {
      const [entry] = /** @type {unknown[][]} */ ((await store?.read(table, { from: conv, to: conv })) ?? []);
      return !isEqual(entry?.[1], tables[table].get(conv));
    };
    const isMissed = async (/** @type {Conv} */ conv) =>
      !isClosed &&
      !own.has(conv) &&
      (await Promise.all([differs("revisions", conv), differs("talks", conv)])).includes(true);
    const areMissed = await Promise.all(convs.map(isMissed));
    return convs.filter((_, i) => areMissed[i]);
  }

  /** @param {Conv[]} convs */
  async #reload(convs, tables = IN_MEMORY) {
    const { revisions, talks } = this.data.tables;
    const [before, summaries] = [new Map(revisions), new Map(talks)];
    await this.data.load(tables);
    const isChanged = (/** @type {Conv} */ conv) =>
      before.get(conv) !== revisions.get(conv) || !isEqual(summaries.get(conv), talks.get(conv));
    this.#owner.reloaded?.([...new Set([...convs, ...this.conversations.filter(isChanged)])]);
  }

  /** @param {Update} update @param {Change[]} changes @returns {Change[]} */
  #summaryChanges({ conversations }, changes) {
    const { tables, locks } = this.data;
    const written = new Set(changes.map(conversationOf));
    return [...conversations].flatMap(([conv, { base, summary, completeFrom, isOutdated }]) => {
      /** @type {Change[]} */
      const own = completeFrom === this.completeFrom(conv) ? [] : [{ table: "floors", key: conv, row: completeFrom }];
      const isChanged = isOutdated || !isEqual(summary, base);
      if (!isChanged && !own.length && !written.has(conv)) return [];
      const revision = (tables.revisions.get(conv) ?? 0) + (locks ? 1 : 0);
      if (locks) own.push({ table: "revisions", key: conv, row: revision });
      if (isChanged || (locks && tables.talks.has(conv)))
        own.unshift({ table: "talks", key: conv, row: { ...summary, indexedAt: revision } });
      return own;
    });
  }
}

/** @param {Change} change @returns {Conv} */
const conversationOf = ({ table, key, row }) => (table === "deleted" ? row : (row?.conv ?? [key].flat()[0]));
