// Judge of an order: compares the list, the open chats, a fresh tab and the database with the log of the node.
//
// After a restore, the device can have seen the lost entries or not. For what these touch, the views must only agree,
// and a badge must follow from the stored rows. `database.js` has the checks after each step and each write.
//
// The list is compared before any chat opens. The database must have no erased or deleted text. The node must have the
// messages in the order of writing, and no discarded one.

import { DIRECT, GROUP, inOrder, isSilent } from "./node.js";

const CONVS = [DIRECT, GROUP];
/** Longer than each pause of the library before a new connection, in milliseconds. */
const REST = 40_000;
/** The same for a request that gets no answer, and the pause after it. */
const UPLOAD_REST = 100_000;

const textOf = ({ erased, kind, body }) => (erased ? "(erased)" : kind === "mls" ? "(unreadable)" : body);
const lineOf = (message) => [textOf(message), ...message.reactions.map(({ emoji }) => emoji).sort()].join("+");
/** An erased message with a timer has disappeared, or soon will. */
const remains = ({ erased, expiresAt }) => !(erased && expiresAt);
const contentOf = (messages) => messages.filter(({ change }) => !change);

/** What the log says about each message. */
class Model {
  constructor(order) {
    const { node, copied, edits, excuses } = order;
    this.order = order;
    this.excuses = excuses;
    this.node = node;
    this.copied = copied;
    this.edits = edits;
    const deletionsIn = (rows) => rows.flatMap(({ kind, body }) => (kind === ".delete" ? JSON.parse(body) : []));
    this.deletions = deletionsIn(node.messages);
    this.lostDeletions = deletionsIn(node.lost.map(({ d }) => d));
  }

  isDeleted({ conv, mid, n, at }) {
    const covers = (cut) => cut.conv === conv && n <= cut.n && (cut.epoch === this.node.epoch || at <= cut.at);
    return this.deletions.some((deletion) => deletion.mid === mid || covers(deletion));
  }

  isCertain({ conv, mid, at }) {
    const isCut = (cut) => cut.conv === conv && at <= cut.at;
    return (
      !this.node.lost.some(({ d }) => d.mid === mid || d.reply_to === mid) &&
      !this.lostDeletions.some((deletion) => deletion.mid === mid || isCut(deletion)) &&
      !this.deletions.some((cut) => cut.epoch !== this.node.epoch && isCut(cut))
    );
  }

  /** Whether a restore has dropped an entry or a deletion in a conversation, or has followed its clearing. */
  isTouched(conv) {
    const { node } = this;
    return (
      node.lost.some(({ d }) => d.conv === conv) ||
      this.lostDeletions.some((deletion) => deletion.conv === conv) ||
      node.messages.some((row) => row.conv === conv && !this.isCertain(row))
    );
  }

  /** Whether a badge can depend on lost entries. A device that still has the node's count has followed no earlier log. */
  mayCountLost(conv) {
    return this.isTouched(conv) && !this.order.database.summary(conv)?.nodeCount;
  }

  /** Whether a restore has dropped a timer that no later one replaces. */
  hasLostTimer(conv) {
    const { at = 0 } = this.#newestTimer(conv) ?? {};
    return this.node.lost.some(({ d }) => d.conv === conv && d.kind === ".timer" && d.at >= at);
  }

  /** Counts an excuse if its cause is given. Returns whether it is. */
  excuse(kind, hasCause) {
    return hasCause && this.excuses.grant(kind);
  }

  messages(conv) {
    return inOrder(this.node.messages.filter((row) => row.conv === conv && !isSilent(row) && !this.isDeleted(row)));
  }

  /** Returns the message that the list shows. Only its row tells whether the device knew the timer of an erased one. */
  last(conv) {
    const timed = new Set(this.order.database.messages.flatMap((row) => (row.ttl_s || row.assumedTtl ? row.mid : [])));
    return this.messages(conv).findLast(({ mid }) => !(timed.has(mid) && this.node.isErased(mid)));
  }

  /** Whether a tab is of the last release, whose list keeps a message that has disappeared. */
  mayListDisappeared(tab, conv) {
    const { last } = entryOf(tab, conv) ?? {};
    return !tab.isPresent && !!last && !remains(last);
  }

  /** Returns the messages that a badge counts. A new device can still have the node's count, with the messages erased before it. */
  unread(conv) {
    const { node } = this;
    const { database } = this.order;
    if (this.mayCountLost(conv)) return database.unread(conv);
    const isCounted = ({ mid }) =>
      !node.isErased(mid) || (database.summary(conv)?.nodeCount && node.isErased(mid, node.listedAt));
    return node.unread(conv).filter((row) => isCounted(row) && !this.isDeleted(row));
  }

