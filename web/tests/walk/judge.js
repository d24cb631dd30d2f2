// Judge of a walk: compares each open view with a freshly opened one and with the model, and searches each disk.

import { isReaderLine } from "../../e2ee/reader-watch/rules.js";
import { WORDS, wordIn } from "./model.js";
import { PEOPLE, RELEASED, RUST } from "./world.js";

const textOf = ({ erased, kind, body }) =>
  erased ? "(erased)" : kind === "mls" ? "(unreadable)" : (wordIn(body) ?? body);
const lineOf = (message) => [textOf(message), ...message.reactions.map(({ emoji }) => emoji).sort()].join("+");
const isReadable = (message) => message && !message.erased && message.kind !== "mls";

/** Whether the sender is no member, the recipient has no living device, or the file has never reached the disk. */
const isFair = ({ body, refusal: { message, reasonCode } }, { wasFull, world }) =>
  /not a member|has keys for new messages/.test(message) ||
  (reasonCode === "file_lost" && (wasFull || world.model.interrupted.has(wordIn(body))));

/** One look at all devices, which must be repaired. `faults` has a `kind` and a `text` for each difference. */
export class Judge {
  faults = [];
  /** Number of messages that were compared with the model. */
  compared = 0;
  #world;
  #model;
  /** Messages of each device by their conversation. */
  #screens = new Map();

  constructor(world) {
    this.#world = world;
    this.#model = world.model;
  }

