// Sheet that searches conversations, people and messages. Without a connection, it finds those stored on this device.

import { firstMessageFrom, hasAll, isDeletion, isEdit, search, wordsOf } from "../../client/internal.js";
import { t } from "../i18n/translation.js";
import { avatar, talkAvatar } from "../ui/avatar.js";
import { shortTime } from "../ui/dates.js";
import { botMarkOf } from "../ui/bot-mark.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten, importOf } from "../messages/imported-messages.js";
import { authorPrefix } from "../messages/message-nodes.js";
import { preview, searchText } from "../messages/kinds/table.js";
import { OlderMessages } from "./older-messages.js";
import { knownPeople } from "../people/people-picker.js";
import { hasWords, isNamed, searchWords } from "../people/search-words.js";
import { excerptOf, isSearchable } from "./search-excerpt.js";
import { closeSheet, moveInList, sheetBar } from "../ui/sheet.js";
import { fullName, fullTitle, importedName, isRequest } from "../ui/names.js";
import { emptyState } from "../ui/placeholders.js";
import { refill } from "../ui/sheet-page.js";
import { toast, toastError } from "../ui/toast.js";
import { HitStepper } from "./hit-stepper.js";

/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {{ conv: Conv, from: string, at: number, mid?: string, text: string, expiresAt?: number, row?: HTMLElement }} Hit */
/** @import { Client } from "../../client/internal.js" */
/** @typedef {import("../../client/internal.js").Change} Change */

/** Found messages that are added at once. */
const PAGE = 50;
/** Time without a key after which the messages are searched. */
const PAUSE_MS = 150;
/** Further time after which the cluster is asked. */
const LONG_PAUSE_MS = 350;
/** Time for which hits are collected before they are shown. */
const SHOW_AFTER_MS = 30;

