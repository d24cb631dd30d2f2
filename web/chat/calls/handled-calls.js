// Handled calls: those that a tab has answered, declined or ended. They ring in no tab of this device, which nodes cannot
// tell apart. A group also goes on ringing after one member has declined or left.

/** Key in the storage of the browser. */
const KEY = "handled-calls";
/** Number of remembered calls. */
const KEPT = 50;

/** @returns {string[]} */
const stored = () => JSON.parse(localStorage.getItem(KEY) ?? "[]");

export class HandledCalls {
  #chat;

  /** @param {import("../../client/rookery.js").Chat} chat @param {() => void} onChange Called when another tab has handled a call. */
  constructor(chat, onChange) {
    this.#chat = chat;
    addEventListener("storage", ({ key }) => key === KEY && onChange());
  }

  /** Tabs of one browser can have different accounts. @param {string} call */
  #entry(call) {
    return `${this.#chat.me.value?.device} ${call}`;
  }

  /** @param {string} call */
  has(call) {
    return stored().includes(this.#entry(call));
  }

  /** @param {string} call */
  add(call) {
    try {
      if (!this.has(call)) localStorage.setItem(KEY, JSON.stringify([...stored(), this.#entry(call)].slice(-KEPT)));
    } catch (error) {
      console.warn("cannot tell other tabs of a call:", error);
    }
  }
}
