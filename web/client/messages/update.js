// Update: the changes of the stored rows that follow from some inputs. It reads only through its lookups, and has no effects.

import { DELETE, deletionsIn, withCut } from "../model/deletion.js";
import { expiredRanges, includes, union } from "../model/ranges.js";
import { admits, forgotten, needsRole, rolesAfter, withRefusal, withRight } from "../model/roles.js";
import {
  endOf,
  hasReceivedSeq,
  isBefore,
  isBlocked,
  isContent,
  isEdit,
  isErasable,
  isSameEra,
  isShownReaction,
  isSilent,
  isUnencrypted,
  stripped,
  timeOf,
  timeText,
} from "../model/row.js";
import { isBeyondPastReads, owedReadOf } from "../model/summary.js";
import { timerIn } from "../model/timer.js";
import { confirmationOf } from "../outbox/rows.js";
import { Deletions } from "./deletions.js";
import { addGaps, fillGaps, followEarlyPages, followHistory, gapsOf, hasAllMessages, needsChanges } from "./gaps.js";
import { endNodeCount, noteGone, noteLoaded } from "./node-count.js";
import { withoutReleasedCounts } from "./released-counts.js";
import { RowChanges, isEqual } from "./row-changes.js";
import { compareWithTimer, takeSaved, takeState, takeTimer, withAssumedTtl } from "./settings.js";
import { purgeChange } from "./tables.js";

/** @import { Conv, Events } from "../rookery.js" */
/** @import { Deletion } from "../model/deletion.js" */
/** @import { Range } from "../model/ranges.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { EraEnd, Input, Listed, Page } from "./inputs.js" */
/** @import { Lookups } from "./lookups.js" */
/** @import { MessageReader } from "./reader.js" */
/** @import { Storage } from "./tables.js" */
/** @typedef {"log" | "history" | "copy"} Source */
/**
 * Conversation during an update.
 *
 * @typedef {object} Conversation
 * @property {Summary} base Stored summary.
 * @property {Summary} summary Copy that the update changes.
 * @property {number} completeFrom
 * @property {boolean} [isLastDue] Whether the last message must be derived again.
 * @property {boolean} isOutdated Whether the unread index must be derived from all rows.
 * @property {boolean} [isReadHere] Whether the user has read on this device. Only it knows which messages were passed unseen.
 * @property {readonly string[] | "all"} [seen] Ids of messages that have been on the screen.
 */

const NOT_FETCHED = { code: "gone", reasonCode: "not_fetched", message: "nobody fetched this message in time" };

/** Returns how a row is stored. Undefined for a silent one that concerns only the application. @param {Row} row @param {string} me */
function roleOf(row, me) {
  if (!isSilent(row) || row.change) return "message";
  if (row.kind === ".state" && row.from === me && row.conv === `u:${me}`) return "state";
  if (row.kind === DELETE) return "deletions";
  if (timerIn(row)) return "timer";
  return row.reply_to ? "relation" : undefined;
}

/** Returns the row in the event `sent`. The outbox has the content of a message that this device wrote. @param {Frame} frame @param {Storage} data @param {string} me @returns {Row} */
function sentRow({ n, d }, { tables, era }, me) {
  const { mid, seq, at, cid, erased, audience } = d;
  const { sealed, refusal, ...content } = tables.outbox.get(cid) ?? d;
  const row = { ...content, mid, seq, at, n, era, from: me, ...(audience && { audience }) };
  return erased ? stripped(row) : row;
}

/** @param {Summary} summary @param {readonly Range[]} [ranges] */
function addExpired(summary, ranges = []) {
  if (ranges.length) summary.expired = union([...(summary.expired ?? []), ...ranges]);
}

/** Whether an event is for the stored messages alone. The application gets all others. @param {Frame} frame @param {Storage} data @param {string} me */
export function isStoredEvent(frame, data, me) {
  const { n, ev = "", d } = frame;
  if (!n || !d) return !!n && ev === "none";
  if (ev === "message") return d.from === me || !!roleOf(d, me);
  if (ev === "sent") return !!roleOf(sentRow(frame, data, me), me);
  return ["receipt", "read", "group", "erased", "expired", "none"].includes(ev);
}

