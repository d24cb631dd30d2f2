// Timer keeper: passes the setting for disappearing messages on to devices that lack it. Runs in the tab with the socket.

import { replaces } from "./timer.js";

/** @import { Conv } from "../rookery.js" */
/** @import { Client } from "../chat.js" */

/** Shortest and longest wait of a member for the repetition by another one, in milliseconds. */
const WAIT_MIN = 2_000;
const WAIT_MAX = 20_000;

export class TimerKeeper {
  #chat;
  /** Planned repetitions. @type {Map<Conv, ReturnType<typeof setTimeout>>} */
  #planned = new Map();
  /** Conversations whose repetition has failed. The next connection tries again. @type {Set<Conv>} */
  #failed = new Set();

  /** @param {Client} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** Called when a new connection has delivered all missed events. */
  checkAll() {
    this.#failed.clear();
    this.check([...this.#chat.tables.talks.values()].map(({ conv }) => conv));
  }

  /** Called when this device has all events. @param {readonly Conv[]} convs Conversations that may have changed. */
  check(convs) {
    const chat = this.#chat;
    for (const conv of convs) {
      const { timer, owedBy } = chat.data.talk(conv);
      if (!timer) continue;
      const talk = chat.talk(conv);
      // A new device of the user reads these notes before its first connection, and needs no keys for them.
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
        setTimeout(() => this.#repeat(conv), wait),
      );
    }
  }

  stop() {
    for (const timeout of this.#planned.values()) clearTimeout(timeout);
  }

  /** @param {Conv} conv */
  #repeat(conv) {
    const chat = this.#chat;
    this.#planned.delete(conv);
    const { owedBy, ...row } = chat.data.talk(conv);
    // Another member has been faster.
    if (!owedBy) return;
    void chat.data.commit([{ table: "talks", key: conv, row }]);
    const { data } = chat;
    chat
      .talk(conv)
      .sendTimer(row.timer)
      .catch((/** @type {{ code?: string }} */ error) => {
        // For example, only admins can post. Their devices repeat the setting then.
        if (error.code === "forbidden") return;
        console.warn("rookery: cannot repeat a timer:", error);
        this.#failed.add(conv);
        if (data === chat.data && chat.leader)
          void data.commit([{ table: "talks", key: conv, row: { ...data.talk(conv), owedBy } }]);
      });
  }
}
