// Judge of absences: compares the screens of devices with the rules in `model.js`.
//
// At each visit:
// - Each confirmed message is readable, is a placeholder, or has a gap line between its neighbours. A readable message
//   stays readable. A gap line stands only where the device lacks a message, an erasure or a change of the group.
// - A device that was invited and still has its keys reads each delivered message without its sender.
// - No check mark claims more than happened. No device shows or stores a text that was not meant for its user.
// - A device in the chain has published only key packages of its present key.
// - No device shows a text after its timer, even offline. An erased text stays readable only where its erasure has
//   expired, and a gap line shows that. A connected device stores neither an ended text nor its edit.
// - No line warns of a reader or a key. Only a device that has missed a change of the group names somebody who joined
//   while it was away.
// - No device asks another user for a message that is older than both its own chain and 31 days.
//
// At the end, after all devices have met up to five times within three days:
// - A gap remains only where neither another device of the user nor the backup has the message. All devices of a user
//   know the same erasures.
// - A placeholder remains only where, in addition, no device of the author has the message and may send it, or where
//   one user blocks the other.
// - An edit that has expired for a reader has arrived, if the author's device and the reader's chain are still there.
// - Within eight quiet days, two pass in a row without a question. No device then keeps a question for another user's
//   message.

import { Excuses } from "../../tools/excuses.js";
import { WORDS, wordIn } from "../walk/model.js";

/** Visits after which a device has removed another one that the node has forgotten. The second one is enough. */
const UNLISTED_VISITS = 3;

/** Kinds of faults that are wrong at any moment. The others can be the lag of a device that still catches up. */
const SAFETY_FAULTS = [
  "disappeared text shown",
  "erased text shown",
  "false check mark",
  "false warning",
  "foreign row",
  "foreign text",
  "resent too late",
  "shown as erased",
  "wrong order",
];

const isGap = ({ change }) => change?.change === "gap";
const isPlaceholder = ({ unreadable, kind, erased }) => !erased && (unreadable || kind === "mls");
const wordsOf = (row) =>
  !row || row.erased || isPlaceholder(row) ? [] : [row.body, ...row.reactions.map(({ emoji }) => emoji)].map(wordIn);

/** Conversation as a device shows it, from its start. */
class Screen {
  constructor(tab, conv) {
    const all = tab.chat.talk(conv).messages.value;
    this.rows = all.filter((row) => isGap(row) || !row.change);
    this.warnings = all.map(({ change }) => change).filter((change) => /^(reader|keys)$/.test(change?.change));
    this.isListed = tab.chat.conversations.value.some((each) => each.conv === conv);
  }

  rowOf({ mid }) {
    return this.rows.find((row) => !isGap(row) && row.mid === mid);
  }

  /** Whether an entry is readable. An edited text counts. */
  shows(entry) {
    const words = wordsOf(this.rowOf(entry.target ?? entry));
    return entry.target ? words.includes(entry.word) : words.length > 0;
  }

  /** Returns the gap lines between the shown neighbours of a missing text or change, by its time. */
  gapsAt(time, texts) {
    const placeOf = (each) => this.rows.indexOf(this.rowOf(each));
    const before = Math.max(-1, ...texts.filter(({ at }) => at < time).map(placeOf));
    const later = texts.filter(({ at }) => at > time).map(placeOf);
    const after = Math.min(this.rows.length, ...later.filter((place) => place >= 0));
    return this.rows.slice(before + 1, after).filter(isGap);
  }

  toString() {
    const nameOf = (row) => (isGap(row) ? "(gap)" : row.erased ? "(erased)" : (wordsOf(row)[0] ?? "(placeholder)"));
    return this.rows.map(nameOf).join(" ") || "nothing";
  }
}

/** One look at open tabs. Each fault has a `kind`, a `subject`, a `text` and `isSafety`. */
export class Judge {
  faults = [];
  excuses = new Excuses();
  /** Number of texts that were readable, placeholders, or in a gap. */
  counts = { readable: 0, placeholders: 0, missing: 0 };
  /** Author, user and conversation of each placeholder that is not repaired yet, with spaces between them. */
  awaited = new Set();
  #family;
  #model;
  /** Screens of each device by their conversation. */
  #screens = new Map();

  /** The tabs must have scrolled to the start of each conversation. */
  constructor(family, tabs) {
    this.#family = family;
    this.#model = family.model;
    for (const tab of tabs) {
      const convs = family.convsOf(tab.device.user);
      this.#screens.set(tab.device, new Map(convs.map((conv) => [conv, new Screen(tab, conv)])));
    }
  }

