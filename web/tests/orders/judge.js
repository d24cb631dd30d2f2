// Judge of an order: compares the list, the open chats, a fresh tab and the database with the log of the node.
//
// After a restore, the device can have seen the lost entries or not. For what these touch, the views must only agree.
//
// The list is compared before any chat opens. The database must have no erased or deleted text. The node must have the
// messages in the order of writing, and no discarded one.

import { DIRECT, GROUP, inOrder, isSilent } from "./node.js";

const CONVS = [DIRECT, GROUP];
/** Longer than each pause of the library before a new connection, in milliseconds. */
const REST = 40_000;
/** The same for a request that gets no answer, and the pause after it. */
const UPLOAD_REST = 100_000;
/** Faults that a half-done deletion can leave. `docs/reference/promises.md` states this limit. */
const HALF_DELETED = ["wrong messages", "list and chat differ"];

const textOf = ({ erased, kind, body }) => (erased ? "(erased)" : kind === "mls" ? "(unreadable)" : body);
const lineOf = (message) => [textOf(message), ...message.reactions.map(({ emoji }) => emoji).sort()].join("+");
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

  /** Returns the last message of a list that shows `last`. A half-done deletion can have removed the rows of newer ones. */
  lastListed(conv, last) {
    const { order } = this;
    const isStored = ({ mid }) =>
      order.browser.rows.some(({ key, value }) => key[0] === "messages" && value.mid === mid);
    const isRemoved = (row) => row.mid !== last?.mid && order.isHalfDeleted(conv) && !isStored(row);
    return this.messages(conv).findLast((row) => !this.excuse("half-done deletion", isRemoved(row)));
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
    isRight ||
    model.excuse("half-done deletion", order.isHalfDeleted(conv) && HALF_DELETED.includes(kind)) ||
    order.faults.push({ kind, text: `tab ${tab.name} in ${conv}: ${text}` });
  const each = (action) =>
    browser.tabs.forEach((tab) =>
      CONVS.forEach((conv) => action(tab, conv, (kind, ...given) => check(kind, tab, conv, ...given))),
    );

  // An open chat would load what the list lacks.
  each((tab, conv, expect) => checkList(model, tab, conv, expect));
  const fresh = order.openFreshTab();
  await scheduler.pass(0);
  for (const conv of CONVS) checkList(model, fresh, conv, (kind, ...given) => check(kind, fresh, conv, ...given));
  each((tab, conv) => (tab === fresh || tab.watched.has(conv)) && tab.tries(scrollToStart(tab, conv)));
  await rest();
  each((tab, conv, expect) => {
    checkList(model, tab, conv, expect);
    const [listed, newest] = [entryOf(tab, conv)?.last, contentOf(fresh.shown(conv)).at(-1)].map(
      (last) => last && textOf(last),
    );
    expect("list and chat differ", listed === newest, `${listed} for ${newest}`);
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
  await scheduler.pass(0);
  each((tab, conv, expect) => expect("badge stays", !entryOf(tab, conv)?.unread, entryOf(tab, conv)?.unread));
}

const entryOf = ({ chat }, conv) => chat.conversations.value.find((entry) => entry.conv === conv);

async function scrollToStart(tab, conv) {
  const talk = tab.chat.talk(tab.watch(conv));
  while (await talk.earlier());
}

function checkList(model, tab, conv, expect) {
  const { last, unread = 0, mentioned = false } = entryOf(tab, conv) ?? {};
  const row = model.lastListed(conv, last);
  const shown = last && textOf(last);
  const expectUnlessTouched = (kind, isRight, text) =>
    expect(kind, isRight || model.excuse("list after a restore", model.isTouched(conv)), text);
  const isLastCertain = row && last?.mid === row.mid && model.isCertain(row);
  (isLastCertain ? expect : expectUnlessTouched)(
    "wrong last message",
    row ? model.texts(row).includes(shown) : !last,
    `${shown} for ${row && model.texts(row)}`,
  );
  const counted = model.node.unread(conv).filter((each) => !model.isDeleted(each));
  expectUnlessTouched("wrong badge", unread === counted.length, `${unread} for ${counted.length}`);
  // A new device knows only the mentions that it has loaded.
  const isMentioned = counted.some(({ mid, client }) => client?.mentions && !model.node.isErased(mid));
  const mayMiss = !mentioned && !tab.watched.has(conv);
  expectUnlessTouched(
    "wrong mention",
    mentioned === isMentioned || model.excuse("unloaded mention", mayMiss),
    `${mentioned}`,
  );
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