  /** Returns the messages whose state on the device no order of the two logs explains. */
  misread(conv) {
    const { node } = this;
    const { database } = this.order;
    const entries = [...node.log, ...node.lost];
    const isCut = ({ d }) => d.kind === ".delete" && JSON.parse(d.body).some((cut) => cut.conv === conv && !cut.mid);
    const readAt = Math.max(node.readAt.get(conv) ?? 0, ...entries.filter(isCut).map(({ d }) => d.at));
    const isRemoved = ({ mid }) =>
      entries.some(({ ev, d }) => ev === "erased" && d.mid === mid) ||
      [...this.deletions, ...this.lostDeletions].some((deletion) => deletion.mid === mid);
    const isReceived = (row) => row.conv === conv && row.from !== "ann" && row.kind && !isSilent(row) && !row.change;
    const logged = node.messages.filter(isReceived);
    // A copy counts only once a log has brought its number.
    const stored = new Set(database.messages.flatMap(({ mid }) => (this.copied.maybe.has(mid) ? [] : mid)));
    const lost = node.lost.map(({ d }) => d).filter((row) => isReceived(row) && stored.has(row.mid));
    const unread = new Set(database.unread(conv).map(({ mid }) => mid));
    const isRead = (row) => row.seq <= node.readUpTo(conv) || node.isErased(row.mid);
    return [
      ...[...logged, ...lost].filter((row) => row.at > readAt && !isRemoved(row) && !unread.has(row.mid)),
      ...logged.filter((row) => isRead(row) && unread.has(row.mid)),
    ];
  }

  /** Returns the texts that a device may show for a message. */
  texts(row) {
    if (this.node.isErased(row.mid)) return ["(erased)"];
    const { body } = this.#relations(row, ".edit").at(-1) ?? row;
    if (row.kind !== "mls" || this.copied.surely.has(row.mid)) return [body];
    return this.copied.maybe.has(row.mid) ? ["(unreadable)", body] : ["(unreadable)"];
  }

  lines(row) {
    const reactions = this.node.isErased(row.mid) ? [] : this.#relations(row, ".reaction");
    const newest = new Map(reactions.map(({ from, body }) => [from, body]));
    return this.texts(row).map((text) => [text, ...[...newest.values()].sort()].join("+"));
  }

  #relations({ mid }, kind) {
    return this.node.messages.filter((row) => row.kind === kind && row.reply_to === mid);
  }

  #newestTimer(conv) {
    return this.node.messages.findLast((each) => each.conv === conv && each.kind === ".timer" && each.from === "bob");
  }

  timer(conv) {
    const row = this.#newestTimer(conv);
    return row && JSON.parse(row.body).ttl_s;
  }

  /** Texts that no table may have. */
  get secrets() {
    const { node } = this;
    const isGone = (row) => !isSilent(row) && this.isCertain(row) && (node.isErased(row.mid) || this.isDeleted(row));
    const gone = new Set(node.messages.filter(isGone).map(({ mid }) => mid));
    return [...node.messages, ...this.edits]
      .filter(({ mid, reply_to }) => gone.has(mid) || gone.has(reply_to))
      .map(({ body }) => body);
  }
}