export class SearchSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** `conv`: searches only there. `words`: entered at the beginning. @type {{ conv?: Conv, words?: string }} */
  detail = {};
  #input = el("input", {
    type: "search",
    placeholder: t("Search"),
    "aria-label": t("Search"),
    autocomplete: "off",
    autofocus: true,
  });
  #places = el("div");
  #messages = el("div");
  #stepper = new HitStepper();
  #status = el("div", { class: "note padded", role: "status" });
  #timer = 0;
  /** @type {OlderMessages} */
  #older = /** @type {any} */ (undefined);
  /** Ends the search whose results are shown. */
  #cancel = new AbortController();
  /** Found messages by their ids. @type {Map<string | undefined, Hit>} */
  #hits = new Map();
  /** Ids of the messages that have changed during the search. It may have read them before. @type {Set<string | undefined>} */
  #outdated = new Set();

  connectedCallback() {
    const { conv, words = "" } = this.detail;
    this.#older = new OlderMessages(this.chat, conv);
    const title = conv ? t("Search in {name}", { name: this.#title(conv) }) : t("Search");
    this.#input.value = words;
    this.#input.placeholder = conv ? t("Search messages") : t("Search people and messages");
    this.#input.addEventListener("input", () => this.#search());
    this.addEventListener("keydown", (event) => this.#key(event));
    this.classList.toggle("everywhere", !conv);
    this.replaceChildren(
      sheetBar(title),
      el("label", { class: "search-field search-top" }, icon("search"), this.#input),
      this.#stepper.element,
      el("div", { class: "sheet-body" }, this.#places, this.#messages, this.#status),
    );
    this.#search();
    this.#followDeletions();
  }

  /** The results stay open beside a chat, so they must lose the texts that are deleted, edited or disappear. */
  #followDeletions() {
    const chat = /** @type {Client} */ (this.chat);
    this.watch({ subscribe: (listener) => chat.on("changed", listener) }, (/** @type {Change[]} */ changes) => {
      const isPurged = changes.some(isDeletion);
      const mids = changes.flatMap(({ row }) => (row?.erased ? row.mid : row && isEdit(row) ? row.reply_to : []));
      if (isPurged || mids.length) this.#older = new OlderMessages(chat, this.detail.conv);
      for (const mid of mids) this.#outdated.add(mid);
      if (isPurged || mids.some((mid) => this.#hits.has(mid))) this.#search();
    });
    this.repeat(1_000, () => {
      if (![...this.#hits.values()].some(({ expiresAt = Infinity }) => expiresAt <= Date.now())) return;
      this.#older = new OlderMessages(chat, this.detail.conv);
      this.#search();
    });
  }

  /** @override */
  disconnectedCallback() {
    super.disconnectedCallback();
    clearTimeout(this.#timer);
    this.#cancel.abort();
  }

  get #isDocked() {
    return this.closest(".docked") !== null;
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    // The arrow keys change a date.
    if (/** @type {Element} */ (event.target).matches("[type=date]")) return;
    if (event.key === "Enter" && event.target === this.#input && this.#isDocked && !this.#places.firstChild)
      return this.#stepper.step(event.shiftKey ? -1 : 1);
    /** @type {NodeListOf<HTMLElement>} */
    const rows = this.querySelectorAll(".sheet-body button");
    moveInList(event, this.#input, [...rows]);
  }

  /** @param {Conv} conv */
  #title(conv) {
    return conv === `u:${this.chat.me.value?.user}` ? t("Notes to yourself") : fullTitle(this.chat, conv);
  }

  #search() {
    const text = this.#input.value.trim();
    this.#cancel.abort();
    const { signal } = (this.#cancel = new AbortController());
    this.#hits = new Map();
    this.#outdated.clear();
    clearTimeout(this.#timer);
    this.#places.replaceChildren(...(this.detail.conv ? [] : this.#findPlaces(text)));
    this.#status.textContent = "";
    if (!isSearchable(text)) {
      this.#stepper.show([]);
      const { conv } = this.detail;
      this.#messages.replaceChildren(
        ...(conv ? [emptyState("search", "", t("Type a word to find it in this chat.")), this.#dateButton(conv)] : []),
      );
      return;
    }
    this.#timer = window.setTimeout(() => void this.#showResults(text, signal).catch(toastError), PAUSE_MS);
  }

  /** @param {Conv} conv */
  #dateButton(conv) {
    const onclick = () => {
      this.#messages.replaceChildren(this.#dateForm(conv));
      this.#messages.querySelector("input")?.focus();
    };
    return el(
      "div",
      { class: "inset" },
      el("button", { type: "button", class: "button plain", text: t("Go to a date"), onclick }),
    );
  }

  /** Returns a form that opens the first message of a day. @param {Conv} conv */
  #dateForm(conv) {
    const day = el("input", { type: "date", required: true, min: "1970-01-01", max: "9999-12-31" });
    const jump = async () => {
      const at = new Date(`${day.value}T00:00`).getTime();
      const mid = await firstMessageFrom(
        /** @type {Client} */ (this.chat),
        conv,
        at,
        (row) => (importOf(row) ?? row).at,
      );
      if (!mid) toast(t("No messages yet"));
      else if (this.isConnected) this.#open({ conv, mid });
    };
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      jump().catch(toastError);
    };
    return el(
      "form",
      { class: "inset", onsubmit },
      el("label", { class: "field" }, el("span", { text: t("Go to a date") }), day),
      el("button", { class: "button plain wide", text: t("Show in chat") }),
    );
  }

  /** @param {string} text */
  #findPlaces(text) {
    const words = searchWords(text);
    const { chat } = this;
    const conversations = chat.conversations.value.filter((each) => isNamed(each, words));
    const rows = conversations
      .slice(0, words.length ? 20 : 8)
      .map(({ conv, title, avatar: image }) =>
        this.#row(conv, title, image, conv.startsWith("g:") ? t("Group") : `@${conv.slice(2)}`),
      );
    const known = new Set(conversations.map(({ conv }) => conv));
    const people = words.length
      ? [...knownPeople(chat).values()]
          .filter(({ user, title }) => !known.has(`u:${user}`) && hasWords({ user, title }, words))
          .slice(0, 10)
      : [];
    return [
      ...section(words.length ? t("Chats") : t("Recent"), rows),
      ...section(
        t("People"),
        people.map(({ user, title, avatar: image }) => this.#row(`u:${user}`, title, image, `@${user}`)),
      ),
    ];
  }

  /**
   * @param {Conv} conv
   * @param {string} title
   * @param {string | undefined} image
   * @param {string} text
   */
  #row(conv, title, image, text) {
    return el(
      "button",
      { type: "button", class: "item", onclick: () => this.#open({ conv }) },
      talkAvatar(this.chat, { conv, title, avatar: image, size: 44 }),
      el("span", { class: "item-text" }, el("b", { text: title, dir: "auto" }), el("small", {}, bdi(text))),
      botMarkOf(this.chat, conv),
    );
  }

  /** Finds the messages of this device, and then those that only the nodes have. @param {string} text @param {AbortSignal} signal @returns {AsyncGenerator<Hit>} */
  async *#findHits(text, signal) {
    const { chat } = this;
    const me = chat.me.value?.user ?? "";
    for await (const message of search(/** @type {Client} */ (chat), text, {
      within: this.detail.conv,
      textOf: searchText,
      signal,
    })) {
      const { conv, from, at, mid } = asWritten(message);
      const beginning = preview(message, (user) => this.#nameOf(user), me);
      const shown = hasAll(beginning, wordsOf(text)) ? beginning : searchText(message);
      yield { conv, from, at, mid, text: shown, expiresAt: message.expiresAt };
    }
    if (signal.aborted) return;
    this.#status.textContent = t("Searching older messages…");
    await new Promise((resolve) => setTimeout(resolve, LONG_PAUSE_MS));
    for await (const message of this.#older.search(text, signal))
      yield { ...message, text: message.body.replace(/\s+/g, " ") };
  }

  /** Shows hits as they come, and waits for the user after each page. @param {string} text @param {AbortSignal} signal */
  async #showResults(text, signal) {
    const hits = this.#hits;
    let timer = 0;
    let missing = "";
    const show = () => {
      clearTimeout(timer);
      timer = 0;
      if (!signal.aborted) this.#showHits(hits, text);
    };
    show();
    this.#status.textContent = t("Searching…");
    try {
      for await (const hit of this.#findHits(text, signal)) {
        if (signal.aborted) return;
        if (hits.has(hit.mid)) continue;
        const isNextPage = hits.size > 0 && hits.size % PAGE === 0;
        if (isNextPage) {
          show();
          await this.#untilMoreIsWanted();
        }
        if (this.#outdated.has(hit.mid)) return this.#search();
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
    const isEmpty = !hits.size && !this.#places.firstChild;
    this.#status.replaceChildren(
      missing || (isEmpty ? emptyState("search", "", t("Nothing found for “{text}”.", { text })) : ""),
    );
  }

  async #untilMoreIsWanted() {
    await new Promise((onclick) => {
      this.#status.replaceChildren(
        el("button", { type: "button", class: "button plain wide", text: t("Show more"), onclick }),
      );
    });
    this.#status.textContent = t("Searching…");
  }

  /** @param {string} user */
  #nameOf(user) {
    return user.startsWith("~") ? importedName(user) : fullName(this.chat, user);
  }

  /**
   * @param {Map<string | undefined, Hit>} hits
   * @param {string} text
   */
  #showHits(hits, text) {
    const words = wordsOf(text);
    const sorted = [...hits.values()].sort((a, b) => b.at - a.at);
    const rows = sorted.map((hit) => (hit.row ??= this.#found(hit, words)));
    refill(this.#messages, ...section(this.detail.conv ? "" : t("Messages"), rows));
    this.#stepper.show(rows);
  }

  /**
   * @param {Hit} hit
   * @param {readonly string[]} words
   */
  #found({ conv, from, at, mid, text }, words) {
    const author = from === this.chat.me.value?.user ? t("You") : this.#nameOf(from);
    const title = this.detail.conv ? author : this.#title(conv);
    const picture = this.chat.conversations.value.find((each) => each.conv === conv)?.avatar;
    return el(
      "button",
      { type: "button", class: "item found", "data-for": mid ?? "", onclick: () => this.#open({ conv, mid }) },
      this.detail.conv ? this.#authorAvatar(from) : talkAvatar(this.chat, { conv, title, avatar: picture, size: 44 }),
      el(
        "span",
        { class: "item-text" },
        el("span", { class: "top" }, el("b", { text: title, dir: "auto" }), el("time", { text: shortTime(at) })),
        el(
          "small",
          { dir: "auto" },
          ...(this.detail.conv || author === title ? [] : authorPrefix(author)),
          ...excerptOf(text, words).map((part) => (part.isFound ? el("mark", { text: part.text }) : part.text)),
        ),
      ),
    );
  }

  /** @param {string} user */
  #authorAvatar(user) {
    const hasPicture = !user.startsWith("~") && !isRequest(this.chat, `u:${user}`);
    const picture = hasPicture ? this.chat.person(user).value.avatar : undefined;
    return avatar({ title: this.#nameOf(user), id: user, avatar: picture, size: 44 });
  }

  /** @param {{ conv: Conv, mid?: string }} place */
  #open(place) {
    if (this.#isDocked && place.mid !== undefined) this.#stepper.select(place.mid);
    else closeSheet(this);
    emit(document.body, "open-talk", place);
  }
}
customElements.define("search-sheet", SearchSheet);

/**
 * @param {string} title
 * @param {readonly Node[]} rows
 */
function section(title, rows) {
  return rows.length
    ? [
        ...(title ? [el("h3", { class: "heading", text: title })] : []),
        el("ul", { class: "list" }, ...rows.map((row) => el("li", {}, row))),
      ]
    : [];
}
