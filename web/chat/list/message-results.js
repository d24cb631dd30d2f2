// Results of a search in messages, of one conversation or of all. Without a connection, it finds those on this device.

import { affectsErasure, hasAll, isDeletion, isEdit, search, wordsOf } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { asWritten } from "../messages/imported-messages.js";
import { preview, searchText } from "../messages/kinds/table.js";
import { el } from "../ui/element.js";
import { emptyState } from "../ui/placeholders.js";
import { refill } from "../ui/sheet-page.js";
import { toastError } from "../ui/toast.js";
import { authorName, hitRow } from "./hit-row.js";
import { OlderMessages } from "./older-messages.js";
import { isSearchable } from "./search-excerpt.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { Change, Client } from "../../client/internal.js" */
/** @import { Hit } from "./hit-row.js" */

/** Found messages that are added at once. */
const PAGE = 50;
/** Time without a key after which the messages are searched. */
const PAUSE_MS = 200;
/** Further time after which the cluster is asked. */
const LONG_PAUSE_MS = 350;
/** Time for which hits are collected before they are shown. */
const SHOW_AFTER_MS = 30;

/** Follows the store until `end`, even while it is not on the page. A chosen row emits `open-hit`. */
export class MessageResults {
  /** Whether the words also name a chat. The user may then want no message at all. */
  hasOtherResults = false;
  /** Called with the shown rows. @type {(rows: HTMLElement[]) => void} */
  onRows = () => {};
  /** The searched words. */
  text = "";
  #chat;
  #conv;
  #list = el("div");
  #status = el("div", { class: "note padded", role: "status" });
  element = el("div", { class: "message-results", hidden: true }, this.#list, this.#status);
  #older;
  /** Timer of a search that waits for a pause. */
  #timer = 0;
  /** Ends the search whose results are shown. */
  #cancel = new AbortController();
  /** Found messages by their ids. @type {Map<string | undefined, Hit>} */
  #hits = new Map();
  /** Ids of the messages that have changed during the search. It may have read them before. @type {Set<string | undefined>} */
  #outdated = new Set();
  /** Whether the user has asked for the messages that only the nodes have. */
  #wantsOlder = false;
  /** Continues a search that waits for that. */
  #searchOlder = () => {};
  #unwatch;
  #expiry = setInterval(() => this.#dropExpired(), 1_000);

  /** @param {Chat} chat @param {Conv} [conv] Searches only there. */
  constructor(chat, conv) {
    this.#chat = /** @type {Client} */ (chat);
    this.#conv = conv;
    this.#older = new OlderMessages(chat, conv);
    this.#unwatch = this.#chat.on("changed", (/** @type {Change[]} */ changes) => this.#dropChanged(changes));
  }

  get rows() {
    return [.../** @type {NodeListOf<HTMLElement>} */ (this.#list.querySelectorAll(".found"))];
  }

  /** Searches when the user pauses. A key only ends the running search. @param {string} text */
  find(text) {
    if (text === this.text) return;
    this.text = text;
    this.#wantsOlder = false;
    this.#restart();
  }

  /** Searches at once, and on the nodes too. Returns whether the search was still waiting for a pause. */
  findNow() {
    const isWaiting = this.#timer !== 0;
    this.#wantsOlder = true;
    if (isWaiting) this.#start();
    else this.#searchOlder();
    return isWaiting;
  }

  end() {
    this.find("");
    this.#unwatch();
    clearInterval(this.#expiry);
    this.element.remove();
  }

  /** The results stay while the user is in a chat, so they must lose deleted and edited texts. @param {Change[]} changes */
  #dropChanged(changes) {
    const isPurged = changes.some(isDeletion);
    const mids = changes.flatMap((change) => {
      const { row } = change;
      return affectsErasure(change) ? row.mid : row && isEdit(row) ? row.reply_to : [];
    });
    if (isPurged || mids.length) this.#older = new OlderMessages(this.#chat, this.#conv);
    for (const mid of mids) this.#outdated.add(mid);
    if (isPurged || mids.some((mid) => this.#hits.has(mid))) this.#restart();
  }

  #dropExpired() {
    if (![...this.#hits.values()].some(({ expiresAt = Infinity }) => expiresAt <= Date.now())) return;
    this.#older = new OlderMessages(this.#chat, this.#conv);
    this.#restart();
  }

  #restart() {
    this.#cancel.abort();
    this.#cancel = new AbortController();
    this.#hits = new Map();
    this.#outdated.clear();
    this.#status.textContent = "";
    clearTimeout(this.#timer);
    this.#timer = isSearchable(this.text) ? window.setTimeout(() => this.#start(), PAUSE_MS) : 0;
    this.element.hidden = !this.#timer;
    if (!this.#timer) this.#showHits();
  }

  #start() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    this.#showResults(this.#cancel.signal).catch(toastError);
  }

  /** Finds the messages of this device, and then those that only the nodes have. @param {AbortSignal} signal @returns {AsyncGenerator<Hit>} */
  async *#findHits(signal) {
    const { text } = this;
    const chat = this.#chat;
    const me = chat.me.value?.user ?? "";
    for await (const message of search(chat, text, { within: this.#conv, textOf: searchText, signal })) {
      const { conv, from, at, mid } = asWritten(message);
      const beginning = preview(message, (user) => authorName(chat, user), me);
      const shown = hasAll(beginning, wordsOf(text)) ? beginning : searchText(message);
      yield { conv, from, at, mid, text: shown, expiresAt: message.expiresAt };
    }
    if (signal.aborted) return;
    // Looking up a chat must not download the messages of all chats.
    if (!this.#conv && !this.#wantsOlder && (this.hasOtherResults || this.#hits.size))
      await new Promise((resolve) =>
        this.#offer(t("Search older messages"), (this.#searchOlder = () => resolve(true))),
      );
    if (signal.aborted) return;
    this.#status.textContent = t("Searching older messages…");
    if (!this.#wantsOlder) await new Promise((resolve) => setTimeout(resolve, LONG_PAUSE_MS));
    for await (const message of this.#older.search(text, signal))
      yield { ...message, text: message.body.replace(/\s+/g, " ") };
  }

  /** Shows hits as they come, and waits for the user after each page. @param {AbortSignal} signal */
  async #showResults(signal) {
    const hits = this.#hits;
    let timer = 0;
    let missing = "";
    const show = () => {
      clearTimeout(timer);
      timer = 0;
      if (!signal.aborted) this.#showHits();
    };
    show();
    this.#status.textContent = t("Searching…");
    try {
      for await (const hit of this.#findHits(signal)) {
        if (signal.aborted) return;
        if (hits.has(hit.mid)) continue;
        const isNextPage = hits.size > 0 && hits.size % PAGE === 0;
        if (isNextPage) {
          show();
          await new Promise((resolve) => this.#offer(t("Show more"), resolve));
          this.#status.textContent = t("Searching…");
        }
        if (this.#outdated.has(hit.mid)) return this.#restart();
        hits.set(hit.mid, hit);
        timer ||= window.setTimeout(show, SHOW_AFTER_MS);
        if (!isNextPage) continue;
        show();
        hit.row?.focus({ preventScroll: true });
      }
    } catch {
      missing = t("Without a connection, only messages on this device are found.");
    }
    if (signal.aborted) return;
    show();
    const isEmpty = !hits.size && !this.hasOtherResults;
    this.#status.replaceChildren(
      missing || (isEmpty ? emptyState("search", "", t("Nothing found for “{text}”.", { text: this.text })) : ""),
    );
  }

  /** @param {string} text @param {(event: Event) => void} onclick */
  #offer(text, onclick) {
    this.#status.replaceChildren(el("button", { type: "button", class: "button plain wide", text, onclick }));
  }

  #showHits() {
    const words = wordsOf(this.text);
    const sorted = [...this.#hits.values()].sort((a, b) => b.at - a.at);
    const rows = sorted.map((hit) => (hit.row ??= hitRow(this.#chat, hit, words, !this.#conv)));
    refill(
      this.#list,
      rows.length > 0 && !this.#conv && el("h2", { class: "heading", text: t("Messages") }),
      rows.length > 0 && el("ul", { class: "list" }, ...rows.map((row) => el("li", {}, row))),
    );
    this.onRows(rows);
  }
}