  #fault(kind, device, conv, text) {
    this.faults.push({ kind, text: `${device.name} in ${conv}: ${text}` });
  }

  async run() {
    const world = this.#world;
    const devices = PEOPLE.flatMap((user) => world.devicesOf(user));
    const scroll = (tab) => tab.scroll(world.convsOf(tab.device.user));
    await Promise.all(devices.flatMap(({ tabs }) => tabs.map(scroll)));
    await world.clock.calm();
    await world.readLogs();
    for (const device of devices) {
      const convs = world.convsOf(device.user);
      this.#screens.set(device, new Map(convs.map((conv) => [conv, device.tabs[0].screen(conv)])));
    }
    for (const device of devices) {
      for (const conv of world.convsOf(device.user)) this.#compare(device, conv);
      this.#checkState(device);
    }
    this.#checkDiscarded();
    this.#checkOtherClients();
    for (const device of devices) await this.#search(device);
    // These checks take longer, and say little while others fail.
    for (const device of this.faults.length ? [] : devices) await this.#compareWithFreshView(device);
    for (const { stack } of world.errors) this.faults.push({ kind: "uncaught error", text: stack });
    return this;
  }

  #find(device, conv, mid) {
    return this.#screens
      .get(device)
      ?.get(conv)
      ?.find((message) => message.mid === mid);
  }

  /** Whether a user runs 0.5.0 or before. These versions do not notice a rollback. */
  #isOutdated(user) {
    return user === RELEASED && this.#world.hasOutdated;
  }

  /** Returns a conversation of a user as the author of a message names it. */
  #convOf(row, user) {
    return row.conv[0] === "g" || row.from === user ? row.conv : `u:${user}`;
  }

  /** Returns the reason why a device must have the content of a row, which is a message or a note about it. */
  #sourceOf({ user }, message, row, isShown) {
    const world = this.#world;
    const shows = (owner, conv) =>
      world.devicesOf(owner).some((other) => {
        const found = this.#find(other, conv, message.mid);
        return isReadable(found) && isShown(found);
      });
    if (shows(user, message.conv)) return "another own device has it";
    const conv = this.#convOf(row, user);
    const sender = row.content.device;
    if (this.#model.mayBeDeleted(row.from, { ...message, conv })) return;
    // The Rust client hands out a message once in 30 seconds of real time.
    if (row.from === RUST) return !world.devices.some((each) => each.user === user && each.isLost) && "Rust has it";
    // After a restore, an outdated client can stop for good.
    if (this.#isOutdated(row.from) && this.#model.isRestored) return;
    return !sender.isLost && "its sender has it";
  }

  #compare(device, conv) {
    const model = this.#model;
    const screen = this.#screens.get(device).get(conv);
    const expected = model.messagesOf(device.user, conv);
    const [deleted, { undone }] = [model.deletedBy(device.user), model];
    const fault = (kind, text) => this.#fault(kind, device, conv, text);
    for (const message of screen) {
      const { mid, state, refusal } = message;
      if (deleted.has(mid)) fault("deleted message shown", textOf(message));
      else if (state === "waiting") fault("never sent", textOf(message));
      else if (refusal && !isFair(message, device)) fault("refused", refusal.message);
      else if (mid && !undone.has(mid) && !expected.some((row) => row.mid === mid)) this.#checkShared(device, message);
      const twins = screen.filter((other) => isReadable(other) && other.body === message.body);
      if (twins.length > 1) fault("shown twice", textOf(message));
    }
    for (const row of expected.filter(({ mid }) => !deleted.has(mid) && !undone.has(mid))) {
      this.compared++;
      const message = this.#find(device, conv, row.mid);
      if (message) this.#compareMessage(device, row, message);
      else if (!model.mayBeDeleted(device.user, row)) fault("missing", row.content?.body ?? "an erased message");
    }
    const places = screen.map(({ mid }) => expected.find((row) => row.mid === mid)).filter(Boolean);
    const isBefore = (a, b) => (conv[0] === "g" || a.from === b.from ? a.n < b.n : a.at <= b.at);
    if (!places.every((row, i) => !i || isBefore(places[i - 1], row))) fault("wrong order", screen.map(textOf));
    for (const { change } of device.tabs[0].chat.talk(conv).messages.value.filter(isReaderLine))
      fault("false warning about a reader", `${change.change}: ${change.users}`);
    this.#checkKept(device, conv, screen);
    this.#checkList(device, conv, screen);
  }

  #compareMessage(device, row, message) {
    const fault = (kind, text) => this.#fault(kind, device, row.conv, text);
    if (row.erased) return message.erased || fault("erased message shown", textOf(message));
    // The clock of the devices is ahead of the node's.
    if (message.erased) return row.ttl_s === 5 || fault("shown as erased", row.content.body);
    const demand = (kind, part, isShown) => {
      const source = !isShown(message) && this.#sourceOf(device, row, part, isShown);
      if (source) fault(kind, `${lineOf(message)} lacks ${textOf(part.content)}, although ${source}`);
    };
    demand("unreadable", row, isReadable);
    if (!isReadable(message)) return;
    const newest = row.edit ?? row;
    demand("old text", newest, ({ body }) => body === newest.content.body);
    if (this.#model.owners.get(wordIn(message.body)) !== row.mid) fault("foreign text", message.body);
    for (const note of row.reactions)
      demand("missing reaction", note, ({ reactions }) => reactions.some(({ emoji }) => emoji === note.content.body));
    const sent = this.#model.rowsOf("ann", row.conv).concat(this.#model.rowsOf(device.user, row.conv));
    for (const { emoji } of message.reactions)
      if (!sent.some(({ content }) => content?.body === emoji)) fault("reaction that nobody got", emoji);
  }

  /** A message that is not in the log of a user can only be one that the admin has shared. */
  #checkShared(device, message) {
    const { conv, mid, sharedBy, erased } = message;
    const isShared = this.#model.isHistoryOn && (sharedBy === "ann" || erased);
    const original = isShared && this.#model.rowsOf("ann", conv).find((row) => row.mid === mid);
    if (!original) this.#fault("not for this user", device, conv, textOf(message));
    else if (isReadable(message) && this.#model.owners.get(wordIn(message.body)) !== mid)
      this.#fault("foreign text", device, conv, message.body);
  }

  #checkKept(device, conv, screen) {
    const model = this.#model;
    const { user } = device;
    const logs = PEOPLE.flatMap((each) => model.rowsOf(each));
    for (const { holder, why, mid } of model.kept.filter((each) => each.conv === conv)) {
      if (holder !== device && (holder !== user || model.isRestored)) continue;
      const message = this.#find(device, conv, mid);
      const { at = 0, erased } = logs.find((row) => row.mid === mid) ?? {};
      const isGone = erased || message?.erased || model.mayBeDeleted(user, { mid, conv, at });
      if (!isGone && !isReadable(message)) this.#fault("lost", device, conv, `${mid}, although ${why}`);
    }
    for (const { word } of model.written.filter((each) => each.device === device && each.conv === conv)) {
      const isThere = model.owners.has(word) || screen.some((message) => textOf(message) === word);
      if (!isThere && !model.mayBeDeleted(user, { mid: "", conv, at: 0 })) this.#fault("vanished", device, conv, word);
    }
  }

  #checkList(device, conv, screen) {
    const { chat } = device.tabs[0];
    const listed = chat.conversations.value.find((each) => each.conv === conv)?.last;
    const [shown, newest] = [listed, screen.at(-1)].map((message) => message && textOf(message));
    if (screen.every(({ mid }) => mid) && shown !== newest)
      this.#fault("wrong last message", device, conv, `the list has ${shown} for ${newest}`);
    if (this.#model.isRestored) return;
    const { state, timer } = chat.talk(conv);
    const settings = this.#model.settingsOf(device.user, conv);
    for (const name of ["pinned", "archived"])
      if (!state[name] !== !settings[name]) this.#fault("wrong setting", device, conv, `${name} is ${state[name]}`);
    const { ttl_s: seconds = 0 } = this.#model.timerOf(device.user, conv) ?? {};
    // Members of a group can miss a change, and so can a user who loses devices.
    const knowsAll = conv[0] === "u" && !this.#world.devices.some((each) => each.user === device.user && each.isLost);
    if (knowsAll && (timer.value ?? 0) !== seconds)
      this.#fault("wrong timer", device, conv, `${timer.value} for ${seconds}`);
  }

  #checkState(device) {
    const [tab] = device.tabs;
    const { state, reasonCode } = tab.seal.backup.value;
    if (!tab.isLive || !tab.isActive)
      this.#fault("not ready", device, "all", `${tab.chat.link.value.state}, ${tab.keys}`);
    else if (this.#world.codes[device.user] && state !== "saved")
      this.#fault("no backup", device, "all", `${state}, ${reasonCode}`);
  }

  #checkDiscarded() {
    const model = this.#model;
    for (const { device, conv, word, isNowhere } of model.discarded) {
      const row = model.rowsOf(device.user, conv).find(({ mid }) => mid === model.owners.get(word));
      if (isNowhere && model.owners.has(word)) this.#fault("discarded message sent", device, conv, word);
      // A user who has left a group can no longer erase in it.
      const isDue = !device.isLost && !model.isRestored && (conv[0] === "u" || device.user === "ann");
      if (isDue && row && !row.erased) this.#fault("discarded message not erased", device, conv, word);
    }
  }

  #checkOtherClients() {
    const { users, terminal } = this.#world;
    const model = this.#model;
    for (const row of users.flatMap((user) => model.rowsOf(user)))
      if (wordIn(row.body) && !/mls$/.test(row.kind)) this.#fault("clear text", { name: row.from }, row.conv, row.body);
    if (!terminal) return;
    const erased = new Set(model.rowsOf(RUST).flatMap((row) => (row.erased ? row.mid : [])));
    for (const word of new Set(terminal.stored().match(WORDS)))
      if (erased.has(model.owners.get(word))) this.#fault("erased text stored", terminal, "keys", word);
    for (const user of [...PEOPLE, RELEASED]) {
      terminal.open(`u:${user}`);
      for (const { from, content, mid, at, ttl_s } of model.messagesOf(RUST, `u:${user}`)) {
        const isIntact = !model.isRestored || (model.isAfterRollback({ at }) && !this.#isOutdated(user));
        const isDue = from === user && content && !ttl_s && !content.device.isLost && isIntact;
        if (
          isDue &&
          !model.mayBeDeleted(user, { mid, conv: `u:${RUST}`, at: 0 }) &&
          !terminal.output.includes(wordIn(content.body))
        )
          this.#fault("missing", terminal, `u:${user}`, content.body);
      }
    }
  }

  /** Searches the disk for the words of messages that the device shows as erased, or that its user has deleted. */
  async #search(device) {
    const model = this.#model;
    const shown = [...this.#screens.get(device).values()].flat();
    const erased = new Set(model.rowsOf(device.user).flatMap(({ mid, erased }) => (erased ? mid : [])));
    const deleted = model.deletedBy(device.user);
    for (const message of shown) if (message.erased && !message.expiresAt) erased.add(message.mid);
    for (const { place, text } of await device.disk.contents()) {
      for (const word of new Set(text.match(WORDS))) {
        const mid = model.owners.get(word);
        if (erased.has(mid)) this.#fault("erased text stored", device, place, word);
        else if (deleted.has(mid)) this.#fault("deleted text stored", device, place, word);
      }
    }
  }

  async #compareWithFreshView(device) {
    const convs = this.#world.convsOf(device.user);
    const open = [...device.tabs];
    const fresh = await device.open();
    await fresh.scroll(convs);
    for (const conv of convs) {
      const wanted = fresh.screen(conv).map(lineOf).join(" ");
      for (const shown of open.map((tab) => tab.screen(conv).map(lineOf).join(" ")))
        if (shown !== wanted) this.#fault("open view differs", device, conv, `"${shown}" for "${wanted}"`);
    }
    // A restored node can lack the files of its last moments.
    const isStored = (message) => !this.#model.isRestored || this.#model.isAfterRollback(message);
    const files = convs.flatMap((conv) => fresh.screen(conv)).filter(isStored);
    for (const file of files.filter((message) => message.kind === "media" && message.mid && !message.erased)) {
      let content;
      await fresh.tries(async () => (content = await (await fresh.chat.openFile(file)).text()));
      if (content !== wordIn(file.body)) this.#fault("wrong file", device, file.conv, `${content} for ${textOf(file)}`);
    }
    fresh.close();
  }
}
