// Inbox: changes of the stored rows that follow from received events.

import { DELETE, Deletions, deletionsIn, purgeRow, withCut } from "./deletion/rules.js";
import { TIMER, readTimer, replaces, timerIn } from "./disappearing/timer.js";
import {
  isBefore,
  isBlocked,
  isErasable,
  isSameEra,
  isSilent,
  isUnencrypted,
  isValidEdit,
  placeOf,
  stripped,
  timeOf,
  timeText,
  withEdit,
} from "./kinds.js";
import { isSameState, mergedState } from "./lists/settings.js";

/** @import { Conv, Key } from "./rookery.js" */
/** @import { Change, Data, TalkRow } from "./data.js" */
/** @import { Deletion } from "./deletion/rules.js" */
/** @import { Row } from "./kinds.js" */

/** Time between two repetitions of a timer for senders who do not follow it, in milliseconds. */
const REPEAT_EVERY = 600_000;

/** Returns the number of unread messages. @param {TalkRow} talk */
export const unreadOf = ({ unread, recent, pastUnread = 0 }) => unread + recent.length + pastUnread;

/** Returns the id of the last message of a conversation, also if the user has deleted it. @param {TalkRow} talk */
const newestMid = ({ last, deletedLast = "0000000000" }) =>
  last?.mid && last.mid > deletedLast ? last.mid : deletedLast;

/** Whether the present log has taken a message or a change from the log before it. @param {Data} data @param {Pick<Row, "conv" | "n" | "at">} row */
export function isRepetition(data, { conv, n = 0, at }) {
  const { era, head } = data.log;
  return n <= head && at <= (data.talk(conv).past?.[era - 1]?.at ?? 0);
}

/** Collects the changes of one transaction. */
export class Inbox {
  /** @type {Map<string, Change>} */
  #changes = new Map();
  #data;
  #me;
  /** @type {Row[]} New messages of other users, for notifications. */
  unread = [];
  /** @type {Row[]} The same, also those that the user has read on any device. */
  #arrived = [];

  /** @param {Data} data @param {string} me */
  constructor(data, me) {
    this.#data = data;
    this.#me = me;
  }

