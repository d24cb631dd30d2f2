// The messages of a conversation in a scrolling area. Nothing moves while the user reads.
//
// A change of the messages is only noted, and the next frame draws it. The window of rows always has what is drawn.

import { backupProgress } from "../encryption/backup-progress.js";
import { formatNumber, t } from "../i18n/translation.js";
import { attention, isAttended } from "../ui/attention.js";
import { isCovered, layerChanges } from "../ui/layers.js";
import { sameDay, sameMinute } from "../ui/dates.js";
import { el, LiveElement, updateChildren } from "../ui/element.js";
import { cancelDraw, drawNow, isDrawDue, requestDraw } from "../ui/frame.js";
import { Announcer } from "./announcer.js";
import { gestures } from "./gestures.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import "../media/media-box.js";
import { countsAsUnread, findBack, isBlock, isReceived, isShown, rowsOf } from "../messages/message-blocks.js";
import { foldRuns } from "../messages/member-runs.js";
import { MessageRow } from "../messages/message-row.js";
import { isUnreadable } from "../messages/message-text.js";
import { MentionButton } from "./mention-button.js";
import { MessageKeys } from "./message-keys.js";
import { indexOf, RowWindow } from "./row-window.js";
import { ScrollPlace } from "./scroll-place.js";
import { picturesOf, subjectAt } from "./subject.js";
import { skeleton } from "../ui/placeholders.js";
import { reasonOf, toast } from "../ui/toast.js";
import { FloatingDay, keepAvatarInView } from "./scroll-marks.js";

/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Distance from an end of the rows at which more are added, in pixels. */
const NEAR = 1_200;
/** Distance above the view up to which rows stay when the window shrinks, in pixels. */
const KEPT = 2 * NEAR;
/** Longest wait for the first unread message. */
const PATIENCE_MS = 400;
/** Time without a movement after which a jump has ended. Safari has no event for that. */
const REST_MS = 150;
/** Distance from the end within which the view is at the newest message, in pixels. */
const END = 40;

export class MessageList extends LiveElement {
  /** Set before the element is connected. @type {Context} */
  #context = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** The loaded messages, which the next frame draws. @type {readonly Message[]} */
  #messages = [];
  #window = new RowWindow();
  #draw = () => this.#drawChanges();
  /** @type {Map<string, MessageRow>} */
  #rows = new Map();
  /** Index in the list of each `mid`, for quotes. Made when it is needed. @type {Map<string, number> | undefined} */
  #byMid;

  #log = el("div", { role: "log", "aria-label": t("Messages"), "aria-live": "off", "aria-busy": true });
  #announcer = new Announcer();
  #list = el("div", { role: "list", class: "rows" });
  #head = el("div", { class: "beginning", hidden: true });
  #scroll = el("div", { class: "scroll", tabIndex: 0 });
  /** Visible while the list has neither rows nor its beginning. */
  #placeholder = el("div", { class: "list-placeholder" }, skeleton("bubbles", 9));
  #floatingDay = new FloatingDay();
  #count = el("span", { class: "badge" });
  #down = el("button", { type: "button", class: "jump-down", hidden: true }, icon("down"), this.#count);
  /** @type {MentionButton | undefined} */
  #mentions;

  /** Whether the view stays at the newest message. */
  #following = true;
  /** Whether the next frame goes to the newest message, wherever the view is. */
  #isEndDue = false;
  /** Whether the next frame looks for the first unread message. */
  #isUnreadDue = false;
  #place = new ScrollPlace(this.#scroll, this.#list);
  /** Newest message that the user has seen. @type {string | undefined} */
  #seen;
  /** Whether the first unread message is being loaded, while the view shows the newest ones. */
  #isSeeking = false;
  /** The line above the first unread message. `isFirst`: set at the opening. @type {{ key: string, count: number, isFirst?: boolean } | undefined} */
  #line;
  /** Messages from which the user has jumped to their quotes. @type {string[]} */
  #returns = [];
  /** Height of the scrolling area, in pixels. */
  #height = 0;
  /** Position at which the present rows were measured. The list's own movements need no second measurement at their event. @type {number | undefined} */
  #measuredTop;
  /** Whether the view moves to a target by itself. The user does not read the messages that pass. */
  #isJumping = false;
  #jumpTimer = 0;
  #opened = false;
  /** Whether the list has waited long enough for the first unread message. */
  #late = false;
  #touched = false;
  #complete = false;
  #loading = false;

