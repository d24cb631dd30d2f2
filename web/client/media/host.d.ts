// Host: what the files need of a chat.

import type { Conv, Draft, Message } from "../rookery.js";
import type { Nodes } from "../network/http.js";
import type { MessageReader } from "../messages/reader.js";
import type { Host as OutboxHost } from "../outbox/host.js";
import type { StorageState } from "../storage/availability.js";
import type { Data } from "../storage/data.js";

export interface Host extends OutboxHost {
  readonly name: string;
  readonly user: string;
  readonly nodes: Nodes;
  readonly signedIn: Promise<void>;
  readonly session?: {
    withToken<T>(act: (token: string) => Promise<T>): Promise<T>;
  };
  readonly tables: Data["tables"];
  readonly messages: Pick<MessageReader, "find" | "deletions" | "isClosed">;
  readonly storageState: StorageState;
  talk(conv: Conv): Sender;
}

interface Sender {
  readonly chat: Host;
  post(draft: Draft, more?: object): Promise<Message>;
}