  /** Checks all that holds at each visit, whoever else is online. */
  checkVisit() {
    for (const view of this.#views()) {
      this.#checkRows(view);
      this.#checkWarnings(view);
      this.#checkGapLines(view, [view.device]);
      for (const text of view.texts) {
        this.#checkEnd(view, text);
        this.#checkText(view, text);
      }
    }
    for (const device of this.#screens.keys()) {
      this.#checkPackages(device);
      if (device.tabs[0].chat.storage.value === "blocked")
        this.faults.push({ kind: "blocked storage", subject: device.name, text: `${device.name} waits for it` });
    }
    return this;
  }

  /** Checks all that holds without a connection. The tabs need not have scrolled. */
  checkOffline() {
    for (const view of this.#views()) for (const text of view.texts) this.#checkTimer(view, text);
    return this;
  }

  /** Checks all that holds after all devices have been online together. */
  checkRepair() {
    for (const view of this.#views()) {
      for (const text of view.texts)
        if (this.#model.mayHaveEnded(text)) this.#checkSharedErasure(view, text);
        else this.#checkSources(view, text);
      this.#checkGapLines(view, this.#family.devicesOf(view.device.user));
    }
    return this;
  }

  /** Checks that no device keeps a question that only the devices of another user can answer. */
  checkTasks() {
    for (const device of this.#screens.keys()) {
      const isForeign = ({ kind, from, body }) => {
        const { mids = [] } = kind === ".missing" && from !== device.user ? JSON.parse(body) : {};
        return this.#model.entries.some((entry) => mids.includes(entry.mid) && entry.from !== device.user);
      };
      if (!device.disk.valuesOf("tasks").some(isForeign)) continue;
      const text = `${device.name} keeps a question for the message of another user`;
      this.faults.push({ kind: "foreign task", subject: device.name, text });
    }
    return this;
  }

  /** Searches the storage of the devices for words that they must not have. */
  async checkDisks() {
    for (const device of this.#screens.keys()) {
      for (const { place, text } of await device.disk.contents()) {
        for (const word of new Set(text.match(WORDS))) {
          const kind = this.#faultOfStoring(this.#model.entryOf(word), device);
          const subject = `${device.name} ${word}`;
          if (kind) this.faults.push({ kind, subject, text: `${device.name} has ${word} in ${place}` });
        }
      }
    }
    return this;
  }

  #faultOfStoring(entry, device) {
    const model = this.#model;
    if (!model.isFor(entry, device.user)) return "foreign text";
    const text = entry.kind === "edit" ? entry.target : entry;
    if (text.kind !== "text") return;
    const row = this.#screens.get(device).get(model.convOf(text, device.user))?.rowOf(text);
    const isErased = text.erasedAt && (device.memory.erasures.has(text.mid) || row?.erased);
    return isErased ? "erased text stored" : model.hasDisappeared(text) && "disappeared text stored";
  }

  /** Records the words on the screens, which these devices must keep. */
  remember() {
    for (const { device, screen, texts } of this.#views()) {
      const entries = texts.flatMap((text) => [text, ...this.#model.notesAbout(text)]);
      for (const entry of entries) if (screen.shows(entry)) device.memory.words.add(entry.word);
    }
  }

  /** Returns the faults in the devices' chains and ciphertexts. */
  static faultsBesideScreens({ devices, model }) {
    const stale = devices.flatMap(({ name, memory }) =>
      [...memory.unlisted]
        .filter(([, visits]) => visits >= UNLISTED_VISITS)
        .map(([id]) => ({ kind: "forgotten device stays", subject: id, text: `${name} leaves ${id} in the chain` })),
    );
    return [...stale, ...model.inClearText.map(({ word }) => ({ kind: "clear text", subject: word, text: word }))];
  }

  *#views() {
    for (const [device, screens] of this.#screens) {
      for (const [conv, screen] of screens) {
        const fault = (kind, what, text) => {
          const subject = `${device.name} in ${this.#family.nameOf(conv)}: ${what}`;
          const isSafety = SAFETY_FAULTS.includes(kind);
          this.faults.push({ kind, subject, text: `${subject} ${text}. The screen has ${screen}`, isSafety });
        };
        yield { device, conv, screen, texts: this.#model.textsFor(device.user, conv), fault };
      }
    }
  }

  /** Senders refuse a key package whose signature key is not in the chain. */
  #checkPackages(device) {
    const { name, publishedKeys } = device;
    const key = this.#model.keyOf(device);
    if (!key || publishedKeys.every((each) => each === key)) return;
    this.faults.push({ kind: "packages of a removed key", subject: name, text: `${name} has published them` });
  }

  #checkRows({ device, screen, texts, fault }) {
    const model = this.#model;
    const rows = screen.rows.filter((row) => !isGap(row) && row.mid);
    const places = rows.map(({ mid }) => texts.findIndex((text) => text.mid === mid));
    for (const [i, row] of rows.entries()) {
      const text = texts[places[i]];
      if (!text) {
        fault("foreign row", row.mid, "is no message for this user");
        continue;
      }
      const entries = [text, ...model.notesAbout(text)].filter((entry) => model.isFor(entry, device.user));
      for (const word of wordsOf(row).filter((each) => !entries.some((entry) => entry.word === each)))
        fault("foreign text", text.word, `shows ${word}`);
    }
    const known = places.filter((place) => place >= 0);
    if (known.some((place, i) => i && place <= known[i - 1])) fault("wrong order", "a text", "is out of place");
    // A chat that has only a gap from before the device stays out of the list.
    const hasNews = rows.length || texts.some((text) => text.at > device.addedAt && !model.mayHaveEnded(text));
    if (hasNews && !screen.isListed) fault("unlisted chat", "the chat", "is not in the list");
  }

  /** The node is honest, so each reader has been added, and each key is in its chain. */
  #checkWarnings({ device, conv, screen, fault }) {
    const model = this.#model;
    for (const { change, users, whileAway } of screen.warnings) {
      const wasAway = model.changesFor(device.user, conv).some((at) => model.hasMissed(device, at));
      if (change === "reader" && wasAway && whileAway) continue;
      const isUnprovable = change === "keys" && users.every((user) => model.hasUnseenChain(user, device));
      if (isUnprovable && this.excuses.grant("unseen chain of a deleted account")) continue;
      fault("false warning", `a line "${change}"`, `names ${users}${whileAway ? " with whileAway" : ""}`);
    }
  }