/** Ends all troubles, and adds the faults that remain to the order. */
export async function judge(order) {
  const { scheduler, browser } = order;
  const rest = () => scheduler.pass(REST);
  order.setOffline(false);
  order.setLoss(undefined);
  order.node.media.state = "works";
  browser.isFull = false;
  await scheduler.pass(0);
  for (const tab of browser.tabs) tab.crash = undefined;
  if (!browser.tabs.length) order.openTab();
  await scheduler.pass(REST + UPLOAD_REST);
  order.writer.giveUpRefused();
  await scheduler.pass(REST);
  const model = new Model(order);
  order.faults.push(...order.writer.faults(model));
  const check = (kind, tab, conv, isRight, text) =>
    isRight || order.faults.push({ kind, text: `tab ${tab.name} in ${conv}: ${text}` });
  const each = (action) =>
    browser.tabs.forEach((tab) =>
      CONVS.forEach((conv) => action(tab, conv, (kind, ...given) => check(kind, tab, conv, ...given))),
    );

  // An open chat would load what the list lacks.
  each((tab, conv, expect) => checkList(model, tab, conv, expect));
  const fresh = order.openFreshTab();
  await scheduler.pass(order.hasRelease ? 1_000 : 0);
  for (const conv of CONVS) checkList(model, fresh, conv, (kind, ...given) => check(kind, fresh, conv, ...given));
  each((tab, conv) => (tab === fresh || tab.watched.has(conv)) && tab.tries(scrollToStart(tab, conv)));
  await rest();
  each((tab, conv, expect) => {
    checkList(model, tab, conv, expect);
    const [listed, newest] = [entryOf(tab, conv)?.last, contentOf(fresh.shown(conv)).findLast(remains)].map(
      (last) => last && textOf(last),
    );
    expect("list and chat differ", listed === newest || model.mayListDisappeared(tab, conv), `${listed} for ${newest}`);
    if (tab === fresh) return checkChat(model, tab, conv, expect);
    const [shown, wanted] = [tab, fresh].map((either) => either.shown(conv).map(lineOf).join(" "));
    expect("open chat differs", !tab.watched.has(conv) || shown === wanted, `"${shown}" for "${wanted}"`);
  });

  const { secrets } = model;
  for (const { key, value } of secrets.length ? browser.rows : []) {
    const text = secrets.find((secret) => JSON.stringify(value).includes(secret));
    if (text) order.faults.push({ kind: "removed text stored", text: `${text} in ${key[0]}` });
  }

  for (const conv of CONVS) fresh.chat.talk(conv).read(fresh.shown(conv).at(-1));
  // The last release does not know the lost messages that the index counts, so it reports no read for them.
  if (!fresh.isPresent) each((tab, conv) => tab.isPresent && tab.chat.talk(conv).read());
  await scheduler.pass(order.hasRelease ? 1_000 : 0);
  each((tab, conv, expect) => expect("badge stays", !entryOf(tab, conv)?.unread, entryOf(tab, conv)?.unread));
}

const entryOf = ({ chat }, conv) => chat.conversations.value.find((entry) => entry.conv === conv);

async function scrollToStart(tab, conv) {
  const talk = tab.chat.talk(tab.watch(conv));
  while (await talk.earlier());
}

function checkList(model, tab, conv, expect) {
  const { last, unread = 0, mentioned = false } = entryOf(tab, conv) ?? {};
  const row = model.last(conv);
  const shown = last && textOf(last);
  const isLastCertain = row && last?.mid === row.mid && model.isCertain(row);
  const isLastRight = (row ? model.texts(row).includes(shown) : !last) || model.mayListDisappeared(tab, conv);
  expect(
    "wrong last message",
    isLastRight || model.excuse("preview after a restore", !isLastCertain && model.isTouched(conv)),
    `${shown} for ${row && model.texts(row)}`,
  );
  // The last release lacks the index. Its badges are right only once the chat is read.
  if (!tab.isPresent) return;
  const counted = model.unread(conv);
  expect("wrong badge", unread === counted.length, `${unread} for ${counted.length}`);
  const misread = model.mayCountLost(conv) ? model.misread(conv) : [];
  expect("wrong badge", !misread.length, `${misread.map(({ body }) => body)} after a restore`);
  const stored = new Set(model.order.database.messages.flatMap(({ mid, erased }) => (erased ? [] : mid)));
  const isMentioned = counted.some(({ mid, client }) => client?.mentions && stored.has(mid));
  expect("wrong mention", mentioned === isMentioned, `${mentioned}`);
}

function checkChat(model, tab, conv, expect) {
  const shown = contentOf(tab.shown(conv));
  const rows = model.messages(conv).filter((row) => model.isCertain(row));
  const isCertain = ({ mid, at }) => model.isCertain({ conv, mid, at });
  const certain = shown.filter((message) => !model.excuse("message touched by a restore", !isCertain(message)));
  const isRight = (row, i) => certain[i].mid === row.mid && model.lines(row).includes(lineOf(certain[i]));
  const text = `"${certain.map(lineOf).join(" ")}" for "${rows.map((row) => model.lines(row).join("|")).join(" ")}"`;
  expect("wrong messages", certain.length === rows.length && rows.every(isRight), text);
  const timer = tab.chat.talk(conv).timer.value;
  // A cleared chat no longer loads its older pages.
  const isCleared = (deletion) => deletion.conv === conv && !deletion.mid;
  const isTimerRight =
    timer === model.timer(conv) ||
    model.excuse("timer of a cleared chat", [...model.deletions, ...model.lostDeletions].some(isCleared)) ||
    model.excuse("timer dropped by a restore", model.hasLostTimer(conv));
  expect("wrong timer", isTimerRight, `${timer} for ${model.timer(conv)}`);
}
