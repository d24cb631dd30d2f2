// Writer of an order: records the messages that the user writes and deletes on the device, and judges their fates.

import { Content } from "./files.js";
import { isSilent } from "./node.js";

/** Limits of `keepOrder`, as the manual states them: in bytes, and in milliseconds. */
const [AWAITED_MAX, STALLED_AFTER] = [5_000_000, 30_000];

const wordIn = (body) => /^(?:\{.*"text":")?(own-\d+-)/.exec(body ?? "")?.[1];

export class Writer {
  /** Time that an encryption takes, in milliseconds. */
  encryptionTime = 0;
  /** Conversations in which the user has learned that a deleted message stays. */
  warnedIn = new Set();
  /** Whether uploads have ever stalled or failed beside a working socket. */
  hasStalled = false;
  #order;
  /** Messages by their words: `{ conv, tab, at, epoch, size, isStored, isEncrypted, wasRefused, discards }`. */
  #written = new Map();
  /** Unsent messages that a tab has shown. The user can open a menu long before choosing from it. */
  #shown = [];
  /** Words of the messages that the user has sent again. */
  #retried = new Set();

  constructor(order) {
    this.#order = order;
    order.browser.onStored = (table, value) => {
      const record = table === "outbox" && this.#written.get(wordIn(value[1].body));
      if (record) Object.assign(record, { isStored: true }, value[1].refusal && { wasRefused: true });
    };
  }

  /** Writes a text, or a file of some size. Returns its word. */
  write(tab, conv, id, size) {
    const [word, talk] = [`own-${id}-`, tab.chat.talk(conv)];
    const { node, scheduler } = this.#order;
    this.#written.set(word, { conv, tab, size, at: scheduler.now, epoch: node.epoch, discards: [] });
    tab.tries(size ? talk.sendFile(new Content(word, size), { caption: word }) : talk.send(word));
    if (!size) this.#shown.push(...this.unsentIn(tab).filter(({ body }) => body === word));
    return word;
  }

  async encrypt(tab, content) {
    if (this.encryptionTime) await new Promise((resolve) => tab.startTimer(resolve, this.encryptionTime));
    Object.assign(this.#written.get(wordIn(content.body)) ?? {}, { isEncrypted: true });
    return content;
  }

  /** Returns the user's waiting and refused messages, as a tab shows them. */
  unsentIn({ chat }) {
    const rows = [...chat.tables.outbox.values()].filter((row) => !row.mid && !row.reply_to && wordIn(row.body));
    return rows.map((row) => chat.talk(row.conv).project(row));
  }

  /** Returns those that a user can act on. A deleted one that another tab has sent again shows no text. */
  #choicesIn(tab) {
    return this.unsentIn(tab).filter(({ erased }) => !erased);
  }

  /** Deletes a message that is unsent, or that was so when the user saw it. Returns its word. */
  discard(tab, choose) {
    const { chat } = tab;
    const unsent = this.#choicesIn(tab);
    const message = choose([...unsent, ...unsent, ...this.#shown.slice(-1)]);
    if (!message) return;
    const record = this.#written.get(wordIn(message.body));
    const { leader } = chat;
    const isSurelyUnsent = leader && unsent.includes(message) && !record.isEncrypted && !record.discards.length;
    const discard = { isLate: !unsent.includes(message) };
    record.discards.push(discard);
    const note = (answer) => Object.assign(discard, { answer, isDue: isSurelyUnsent && leader === chat.leader });
    tab.tries(chat.talk(message.conv).discard(message).then(note));
    return wordIn(message.body);
  }

  /** Sends a refused message again, in one tab only. Returns its word. */
  again(tab, choose) {
    const isNew = ({ state, body }) => state === "refused" && !this.#retried.has(wordIn(body));
    const message = choose(this.#choicesIn(tab).filter(isNew));
    if (!message) return;
    this.#retried.add(wordIn(message.body));
    this.#written.get(wordIn(message.body)).wasRefused = true;
    tab.tries(tab.chat.talk(message.conv).again(message));
    return wordIn(message.body);
  }

  /** Deletes the messages that have stayed refused. */
  giveUpRefused() {
    const tab = this.#order.browser.tabs.findLast(({ chat }) => chat.me.value);
    for (const message of tab ? this.unsentIn(tab).filter(({ state }) => state === "refused") : []) {
      this.#written.get(wordIn(message.body)).wasRefused = true;
      tab.tries(tab.chat.talk(message.conv).discard(message));
    }
  }

  /** Returns the faults, once all troubles have ended. */
  *faults(model) {
    const { node, browser } = this.#order;
    const all = [...node.messages, ...node.lost.map(({ d }) => d)].filter((row) => row.kind && !isSilent(row));
    for (const tab of browser.tabs)
      for (const { body } of this.unsentIn(tab))
        yield { kind: "never sent", text: `${wordIn(body)} in tab ${tab.name}` };
    for (const [word, record] of this.#written) {
      const rows = all.filter(({ body }) => wordIn(body) === word);
      const answers = record.discards.map(({ answer }) => answer);
      if (answers.includes(true) && rows.length) yield { kind: "discarded but sent", text: word };
      if (record.discards.some(({ isDue, answer }) => isDue && !answer))
        yield { kind: "unsent but doubted", text: word };
      for (const fault of this.#fateFaults(word, record, rows, model))
        if (!model.excuse("written before a restore", record.epoch !== node.epoch)) yield fault;
    }
    yield* this.#orderFaults(all, model);
  }

  *#fateFaults(word, { conv, isStored, wasRefused, discards }, rows, model) {
    const { node } = this.#order;
    if (rows.length > 1) yield { kind: "sent twice", text: word };
    if (isStored && !rows.length && !wasRefused && !discards.length) yield { kind: "vanished", text: word };
    // A message that has left both the outbox and the device cannot be found any more.
    const isOwed = ({ answer, isLate }) => answer === false && !(isLate && rows.some((row) => model.isDeleted(row)));
    const kept = discards.some(isOwed) && rows.find(({ mid }) => !node.isErased(mid));
    if (kept && !node.unerased.has(kept.mid)) yield { kind: "discarded but kept", text: word };
    else if (kept && !this.warnedIn.has(conv)) yield { kind: "kept without a word", text: word };
  }

  /** Compares the messages of one tab in one conversation. Those of two tabs have no order. */
  *#orderFaults(all, model) {
    const arrived = [...this.#written].flatMap(([word, record]) => {
      const row = all.find(({ body }) => wordIn(body) === word);
      return row && !record.discards.length ? { ...record, word, row } : [];
    });
    for (const [i, first] of arrived.entries()) {
      for (const later of arrived.slice(i + 1)) {
        if (later.tab !== first.tab || later.conv !== first.conv || later.row.n > first.row.n) continue;
        const mayHaveStalled = first.size && this.hasStalled && later.row.at >= first.at + STALLED_AFTER;
        const isExcused =
          model.excuse("written before a restore", first.epoch !== model.node.epoch) ||
          model.excuse("overtaken after a refusal", first.wasRefused) ||
          model.excuse("overtaken large or stalled file", first.size > AWAITED_MAX || mayHaveStalled);
        if (!isExcused) yield { kind: "overtaken", text: `${first.word} by ${later.word}` };
      }
    }
  }
}
