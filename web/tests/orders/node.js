// Node of an order: the log of the user Ann, with the frames and calls that her devices use. It is also the judge's model.

import { MediaService } from "./files.js";

export const [DIRECT, GROUP, SELF] = ["u:bob", "g:lake", "u:ann"];

const DIGITS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/** Number of messages in a page. Nodes may return fewer than were asked for. */
const PAGE = 4;

const digitsOf = (number, length) =>
  number
    .toString(32)
    .padStart(length, "0")
    .replace(/./g, (digit) => DIGITS[parseInt(digit, 32)]);

export const isSilent = ({ kind }) => kind[0] === ".";

/** Returns a message as a node delivers it. */
function wireOf({ conv, mid, seq, at, from, cid, ttl_s, kind, body, reply_to, client }, isErased) {
  return { conv, mid, seq, at, from, cid, ...(isErased ? { erased: true } : { kind, body, reply_to, client, ttl_s }) };
}

export class Node {
  epoch = "e0";
  /** Entries `{ n, ev, d }`. */
  log = [];
  /** Entries that restores have dropped. */
  lost = [];
  /** Bodies of the messages that the node refuses for good. */
  refusedBodies = new Set();
  /** Texts whose first `cid` the node refuses, with that `cid` once it is known. */
  refusedOnce = new Map();
  /** Whether messages are too old to be erased. */
  forbidsErasure = false;
  /** Ids of the messages whose erasure was refused. */
  unerased = new Set();
  /** Length of the log at the last request for the list of conversations. */
  listedAt = 0;
  /** Time at which the user has last read each conversation, even if no log has the report. */
  readAt = new Map();
  media = new MediaService();
  #count = 0;
  #scheduler;
  #socket;

  constructor(scheduler) {
    this.#scheduler = scheduler;
  }

  get messages() {
    return this.log.filter(({ d }) => d.kind).map(({ d }) => d);
  }

  /** Whether a message is erased, by default at the end of the log. */
  isErased(mid, upTo = Infinity) {
    return this.log.some(({ n, ev, d }) => ev === "erased" && d.mid === mid && n <= upTo);
  }

  received(conv) {
    const isCounted = ({ ev, d }) => d.conv === conv && (ev === "message" || (conv === GROUP && /sent|group/.test(ev)));
    return this.log.findLast(isCounted)?.d.seq ?? 0;
  }

  readUpTo(conv) {
    return this.log.findLast(({ ev, d }) => ev === "read" && d.conv === conv)?.d.seq ?? 0;
  }

  /** Returns the messages of a conversation that the node counts as unread, even erased and deleted ones. */
  unread(conv) {
    const readUpTo = this.readUpTo(conv);
    return this.messages.filter(
      (row) => row.conv === conv && row.from !== "ann" && !isSilent(row) && row.seq > readUpTo,
    );
  }

