// Model of a walk: the screen that a user should have, from the logs of the node and the contents of their encrypted bodies.
//
// Each written text has a *word* that occurs nowhere else, so that a search finds its copies.

export const WORDS = /word~\d+~/g;

export const wordIn = (text = "") => text.match(WORDS)?.[0];

export class Model {
  /** Content and sending device, by encrypted body. */
  #contents = new Map();
  /** Present log of each user: `epoch` and `rows`. */
  #logs = new Map();
  /** The same before the restore or the rollback. */
  #lostLogs = new Map();
  /** Time of the restore or the rollback on the node's clock. */
  #restoredAt = Infinity;
  #isRolledBack = false;
  /** Words of the steps that have begun after it. */
  #laterWords = new Set();
  /** Settings and timers that users have chosen before it: `user`, `conv` and `name`. */
  #earlierChoices = [];
  /** Start of the step of each word. All times are those of the node's clock. */
  #begunAt = new Map();
  /** Starts of the periods outside the group: `user` and `at`. */
  #removals = [{ user: "cy", at: 0 }];
  /** Additions to the group: `user`, `at`, and the time `settledAt` from which no earlier refusal is on its way. */
  #additions = [];
  /** Id of the message to which a word belongs, also as an edit. */
  owners = new Map();
  /** Deletions that users have begun: `user`, and `mid` or `conv` with `before`. A lost device can take one with it. */
  attempts = [];
  /** Texts that a device has stored for sending: `device`, `conv`, `word`, and the time `at`. */
  written = [];
  /** Messages that were deleted while they waited: `device`, `conv`, `word`, and `isNowhere` as the library has said. */
  discarded = [];
  /** Words of the messages that a user has begun to discard. */
  withdrawn = new Set();
  /** Words of the files whose tab has ended, or whose disk was full, while they were being stored. */
  interrupted = new Set();
  /** Readable messages that a device, or any device of a user, must keep: `holder`, `conv`, `mid`, `why` and `isAfterRestore`. */
  kept = [];
  /** Whether the admin has turned on the history for new members. */
  isHistoryOn = false;

  /** `now` returns the time of the node. */
  constructor(now) {
    this.now = now;
  }

  /** A step begins, which can write this word. */
  begun(word) {
    this.#begunAt.set(word, this.now());
    if (this.isRestored) this.#laterWords.add(word);
  }

  /** The admin begins to remove a user from the group, or the node has done so. */
  removed(user, at = this.now()) {
    this.#removals.push({ user, at });
  }

  /** The node has added a user to the group, and the devices have finished their work since. */
  added(user, at) {
    this.#additions.push({ user, at, settledAt: this.now() });
  }

  /** Whether a user can have been outside the group at any time between `from` and `to`. */
  wasOutside(user, from, to = Infinity) {
    const endOf = (removal) =>
      Math.min(
        ...this.#additions.flatMap((each) => (each.user === user && each.at > removal.at ? each.settledAt : [])),
      );
    return this.#removals.some((removal) => removal.user === user && removal.at <= to && endOf(removal) >= from);
  }

