// Judge of absences: compares the screens of devices with the rules in `model.js`.

import { Excuses } from "../../tools/excuses.js";
import { WORDS, wordIn } from "../walk/model.js";

/** Visits after which a device has removed another one that the node has forgotten. The second one is enough. */
const UNLISTED_VISITS = 3;

/** Kinds of faults that are wrong at any moment. The others can be the lag of a device that still catches up. */
const SAFETY_FAULTS = [
  "erased text shown",
  "false check mark",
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
    this.rows = tab.chat.talk(conv).messages.value.filter((row) => isGap(row) || !row.change);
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

  /** Returns the gap lines between the shown neighbours of a missing text. */
  gapsAt(text, texts) {
    const placeOf = (each) => this.rows.indexOf(this.rowOf(each));
    const index = texts.indexOf(text);
    const before = Math.max(-1, ...texts.slice(0, index).map(placeOf));
    const later = texts.slice(index + 1).map(placeOf);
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
  /** Author and user of each placeholder that is not repaired yet, with a space between them. */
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
      for (const text of view.texts) this.#checkText(view, text);
    }
    for (const device of this.#screens.keys()) this.#checkPackages(device);
    return this;
  }

  /** Checks all that holds after all devices have been online together. */
  checkRepair() {
    for (const view of this.#views()) {
      if (view.device.isOutdated && this.excuses.grant("outdated client")) continue;
      const texts = view.texts.filter(({ erasedAt }) => !erasedAt);
      for (const text of texts) this.#checkSources(view, text);
      const missing = view.texts.filter((text) => !view.screen.rowOf(text));
      const needed = missing.flatMap((text) => view.screen.gapsAt(text, view.texts));
      // A device that has come after the first message cannot know that it was the first.
      const isStartKnown = this.#family.devicesOf(view.device.user).some(({ addedAt }) => addedAt < view.texts[0]?.at);
      const isExcused = (i) => !i && !isStartKnown && this.excuses.grant("gap line before the first message");
      if (view.screen.rows.some((row, i) => isGap(row) && !needed.includes(row) && !isExcused(i)))
        view.fault("empty gap", "a gap line", "stands where nothing is missing");
    }
    return this;
  }

  /** Searches the storage of the devices for words that they must not have. */
  async checkDisks() {
    const model = this.#model;
    for (const device of this.#screens.keys()) {
      for (const { place, text } of await device.disk.contents()) {
        for (const word of new Set(text.match(WORDS))) {
          if (model.isFor(model.entryOf(word), device.user)) continue;
          const subject = `${device.name} ${word}`;
          this.faults.push({ kind: "foreign text", subject, text: `${device.name} has ${word} in ${place}` });
        }
      }
    }
    return this;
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
    const stale = devices.flatMap(({ name, memory, isOutdated }) =>
      [...memory.unlisted]
        .filter(([, visits]) => visits >= UNLISTED_VISITS && !isOutdated)
        .map(([id]) => ({ kind: "forgotten device stays", subject: id, text: `${name} leaves ${id} in the chain` })),
    );
    return [...stale, ...model.inClearText.map(({ word }) => ({ kind: "clear text", subject: word, text: word }))];
  }

  *#views() {
    for (const [device, screens] of this.#screens) {
      for (const [conv, screen] of screens) {
        const fault = (kind, what, text) => {
          const subject = `${device.name} in ${conv}: ${what}`;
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
    if (device.isOutdated) return;
    const known = places.filter((place) => place >= 0);
    if (known.some((place, i) => i && place <= known[i - 1])) fault("wrong order", "a text", "is out of place");
    // A chat that has only a gap from before the device stays out of the list.
    const hasNews = rows.length || texts.some(({ at, erasedAt }) => at > device.addedAt && !erasedAt);
    if (hasNews && !screen.isListed) fault("unlisted chat", "the chat", "is not in the list");
  }

  #checkText(view, text) {
    const { device, screen, texts, fault } = view;
    const { user, memory, isOutdated } = device;
    const model = this.#model;
    const row = screen.rowOf(text);
    const isReadable = screen.shows(text);
    if (isReadable && (model.isErasedFor(text, user) || memory.erasures.has(text.mid)))
      fault("erased text shown", text.word, "is readable");
    if (isReadable && model.isOutOfReach(text, user))
      fault("resent too late", text.word, "has reached a new chain after its 30 days");
    if (text.erasedAt) return;
    if (row?.erased) fault("shown as erased", text.word, "was never erased");
    this.counts[isReadable ? "readable" : row ? "placeholders" : "missing"]++;
    for (const { word } of [text, ...model.notesAbout(text)].filter((entry) => !screen.shows(entry)))
      if (memory.words.has(word)) fault("lost", word, "was readable here before");
    // Version 0.5.0 promises neither gap lines nor keys after an absence, and can count expired messages.
    if (isOutdated) return void this.excuses.grant("outdated client");
    const users = model.overstatedBy(row?.state, text);
    if (users.length) fault("false check mark", text.word, `shows as ${row.state}, which is not true of ${users}`);
    if (!row && memory.delivered.has(text.mid)) fault("lost", text.word, "was delivered, but has no row");
    else if (!row && !screen.gapsAt(text, texts).length) fault("silent hole", text.word, "is missing without a line");
    for (const entry of this.#unreadable(view, text).filter((each) => model.isInvited(each, device)))
      if (model.mayLackKeys(entry, device)) this.excuses.grant("keys of a restored profile");
      else fault("invited but unreadable", entry.word, "needs its sender, although the device has kept its keys");
  }

  /** Returns a text if it is a placeholder, or otherwise its delivered edits and reactions that the device does not show. */
  #unreadable({ device, screen }, text) {
    if (!screen.rowOf(text)) return [];
    if (!screen.shows(text)) return [text];
    return this.#model.notesAbout(text).filter((note) => device.memory.delivered.has(note.mid) && !screen.shows(note));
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
    if (!screen.rowOf(text) && ownSourceOf(text))
      fault("gap not filled", text.word, `is missing, although ${ownSourceOf(text)} has it`);
    else if (!screen.rowOf(text)) this.excuses.grant("gap without a source");
    for (const entry of this.#unreadable(view, text)) {
      const source =
        ownSourceOf(entry) || holdersOf(entry, entry.from).find((each) => model.mustAnswer(entry, each, user))?.name;
      if (source) fault("not repaired", entry.word, `is unreadable, although ${source} has it`);
      else this.excuses.grant("placeholder without a source");
      if (source && entry.from !== user) this.awaited.add(`${entry.from} ${user}`);
    }
  }
}
