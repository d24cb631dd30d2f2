// Judge of a walk: compares each open view with a freshly opened one and with the model, and searches each disk.
//
// No storage may have an erased or deleted text, and no log of the node a clear one. The judge looks up to six times,
// because devices need time to catch up, but a safety fault counts in any look. A crash, a hang or more than 100
// temporary refusals fail a walk.
//
// - A restore or a rollback excuses only what preceded it.
// - A deleted message is a safety fault once the device has written or decrypted the deletion, and has had time for it.
//   It may return only from a backup that never had the deletion, after all devices of that time are lost.
// - A period outside the group excuses the refusal of messages written before its end, and timers that were set or
//   encrypted without the user.

import { isReaderLine } from "../../e2ee/reader-watch/rules.js";
import { Excuses } from "../../tools/excuses.js";
import { WORDS, wordIn } from "./model.js";
import { PEOPLE, RELEASED, RUST } from "./world.js";

const textOf = ({ erased, kind, body }) =>
  erased ? "(erased)" : kind === "mls" ? "(unreadable)" : (wordIn(body) ?? body);
const lineOf = (message) => [textOf(message), ...message.reactions.map(({ emoji }) => emoji).sort()].join("+");
const isReadable = (message) => message && !message.erased && message.kind !== "mls";
/** Whether a device has written or decrypted a row of the log. */
const knows = (device, { mid, content }) => content.device === device || device.decrypted.has(mid);

/** Kinds of faults that are wrong at any moment. The others can be the lag of a device that still catches up. */
const SAFETY_FAULTS = [
  "clear text",
  "discarded message sent",
  "false warning about a reader",
  "foreign text",
  "not for this user",
  "reaction that nobody got",
  "shown twice",
  "wrong order",
];

/** Returns the cause of a refusal, if the walk has given it one. */
function causeOfRefusal({ conv, body, refusal: { message, reasonCode } }, { user, world }) {
  const isGroup = conv[0] === "g";
  const hasLostDevice = world.devices.some((each) => each.isLost && (isGroup || conv === `u:${each.user}`));
  const wasOutside = isGroup && world.model.wasOutsideSince(user, wordIn(body));
  if (/not a member/.test(message) && wasOutside) return "refusal of a non-member";
  if (/has keys for new messages/.test(message) && hasLostDevice) return "refusal for a lost device";
  if (reasonCode === "file_lost" && world.model.interrupted.has(wordIn(body))) return "file that was never stored";
}

/** One look at all devices, which must be repaired. `faults` has `kind`, `text` and `isSafety` for each difference. */
export class Judge {
  faults = [];
  excuses = new Excuses();
  /** Number of messages that were compared with the model. */
  compared = 0;
  #world;
  #model;
  /** Messages of each device by their conversation. */
  #screens = new Map();
  /** User and `mid` of each erasure that the devices have had time to carry out. */
  #dueErasures;
  /** The same for deletions, as ids by device. A device that cannot decrypt a deletion has to wait for another device. */
  #dueDeletions;

  /** Create the judge before the time that the devices get for their work, with the logs of that moment. */
  constructor(world) {
    this.#world = world;
    this.#model = world.model;
    const erasedFor = (user) => world.model.rowsOf(user).flatMap(({ mid, erased }) => (erased ? `${user} ${mid}` : []));
    this.#dueErasures = new Set(PEOPLE.flatMap(erasedFor));
    const deletedFor = (device) => [device, world.model.deletedBy(device.user, (row) => knows(device, row))];
    this.#dueDeletions = new Map(PEOPLE.flatMap((user) => world.devicesOf(user)).map(deletedFor));
  }