  /** Whether a user can have been outside the group since writing a word. A message that shows no word can have any age. */
  wasOutsideSince(user, word) {
    return this.wasOutside(user, this.#begunAt.get(word) ?? 0);
  }

  /** A user changes a setting of a conversation, or its `timer`. */
  chosen(user, conv, name) {
    if (!this.isRestored) this.#earlierChoices.push({ user, conv, name });
  }

  sealed(body, content, device) {
    this.#contents.set(body, { ...content, device, sealedAt: Date.now(), isSealedAfterRestore: this.isRestored });
  }

  accepted(body, mid) {
    const { kind, body: text } = this.#contents.get(body) ?? {};
    if (kind === "text" || kind === "media") this.owners.set(wordIn(text), mid);
  }

  learn(user, epoch, rows) {
    for (const row of rows) {
      row.content = this.#contents.get(row.body);
      this.accepted(row.body, row.mid);
    }
    this.#logs.set(user, { epoch, rows });
  }

  /** The node goes back to a backup. */
  restored() {
    this.#lostLogs = new Map(this.#logs);
    this.#restoredAt = this.now();
  }

  /** The node goes back to a snapshot. */
  rolledBack() {
    this.restored();
    this.#isRolledBack = true;
  }

  /** Whether the node has gone back to a backup or a snapshot. */
  get isRestored() {
    return this.#lostLogs.size > 0;
  }

  /** Whether the node has confirmed a message before it went back. */
  isConfirmedBeforeRestore({ at }) {
    return this.isRestored && at <= this.#restoredAt;
  }

  /** Whether a user has written a word before the node went back. */
  isWrittenBeforeRestore(word) {
    return this.isRestored && !this.#laterWords.has(word);
  }

  /** Whether the node can lack the file of a message. A backup can miss an upload whose message follows the restore. */
  mayLackFile(message) {
    const isEarlyUpload = !this.#isRolledBack && this.isWrittenBeforeRestore(wordIn(message.body));
    return isEarlyUpload || this.isConfirmedBeforeRestore(message);
  }

  /** Whether devices can have a choice of a user that the node has lost. A `newest` change after the restore replaces it. */
  mayHaveLostChoice(user, conv, name, newest = { at: 0 }) {
    const isSame = (each) => each.user === user && each.conv === conv && each.name === name;
    return this.isConfirmedBeforeRestore(newest) && this.#earlierChoices.some(isSame);
  }

  rowsOf(user, conv) {
    return this.#logs.get(user).rows.filter((row) => !conv || row.conv === conv);
  }

  /** Returns the ids of the messages that the restore has undone or changed. Devices may show either state. */
  get undone() {
    const mids = new Set();
    for (const [user, { rows }] of this.#lostLogs) {
      const present = new Map(this.rowsOf(user).map((row) => [row.mid, row]));
      for (const { mid, erased, reply_to: target } of rows)
        if (!present.has(mid) || (erased && !present.get(mid).erased)) mids.add(mid).add(target);
    }
    return mids;
  }

  /** Returns the messages of a conversation in the order of the log, each with its newest edit and reactions. */
  messagesOf(user, conv) {
    const rows = this.rowsOf(user, conv);
    const notesAbout = (mid, kind) => rows.filter((row) => row.reply_to === mid && row.content?.kind === kind);
    return rows
      .filter(({ kind = "" }) => kind[0] !== ".")
      .map((row) => ({
        ...row,
        edit: notesAbout(row.mid, ".edit").at(-1),
        reactions: [...new Map(notesAbout(row.mid, ".reaction").map((note) => [note.from, note])).values()],
      }));
  }

  /** Returns the ids of the messages whose deletion by a user has reached the node. `isCounted` gets each row with each of its deletions. */
  deletedBy(user, isCounted = () => true) {
    const logs = [this.#logs.get(user), this.#lostLogs.get(user)];
    const sent = this.rowsOf(user, `u:${user}`).filter((row) => row.content?.kind === ".delete");
    const deletionsIn = (row) => JSON.parse(row.content.body).filter((deletion) => isCounted(row, deletion));
    const covered = ({ mid, conv, epoch, n }) =>
      mid ??
      (logs.find((log) => log?.epoch === epoch)?.rows ?? [])
        .filter((row) => row.conv === conv && row.n <= n)
        .map((row) => row.mid);
    return new Set(sent.flatMap(deletionsIn).flatMap(covered));
  }

  /** Returns the deletions that a device has encrypted so far. @param {import("./device.js").Device} device */
  deletionsOf(device) {
    const own = [...this.#contents.values()].filter((each) => each.device === device && each.kind === ".delete");
    return own.flatMap(({ body }) => JSON.parse(body));
  }

  /** Whether a user has begun to delete a message. */
  mayBeDeleted(user, { mid, conv, at }) {
    return this.attempts.some(
      (each) => each.user === user && (each.mid === mid || (each.conv === conv && at <= each.before)),
    );
  }

  /** Returns the newest change of each setting of a conversation: `value` and `at`. */
  settingsOf(user, conv) {
    const settings = {};
    for (const { kind, body, client, at } of this.rowsOf(user, `u:${user}`)) {
      const state = kind === ".state" && JSON.parse(body);
      if (state?.conv === conv) for (const name of client.changed) settings[name] = { value: state[name], at };
    }
    return settings;
  }

  /** Returns the newest timer that a participant has chosen. */
  timerOf(user, conv) {
    const timers = this.rowsOf(user, conv).filter(({ content }) => content?.kind === ".timer");
    const changes = timers.map((row) => ({ ...row, ...JSON.parse(row.content.body) })).filter(({ by }) => !by);
    return changes.sort((a, b) => a.at - b.at).at(-1);
  }
}
