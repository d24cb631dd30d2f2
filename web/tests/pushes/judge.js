// Judge of the pushes: compares a phone's notifications with the messages that were sent. It reads only what a person would.
//
// - No notification has a line twice, sounds without news, or shows a read, erased or hidden text.
// - After each push, a notification is visible. If the phone has reached a node, each unread chat is announced unless
//   it is muted, and the read ones are gone.
// - Half a minute into a visit, no read or erased line is left.
// - After the logout, the tray and the record of announced messages are empty.
//
// It counts an excuse where a platform leaves no choice: an iPhone sounds for each push, and keeps a read line beside
// an unread one. A service can also drop the last push, and a worker without a node cannot know what is read.

import { Excuses } from "../../tools/excuses.js";

const wordsIn = (text) => text.match(/word~\d+~/g) ?? [];

export class Judge {
  faults = [];
  excuses = new Excuses();
  /**
   * Messages to the user, oldest first: `conv`, `word`, `n`, `seq`, `isMention`, and what has happened to them. `isDue`: its
   * chat was not muted when it came. `isKnown`: a notification or a visit has told the user of it.
   */
  messages = [];
  /** `"all"` or `"others"`, by conversation. */
  mutes = new Map();
  isTextHidden = false;
  /** Pushes that the worker is handling. */
  pushes = [];

  constructor(world) {
    this.world = world;
  }

  #fault(kind, detail) {
    this.faults.push({ kind, detail });
    this.world.log(`FAULT: ${kind}: ${detail}`);
  }

  passesMute({ conv, isMention }) {
    const mute = this.mutes.get(conv);
    return !mute || (mute === "others" && isMention);
  }

  unreadIn(conv) {
    return this.messages.filter((each) => each.conv === conv && !each.isRead && !each.isErased);
  }

  /** Judges a notification at the moment of its display. */
  shown({ tag, title, body, silent }, isReplacement) {
    this.world.log(`shows ${silent ? "" : "with a sound "}${JSON.stringify(`${title}: ${body}`)}`);
    const standing = this.world.tray.visible.flatMap((each) => wordsIn(each.body));
    if (new Set(standing).size < standing.length) this.#fault("line twice", standing.join(" "));
    const isStranger = tag === this.world.stranger;
    if ((this.isTextHidden || isStranger) && wordsIn(body).length) this.#fault("hidden text shown", body);
    if (isStranger && !silent) this.#fault("sound of a stranger", body);
    const isOld = this.messages.some(({ conv }) => conv === tag) && this.unreadIn(tag).every(({ isKnown }) => isKnown);
    if (isOld && !isReplacement && this.pushes.every(({ conv }) => conv !== tag)) this.#fault("announced again", body);
    if (this.world.phone.isOffline) this.#shownBlindly(tag, silent);
    else this.#shownWithNode(tag, body, silent, isStranger);
  }

  #shownWithNode(conv, body, silent, isStranger) {
    const unread = this.unreadIn(conv);
    const news = unread.filter((each) => !each.isKnown && this.passesMute(each));
    if (!news.length && !silent) this.#fault("sound without news", body);
    if (!news.length && this.world.tray.platform.ignoresSilent) this.excuses.grant("an iPhone sounds for each push");
    for (const word of wordsIn(body))
      if (!unread.some((each) => each.word === word)) this.#fault("read or erased line shown", word);
    const newest = news.at(-1);
    // A tab announces the messages of a burst one by one.
    if (newest && !this.isTextHidden && !isStranger && !wordsIn(body).length) this.#fault("text missing", newest.word);
    const last = unread.findLast(({ word }) => body.includes(word)) ?? unread.at(-1);
    for (const each of unread) each.isKnown ||= each.n <= last.n;
  }

  /** Without a node, the worker cannot know what is read, erased or muted. */
  #shownBlindly(conv, silent) {
    const upTo = Math.max(...this.pushes.flatMap((push) => (push.conv === conv ? push.n : [])));
    const told = this.messages.filter((each) => each.conv === conv && each.n <= upTo && !each.isKnown);
    if (!told.length && !silent) this.#fault("sound without news", `${conv} without a node`);
    if (!silent && told.every((each) => each.isRead || each.isErased || !this.passesMute(each)))
      this.excuses.grant("a sound for an outdated push without a node");
    // Of several pushes at once, each tells only of its own message.
    const oldest = Math.min(...this.pushes.flatMap((push) => (push.conv === conv ? push.n : [])));
    for (const each of told) each.isKnown = each.n <= oldest;
  }

  /** Judges the tray after a push. `before` is the number of notifications before it. */
  pushed(before) {
    const { tray } = this.world;
    if (!tray.visible.length || (tray.platform.endsWorker && tray.count === before))
      this.#fault("push shows nothing", `${tray.visible.length} visible`);
  }

  /** Judges the tray after a push that has reached a node, or after a message to an open tab. */
  looked() {
    const missing = this.#unannounced();
    if (missing.length) this.#fault("chat not announced", missing.map(({ word }) => word).join(" "));
    // Whatever a mute has kept back is old once the worker has looked.
    for (const each of this.messages) each.isDue = false;
  }

  #unannounced() {
    return this.messages.filter((it) => it.isDue && !it.isKnown && !it.isRead && !it.isErased && this.passesMute(it));
  }

  /** Judges the removal of read chats by a push. `closable` are the notifications that the platform could close. */
  tidied(closable) {
    for (const { tag, body } of closable.filter((each) => this.world.tray.visible.includes(each))) {
      const all = this.messages.filter(({ conv }) => conv === tag);
      if (all.length && all.every(({ isRead }) => isRead)) this.#fault("read chat stays", body);
    }
  }

  /** Records that the user has seen the list of chats. */
  visited() {
    for (const each of this.messages) each.isKnown = true;
  }

  /** Judges the tray when a tab has been open for longer than any notification must stay. */
  stayed() {
    const { visible, platform } = this.world.tray;
    for (const { tag, body } of visible) {
      const lines = this.messages.filter(({ word }) => body.includes(word));
      const read = lines.filter(({ isRead }) => isRead);
      const all = this.messages.filter(({ conv }) => conv === tag);
      if (lines.some(({ isErased }) => isErased)) this.#fault("erased line stays", body);
      else if (
        all.every(({ isRead }) => isRead) ||
        (read.length && (platform.replaces || read.length === lines.length))
      )
        this.#fault("read line stays", body);
      else if (read.length) this.excuses.grant("a read line stays beside an unread one");
    }
  }

  /** Judges the end of a story, when the push service has nothing left. */
  async ended() {
    if (this.#unannounced().length) this.excuses.grant("no push has reached a node after a message");
    const contents = await this.world.phone.disk.contents();
    const record = contents.filter(({ place }) => place === "chat/announced");
    if (record.some(({ text }) => wordsIn(text).length)) this.#fault("text in the record", JSON.stringify(record));
  }

  loggedOut() {
    const { tray, phone } = this.world;
    if (tray.visible.length) this.#fault("notification after the logout", tray.visible[0].body);
    if (phone.disk.valuesOf("announced").length) this.#fault("record after the logout", "");
  }
}