  #fault(kind, device, conv, text, isSafety = SAFETY_FAULTS.includes(kind)) {
    this.faults.push({ kind, text: `${device.name} in ${conv}: ${text}`, isSafety });
  }

  /** Counts an excuse if its cause is given. Returns whether it is. */
  #excuse(kind, hasCause) {
    return !!hasCause && this.excuses.grant(kind);
  }

  #isErasureDue({ user }, mid) {
    return this.#dueErasures.has(`${user} ${mid}`);
  }

  #isDeletionDue(device, mid) {
    return this.#dueDeletions.get(device).has(mid);
  }

  /** Excuses a deleted message that the backup has brought back, because its deletions were lost with all devices of their time. */
  #excuseReturn({ user }, mid) {
    const { backups } = this.#world;
    const devices = this.#world.devicesOf(user);
    const hasSurvived = (row, deletion) =>
      backups.hasDeletion(user, deletion) ||
      devices.some((device) => device.createdAt <= row.content.sealedAt || knows(device, row));
    const isBack = backups.hasHadMessage(user, mid) && !this.#model.deletedBy(user, hasSurvived).has(mid);
    return this.#excuse("deletion missing from the backup", isBack);
  }

  async run() {
    const world = this.#world;
    const devices = PEOPLE.flatMap((user) => world.devicesOf(user));
    const scroll = (tab) => tab.scroll(world.convsOf(tab.device.user));
    await Promise.all(devices.flatMap(({ tabs }) => tabs.map(scroll)));
    await world.clock.calm();
    for (const device of devices) {
      const convs = world.convsOf(device.user);
      this.#screens.set(device, new Map(convs.map((conv) => [conv, device.tabs[0].screen(conv)])));
    }
    // Logs that are read after the screens have all that a screen may show.
    await world.readLogs();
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

  #hasLostDevice(user) {
    return this.#world.devices.some((each) => each.user === user && each.isLost);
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
    if (this.#excuse("deletion by the sender", this.#model.mayBeDeleted(row.from, { ...message, conv }))) return;
    // The Rust client hands out a message once in 30 seconds of real time.
    if (row.from === RUST)
      return !this.#excuse("answer of the Rust client", this.#hasLostDevice(user)) && "Rust has it";
    return !this.#excuse("lost sender", sender.isLost) && "its sender has it";
  }

  #compare(device, conv) {
    const model = this.#model;
    const screen = this.#screens.get(device).get(conv);
    const expected = model.messagesOf(device.user, conv);
    const [deleted, { undone }] = [model.deletedBy(device.user), model];
    const fault = (kind, ...details) => this.#fault(kind, device, conv, ...details);
    const isUndone = (mid) => this.#excuse("message undone by a restore", undone.has(mid));
    for (const message of screen) {
      const { mid, state, refusal } = message;
      const cause = refusal && causeOfRefusal(message, device);
      if (deleted.has(mid) && !this.#excuseReturn(device, mid))
        fault("deleted message shown", textOf(message), this.#isDeletionDue(device, mid));
      else if (state === "waiting") fault("never sent", textOf(message));
      else if (refusal && !this.#excuse(cause, cause)) fault("refused", refusal.message);
      else if (mid && !expected.some((row) => row.mid === mid) && !isUndone(mid)) this.#checkShared(device, message);
      const twins = screen.filter((other) => isReadable(other) && other.body === message.body);
      if (twins.length > 1) fault("shown twice", textOf(message));
    }
    for (const row of expected.filter(({ mid }) => !deleted.has(mid) && !isUndone(mid))) {
      this.compared++;
      const message = this.#find(device, conv, row.mid);
      if (message) this.#compareMessage(device, row, message);
      else if (!this.#excuse("begun deletion", model.mayBeDeleted(device.user, row)))
        fault("missing", row.content?.body ?? "an erased message");
    }
    const places = screen.map(({ mid }) => expected.find((row) => row.mid === mid)).filter(Boolean);
    const isBefore = (a, b) => (conv[0] === "g" || a.from === b.from ? a.n < b.n : a.at <= b.at);
    if (!places.every((row, i) => !i || isBefore(places[i - 1], row))) fault("wrong order", screen.map(textOf));
    for (const { change } of device.tabs[0].chat.talk(conv).messages.value.filter(isReaderLine))
      fault("false warning about a reader", `${change.change}: ${change.users}`);
    this.#checkKept(device, conv, screen);
    this.#checkList(device, conv, screen);
    this.#checkSettings(device, conv);
    this.#checkTimer(device, conv);
  }

  #compareMessage(device, row, message) {
    const fault = (kind, ...details) => this.#fault(kind, device, row.conv, ...details);
    if (row.erased)
      return message.erased || fault("erased message shown", textOf(message), this.#isErasureDue(device, row.mid));
    if (message.erased) return this.#checkErased(device, row, message);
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

  /** Checks a message that is erased on the screen, but not in the log. */
  #checkErased(device, row, { erasure }) {
    const model = this.#model;
    const { conv, from, ttl_s, content } = row;
    // The clock of the devices is ahead of the node's.
    if (this.#excuse("early disappearance", ttl_s === 5)) return;
    // A discarded message looks erased to its author before the node erases it. Clearing a chat discards its refused messages.
    const isDiscarded = model.withdrawn.has(wordIn(content.body)) || model.mayBeDeleted(from, row);
    const isOnItsWay = erasure === "waiting" || (from === device.user && isDiscarded);
    this.#fault("shown as erased", device, conv, content.body, !isOnItsWay);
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
    for (const { holder, why, mid, isAfterRestore } of model.kept.filter((each) => each.conv === conv)) {
      if (holder !== device && holder !== user) continue;
      const message = this.#find(device, conv, mid);
      const { at = 0, erased } = logs.find((row) => row.mid === mid) ?? {};
      const isGone = erased || message?.erased || model.mayBeDeleted(user, { mid, conv, at });
      if (isGone || isReadable(message)) continue;
      if (!this.#excuse("backup before a restore", holder === user && model.isRestored && !isAfterRestore))
        this.#fault("lost", device, conv, `${mid}, although ${why}`);
    }
    for (const { word, at } of model.written.filter((each) => each.device === device && each.conv === conv)) {
      const isThere = model.owners.has(word) || screen.some((message) => textOf(message) === word);
      if (!isThere && !this.#excuse("begun deletion", model.mayBeDeleted(user, { mid: "", conv, at })))
        this.#fault("vanished", device, conv, word);
    }
  }

  #checkList(device, conv, screen) {
    const { chat } = device.tabs[0];
    const listed = chat.conversations.value.find((each) => each.conv === conv)?.last;
    // The list of the last release keeps a message that has disappeared.
    const isListable = ({ mid, erased, expiresAt }) =>
      !(erased && expiresAt) || (device.user === RELEASED && mid === listed?.mid);
    const [shown, newest] = [listed, screen.findLast(isListable)].map((message) => message && textOf(message));
    if (screen.every(({ mid }) => mid) && shown !== newest)
      this.#fault("wrong last message", device, conv, `the list has ${shown} for ${newest}`);
  }

  #checkSettings(device, conv) {
    const { user, tabs } = device;
    const { state } = tabs[0].chat.talk(conv);
    const settings = this.#model.settingsOf(user, conv);
    for (const name of ["pinned", "archived"].filter((each) => !state[each] !== !settings[each]?.value))
      if (!this.#excuse("setting before a restore", this.#model.mayHaveLostChoice(user, conv, name, settings[name])))
        this.#fault("wrong setting", device, conv, `${name} is ${state[name]}`);
  }

  #checkTimer(device, conv) {
    const { user, tabs } = device;
    const model = this.#model;
    const newest = model.timerOf(user, conv);
    const [shown, seconds] = [tabs[0].chat.talk(conv).timer.value ?? 0, newest?.ttl_s ?? 0];
    if (shown === seconds) return;
    if (this.#excuse("timer of a lost device", this.#hasLostDevice(user))) return;
    const isGroup = conv[0] === "g";
    const cause = isGroup && this.#causeOfMissedTimer(user, conv, newest);
    if (this.#excuse(cause, cause)) return;
    const mayBeLost = isGroup
      ? PEOPLE.some((each) => model.mayHaveLostChoice(each, conv, "timer", newest))
      : model.mayHaveLostChoice(user, conv, "timer", newest) ||
        model.mayHaveLostChoice(conv.slice(2), `u:${user}`, "timer", newest);
    if (!this.#excuse("timer before a restore", mayBeLost))
      this.#fault("wrong timer", device, conv, `${shown} for ${seconds}`);
  }

  /** Returns the reason why a user cannot read the last change of the group's timer. `newest` is the last one in the user's log. */
  #causeOfMissedTimer(user, conv, newest) {
    const model = this.#model;
    // The admin never leaves the group, and so has all changes.
    const last = model.timerOf("ann", conv);
    if (!last) return;
    if (last.mid !== newest?.mid) return model.wasOutside(user, last.at, last.at) && "timer set for other members";
    if (this.#world.devicesOf(user).some((device) => knows(device, last))) return;
    // The sender can learn of an addition or a restore after encrypting, and no device asks for an unreadable timer.
    if (model.wasOutside(user, 0, last.at)) return "timer encrypted for other members";
    return model.isRestored && !last.content.isSealedAfterRestore && "timer before a restore";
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
      if (!row || row.erased || this.#excuse("lost sender", device.isLost)) continue;
      // A user who has left a group can no longer erase in it.
      const wasOutside = conv[0] === "g" && model.wasOutsideSince(device.user, word);
      if (this.#excuse("discard by a former member", wasOutside)) continue;
      if (!this.#excuse("discard before a restore", model.isWrittenBeforeRestore(word)))
        this.#fault("discarded message not erased", device, conv, word);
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
        if (from !== user || !content || ttl_s || terminal.output.includes(wordIn(content.body))) continue;
        const isExcused =
          this.#excuse("lost sender", content.device.isLost) ||
          this.#excuse("deletion by the sender", model.mayBeDeleted(user, { mid, conv: `u:${RUST}`, at })) ||
          this.#excuse("message to Rust before a restore", model.isConfirmedBeforeRestore({ at }));
        if (!isExcused) this.#fault("missing", terminal, `u:${user}`, content.body);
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
    const copies = await this.#copiesOn(device);
    for (const { place, word, mid } of copies.filter((copy) => erased.has(copy.mid)))
      this.#fault("erased text stored", device, place, word, this.#isErasureDue(device, mid));
    await this.#reportDeleted(
      device,
      copies.filter(({ mid }) => deleted.has(mid) && !erased.has(mid) && !this.#excuseReturn(device, mid)),
    );
  }

  /** Returns `place`, `word` and `mid` for each word on the disk. */
  async #copiesOn({ disk }) {
    return (await disk.contents()).flatMap(({ place, text }) =>
      [...new Set(text.match(WORDS))].map((word) => ({ place, word, mid: this.#model.owners.get(word) })),
    );
  }

  /**
   * Reports the copies of deleted messages. Other users know of no deletion, so their edits and answers can bring a text again at
   * any time. A copy is therefore a safety fault only if it outlasts a pause, and is not in the queue of unread answers.
   */
  async #reportDeleted(device, copies) {
    const due = copies.filter(({ place, mid }) => this.#isDeletionDue(device, mid) && !place.endsWith("/tasks"));
    if (due.length) await this.#world.clock.pass(3_100, 3_100);
    const later = due.length ? await this.#copiesOn(device) : [];
    for (const copy of copies) {
      const hasStayed = later.some(({ place, word }) => place === copy.place && word === copy.word);
      this.#fault("deleted text stored", device, copy.place, copy.word, due.includes(copy) && hasStayed);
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
    const files = convs.flatMap((conv) => fresh.screen(conv));
    for (const file of files.filter((message) => message.kind === "media" && message.mid && !message.erased)) {
      if (this.#excuse("file before a restore", this.#model.mayLackFile(file))) continue;
      let content;
      await fresh.tries(async () => (content = await (await fresh.chat.openFile(file)).text()));
      if (content !== wordIn(file.body))
        this.#fault("wrong file", device, file.conv, `${content} for ${textOf(file)}`, content !== undefined);
    }
    fresh.close();
  }
}