  get changes() {
    return [...this.#changes.values()];
  }

  /** @param {string} table @param {Key} key @param {unknown} [row] @param {boolean} [isOld] */
  put(table, key, row, isOld) {
    this.#changes.set(`${table} ${key}`, { table, key, row, isOld });
  }

  /** Returns a copy of an entry of the conversation list. Its changes are written. @param {Conv} conv @returns {TalkRow} */
  talk(conv) {
    const changed = this.#changes.get(`talks ${conv}`)?.row;
    if (changed) return changed;
    const talk = { ...this.#data.talk(conv) };
    this.put("talks", conv, talk);
    return talk;
  }

  /**
   * Adds a numbered event. Returns false if its kind is unknown.
   *
   * @param {{ n?: number, ev?: string, d?: any }} event
   * @param {Row} [stored] Message that the event concerns.
   */
  add({ n, ev, d }, stored) {
    const me = this.#me;
    const { era } = this.#data;
    const { conv, mid, seq, at, cid } = d;
    // A message to oneself also arrives as `sent`.
    if (ev === "message" && d.from === me) return true;
    if (stored && (ev === "message" || ev === "sent")) return this.#renumber(stored, { ...d, n, era });
    if (ev === "message") return this.message({ ...d, n, era });
    if (ev === "sent") {
      const written = this.#data.tables.outbox.get(cid);
      /** @type {Row} */
      const row = { ...(written ?? d), mid, seq, at, n, era, from: me, sealed: undefined, refusal: undefined };
      const sent = d.erased ? stripped(row) : row;
      // This event can overtake the reply to `send`, and a silent message may leave no other row.
      this.#changes.set(`outbox ${cid}`, { table: "outbox", key: cid, sent, isLocal: !!written });
      return this.message(sent);
    }
    if (ev === "receipt") {
      const talk = this.talk(conv);
      talk.delivered = Math.max(talk.delivered, d.delivered);
      talk.read = Math.max(talk.read, d.read);
    } else if (ev === "read") this.read(conv, seq);
    else if (ev === "group") this.#group(d, n);
    else if (ev === "erased" || ev === "expired") {
      const row = this.changes.find((change) => change.table === "messages" && change.row?.mid === mid)?.row ?? stored;
      const message = "nobody fetched this message in time";
      const gone = (/** @type {Row} */ old) =>
        ev === "erased" ? stripped(old) : { ...old, refusal: { code: "gone", reasonCode: "not_fetched", message } };
      if (row && isErasable(row)) this.put("messages", [conv, placeOf(row)], gone(row));
      if (ev === "erased" && isErasable(row ?? d)) this.purge(conv, mid, "erased");
      const talk = this.talk(conv);
      if (talk.last && talk.last.mid === mid) talk.last = gone(talk.last);
      if (ev === "erased" && talk.reaction?.mid === mid) delete talk.reaction;
    } else return ev === "none";
    return true;
  }

  /**
   * Adds a message. Returns false if its kind is unknown.
   *
   * @param {Row} row
   * @param {boolean} [isOld] Whether it comes from the history, and not from the log.
   */
  message(row, isOld) {
    const { conv, mid = "", seq, from, at, kind, reply_to: target } = row;
    const isOwn = from === this.#me;
    const isEntry = !isSilent(row);
    if (isEntry || row.change) this.put("messages", [conv, placeOf(row)], row, isOld);
    else if (kind === ".state" && isOwn && conv === `u:${from}`) this.#state(row);
    else if (kind === DELETE) this.#deletions(row);
    else if (timerIn(row)) this.#timer(row, isOld);
    else if (target) this.put("notes", [conv, target, mid], row);
    else return false;
    if (isOld) return true;
    const talk = this.talk(conv);
    // Everything from the first received message on is stored here.
    if (!this.#data.tables.floors.has(conv) && !this.#changes.has(`floors ${conv}`)) this.put("floors", conv, row.n);
    const isRepeated = isRepetition(this.#data, row);
    if (isRepeated) this.#carryMarks(row, this.#data.era - 1, seq);
    const isNew = seq > talk.received && !isOwn && !isRepeated;
    if (!isOwn || conv[0] === "g") talk.received = Math.max(talk.received, seq);
    if (new Deletions(this.#data).has(row)) return true;
    if (isEntry) {
      if (!isOwn) this.#compareWithTimer(talk, row);
      if (!isOwn && !isRepeated) this.#arrived.push(row);
      talk.at = Math.max(talk.at, at);
      if (!talk.last || !isBefore(row, talk.last)) talk.last = row;
      if (isNew && seq > talk.readUpTo && !isBlocked(row, this.#data)) {
        talk.recent = [...talk.recent, seq];
        this.unread.push(row);
      }
    } else if (talk.last && talk.last.mid === target && isValidEdit(row, talk.last)) {
      talk.last = withEdit(talk.last, row);
    }
    return true;
  }

  /**
   * Gives a stored message the numbers of the present log. It keeps its content: its key is used up, or it was erased later.
   *
   * @param {Row} stored @param {Row} repeated
   */
  #renumber(stored, { n, seq, era, erased }) {
    const { conv, mid = "", from, cid, reply_to: target = "" } = stored;
    const row = { ...(erased && !isSilent(stored) ? stripped(stored) : stored), n, seq, era };
    if (isSilent(row) && target && row.kind !== TIMER) this.put("notes", [conv, target, mid], row);
    else {
      this.put("messages", [conv, placeOf(stored)]);
      this.put("messages", [conv, placeOf(row)], row);
    }
    const isOwn = from === this.#me;
    if (isOwn && cid) this.put("outbox", cid);
    const talk = this.talk(conv);
    const { last } = talk;
    if (last?.mid === mid && !row.erased) talk.last = { ...last, n, seq, era };
    else if (!isSilent(row) && !row.change && (!last || !isBefore(row, last)))
      Object.assign(talk, { last: row, at: Math.max(talk.at, row.at) });
    if (!isOwn || conv[0] === "g") talk.received = Math.max(talk.received, seq);
    this.#carryMarks(row, stored.era ?? 0, stored.seq);
    return true;
  }

  /**
   * Keeps what an earlier era knew about a message: that it was delivered or read.
   *
   * @param {Row} row @param {number} era @param {number} oldSeq `seq` of the message in that era.
   */
  #carryMarks({ conv, from, seq }, era, oldSeq) {
    const talk = this.talk(conv);
    const past = talk.past?.[era];
    for (const mark of from === this.#me
      ? /** @type {const} */ (["delivered", "read"])
      : /** @type {const} */ (["readUpTo"])) {
      if (past && oldSeq <= past[mark]) talk[mark] = Math.max(talk[mark], seq);
    }
  }

  /** Deletions, which the user's devices send to each other. @param {Row} row */
  #deletions(row) {
    if (row.from !== this.#me || row.conv !== `u:${this.#me}` || isUnencrypted(row)) return;
    for (const deletion of deletionsIn(row, this.#data.position?.epoch)) this.delete(deletion);
  }

  /** Records a deletion, and asks for the removal of its messages. @param {Deletion} deletion */
  delete(deletion) {
    const { conv } = deletion;
    const { cuts, deleted } = this.#data.tables;
    if ("mid" in deletion) {
      if (deleted.has(deletion.mid)) return;
      this.put("deleted", deletion.mid, conv);
      return this.purge(conv, deletion.mid);
    }
    const next = withCut(this.#changes.get(`cuts ${conv}`)?.row ?? cuts.get(conv) ?? [], deletion);
    if (!next) return;
    this.put("cuts", conv, next);
    this.purge(conv);
  }

  /** Adds the new messages to the table `stream`, in the order of their arrival. @param {number} [head] Newest event that is older than this device. */
  listArrived(head) {
    if (head) this.put("self", "streamAfter", head);
    const after = head ?? this.#data.tables.self.get("streamAfter") ?? 0;
    for (const { conv, mid, at, era = 0, n = 0 } of this.#arrived) {
      if (!era && n <= after) continue;
      const key = [era, n].map((number) => `${number}`.padStart(16, "0")).join(" ");
      this.put("stream", key, { key, conv, mid, at });
    }
  }

  /** Asks for a removal from the storage. @param {Parameters<typeof purgeRow>} given */
  purge(...given) {
    const { table, key, row } = purgeRow(...given);
    this.put(table, key, row);
  }

  /**
   * Takes deleted messages out of an entry of the conversation list. Their senders get no read receipt.
   *
   * @param {Conv} conv @param {Deletions} deletions @param {boolean} mayRemove Whether a deleted conversation leaves the list.
   */
  trim(conv, deletions, mayRemove) {
    const talk = this.talk(conv);
    const cut = deletions.presentCut(conv);
    if (cut) {
      this.read(conv, Math.min(cut.seq, talk.received));
      delete talk.pastUnread;
    }
    // The cluster's count can only be of messages up to the last one.
    if (cut && talk.last && isSameEra(talk.last, this.#data) && (talk.last.n ?? Infinity) <= cut.n) talk.unread = 0;
    if (talk.last && deletions.has(talk.last)) Object.assign(talk, { deletedLast: newestMid(talk), last: undefined });
    if (talk.reaction && deletions.mayHave(talk.reaction.mid, conv)) delete talk.reaction;
    if (mayRemove && !talk.last && deletions.isRemoved(conv)) talk.at = 0;
  }

  /** Stops counting a deleted message as unread. @param {Row} row */
  uncount(row) {
    const talk = this.talk(row.conv);
    if (row.from === this.#me || !isSameEra(row, this.#data) || row.seq <= talk.readUpTo) return;
    if (talk.recent.includes(row.seq)) talk.recent = talk.recent.filter((seq) => seq !== row.seq);
    else talk.unread = Math.max(0, talk.unread - 1);
  }

  /** Settings of a conversation, which the user's devices send to each other. @param {Row} row */
  #state({ seq, at, cid = "", client, body = "" }) {
    const { conv, ...state } = JSON.parse(body);
    const talk = this.talk(conv);
    const known = talk.state?.seq;
    // Settings of an earlier era have no number.
    const isOutdated = known === 0 ? at < (talk.stateAt ?? 0) : (known ?? 0) >= seq;
    if (!isOutdated) {
      // A sender that has seen the present settings knows all fields.
      const isConcurrent = talk.state && client?.base < (talk.stateAt ?? 0);
      const merged = mergedState(talk.state ?? {}, state, isConcurrent && client?.changed);
      const isStateOwed = (this.#data.tables.outbox.has(cid) && !isSameState(state, merged)) || undefined;
      Object.assign(talk, { state: { ...merged, seq }, stateAt: at, isStateOwed });
    }
    const timer = readTimer(state.timer, at);
    // The user's password is enough to write these notes.
    if (timer && (!talk.timer || talk.timer.isCopy) && replaces(conv, timer, talk.timer))
      talk.timer = { ...timer, isCopy: true };
  }

  /** Setting for disappearing messages. It never changes stored messages. @param {Row} row @param {boolean} [isOld] */
  #timer(row, isOld) {
    const { conv } = row;
    const { timer, isRepeated } = /** @type {NonNullable<ReturnType<typeof timerIn>>} */ (timerIn(row));
    const talk = this.talk(conv);
    const old = talk.timer;
    const isOutdated = old && replaces(conv, old, timer);
    // A copy gives way to each message, except an earlier one of the history.
    const isNewer = old?.isCopy ? !(isOld && isOutdated) : replaces(conv, timer, old);
    if (isNewer) talk.timer = timer;
    if (!isOld && !isOutdated) talk.owedBy = undefined;
    // A repetition is news only for a device whose setting it changes.
    if (!isRepeated || (isNewer && timer.ttl_s !== (old?.ttl_s ?? 0)))
      this.put("messages", [conv, placeOf(row)], row, isOld);
  }

  /** Notes that the sender of a message may lack the timer. @param {TalkRow} talk @param {Row} row */
  #compareWithTimer(talk, { ttl_s = 0, at, erased }) {
    const { timer, missedAt = 0 } = talk;
    if (!timer || timer.isCopy || erased || ttl_s === timer.ttl_s || at < Math.max(timer.at, missedAt + REPEAT_EVERY))
      return;
    talk.owedBy ??= timer.by;
    talk.missedAt = at;
  }

  /** Marks messages as read. @param {Conv} conv @param {number} seq */
  read(conv, seq) {
    const talk = this.talk(conv);
    talk.readUpTo = Math.max(talk.readUpTo, seq);
    // The cluster has counted the messages before the first recent one.
    talk.unread = Math.min(talk.unread, Math.max(0, (talk.recent[0] ?? talk.received + 1) - 1 - seq));
    talk.recent = talk.recent.filter((unread) => unread > seq);
  }

  /** @param {any} change @param {number} [n] */
  #group(change, n) {
    const { conv, seq, at, by, title, users } = change;
    const talk = this.talk(conv);
    talk.received = Math.max(talk.received, seq);
    talk.title = title ?? talk.title;
    if (isRepetition(this.#data, { conv, n, at })) return;
    const { era } = this.#data;
    if (change.change === "added" && users.includes(this.#me)) talk.joined = { by, seq, at };
    // The change is stored after the last message, and after those that an admin may share later.
    // A message of an earlier log can have the same number. On a new device, the era does not keep their places apart.
    const afterEarlierLog = talk.last && !isSameEra(talk.last, this.#data) ? talk.last.at + 1 : 0;
    const [, time] = [timeOf(newestMid(talk)), timeText(Math.max(talk.joined?.at ?? 0, afterEarlierLog))].sort();
    const mid = `${time}.${seq}${era ? `.${era}` : ""}`;
    const row = { conv, mid, n, seq, era, at, from: by, kind: "group", change };
    this.put("messages", [conv, placeOf(row)], row);
    // New members cannot read the message that has set the timer.
    if (change.change === "added" && talk.timer?.ttl_s && !talk.timer.isCopy && !users.includes(this.#me)) {
      talk.owedBy = users.includes(by) ? talk.timer.by : by;
    }
    const isLeft = change.change === "left" && by === this.#me;
    if (isLeft || users?.includes(this.#me)) {
      const deletions = new Deletions(this.#data);
      // The end of a membership does not bring a deleted conversation back.
      const isHidden = !talk.last && deletions.isRemoved(conv) && (change.change !== "added" || deletions.has(row));
      if (!isHidden) talk.at = Math.max(talk.at, at);
      this.read(conv, seq);
    }
  }
}