export class Update {
  /** @type {Map<Conv, Conversation>} */
  conversations = new Map();
  /** Messages of other users that the log has brought for the first time. @type {Row[]} */
  arrived = [];
  /** Changes of groups that this update has taken from copies. @type {Set<string>} */
  #copiedChanges = new Set();
  #rows;
  #stored;
  #lookups;
  #me;
  /** Has the deletions of this update, too. @type {Pick<Storage, "tables" | "position" | "era">} */
  #known;
  #data;

  /** @param {readonly Input[]} inputs @param {{ data: Storage, stored: MessageReader, lookups: Lookups, me: string }} state */
  constructor(inputs, { data, stored, lookups, me }) {
    this.#data = this.#known = data;
    this.#stored = stored;
    this.#lookups = lookups;
    this.#rows = new RowChanges(lookups);
    this.#me = me;
    for (const input of inputs) this.#tolerate(() => this.#add(input));
    for (const { summary, completeFrom } of this.conversations.values()) endNodeCount(summary, completeFrom);
  }

  /** Changes of all tables but the summaries and the unread index. */
  get changes() {
    return this.#rows.all;
  }

  get deletions() {
    return new Deletions(this.#known);
  }

  /** @param {() => void} step */
  #tolerate(step) {
    try {
      step();
    } catch {
      // A message that this version cannot read must not stop those after it.
    }
  }