  /** Accepts a message. Several can have the same millisecond. */
  accept(fields) {
    const { conv, from, cid } = fields;
    const known = cid && this.messages.find((row) => row.cid === cid);
    if (known) return known;
    const isOwn = from === "ann";
    const own = () => this.messages.findLast((row) => row.conv === conv && row.from === from)?.seq ?? 0;
    const seq = (isOwn && conv !== GROUP ? own() : this.received(conv)) + 1;
    const at = (this.#scheduler.now += ++this.#count % 4 ? 7 : 0);
    const mid = digitsOf(at, 10) + digitsOf((this.#count * 7_919) % 32_768, 16);
    const row = { ...fields, mid, seq, at, n: this.log.length + 1 };
    this.#append(isOwn ? "sent" : "message", row);
    return row;
  }

  renameGroup(title) {
    const at = (this.#scheduler.now += 7);
    this.#append("group", { conv: GROUP, seq: this.received(GROUP) + 1, at, by: "bob", change: "updated", title });
  }

  erase({ conv, mid, seq }) {
    if (!this.isErased(mid)) this.#append("erased", { conv, mid, seq });
  }

  read(conv, seq) {
    this.readAt.set(conv, this.#scheduler.now);
    const upTo = Math.min(seq, this.received(conv));
    if (upTo > this.readUpTo(conv)) this.#append("read", { conv, seq: upTo });
  }

  /** Goes back to a backup that has some entries. */
  restore(length) {
    this.lost.push(...this.log.splice(length));
    this.epoch = `${this.epoch}0`;
    // No new message has both the number and the millisecond of a lost one.
    this.#scheduler.now++;
    this.disconnect();
  }

  disconnect() {
    this.#socket?.end(1006);
    this.#socket = undefined;
  }

  #append(ev, d) {
    const entry = { n: this.log.length + 1, ev, d };
    this.log.push(entry);
    const frame = this.#frameOf(entry);
    // The connection that has sent a message gets no content.
    this.#socket?.deliver(d.cid ? { ...frame, d: { ...frame.d, kind: undefined, body: undefined } } : frame);
  }

  #frameOf({ n, ev, d }) {
    return { n, ev, d: d.kind ? this.wireOf(d) : d };
  }

  wireOf(row) {
    return wireOf(row, this.isErased(row.mid));
  }

  /** Handles a frame of a device. */
  handle(socket, { id, op, d }) {
    const reply = (ok) => id && socket.deliver({ re: id, ok });
    const refuse = (code = "forbidden") => socket.deliver({ re: id, err: { code, retry: false } });
    if (op === "auth") return this.#login(socket, d.resume, reply);
    if (socket !== this.#socket) return;
    if (op === "send") {
      if (this.refusedOnce.has(d.body)) this.refusedOnce.set(d.body, this.refusedOnce.get(d.body) ?? d.cid);
      if (this.refusedBodies.has(d.body) || this.refusedOnce.get(d.body) === d.cid) return refuse();
      const { to: conv, after, ...fields } = d;
      const { mid, seq, at } = this.accept({ ...fields, conv, from: "ann" });
      reply({ mid, seq, at });
    } else if (op === "erase" && this.forbidsErasure) {
      this.unerased.add(d.mid);
      refuse();
    } else {
      const erased = op === "erase" && this.messages.find(({ mid }) => mid === d.mid);
      if (op === "erase" && !erased) return refuse("not_found");
      if (erased) this.erase(erased);
      if (op === "ping") socket.deliver({ ev: "pong", d: { head: this.log.length } });
      if (op === "read") this.read(d.conv, d.seq);
      reply({ users: [], members: [] });
    }
  }

  #login(socket, resume, reply) {
    this.disconnect();
    this.#socket = socket;
    const { epoch, log } = this;
    const resumed = resume?.epoch === epoch;
    const n = resumed ? resume.n : 0;
    const reason = resume && !resumed ? "unknown_epoch" : undefined;
    reply({ n, head: log.length, epoch, resumed, reason, heartbeat_ms: 3_600_000 });
    for (const entry of log.slice(n)) socket.deliver(this.#frameOf(entry));
    socket.deliver({ ev: "caught_up", d: { n: log.length } });
  }

  /** Answers a request with `{ status, headers, json }`, or not at all. */
  answer(url, options) {
    const [path, query] = url.slice(url.indexOf("/v1")).split("?");
    const [, , name, id] = path.split("/");
    if (name === "media" || name === "uploads") return this.media.answer(path, options);
    const json = this.#call(name, id, query);
    return json ? { json } : { status: 404, json: { code: "not_found", retry: false } };
  }

  #call(name, id, query) {
    const n = this.log.length;
    if (name === "login") return { token: "header.e30.signature" };
    if (name === "messages") return this.#rowOf(this.messages.find(({ mid }) => mid === id));
    if (name !== "conversations") return {};
    if (id) return { ...this.#page(decodeURIComponent(id), new URLSearchParams(query)), n };
    this.listedAt = n;
    const convs = [DIRECT, GROUP].filter((conv) => this.messages.some((row) => row.conv === conv && !isSilent(row)));
    return { conversations: convs.map((conv) => this.#listed(conv)), epoch: this.epoch, n };
  }

  #rowOf(row) {
    return row && { ...this.wireOf(row), n: row.n };
  }

  #listed(conv) {
    const last = this.#rowOf(newest(this.messages.filter((row) => row.conv === conv && !isSilent(row))));
    const marks = { received: this.received(conv), read_up_to: this.readUpTo(conv), delivered: 0, read: 0 };
    return { conv, last, unread: this.unread(conv).length, ...marks };
  }

  #page(conv, query) {
    const [before, after] = [query.get("before") ?? Infinity, query.get("after")];
    const all = this.messages.filter((row) => row.conv === conv && row.n < before && row.n > (after ?? 0));
    const rows = after === null ? all.slice(-PAGE) : all.slice(0, PAGE);
    const more = all.length > PAGE;
    return {
      messages: rows.map((row) => this.#rowOf(row)),
      more,
      next: more ? rows.at(after === null ? 0 : -1).n : undefined,
    };
  }
}

/** Returns messages of one conversation in the order that both sides see. */
export const inOrder = (rows) =>
  rows.toSorted((a, b) =>
    a.conv === GROUP || a.from === b.from ? a.seq - b.seq : a.at - b.at || (a.from < b.from ? -1 : 1),
  );

const newest = (rows) => inOrder(rows).at(-1);
