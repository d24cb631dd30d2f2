// Timer keeper: passes the setting for disappearing messages on to devices that lack it. Runs in the tab with the socket.

import { permits } from "../model/roles.js";
import { TIMER, replaces } from "../model/timer.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "leader" | "messages" | "requests" | "talk" | "user">} Host
 */

/** Shortest and longest wait of a member for the repetition by another one, in milliseconds. */
const WAIT_MIN = 2_000;
const WAIT_MAX = 20_000;

export class TimerKeeper {
  #chat;
  /** Planned repetitions. @type {Map<Conv, ReturnType<typeof setTimeout>>} */
  #planned = new Map();
  /** Conversations whose repetition has failed. The next connection tries again. @type {Set<Conv>} */
  #failed = new Set();

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Called when a new connection has delivered all missed events. */
  checkAll() {
    this.#failed.clear();
    this.check(this.#chat.messages.summaries.map(({ conv }) => conv));
  }

  /** Called when this device has all events. @param {readonly Conv[]} convs Conversations that may have changed. */
  check(convs) {
    const chat = this.#chat;
    for (const conv of convs) {
      const { timer, owedBy } = chat.messages.summary(conv);
      if (!timer) continue;
      const talk = chat.talk(conv);
      // A new device of the user reads these settings before its first connection, and needs no keys for them.
      if (replaces(conv, timer, talk.state.timer)) {
        talk
          .set({ timer })
          .catch((/** @type {unknown} */ error) =>
            console.warn("rookery: cannot tell the other devices of a timer:", error),
          );
      }
      if (!owedBy || this.#planned.has(conv) || this.#failed.has(conv) || chat.requests.has(conv)) continue;
      // Few members draw a short wait, so that a large group gets few repetitions.
      const wait =
        conv[0] === "u" || owedBy === chat.user ? 0 : Math.max(WAIT_MIN, WAIT_MAX * (1 + Math.log(Math.random()) / 7));
      this.#planned.set(
        conv,
        setTimeout(
          () => this.#repeat(conv).catch((error) => console.warn("rookery: cannot repeat a timer:", error)),
          timerDelay(wait),
        ),
      );
    }
  }

  stop() {
    for (const timeout of this.#planned.values()) clearTimeout(timeout);
  }

  /** @param {Conv} conv */
  async #repeat(conv) {
    const chat = this.#chat;
    const { messages } = chat;
    const { owedBy, timer, roles } = messages.summary(conv);
    const record = (/** @type {string | undefined} */ by) =>
      messages.ingest([{ type: "duties", conv, duties: { owedBy: by } }]);
    // Another member has been faster.
    if (!owedBy) return void this.#planned.delete(conv);
    if (!(await record(undefined).finally(() => this.#planned.delete(conv)))) return;
    // Where only admins can post, their devices repeat the setting.
    if (!permits(roles, chat.user, TIMER) || !(await chat.requests.allowsAutomaticMessage(conv))) return;
    try {
      await chat.talk(conv).sendTimer(timer);
    } catch (error) {
      // For example, the user has left the group.
      if (Object(error).code === "forbidden") return;
      this.#failed.add(conv);
      if (chat.leader) await record(owedBy);
      throw error;
    }
  }
}
