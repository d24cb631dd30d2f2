// Story viewer: the stories of one person after the other, with answers, and with the readers of own stories.

import { isUnencrypted } from "../../client/internal.js";
import { TextField } from "../messages/text-field.js";
import { avatar } from "../ui/avatar.js";
import { exactTime } from "../ui/dates.js";
import { el, emit, isRightToLeft } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { layerSwitch } from "../ui/layers.js";
import { closeMenu, openMenu } from "../ui/menu.js";
import { ask } from "../ui/sheet.js";
import { answer, deleteStory, mute, ownStories, people, reportSeen } from "./actions.js";
import { draftOf, saveDraft } from "./drafts.js";
import { clusterTime, stories } from "./inbox.js";
import { readersPanel } from "./readers.js";
import { isDeletable } from "./rules.js";
import { StoryStage } from "./stage.js";
import { loadStyle } from "./style-loader.js";
import { confirmQueued, toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";
import { fullName, plainName } from "../ui/names.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { Story } from "./inbox.js" */

/** Time after which a touch holds the story instead of leading to the next one, in milliseconds. */
const HOLD_MS = 250;
/** Part of the width in which a touch leads back. */
const BACK_PART = 0.3;

/** Shown stories of one person. Own ones have a copy for each contact. @typedef {{ user: string, isMuted: boolean, items: (readonly Story[])[] }} Show */

/**
 * @param {Chat} chat
 * @param {string} user Person whose stories come first.
 * @param {string} [mid] Story to begin with. Default: one with a begun answer, or the first unseen one.
 */
export async function openStories(chat, user, mid) {
  await loadStyle();
  const me = chat.me.value?.user ?? "";
  const others = people(chat);
  const start = others.findIndex((person) => person.user === user);
  /** @type {Show[]} */
  const shows =
    user === me
      ? [{ user, isMuted: false, items: ownStories(chat) }]
      : // Muted people come only when they are chosen.
        others
          .slice(start)
          .filter((person, index) => !index || !person.isMuted)
          .map((person) => ({ ...person, items: person.stories.map((story) => [story]) }));
  const first = shows[0]?.items ?? [];
  if (!first.length) return toast(t("This story is no longer available."));
  const isFirst = (/** @type {Story} */ story) => (mid ? story.mid === mid : draftOf(chat, story));
  new Viewer(chat, me, shows).open(first.findIndex((copies) => copies.some(isFirst)));
}

class Viewer {
  #chat;
  #me;
  #shows;
  /** Shown person, and the shown story of this person. */
  #at = [0, 0];
  #bars = el("div", { class: "story-bars", "aria-hidden": "true" });
  #avatar = el("span");
  #name = el("bdi");
  #time = el("small");
  #area = el("div", { class: "story-stage", "aria-live": "polite" });
  #foot = el("footer");
  #setReadersLayer = layerSwitch({
    element: this.#foot,
    close: (isBack) => isBack && this.#foot.querySelector("button")?.click(),
  });
  #pause = this.#tool("pause", t("Pause"), () => this.#hold(!this.#stage.isPaused));
  #more = this.#tool("more", t("Actions"), (at) => this.#openMenu(at));
  #answer = new TextField({
    label: t("Reply", {}, "noun"),
    onChange: () => this.#keepAnswer(),
    onSubmit: () => this.#sendAnswer(),
  });
  #form = this.#answerForm();
  #stage;
  #dialog;

  /** @param {Chat} chat @param {string} me @param {Show[]} shows */
  constructor(chat, me, shows) {
    this.#chat = chat;
    this.#me = me;
    this.#shows = shows;
    this.#stage = new StoryStage(chat, this.#area, () => this.#step(1));
    const previous = this.#tool("back", t("Previous story"), () => this.#step(-1), "step previous");
    const next = this.#tool("forward", t("Next story"), () => this.#step(1), "step next");
    this.#dialog = el(
      "dialog",
      { class: "stories", "aria-label": t("Stories"), tabIndex: -1 },
      el(
        "div",
        { class: "story-frame" },
        this.#area,
        el(
          "header",
          {},
          this.#bars,
          el(
            "div",
            { class: "story-head" },
            this.#avatar,
            el("span", { class: "item-text" }, el("b", {}, this.#name), this.#time),
            this.#pause,
            this.#more,
            this.#tool("close", t("Close"), () => this.#dialog.close()),
          ),
        ),
        this.#foot,
      ),
      previous,
      next,
    );
  }

  /** @param {number} first Number of the story to begin with, or -1. */
  open(first) {
    const dialog = this.#dialog;
    const end = new AbortController();
    this.#followTouches();
    dialog.addEventListener("keydown", (event) => this.#handleKey(event));
    document.addEventListener("visibilitychange", () => document.hidden && this.#hold(true), { signal: end.signal });
    const unwatch = stories.subscribe(() => this.#changed());
    dialog.addEventListener("close", () => {
      closeMenu();
      end.abort();
      unwatch();
      this.#stage.stop();
      dialog.remove();
    });
    document.body.append(dialog);
    dialog.showModal();
    dialog.focus();
    this.#show(0, first < 0 ? this.#firstUnseen(0) : first);
  }

  get #items() {
    return this.#shows[this.#at[0] ?? 0]?.items ?? [];
  }

  /** The shown story, with all copies of an own one. */
  get #copies() {
    return this.#items[this.#at[1] ?? 0] ?? [];
  }

  /** @param {number} index */
  #firstUnseen(index) {
    return Math.max(
      0,
      this.#shows[index]?.items.findIndex(([story]) => story?.from !== this.#me && !story?.seen?.[this.#me]) ?? 0,
    );
  }

  /** @param {1 | -1} by */
  #step(by) {
    const [person = 0, item = 0] = this.#at;
    if (this.#items[item + by]) this.#show(person, item + by);
    else if (this.#shows[person + by]) this.#show(person + by, by > 0 ? this.#firstUnseen(person + by) : 0);
    else if (by > 0) this.#dialog.close();
    else this.#show(person, item);
  }

  /** @param {number} person @param {number} item */
  #show(person, item) {
    this.#at = [person, item];
    const [story] = this.#copies;
    if (!story) return this.#dialog.close();
    const bars = this.#items.map((_, index) => el("i", {}, el("i", { class: index < item ? "over" : "" })));
    this.#bars.replaceChildren(...bars);
    const author = this.#chat.person(story.from).value;
    const title = story.from === this.#me ? t("Your story") : fullName(this.#chat, story.from);
    this.#avatar.replaceChildren(avatar({ title: plainName(author), id: story.from, avatar: author.avatar, size: 40 }));
    this.#name.textContent = title;
    const time = exactTime(story.at);
    this.#time.textContent = this.#copies.some(isUnencrypted) ? t("Not encrypted · {time}", { time }) : time;
    this.#dialog.ariaLabel = t("{name}, {number} of {total}", {
      name: title,
      number: item + 1,
      total: this.#items.length,
    });
    // The deletion is the only action on an own story.
    this.#more.hidden = story.from === this.#me && !isDeletable(this.#copies, clusterTime(this.#chat));
    if (story.from === this.#me) this.#showReaders(false);
    else this.#showAnswer(story, title);
    this.#hold(false);
    void this.#stage
      .show(story, /** @type {HTMLElement} */ (bars[item]?.firstElementChild))
      .then((isShown) => isShown && reportSeen(this.#chat, story));
  }

  /** @param {boolean} isOpen Whether their list is open. */
  #showReaders(isOpen) {
    const changed = (/** @type {boolean} */ isOpened) => {
      this.#setReadersLayer(isOpened);
      this.#hold(isOpened);
    };
    this.#setReadersLayer(isOpen);
    this.#foot.replaceChildren(readersPanel(this.#chat, this.#copies, changed, isOpen));
  }

  /** Leaves a story that was deleted, or whose time is over. Shows the readers of own stories. */
  #changed() {
    const [story] = this.#copies;
    if (!story || !this.#foot.childElementCount) return;
    if (story.from === this.#me) {
      const [person = 0, item = 0] = this.#at;
      const items = ownStories(this.#chat);
      const now = items.findIndex((copies) => copies.some(({ cid }) => cid === story.cid));
      this.#shows = [{ user: this.#me, isMuted: false, items }];
      if (now < 0) return this.#show(person, Math.min(item, items.length - 1));
      this.#at = [0, now];
      this.#showReaders(this.#foot.querySelector(".open") !== null);
    } else if (!stories.value.has(story.mid)) {
      if (this.#answer.isFilled) return this.#continueInChat(story);
      this.#stage.stop();
      this.#shows = this.#shows.map((show) => ({
        ...show,
        items: show.items.filter(([each]) => stories.value.has(each?.mid ?? "")),
      }));
      const [person = 0, item = 0] = this.#at;
      if (this.#items[item]) this.#show(person, item);
      else this.#step(1);
    }
  }

  /** The begun answer to a story that has ended is in the draft of its conversation. @param {Story} story */
  #continueInChat({ conv }) {
    if (!this.#dialog.open) return;
    this.#dialog.close();
    emit(document.body, "open-talk", { conv });
    toast(t("This story is no longer available."));
  }

  get #isAnswering() {
    return this.#answer.hasFocus || this.#answer.isFilled;
  }

  /** Pauses or continues the story. It always waits for a begun answer. @param {boolean} isHeld */
  #hold(isHeld) {
    const on = isHeld || this.#isAnswering;
    this.#pause.disabled = this.#answer.isFilled;
    if (on) this.#stage.pause();
    else this.#stage.play();
    this.#pause.replaceChildren(icon(on ? "play" : "pause"));
    this.#pause.ariaLabel = this.#pause.title = on ? t("Continue") : t("Pause");
  }

  /** Taps lead to the next and the previous story. A longer touch holds the story, and a swipe down closes it. */
  #followTouches() {
    const area = this.#area;
    let begin = { time: 0, x: 0, y: 0 };
    let wasPaused = false;
    let wasAnswering = false;
    area.addEventListener("pointerdown", (event) => {
      if (event.button || /** @type {Element} */ (event.target).closest("a")) return;
      begin = { time: event.timeStamp, x: event.clientX, y: event.clientY };
      wasPaused = this.#stage.isPaused;
      wasAnswering = this.#isAnswering;
      area.setPointerCapture(event.pointerId);
      this.#stage.pause();
    });
    area.addEventListener("pointerup", ({ timeStamp, clientX, clientY }) => {
      if (!begin.time) return;
      const { time, x, y } = begin;
      begin.time = 0;
      if (clientY - y > 90 && clientY - y > Math.abs(clientX - x)) return this.#dialog.close();
      // People tap the story to close the keyboard of a phone.
      if (wasAnswering) return this.#dialog.focus();
      if (!wasPaused) this.#hold(false);
      const { left, right, width } = area.getBoundingClientRect();
      const fromStart = isRightToLeft(area) ? right - clientX : clientX - left;
      if (timeStamp - time < HOLD_MS) this.#step(fromStart < width * BACK_PART ? -1 : 1);
    });
    area.addEventListener("pointercancel", () => {
      begin.time = 0;
      if (!wasPaused) this.#hold(false);
    });
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    const { target, key } = event;
    if (target instanceof HTMLTextAreaElement || event.ctrlKey || event.metaKey || event.altKey) return;
    const backKey = isRightToLeft(this.#dialog) ? "ArrowRight" : "ArrowLeft";
    if (key === "ArrowLeft" || key === "ArrowRight") this.#step(key === backKey ? -1 : 1);
    else if (key === " " && !(target instanceof HTMLButtonElement)) this.#hold(!this.#stage.isPaused);
    else return;
    event.preventDefault();
  }

  #answerForm() {
    const { input } = this.#answer;
    input.addEventListener("focus", () => this.#hold(true));
    input.addEventListener("blur", () => this.#hold(false));
    return el(
      "form",
      {
        class: "send-foot",
        onsubmit: (/** @type {Event} */ event) => {
          event.preventDefault();
          this.#sendAnswer();
        },
      },
      el("div", { class: "input" }, input),
      el("button", { type: "submit", class: "send", "aria-label": t("Send") }, icon("send")),
    );
  }

  /** @param {Story} story @param {string} name Its author. */
  #showAnswer(story, name) {
    if (!this.#form.isConnected) this.#foot.replaceChildren(this.#form);
    this.#answer.input.placeholder = t("Reply to {name}", { name });
    this.#answer.value = draftOf(this.#chat, story);
  }

  #keepAnswer() {
    const [story] = this.#copies;
    if (story) saveDraft(this.#chat, this.#answer.value, story);
    this.#hold(false);
  }

  #sendAnswer() {
    const [story] = this.#copies;
    if (!story || !this.#answer.isFilled) return;
    answer(this.#chat, story, this.#answer.value.trim());
    this.#answer.value = "";
    this.#dialog.focus();
    this.#keepAnswer();
    toast(t("Reply sent"));
  }

  /** @param {Element} at */
  #openMenu(at) {
    const chat = this.#chat;
    const { user = "", isMuted = false } = this.#shows[this.#at[0] ?? 0] ?? {};
    this.#hold(true);
    const copies = this.#copies;
    const menu = openMenu(
      at,
      user === this.#me
        ? [{ label: t("Delete for everyone"), icon: "trash", danger: true, run: () => void this.#delete(copies) }]
        : [
            {
              label: t("Open chat"),
              icon: "message",
              run: () => {
                this.#dialog.close();
                emit(document.body, "open-talk", { conv: `u:${user}` });
              },
            },
            {
              label: isMuted ? t("Unmute stories") : t("Mute stories"),
              icon: isMuted ? "bell" : "bell-off",
              run: () =>
                confirmQueued(chat, mute(chat, user, !isMuted), () => {
                  toast(isMuted ? t("Stories are unmuted") : t("Stories are muted. They move to the end of the list."));
                  this.#dialog.close();
                }),
            },
          ],
    );
    menu.addEventListener("close", () => this.#dialog.open && this.#hold(false));
  }

  /** @param {readonly Story[]} copies */
  async #delete(copies) {
    this.#hold(true);
    const answered = await ask({
      title: t("Delete this story?"),
      text: t("It disappears on all devices."),
      choices: [{ value: "delete", label: t("Delete"), danger: true }],
    });
    if (!answered) return this.#dialog.open && this.#hold(false);
    this.#dialog.close();
    toast(t("Deleting for everyone…"));
    if (await deleteStory(this.#chat, copies)) toast(t("Story deleted"));
  }

  /** @param {string} name @param {string} label @param {(at: Element) => void} run @param {string} [more] */
  #tool(name, label, run, more = "") {
    return el(
      "button",
      {
        type: "button",
        class: `icon-button ${more}`,
        "aria-label": label,
        title: label,
        onclick: (/** @type {Event} */ event) => run(/** @type {Element} */ (event.currentTarget)),
      },
      icon(name),
    );
  }
}