  /** @param {Context} context */
  set context(context) {
    this.#context = context;
    this.#requestDraw();
  }

  /** Text above the first message of the conversation. @param {Node[]} nodes */
  set beginning(nodes) {
    this.#head.replaceChildren(...nodes);
  }

  /** Set until all missed messages have arrived. Screen readers would otherwise read them all. @param {boolean} busy */
  set busy(busy) {
    this.#log.ariaBusy = String(busy);
  }

  connectedCallback() {
    const { talk } = this.#context;
    this.#log.append(this.#list);
    this.#scroll.append(this.#head, this.#log);
    this.#mentions = new MentionButton(this.chat, talk, {
      reveal: (mid) => this.reveal(mid),
      look: () => this.#look(),
    });
    this.replaceChildren(this.#scroll, this.#floatingDay.element, this.#down, this.#mentions, this.#placeholder);
    this.#down.addEventListener("click", () => this.#goDown());
    const onScroll = () => this.#scroll.scrollTop === this.#measuredTop || this.#scrolled();
    this.#scroll.addEventListener("scroll", onScroll, { passive: true });
    for (const event of ["wheel", "touchstart", "keydown"]) {
      this.#scroll.addEventListener(event, () => (this.#touched = true), { passive: true });
    }
    const keys = new MessageKeys(this.#scroll, this.#list, (row) => {
      const subject = subjectAt(row);
      if (subject) void this.#menu(subject, row.querySelector(".bubble") ?? row);
    });
    this.listen(document, "keydown", (event) => keys.handle(event));
    this.addEventListener("open-message", (event) => {
      const { mid, from } = /** @type {CustomEvent} */ (event).detail;
      event.stopPropagation();
      void this.reveal(mid, from);
    });
    gestures(this.#list, {
      place: () => ({ ...this.#context, view: this }),
      menu: (subject, at) => void this.#menu(subject, at),
      react: (subject, at) =>
        void import("./message-menu.js").then((menu) => menu.openMessageReactions(subject, this.#context, at)),
    });
    this.watch(talk.messages, (list) => this.#changed(list));
    this.watch(talk.firstUnread, () => this.#requestUnread());
    this.watch(backupProgress, () => {
      if (!this.#complete) return;
      this.#complete = false;
      this.#more("up");
    });
    const lookAgain = () => {
      this.#look();
      this.#showDown(this.#down.hasAttribute("hidden"));
    };
    this.watch(attention, lookAgain);
    this.watch(layerChanges, lookAgain);
    // The input grows, the keyboard of a phone appears, the window gets another width.
    const resize = new ResizeObserver(() => {
      this.#height = this.#scroll.clientHeight;
      if (this.#following) this.#toEnd();
      else this.#place.restore();
      this.#scrolled();
    });
    resize.observe(this.#scroll);
    this.onDisconnect(() => {
      resize.disconnect();
      cancelDraw(this.#draw);
    });
  }

  /**
   * Shows a message, also an old one.
   *
   * @param {string} mid
   * @param {string} [from] Key of the message to which the user can return.
   */
  async reveal(mid, from) {
    const { talk } = this.#context;
    const search = () => {
      if (isDrawDue(this.#draw)) drawNow(this.#draw);
      return this.#window.list.findLastIndex((message) => message.mid === mid);
    };
    let index = search();
    if (index < 0) {
      try {
        const message = await talk.find(mid);
        if (message) await talk.around(message);
      } catch {
        // Without a connection, old messages cannot be loaded.
      }
      index = search();
    }
    if (index < 0) {
      toast(t("This message is not available."));
      return;
    }
    if (from) this.#returns.push(from);
    this.#goTo(index);
  }

  /** Scrolls to the newest message, for example after the user has sent one. */
  newest() {
    this.#returns = [];
    this.#line = undefined;
    this.#isEndDue = true;
    this.#requestDraw();
  }

  /** The newest message that can be answered. */
  get answerable() {
    return this.#messages.findLast(
      (message) => !message.change && !message.erased && !isUnreadable(message) && message.mid,
    );
  }

  /** @param {number} index */
  #goTo(index) {
    const { key } = /** @type {Message} */ (this.#window.list[index]);
    const near = this.#rows.has(key);
    this.#touched = true;
    this.#following = false;
    this.#jump();
    if (!near) {
      this.#window.around(index);
      this.#render();
    }
    let row = this.#rows.get(key);
    // The first message of an album shows all of its pictures.
    while (row?.matches(".inside")) row = /** @type {MessageRow} */ (row.previousElementSibling);
    const picture = row && picturesOf(row).find(({ message }) => message.key === key)?.picture;
    (picture ?? row)?.scrollIntoView({ block: "center", behavior: near ? movement() : "instant" });
    if (!document.activeElement?.closest(".docked")) row?.enter();
    for (const each of [row, picture]) each?.classList.add("found");
    setTimeout(() => [row, picture].forEach((each) => each?.classList.remove("found")), 1_800);
    this.#scrolled();
  }

  #goDown() {
    const back = this.#returns.pop();
    const index = back ? indexOf(this.#window.list, back) : -1;
    if (index >= 0) {
      this.#goTo(index);
      return;
    }
    this.#jump();
    if (!this.#window.atEnd) this.#window.newest();
    this.#render();
    const { scrollHeight, clientHeight } = this.#scroll;
    // Over a long distance only the last part is a movement.
    this.#scroll.scrollTop = Math.max(this.#scroll.scrollTop, scrollHeight - 3 * clientHeight);
    this.#scroll.scrollTo({ top: scrollHeight, behavior: movement() });
  }

  /** Begins a jump, or prolongs it. */
  #jump() {
    this.#isJumping = true;
    clearTimeout(this.#jumpTimer);
    this.#jumpTimer = window.setTimeout(() => {
      this.#isJumping = false;
      if (this.isConnected) this.#look();
    }, REST_MS);
  }

  #requestDraw() {
    if (this.isConnected) requestDraw(this.#draw);
  }

  #requestUnread() {
    this.#isUnreadDue = true;
    this.#requestDraw();
  }

  /** Moves the window to the place where the user stopped reading. Returns whether it has set the line there. */
  #findUnread() {
    const { talk } = this.#context;
    const first = talk.firstUnread.value;
    if (!first || this.#touched) return false;
    // A new device has only the last message at first, and then finds earlier unread ones.
    if (this.#line?.isFirst && this.#line.key !== first.key) this.#line = undefined;
    if (this.#line) return false;
    const { list, from, to } = this.#window;
    const index = indexOf(list, first.key);
    if (index < 0) {
      this.#isSeeking = true;
      void talk.around(first).then(
        () => {
          this.#isSeeking = false;
          if (!this.#line && indexOf(this.#messages, first.key) >= 0) this.#requestUnread();
        },
        () => {
          // Without a connection, the view stays at the newest messages.
        },
      );
      return false;
    }
    this.#line = { key: first.key, count: list.slice(index).filter(countsAsUnread).length, isFirst: true };
    this.#seen = list[index - 1]?.key;
    if (index < from || index >= to) this.#window.around(index);
    return true;
  }

  /** Whether the first unread message is still looked for. The newest ones would otherwise be shown for a moment. */
  #awaitsUnread() {
    const { talk } = this.#context;
    const unread = this.chat.conversations.value.some((each) => each.conv === talk.conv && each.unread > 0);
    if (!unread || talk.firstUnread.value || this.#late) return false;
    setTimeout(() => {
      this.#late = true;
      if (!this.#opened) this.#requestDraw();
    }, PATIENCE_MS);
    return true;
  }

  /** @param {readonly Message[]} stored */
  #changed(stored) {
    const all = stored.map(asWritten);
    // A folded run takes one place in the window, which could otherwise have nothing else.
    const list = this.#context.group ? foldRuns(all, this.#context.me) : all;
    const before = this.#messages;
    this.#messages = list;
    this.#announcer.follow(all, this.#context, this.#log.ariaBusy === "true" || !(this.#opened || this.#complete));
    if (list[0]?.sharedBy && list[0].key !== before[0]?.key) this.#complete = false;
    const newest = list.at(-1);
    const arrived = newest && this.#opened && newest.key !== before.at(-1)?.key;
    if (arrived && !this.#isInSight()) this.#countUnseen(list, before.at(-1));
    this.#requestDraw();
  }

  /** Adds the messages after the former last one to the line of the unread ones. @param {readonly Message[]} list @param {Message} [last] */
  #countUnseen(list, last) {
    const known = last ? indexOf(list, last.key) : -1;
    const added = list.slice(known < 0 ? -1 : known + 1).filter(countsAsUnread);
    if (!added.length) return;
    const line = this.#line && !this.#isSeen(this.#line.key) ? this.#line : { key: added[0].key, count: 0 };
    this.#line = { key: line.key, count: line.count + added.length };
  }

  /** Draws all changes since the last frame. Returns the function that then puts the view into its place. */
  #drawChanges() {
    const [list, before] = [this.#messages, this.#window.list];
    const isOpening = !this.#opened && list.length > 0;
    if (isOpening && this.#awaitsUnread()) return undefined;
    const follows = this.#isEndDue || (list !== before && this.#following && this.#window.atEnd);
    if (!follows) this.#place.remember();
    if (list !== before) {
      this.#byMid = undefined;
      this.#window.replace(list);
    }
    if (this.#isEndDue && !this.#window.atEnd) this.#window.newest();
    if (isOpening) {
      this.#opened = true;
      this.#seen = list.at(-1)?.key;
    }
    const hasNewLine = this.#opened && (isOpening || this.#isUnreadDue) && this.#findUnread();
    this.#isEndDue = this.#isUnreadDue = false;
    this.#render();
    return () => {
      if (follows || isOpening || hasNewLine) this.#toEnd();
      else this.#place.restore();
      this.#scrolled();
    };
  }

  /** Makes the elements equal to the window. Rows that stay are not touched. */
  #render() {
    this.#measuredTop = undefined;
    const { list, from, to } = this.#window;
    const visible = list.slice(from, to).filter(isShown);
    const keys = new Set(visible.map(({ key }) => key));
    for (const [key, row] of this.#rows) {
      if (keys.has(key)) continue;
      if (row.contains(document.activeElement)) {
        const heir = row.nextElementSibling ?? row.previousElementSibling;
        const isStaying = heir instanceof MessageRow && keys.has(heir.message.key) && !heir.matches(".inside");
        if (isStaying) heir.enter();
        else this.#scroll.focus({ preventScroll: true });
      }
      row.remove();
      this.#rows.delete(key);
    }
    let before = findBack(list, from - 1, isShown);
    let place = this.#list.firstElementChild;
    const rows = rowsOf(visible);
    rows.forEach((album, index) => {
      const [message] = /** @type {[Message]} */ (album);
      const newest = album.at(-1) ?? message;
      const after = rows[index + 1]?.[0] ?? list[to];
      for (const each of album) {
        const row = this.#rowOf(each.key);
        row.show({
          message: each,
          context: this.#context,
          album: each !== message ? [] : album.length > 1 ? album : undefined,
          quoted: this.#quoted(each),
          first: !isBlock(before, message) || this.#line?.key === message.key,
          last: !isBlock(newest, after) || this.#line?.key === after?.key,
          timed: !isBlock(newest, after) || !sameMinute(newest.at, after?.at ?? 0),
          day: !before || !sameDay(before.at, message.at),
          unread: this.#line?.key === message.key ? this.#line.count : 0,
        });
        if (row === place) place = place.nextElementSibling;
        else this.#list.insertBefore(row, place);
      }
      before = newest;
    });
    const hasBeginning = this.#complete && from === 0;
    this.#head.toggleAttribute("hidden", !hasBeginning);
    this.#head.classList.toggle("alone", !rows.length);
    this.#placeholder.toggleAttribute("hidden", hasBeginning || rows.length > 0);
  }

  /** @param {string} key */
  #rowOf(key) {
    const row = this.#rows.get(key) ?? new MessageRow();
    this.#rows.set(key, row);
    return row;
  }

  /** @param {Message} message */
  #quoted({ replyTo }) {
    if (!replyTo) return undefined;
    const { list } = this.#window;
    this.#byMid ??= new Map(list.map(({ mid }, index) => [mid ?? "", index]));
    return list[this.#byMid.get(replyTo) ?? -1];
  }

  #scrolled() {
    const { scrollTop, scrollHeight, clientHeight } = this.#scroll;
    if (clientHeight !== this.#height) {
      // The area has another height, and its place is corrected in a moment.
      if (this.#height) return;
      this.#height = clientHeight;
    }
    if (this.#isJumping && scrollTop !== this.#measuredTop) this.#jump();
    this.#measuredTop = scrollTop;
    const below = scrollHeight - clientHeight - scrollTop;
    this.#following = this.#window.atEnd && below < END;
    this.#place.remember();
    this.#look();
    this.#showMarks();
    if (scrollTop < NEAR) this.#more("up");
    else if (below < NEAR && !this.#window.atEnd) this.#more("down");
    else if (this.#following && below < 2) this.#shrink();
    this.#showDown(this.#following || (below < 240 && this.#window.atEnd && !this.#returns.length));
    if (this.#following) this.#returns = [];
  }

  /** Updates the button that leads to the newest message. @param {boolean} isHidden */
  #showDown(isHidden) {
    this.#down.toggleAttribute("hidden", isHidden);
    if (isHidden) return;
    const unseen = this.#unseen();
    updateChildren(this.#count, unseen ? [new Text(formatNumber(unseen))] : []);
    this.#count.toggleAttribute("hidden", !unseen);
    this.#down.ariaLabel = this.#returns.length
      ? t("Back to the reply")
      : unseen
        ? t("Go to the newest message, {count, number, ::group-off} unread", { count: unseen })
        : t("Go to the newest message");
  }

  /** Removes the rows far above the view, which rests at the newest message. Each row makes each change more expensive. */
  #shrink() {
    if (!this.#window.canShrink) return;
    // A selected text can begin in those rows.
    if (getSelection()?.type === "Range" && getSelection()?.containsNode(this.#list, true)) return;
    const row = this.#place.rowAt(-KEPT);
    if (row instanceof MessageRow && this.#window.shrink(indexOf(this.#window.list, row.message.key)))
      this.#place.keep(() => this.#render());
  }

  /**
   * Adds rows at one end, from the loaded messages or from the cluster.
   *
   * @param {"up" | "down"} direction
   */
  #more(direction) {
    // Loaded messages do not wait for those of the cluster.
    if (this.#window[direction]()) {
      this.#place.keep(() => this.#render());
      // Rows that fit into the view cause no scroll event, which would ask for the next ones.
      if (this.#height && !this.#scroll.scrollTop) this.#more("up");
      return;
    }
    if (this.#loading) return;
    const { talk } = this.#context;
    const edge = this.#window.list[direction === "up" ? this.#window.from : this.#window.to - 1];
    const isOldest = direction === "up" && !(this.#window.from && edge?.mid);
    if (isOldest && this.#complete) return;
    this.#loading = true;
    const load = isOldest ? this.#loadEarlier() : edge ? talk.around(edge) : Promise.resolve();
    load.then(
      (found) => {
        this.#loading = false;
        if (found === false) this.#complete = true;
        this.#requestDraw();
      },
      (error) => {
        this.#placeholder.replaceChildren(el("div", { class: "change-line" }, el("span", { text: reasonOf(error) })));
        // The next scrolling tries again, or an empty list itself.
        setTimeout(() => {
          this.#loading = false;
          if (this.isConnected && !this.#rows.size) this.#more("up");
        }, 2_000);
      },
    );
  }

  /** Resolves with false at the beginning of the conversation. An empty list waits for its first page, which usually fills it. */
  async #loadEarlier() {
    const talk = /** @type {import("../../client/internal.js").Talk} */ (this.#context.talk);
    if (this.#opened) return talk.earlier(100);
    await talk.view.loading;
    return this.#messages.length > 0 || talk.earlier(100);
  }

  /** Scrolls to the newest message, but never past a line that the user has not seen. */
  #toEnd() {
    const line = this.#line && !this.#isSeen(this.#line.key) && this.#rows.get(this.#line.key);
    const { scrollHeight } = this.#scroll;
    this.#scroll.scrollTop = line ? Math.min(scrollHeight, line.offsetTop - 72) : scrollHeight;
  }

  /** @param {string} key */
  #isSeen(key) {
    const list = this.#messages;
    return this.#seen !== undefined && indexOf(list, key) <= indexOf(list, this.#seen);
  }

  /** Number of received messages below the newest one that the user has seen. */
  #unseen() {
    let count = 0;
    const { list } = this.#window;
    for (let index = list.length - 1; index >= 0; index -= 1) {
      const message = /** @type {Message} */ (list[index]);
      if (message.key === this.#seen) return count;
      if (countsAsUnread(message)) count += 1;
    }
    // A message that was deleted meanwhile marks no place.
    return this.#seen ? 0 : count;
  }

  /** Whether the user looks at the page, and nothing hides the lowest message on the screen. */
  #isInSight() {
    return isAttended() && !isCovered(this, () => this.#place.last?.querySelector(".bubble"));
  }

  /** Reports visible messages as read, if the user is looking. A frame that is due does so after it has drawn. */
  #look() {
    if (!this.#opened || isDrawDue(this.#draw) || !this.#isInSight()) return;
    if (!this.#isSeeking && !this.#isJumping)
      this.#mentions?.see(() => this.#place.inView.flatMap((row) => (row instanceof MessageRow ? row.album : [])));
    const row = this.#place.last;
    const { list } = this.#window;
    const key = row instanceof MessageRow && !this.#isSeen(row.message.key) ? row.message.key : undefined;
    this.#seen = key ?? this.#seen;
    // The last messages can have disappeared, or have arrived above an own one that was seen before.
    const index = this.#isAtEnd() && !this.#isSeeking ? list.length - 1 : key ? indexOf(list, key) : -1;
    const newest = findBack(list, index, isReceived);
    if (newest) this.#context.talk.read(newest);
  }

  #isAtEnd() {
    const { scrollTop, scrollHeight, clientHeight } = this.#scroll;
    return this.#window.atEnd && clientHeight > 0 && scrollHeight - clientHeight - scrollTop < END;
  }

  #showMarks() {
    const { first, last } = this.#place;
    if (first instanceof MessageRow && !this.#following && this.#touched) this.#floatingDay.show(first.message.at);
    if (this.#context.group) keepAvatarInView(last?.nextElementSibling ?? first);
  }

  /**
   * @param {import("./subject.js").Subject} subject
   * @param {Element | { x: number, y: number }} at
   */
  async #menu(subject, at) {
    const { openMessageMenu } = await import("./message-menu.js");
    openMessageMenu(subject, this.#context, at);
  }
}
customElements.define("message-list", MessageList);

/** @returns {"smooth" | "instant"} */
function movement() {
  return matchMedia("(prefers-reduced-motion: reduce)").matches ? "instant" : "smooth";
}
