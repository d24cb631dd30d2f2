// Chat scene: a page with encrypted chats, for measurements of sending, receiving and opening.
//
// A measured step waits outside the page, because the driver's own search for elements runs in the page's main thread.

import { until } from "../../client/tests/cluster.js";
import { oldMessages } from "../../e2ee/tests/backup/history.js";
import { enter } from "./encrypted-clients.js";
import { eventually } from "./eventually.js";
import { ready } from "./settled.js";

/** @import { Locator, Page } from "playwright-core" */
/** @import { Chat, Talk } from "../../client/rookery.js" */
/** Other person of a chat, who reads each message at once. @typedef {{ conv: `u:${string}`, chat: Chat, talk: Talk, stopReading(): void }} Partner */

export const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true };
/** Number of chats that only fill the list. */
const OTHER_CHATS = 19;
const CHAT = `document.querySelector("talk-list").chat`;
const SCROLL = `document.querySelector("message-list .scroll")`;

export class ChatScene {
  /** @type {Partner[]} */
  #partners = [];
  #texts = 0;
  #page;
  #url;
  #suffix;

  /** @param {Page} page @param {string} url @param {string} suffix End of all user names. */
  constructor(page, url, suffix) {
    this.#page = page;
    this.#url = url;
    this.#suffix = suffix;
  }

  get #user() {
    return `ann-${this.#suffix}`;
  }

  get #text() {
    return `See you at the lake, number ${this.#texts}`;
  }

  async signUp() {
    const page = this.#page;
    await page.goto(this.#url);
    await page.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
    await page.getByLabel("Your name").fill("Ann");
    await page.getByLabel("User name").fill(this.#user);
    await page.getByLabel("Password", { exact: true }).fill("correct horse");
    await page.keyboard.press("Enter");
    await ready(this.#page);
  }

  /** Adds a chat without unread messages. @param {number} size Number of its messages. @returns {Promise<Partner>} */
  async addChat(size) {
    const { user, chat } = await enter(this.#url, `bob${size}-${this.#suffix}`);
    const talk = chat.talk(`u:${this.#user}`);
    /** @type {Partner} */
    const partner = { conv: `u:${user}`, chat, talk, stopReading: talk.messages.subscribe(() => talk.read()) };
    this.#partners.push(partner);
    const texts = Array.from({ length: size - 1 }, (_, index) => ({
      body: `Earlier text ${index}${index % 4 ? "" : ", which is long enough to need a second line on a phone"}`,
      ...(index % 3 === 0 && { from: this.#user }),
    }));
    await this.#store(oldMessages(partner.conv, texts));
    await talk.accept();
    await this.#page.evaluate(`${CHAT}.talk("${partner.conv}").send("Hello")`);
    return partner;
  }

  /** Adds more chats, and starts the page anew. */
  async fillList() {
    const convs = Array.from({ length: OTHER_CHATS }, (_, index) => /** @type {const} */ (`u:friend${index}`));
    const summaries = convs.map((conv) => {
      const [{ row: last }] = oldMessages(conv, ["Good night"]);
      return { conv, last };
    });
    await this.#page.evaluate(`(async (chat) => chat.data.commit(${JSON.stringify(summaries)}.map(({ conv, last }) =>
      ({ table: "talks", key: conv, row: { ...chat.talk(conv).summary, last, at: last.at } }))))(${CHAT})`);
    await this.#restart();
  }

  /** Loads the page anew, with the list. */
  async #restart() {
    await this.#page.goto(this.#url);
    await ready(this.#page);
    // The first tap of a visit starts the speaker.
    await this.#press(this.#page.getByRole("heading", { name: "Chats" }));
  }

  /** Taps the chat in the list. @param {Partner} partner */
  async open({ conv }) {
    await this.#page.evaluate(`new Promise((resolve) => {
      document.querySelector('talk-list a[href="#${conv}"]').click();
      const check = () => (document.querySelector("message-row") ? resolve() : setTimeout(check, 100));
      check();
    })`);
  }

  async goBack() {
    await this.#press(this.#page.getByRole("button", { name: "Back to the list" }));
    await this.#page.locator("talk-view").waitFor({ state: "detached" });
  }

  /** Writes the next text into the input, and waits until it is stored as the draft. */
  async type() {
    this.#texts++;
    await this.#page.locator("compose-box textarea").fill(this.#text);
    await this.#untilTrue(`${CHAT}.talk(location.hash.slice(1)).draft`);
  }

  /** Sends the typed text, and waits until the partner has it. @param {Partner} partner */
  async send({ talk }) {
    await this.#page.evaluate(`document.querySelector("compose-box form").requestSubmit()`);
    await until(talk.messages, (all) => all.at(-1)?.body === this.#text);
  }

  /** Lets the partner send a text, and waits until the page has reported it as read. @param {Partner} partner */
  async receive({ talk }) {
    const { key } = await talk.send("I will bring the bread");
    await until(talk.messages, (all) => all.at(-1)?.key === key && all.at(-1)?.state === "read");
  }

  /** Sends a text, and receives one. @param {Partner} partner */
  async exchange(partner) {
    await this.type();
    await this.send(partner);
    await this.receive(partner);
  }

  /** Holds the scroll bar at the top until the page has a number of rows. @param {number} rows */
  async scrollBack(rows) {
    const isDone = `document.querySelector(".rows").children.length >= ${rows}`;
    await this.#page.evaluate(`(${SCROLL}.onscroll = () => ${isDone} || (${SCROLL}.scrollTop = 0))()`);
    await this.#untilTrue(isDone);
    await this.#page.evaluate(`${SCROLL}.onscroll = null`);
  }

  async scrollToEnd() {
    await this.#page.evaluate(`${SCROLL}.scrollTop = ${SCROLL}.scrollHeight`);
  }

  async close() {
    for (const { chat } of this.#partners) await chat.close();
  }

  /** A phone has no mouse, whose place the browser would test after each layout. @param {Locator} target */
  async #press(target) {
    await ((await this.#page.evaluate("navigator.maxTouchPoints")) ? target.tap() : target.click());
  }

  /** @param {object[]} changes */
  #store(changes) {
    return this.#page.evaluate(`${CHAT}.data.commit(${JSON.stringify(changes)})`);
  }

  /** @param {string} expression */
  #untilTrue(expression) {
    return eventually(() => this.#page.evaluate(expression));
  }
}
