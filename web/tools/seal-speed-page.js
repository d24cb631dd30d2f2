// Page of the measurement: two users with encryption, and the time that their messages take.

import { Nodes } from "../client/network/http.js";
import { live } from "../client/live.js";
import { MessageStore } from "../client/messages/store.js";
import { StorageState } from "../client/storage/availability.js";
import { Data } from "../client/storage/data.js";
import { indexedDbStore } from "../client/storage/indexed-db.js";
import { openSeal } from "../e2ee/seal.js";

/** @type {Map<string, import("../e2ee/seal.js").Encryption>} */
const users = new Map();
/** Durations of the tasks that have blocked the page since the last measurement, in milliseconds. @type {number[]} */
let tasks = [];
new PerformanceObserver((list) => tasks.push(...list.getEntries().map(({ duration }) => duration))).observe({
  type: "longtask",
});

/** @param {() => Promise<any>} task */
async function measure(task) {
  const start = performance.now();
  tasks = [];
  const result = await task();
  const time = performance.now() - start;
  // The browser reports a task after its end.
  await new Promise((resolve) => setTimeout(resolve, 20));
  return { ...result, time, blocked: Math.round(Math.max(0, ...tasks)) };
}

Object.assign(self, {
  /** Signs users in, and waits for their keys. @param {string[]} names */
  async enter(names) {
    for (const user of names) {
      const nodes = new Nodes(location.origin);
      const token = `${user}/page`;
      // A chat in memory would keep its keys in memory, too.
      const data = new Data(indexedDbStore(`messages-${user}`));
      /** @type {any} */
      const chat = {
        me: live({ user, device: "page" }),
        link: live({ state: "live" }),
        name: "speed",
        options: {},
        data,
        messages: new MessageStore(data, { user }),
        ready: Promise.resolve(),
        nodes,
        session: { withToken: (/** @type {(token: string) => unknown} */ act) => act(token) },
        storageState: new StorageState({ post() {} }),
        privacyState: { load: async () => {} },
        on: () => () => {},
        talk: () => ({ changes: 0 }),
        call: (/** @type {any} */ call, /** @type {any} */ given) => nodes.call(call, given, token),
      };
      const seal = openSeal(chat);
      users.set(user, seal);
      for await (const { state } of seal.device) if (state === "active") break;
    }
  },

  /** Encrypts a message to the group. @param {string} user */
  write: (user) => measure(async () => users.get(user)?.close("g:club", { kind: "text", body: "The lake at seven?" })),

  /** Decrypts a message of the group. @param {string} user @param {string} from @param {string} body @param {string} mid */
  read: (user, from, body, mid) =>
    measure(async () => {
      await users
        .get(user)
        ?.open(/** @type {any} */ ({ conv: "g:club", from, kind: "mls", body, mid, at: Date.now() }));
    }),
});