  /** Each gap line needs a missing text, or a change that all of these devices have missed. */
  #checkGapLines({ device, conv, screen, texts, fault }, devices) {
    const model = this.#model;
    const isHidden = (text) => model.mayHaveEnded(text) && device.memory.delivered.has(text.mid);
    const missing = texts.filter((text) => !screen.rowOf(text) && !isHidden(text)).map(({ at }) => at);
    const missed = model
      .changesFor(device.user, conv)
      .filter((at) => devices.every((each) => model.hasMissed(each, at)));
    const needed = [...missing, ...missed].flatMap((at) => screen.gapsAt(at, texts));
    // A device that has come after the first message cannot know that it was the first.
    const isStartKnown = devices.some(({ addedAt }) => addedAt < texts[0]?.at);
    const isExcused = (i) => !i && !isStartKnown && this.excuses.grant("gap line before the first message");
    if (screen.rows.some((row, i) => isGap(row) && !needed.includes(row) && !isExcused(i)))
      fault("empty gap", "a gap line", "stands where nothing is missing");
  }

  #checkTimer({ screen, fault }, text) {
    if (screen.shows(text) && this.#model.hasDisappeared(text))
      fault("disappeared text shown", text.word, "is readable after its timer");
  }

  /** An erased text stays readable only on a device that has missed the erasure, and shows a gap for it. */
  #checkEnd(view, text) {
    const { device, screen, texts, fault } = view;
    this.#checkTimer(view, text);
    if (!text.erasedAt || !screen.shows(text)) return;
    if (this.#model.knowsErasure(text, device)) fault("erased text shown", text.word, "is readable");
    else if (screen.gapsAt(text.erasedAt, texts).length) this.excuses.grant("expired erasure behind a gap line");
    else if (!this.#isMuted(view, text)) fault("silent erasure", text.word, "is readable without a line");
  }

  #checkSharedErasure({ device, screen, fault }, text) {
    if (!text.erasedAt || !screen.shows(text)) return;
    const knowing = this.#family.devicesOf(device.user).find(({ memory }) => memory.erasures.has(text.mid));
    if (knowing) fault("erasure not shared", text.word, `is readable, although ${knowing.name} has its erasure`);
  }

  /** Returns the edits and reactions of a text that a user sees. A group hides the reactions of a blocked member. */
  #shownNotes(text, user) {
    const model = this.#model;
    const isHidden = ({ kind, conv, from }) => kind === "reaction" && conv[0] === "g" && model.blocks(user, from);
    return model.notesAbout(text).filter((note) => !isHidden(note));
  }

  #checkText(view, text) {
    const { device, screen, texts, fault } = view;
    const { user, memory } = device;
    const model = this.#model;
    const row = screen.rowOf(text);
    const isReadable = screen.shows(text);
    if (isReadable && model.isOutOfReach(text, user))
      fault("resent too late", text.word, "has reached a new chain after its 30 days");
    if (model.mayHaveEnded(text)) return;
    if (row?.erased) fault("shown as erased", text.word, "was never erased");
    this.counts[isReadable ? "readable" : row ? "placeholders" : "missing"]++;
    for (const { word } of [text, ...this.#shownNotes(text, user)].filter((entry) => !screen.shows(entry)))
      if (memory.words.has(word)) fault("lost", word, "was readable here before");
    const users = model.overstatedBy(row?.state, text);
    if (users.length) fault("false check mark", text.word, `shows as ${row.state}, which is not true of ${users}`);
    if (!row && memory.delivered.has(text.mid)) fault("lost", text.word, "was delivered, but has no row");
    else if (!row && !screen.gapsAt(text.at, texts).length && !this.#isMuted(view, text))
      fault("silent hole", text.word, "is missing without a line");
    for (const entry of this.#unreadable(view, text).filter((each) => model.isInvited(each, device)))
      if (model.mayLackKeys(entry, device)) this.excuses.grant("keys of a restored profile");
      else if (model.mayLackChain(entry, device)) this.excuses.grant("unseen chain of a deleted account");
      else if (model.isNewerThanChain(entry, device)) this.excuses.grant("device newer than its sender's chain");
      else fault("invited but unreadable", entry.word, "needs its sender, although the device has kept its keys");
  }

  /** Returns a text if it is a placeholder, or otherwise its delivered edits and reactions that the device does not show. */
  #unreadable({ device, screen }, text) {
    if (!screen.rowOf(text)) return [];
    if (!screen.shows(text)) return [text];
    const notes = this.#shownNotes(text, device.user);
    return notes.filter((note) => device.memory.delivered.has(note.mid) && !screen.shows(note));
  }

  #isMuted({ device }, text) {
    return this.#model.isMuted(text, device.user) && this.excuses.grant("expired text of a blocked member");
  }

  #checkEdit({ device, screen, fault }, text) {
    const { user } = device;
    const model = this.#model;
    const edit = model.notesAbout(text).find((note) => note.kind === "edit" && model.isFor(note, user));
    if (!edit || !screen.shows(text) || screen.shows(edit) || device.memory.delivered.has(edit.mid)) return;
    if (!model.mustRepeat(edit, user)) return void this.excuses.grant("expired edit without a source");
    if (model.hasLostByRestore(text, device)) return void this.excuses.grant("edit of a text that a restore took");
    fault("edit not repeated", edit.word, `is missing, although ${edit.device.name} has it`);
    this.awaited.add(`${edit.from} ${user} ${edit.conv} ${edit.device.name}`);
  }

  #checkSources(view, text) {
    const { device, screen, fault } = view;
    const { user } = device;
    const model = this.#model;
    const holdersOf = (entry, owner) =>
      this.#family
        .devicesOf(owner)
        .filter((each) => this.#screens.get(each).get(model.convOf(entry, owner))?.shows(entry));
    const ownSourceOf = (entry) => holdersOf(entry, user)[0]?.name ?? (model.isInBackup(entry, user) && "the backup");
    if (!screen.rowOf(text) && ownSourceOf(text) && !this.#isMuted(view, text))
      fault("gap not filled", text.word, `is missing, although ${ownSourceOf(text)} has it`);
    else if (!screen.rowOf(text)) this.excuses.grant("gap without a source");
    this.#checkEdit(view, text);
    for (const entry of this.#unreadable(view, text)) {
      const source =
        ownSourceOf(entry) || holdersOf(entry, entry.from).find((each) => model.mustAnswer(entry, each, user))?.name;
      const isBlocked = model.blocks(user, entry.from) || model.blocks(entry.from, user);
      if (source && isBlocked && !ownSourceOf(entry) && this.excuses.grant("placeholder behind a block")) continue;
      if (source) fault("not repaired", entry.word, `is unreadable, although ${source} has it`);
      else this.excuses.grant("placeholder without a source");
      if (source && entry.from !== user) this.awaited.add(`${entry.from} ${user} ${entry.conv}`);
    }
  }
}
