// Database of an order, as the judge reads it. It derives the unread messages from the rows and the read positions, and
// watches each write for a message that goes before its deletion is recorded.

import { within } from "../walk/disk.js";

const idsOf = (rows) => `${rows.map(({ mid }) => mid).sort()}`;

export class Database {
  #order;
  /** Messages that a purge has removed, by their ids. They count until their deletion has left the outbox for its tables. */
  #removed = new Map();
  #removedByRelease = [];

  constructor(order) {
    this.#order = order;
    order.browser.onRemoved = (rows, tab) => this.#judgeRemoval(rows, tab);
  }

  #values(table) {
    return within(this.#order.browser.rows, { from: `${table}\0`, to: `${table}\x01` }).map(({ value }) => value);
  }

  #get(table, key) {
    return this.#values(table).find(([each]) => each === key)?.[1];
  }

  get messages() {
    return this.#values("messages");
  }

  summary(conv) {
    return this.#get("talks", conv);
  }

  get #era() {
    return this.#get("self", "log")?.era ?? 0;
  }

  /** Deletions in their tables. */
  get #applied() {
    return [...this.#values("deleted").map(([mid]) => ({ mid })), ...this.#values("cuts").flatMap(([, cuts]) => cuts)];
  }

  /** Deletions that outlast a crash: also those in the outbox, and in its side store. */
  get #recorded() {
    const kept = Object.entries(this.#order.browser.localStorage ?? {}).filter(([key]) => key.includes(" row outbox "));
    const outbox = [...this.#values("outbox").map(([, row]) => row), ...kept.map(([, text]) => JSON.parse(text).row)];
    return [...this.#applied, ...outbox.flatMap((row) => (row?.kind === ".delete" ? JSON.parse(row.body) : []))];
  }

  /** Returns a test for the messages that some deletions cover. */
  #coverOf(deletions) {
    const [epoch, present] = [this.#get("self", "position")?.epoch, this.#era];
    const isCut = (cut, { n, at, era = 0 }) =>
      cut.epoch !== epoch ? n <= cut.n && at <= cut.at : era === present ? n <= cut.n : at <= cut.at;
    return (row) =>
      deletions.some((each) => (each.mid ? each.mid === row.mid : each.conv === row.conv && isCut(each, row)));
  }

  /** Stored messages that a record covers. */
  get leftovers() {
    return this.messages.filter(this.#coverOf(this.#recorded));
  }

  /** Returns the unread messages of a conversation. */
  unread(conv) {
    const summary = this.summary(conv);
    const [present, isDeleted] = [this.#era, this.#coverOf(this.#applied)];
    const isUnread = ({ seq, era = 0 }) => {
      const marks = era === present ? summary : era >= (summary?.readEra ?? 0) && summary?.past?.[era];
      return marks && seq > marks.readUpTo && seq <= (marks.received ?? Infinity);
    };
    const rows = new Map([...this.#removed, ...this.messages.map((row) => [row.mid, row])]);
    const isText = ({ kind, erased }) => !erased && (kind === "text" || kind === "mls");
    return [...rows.values()].filter(
      (row) => row.conv === conv && row.from !== "ann" && isText(row) && isUnread(row) && !isDeleted(row),
    );
  }

  /** Compares the index and the badge of each summary with the rows. The functions read a summary as the list does. */
  judgeUnread({ unreadOf, isMentioned }, isAtRest) {
    const isDeleted = this.#coverOf(this.#applied);
    for (const [conv, summary] of this.#values("talks")) {
      // A present tab may have yet to index what a released one has written, or has removed ahead of its deletion.
      const isBehind =
        summary.indexedAt !== this.#get("revisions", conv) ||
        this.#removedByRelease.some((row) => row.conv === conv && !isDeleted(row));
      if (this.#order.hasRelease && isBehind && !isAtRest) continue;
      const rows = this.unread(conv);
      const { count = 0, upTo = 0 } = summary.nodeCount ?? {};
      const wanted = [
        count + rows.filter(({ seq }) => !count || seq > upTo).length,
        rows.some(({ client }) => client?.mentions),
      ];
      const stored = [unreadOf(summary), !!isMentioned(summary)];
      if (`${stored}` !== `${wanted}`) this.#fault("stored badge differs", `${conv}: ${stored} for ${wanted}`);
      const entries = this.#values("unread").flatMap((page) => (page.conv === conv ? page.entries : []));
      // The index also has copies that are ahead of the log, and read mentions that the user has not seen.
      const marksOf = ({ era = 0 }) => summary.past?.[era] ?? summary;
      const indexed = entries.filter((entry) =>
        entry.isSkipped ? rows.some(({ mid }) => mid === entry.mid) : !(entry.seq > marksOf(entry).received),
      );
      if (idsOf(indexed) !== idsOf(rows)) this.#fault("index differs", `${conv}: ${idsOf(indexed)} for ${idsOf(rows)}`);
    }
  }

  /** A crash can follow each write, so each must leave a message intact or its deletion recorded. */
  #judgeRemoval(rows, tab) {
    const stored = new Set(this.messages.map(({ mid }) => mid));
    const isRecorded = this.#coverOf(this.#recorded);
    for (const row of rows.filter(({ mid }) => !stored.has(mid))) {
      if (tab.isPresent) this.#removed.set(row.mid, row);
      else this.#removedByRelease.push(row);
      if (tab.isPresent && !isRecorded(row)) this.#fault("removed without a record", row.body ?? row.mid);
    }
  }

  #fault(kind, text) {
    const { faults } = this.#order;
    if (!faults.some((fault) => fault.kind === kind)) faults.push({ kind, text });
  }
}