  /** @param {Input} input */
  #add(input) {
    if (input.type === "event") this.#event(input.frame, input.areGapsKnown);
    else if (input.type === "page") this.#page(input);
    else if (input.type === "listed") this.#listed(input);
    else if (input.type === "copy") this.#copy(input.row);
    else if (input.type === "line") this.#message(input.row, "copy");
    else if (input.type === "erasure") this.#erase(input.conv, input.mid, { ttl_s: input.ttl_s });
    else if (input.type === "expiry") this.#expire(input.conv, input.mid, input.now);
    else if (input.type === "deletion") this.#delete(input.deletion);
    else if (input.type === "read") this.#readHere(input.conv, input.seq);
    else if (input.type === "seen") this.#conversation(input.conv).seen = input.mids ?? "all";
    else if (input.type === "settings") takeSaved(this.#conversation(input.conv).summary, input);
    else if (input.type === "changeGap") this.#changeGap(input);
    else if (input.type === "gap") this.#gap(input);
    else if (input.type === "covered") this.#covered(input.conv, input.era, input.ranges);
    else if (input.type === "duties") Object.assign(this.#conversation(input.conv).summary, input.duties);
    else if (input.type === "roles") this.#roles(input.conv, input.roles);
    else if (input.type === "era") this.#endEra(input);
    else this.#refresh(input.conv, input.mid, input.isCut);
  }

  /** @param {Conv} conv @returns {Conversation} */
  #conversation(conv) {
    let conversation = this.conversations.get(conv);
    if (conversation) return conversation;
    if (typeof conv !== "string") throw new TypeError("no conversation");
    const base = this.#stored.summary(conv);
    const isOutdated = this.#stored.isOutdated(conv);
    const summary = isOutdated ? withoutReleasedCounts(base, this.#data.era) : { ...base };
    conversation = { base, summary, completeFrom: this.#stored.completeFrom(conv), isOutdated };
    this.conversations.set(conv, conversation);
    return isOutdated ? this.#changing(conv) : conversation;
  }

  /** Returns a conversation whose last message can change. @param {Conv} conv @returns {Conversation} */
  #changing(conv) {
    const conversation = this.#conversation(conv);
    if (conversation.isLastDue) return conversation;
    conversation.isLastDue = true;
    const { last } = conversation.summary;
    // Earlier releases have kept the last message of the nodes' list in the summary alone.
    if (last?.mid && !this.#rows.find(conv, last.mid) && !this.deletions.has(last))
      this.#rows.mergeMessage(last.erased ? stripped(last) : last);
    return conversation;
  }

  // Sources

  /** @param {Frame} frame @param {boolean} [areGapsKnown] */
  #event(frame, areGapsKnown) {
    const { n = 0, ev, d } = frame;
    const { conv, mid, seq } = d ?? {};
    // A message to oneself also arrives as `sent`.
    if (ev === "message" && d.from !== this.#me) this.#row({ ...d, n, era: this.#data.era }, "log");
    else if (ev === "sent") {
      const sent = sentRow(frame, this.#data, this.#me);
      // This event can overtake the reply to `send`, and a silent message may leave no other row.
      if (d.cid) this.#rows.put(confirmationOf(this.#data, d.cid, sent));
      this.#row(sent, "log");
    } else if (ev === "receipt") {
      const { summary } = this.#conversation(conv);
      summary.delivered = Math.max(summary.delivered, d.delivered);
      summary.read = Math.max(summary.read, d.read);
      addExpired(summary, expiredRanges(d.expired));
    } else if (ev === "read") this.#readEvent(conv, seq, n);
    else if (ev === "group") this.#groupChange(d, n);
    else if (ev === "erased") {
      const { summary } = this.#conversation(conv);
      // A message from before the membership can still arrive in a shared history. Not all devices have seen the addition.
      const isOlder = conv[0] === "g" && seq < (summary.joined?.seq ?? Infinity);
      this.#erase(conv, mid, { isSilent: areGapsKnown && !isOlder && hasAllMessages(summary) }, seq);
    } else if (ev === "expired") {
      addExpired(this.#changing(conv).summary, [[seq - 1, seq]]);
      const row = this.#rows.find(conv, mid);
      if (row && isErasable(row)) this.#rows.mergeMessage({ ...row, refusal: NOT_FETCHED });
    }
  }

  /** @param {Page} page */
  #page({ conv, rows, from = Infinity, to = Infinity, isCleared, trimmed, earlyHead }) {
    const conversation = this.#conversation(conv);
    if (to >= conversation.completeFrom) conversation.completeFrom = Math.min(from, conversation.completeFrom);
    followHistory(conversation.summary, this.#data.era, conversation.completeFrom, trimmed);
    followEarlyPages(conversation.summary, { from, to, earlyHead });
    // Newer pages can have had edits of the cleared messages.
    if (isCleared) this.#rows.put(purgeChange(conv));
    for (const row of rows) this.#tolerate(() => this.#row(row, "history"));
  }

  /** @param {Listed} listed */
  #listed({ conv, title, marks, expired, start }) {
    const conversation = this.#conversation(conv);
    const { summary } = conversation;
    summary.title = title ?? summary.title;
    for (const mark of /** @type {const} */ (["received", "readUpTo", "delivered", "read"]))
      summary[mark] = Math.max(summary[mark], marks[mark]);
    addExpired(summary, expired);
    // The log can have brought the first messages since the list was read.
    if (!start || (this.#data.position && summary.at)) return;
    const { at, last, deletedLast, unread: count, mayHaveGone, completeFrom } = start;
    const { readUpTo: after, received: upTo } = marks;
    const nodeCount = count ? { count, after, upTo, lacksUpTo: upTo, mayHaveGone } : undefined;
    Object.assign(summary, { at: Math.max(summary.at, at), nodeCount }, deletedLast && { deletedLast });
    // The log begins here, whatever an interrupted start has stored.
    conversation.completeFrom = completeFrom ?? conversation.completeFrom;
    // No visible message follows the last one.
    if (completeFrom) summary.unloaded = [[0, Math.min(last?.n ?? Infinity, completeFrom) - 1]];
    if (last) this.#row(last, "history");
  }

  /** @param {Conv} conv @param {Summary["roles"]} described */
  #roles(conv, described) {
    const { summary } = this.#conversation(conv);
    if (!described) summary.roles = forgotten(summary.roles);
    // A change can have overtaken the description.
    else if ((summary.roles?.n ?? 0) <= described.n) summary.roles = { ...summary.roles, ...described };
  }

  /** @param {Row} row */
  #copy(row) {
    const role = roleOf(row, this.#me);
    if (role === "state" || role === "deletions" || this.deletions.has(row)) return;
    if (row.change) {
      const { conv, seq, at, n = 0 } = row;
      const key = `${conv} ${seq} ${at}`;
      const isInLog = isSameEra(row, this.#data) && n > (this.#data.position?.n ?? 0);
      if (isInLog || this.#copiedChanges.has(key) || this.#lookups.hasChange(row)) return;
      this.#copiedChanges.add(key);
    }
    this.#row(row, "copy");
  }

  // Gaps

  /** @param {Extract<Input, { type: "changeGap" }>} input */
  #changeGap({ conv, range, title, isStart }) {
    const { summary } = this.#conversation(conv);
    if (isStart) summary.unknownChanges = [range];
    else if (needsChanges(summary, title)) this.#gap({ conv, range, title });
  }

  /** @param {Omit<Extract<Input, { type: "gap" }>, "type">} input */
  #gap({ conv, range, title, isStart }) {
    const { summary } = this.#conversation(conv);
    summary.title ??= title;
    addGaps(summary, this.#data.era, [range]);
    this.#listForGap(summary, !isStart);
  }

  /** @param {Conv} conv @param {number} era @param {Range[]} ranges */
  #covered(conv, era, ranges) {
    const { summary } = this.#conversation(conv);
    fillGaps(summary, era, ranges, this.#data.era);
    this.#listForGap(summary);
  }

  /**
   * Lists a conversation of which the user has missed all, at the end. One from before this device stays out.
   *
   * @param {Summary} summary @param {boolean} [isMissed] Whether this device existed during a gap that begins with the log.
   */
  #listForGap(summary, isMissed) {
    if (summary.at || !summary.gaps) return;
    const cleared = this.deletions.clearedUpTo(summary.conv, this.#data.era);
    if (gapsOf(summary, this.#data.era).some(([after, upTo]) => (after || isMissed) && upTo > cleared)) summary.at = 1;
  }

  // Messages

  /** @param {Row} row @param {Source} source */
  #row(row, source) {
    const role = roleOf(row, this.#me);
    if (!role) return;
    const conversation = this.#conversation(row.conv);
    // Everything from the first received message on is stored here.
    if (source === "log" && conversation.completeFrom === Infinity) conversation.completeFrom = row.n ?? Infinity;
    if (source !== "copy" && isSameEra(row, this.#data) && hasReceivedSeq(row, this.#me)) {
      conversation.summary.received = Math.max(conversation.summary.received, row.seq);
      if ((row.n ?? 0) >= conversation.completeFrom) noteLoaded(conversation.summary, row.seq);
    }
    if (source === "log" && this.#stored.isRepetition(row)) this.#carryMarks(row, this.#data.era - 1, row.seq);
    if (!row.change && !this.#judge(conversation.summary, row, source)) return;
    if (role === "message") this.#message(row, source);
    else if (role === "relation") this.#relation(withRight(conversation.summary.roles, row), source);
    else if (role === "timer") this.#timer(row, source);
    else if (role === "state") {
      const { conv, ...state } = JSON.parse(row.body ?? "");
      takeState(this.#conversation(conv).summary, row, state, this.#data.tables.outbox.has(row.cid ?? ""));
    } else if (row.from === this.#me && row.conv === `u:${this.#me}` && !isUnencrypted(row))
      for (const deletion of deletionsIn(row, this.#data.position?.epoch)) this.#delete(deletion);
  }

  /** Returns whether the sender of a row may send it. @param {Summary} summary @param {Row} row @param {Source} source */
  #judge(summary, row, source) {
    if (row.conv[0] !== "g") return true;
    const isPresent = isSameEra(row, this.#data);
    // Only the log has the changes of the group between its position and such a page.
    const isAhead = source === "history" && isPresent && (row.n ?? 0) > (this.#data.position?.n ?? Infinity);
    if (isAhead && needsRole(row.kind ?? "")) return false;
    if (admits(summary.roles, row, isPresent)) return true;
    if (source === "log" && summary.roles) summary.roles = withRefusal(summary.roles, row.mid ?? "");
    return false;
  }

  /** @param {Row} incoming @param {Source} source */
  #message(incoming, source) {
    const { summary } = this.#changing(incoming.conv);
    const isEmpty = incoming.erased && !this.#rows.find(incoming.conv, incoming.mid ?? "");
    const { old, row } = this.#rows.mergeMessage(isEmpty ? withAssumedTtl(summary, incoming) : incoming);
    const hasMoved = this.#follow(old, row);
    if (row.erased) noteGone(summary, this.#me, row);
    // The purge needs the row to find the file and the encryption's copy.
    if (this.deletions.has(row)) return this.#rows.put(purgeChange(row.conv, row.mid));
    if (!isContent(row)) return;
    summary.at = Math.max(summary.at, row.at);
    // Lines about later changes of this update need the newest message.
    if (!summary.last || isBefore(summary.last, row)) summary.last = row;
    if (source !== "log" || row.from === this.#me || hasMoved) return;
    compareWithTimer(summary, row);
    if (!this.#stored.isRepetition(row)) this.arrived.push(row);
  }

  /** @param {Row} incoming @param {Source} source */
  #relation(incoming, source) {
    const { conv, reply_to: target = "" } = incoming;
    const { summary } = isEdit(incoming) ? this.#changing(conv) : this.#conversation(conv);
    const { old, row } = this.#rows.mergeRelation(incoming);
    const hasMoved = this.#follow(old, row);
    if (new Deletions(this.#known, { withHints: true }).mayHave(target, conv))
      this.#rows.put(purgeChange(conv, target));
    else if (source === "log" && !hasMoved && row.kind === ".reaction") this.#reaction(summary, row);
  }

  /** The list shows the newest reaction of another user to a message of this one. @param {Summary} summary @param {Row} row */
  #reaction(summary, row) {
    const { conv, from, body: emoji = "", at, reply_to: mid = "" } = row;
    const target = this.#rows.find(conv, mid);
    if (from === this.#me || target?.from !== this.#me || target.erased) return;
    if (isUnencrypted(row) || isBlocked(row, this.#data)) return;
    if (isShownReaction(emoji)) summary.reaction = { from, emoji, at, mid };
    else if (summary.reaction?.from === from && summary.reaction.mid === mid) summary.reaction = undefined;
  }

  /** @param {Row} row @param {Source} source */
  #timer(row, source) {
    const { timer, isRepeated } = /** @type {NonNullable<ReturnType<typeof timerIn>>} */ (timerIn(row));
    const isChange = takeTimer(this.#conversation(row.conv).summary, timer, source === "log");
    // A repetition has a line only on a device whose setting it changes.
    if (!isRepeated || isChange || source === "copy" || this.#rows.find(row.conv, row.mid ?? ""))
      this.#message(row, source);
  }

  /** @param {Events["group"]} change @param {number} n */
  #groupChange(change, n) {
    const { seq, at, by, title, users = [] } = Object(change);
    const conv = /** @type {Conv} */ (change.conv);
    const { summary } = this.#changing(conv);
    summary.received = Math.max(summary.received, seq);
    summary.title = title ?? summary.title;
    const { era, log } = this.#data;
    summary.roles = rolesAfter(summary.roles, change, { n, me: this.#me, isRestored: n <= log.head });
    if (this.#stored.isRepetition({ conv, n, at })) return;
    const isAdded = change.change === "added";
    if (isAdded && users.includes(this.#me)) summary.joined = { by, seq, at };
    let mid = `${this.#timeOfLine(summary, seq, at)}.${seq}${era ? `.${era}` : ""}`;
    // A node can repeat a `seq`. Each change that the encryption has heard must have its line.
    if (!isEqual(this.#rows.find(conv, mid)?.change ?? change, change)) mid += `.${n}`;
    const row = { conv, mid, n, seq, era, at, from: by, kind: "group", change };
    this.#message(row, "log");
    // New members cannot read the message that has set the timer.
    if (isAdded && summary.timer?.ttl_s && !summary.timer.isCopy && !users.includes(this.#me))
      summary.owedBy = users.includes(by) ? summary.timer.by : by;
    if (!users.includes(this.#me) && !(change.change === "left" && by === this.#me)) return;
    const { deletions } = this;
    // The end of a membership does not bring a deleted conversation back.
    const isHidden = !summary.last && deletions.isRemoved(conv) && (!isAdded || deletions.has(row));
    if (!isHidden) summary.at = Math.max(summary.at, at);
    this.#read(conv, seq, false);
  }

  /** Returns the time under which the change of a group is stored. @param {Summary} summary @param {number} seq @param {number} at */
  #timeOfLine({ last, deletedLast, joined }, seq, at) {
    const isPresent = last && isSameEra(last, this.#data);
    // The last message is unknown, or another source was ahead of the log.
    if (!last || (isPresent && last.seq > seq)) return timeText(at);
    // The change follows the last message, and those that an admin may share later. A message of an earlier log can have
    // the same number. On a new device, the era does not keep their places apart.
    const earliest = Math.max(joined?.at ?? 0, isPresent ? 0 : last.at + 1);
    return [timeOf(last.mid), timeOf(deletedLast), timeText(earliest)].sort()[2];
  }

  // Removals

  /** @param {Conv} conv @param {string} mid @param {number} now */
  #expire(conv, mid, now) {
    // The store locks the conversations that an update names before its first read.
    this.#conversation(conv);
    const row = this.#rows.find(conv, mid);
    if (row && !row.erased && endOf(row) <= now && !this.deletions.has(row)) this.#erase(conv, mid);
  }

  /** @param {Conv} conv @param {string} mid @param {Parameters<RowChanges["erase"]>[2]} [ifMissing] @param {number} [seq] */
  #erase(conv, mid, ifMissing, seq) {
    const { summary } = this.#changing(conv);
    noteGone(summary, this.#me, this.#rows.erase(conv, mid, ifMissing) ?? (seq ? { seq } : undefined));
    if (summary.reaction?.mid === mid) summary.reaction = undefined;
  }

  /** Records a deletion, and asks for the removal of its messages. @param {Deletion} deletion */
  #delete(deletion) {
    const { conv } = deletion;
    const { mid } = Object(deletion);
    this.#changing(conv);
    if (this.#known === this.#data) {
      const { tables, position, era } = this.#data;
      this.#known = {
        position,
        era,
        tables: { ...tables, cuts: new Map(tables.cuts), deleted: new Map(tables.deleted) },
      };
    }
    const { cuts, deleted } = this.#known.tables;
    if ("mid" in deletion) {
      if (deleted.has(mid)) return;
      deleted.set(mid, conv);
      this.#rows.put({ table: "deleted", key: mid, row: conv });
    } else {
      const next = withCut(cuts.get(conv) ?? [], deletion);
      if (!next) return;
      cuts.set(conv, next);
      this.#rows.put({ table: "cuts", key: conv, row: next });
    }
    this.#rows.put(purgeChange(conv, mid));
    this.#refresh(conv, mid, !mid);
  }

  /** Takes deleted messages out of a summary. Their senders get no read receipt. @param {Conv} conv @param {string} [mid] @param {boolean} [isCut] */
  #refresh(conv, mid, isCut) {
    const conversation = this.#changing(conv);
    const { summary } = conversation;
    const { deletions } = this;
    if (mid || isCut) noteGone(summary, this.#me, mid ? this.#rows.find(conv, mid) : undefined);
    if (summary.reaction && deletions.mayHave(summary.reaction.mid, conv)) summary.reaction = undefined;
    if (summary.last && deletions.has(summary.last)) {
      summary.deletedLast = [summary.deletedLast ?? "", summary.last.mid ?? ""].sort()[1];
      summary.last = undefined;
    }
    const cut = isCut && deletions.presentCut(conv);
    if (!cut) return;
    this.#read(conv, Math.min(cut.seq, summary.received), true);
    // The conversation with oneself also has the settings of all others.
    if (conversation.completeFrom <= cut.n + 1 && conv !== `u:${this.#me}`) conversation.completeFrom = 0;
  }

  // Marks

  /** Another device can have read between a restore and the start of this era. @param {Conv} conv @param {number} seq @param {number} n */
  #readEvent(conv, seq, n) {
    this.#read(conv, seq, n > this.#data.log.head || isBeyondPastReads(this.#conversation(conv).summary, seq));
  }

  /** @param {Conv} conv @param {number} seq */
  #readHere(conv, seq) {
    this.#conversation(conv).isReadHere = true;
    this.#read(conv, seq, true);
  }

  /** @param {Conv} conv @param {number} seq @param {boolean} isNew Whether the user has read in the present era, and thus all of the earlier ones. */
  #read(conv, seq, isNew) {
    const { summary } = this.#conversation(conv);
    summary.readUpTo = Math.max(summary.readUpTo, seq);
    if (isNew && summary.past) summary.readEra = this.#data.era;
  }

  /** Returns whether a row has moved to the present era. It then keeps its marks. @param {Row | undefined} old @param {Row} row */
  #follow(old, row) {
    const hasMoved = !!old && !isSameEra(old, row) && isSameEra(row, this.#data);
    if (hasMoved) this.#carryMarks(row, old.era ?? 0, old.seq);
    return hasMoved;
  }

  /**
   * Keeps what an earlier era knew about a message: that it was delivered or read.
   *
   * @param {Row} row @param {number} era @param {number} oldSeq `seq` of the message in that era.
   */
  #carryMarks({ conv, from, seq }, era, oldSeq) {
    const { summary } = this.#conversation(conv);
    const past = summary.past?.[era];
    /** @type {("delivered" | "read" | "readUpTo")[]} */
    const marks = from === this.#me ? ["delivered", "read"] : ["readUpTo"];
    if (from === this.#me && includes(past?.expired, oldSeq)) addExpired(summary, [[seq - 1, seq]]);
    for (const mark of marks) if (past && oldSeq <= past[mark]) summary[mark] = Math.max(summary[mark], seq);
    if (from !== this.#me && past?.unreported && oldSeq <= past.unreported)
      summary.owedRead = Math.max(owedReadOf(summary), seq);
  }

  /** Drops all positions of the present log, and no message. @param {EraEnd} end */
  #endEra({ conv, at, stateAt, unreported = 0 }) {
    const conversation = this.#conversation(conv);
    const { summary } = conversation;
    const { received, readUpTo, delivered, read, expired, past, state } = summary;
    const owed = Math.max(unreported, owedReadOf(summary)) || undefined;
    const marks = { received, readUpTo, unreported: owed, delivered, read };
    Object.assign(
      summary,
      { past: { ...past, [this.#data.era]: { at: Math.max(at, summary.at), ...marks, expired } } },
      { received: 0, readUpTo: 0, delivered: 0, read: 0 },
      { expired: undefined, unloaded: undefined, uncheckedAfter: undefined, owedRead: undefined },
      summary.roles && { roles: forgotten(summary.roles) },
      state && { state: { ...state, seq: 0 }, stateAt: summary.stateAt ?? stateAt },
    );
    // The socket delivers all that the cluster has, so the store alone has the whole history.
    conversation.completeFrom = 0;
  }
}
