// Message store of the user Ann in memory, for tests that need no chat.

import { MessageStore } from "../messages/store.js";
import { Data } from "../storage/data.js";
import { memoryStore } from "../storage/memory-store.js";

export function storedMessages() {
  const data = new Data(memoryStore());
  const messages = new MessageStore(data, { user: "ann" });
  const event = (ev, d, n = d.n) => messages.ingest([{ type: "event", frame: { n, ev, d } }]);
  /** Gives rows to the store as the log brings them. */
  const receive = async (...rows) => {
    for (const row of rows) await event(row.from === "ann" ? "sent" : "message", row);
  };
  return { data, messages, event, receive };
}
