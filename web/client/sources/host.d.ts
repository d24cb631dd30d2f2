// Host: what the sources need of a chat.

import type { Calls, ChatOptions, Conv } from "../rookery.js";
import type { MessageStore } from "../messages/store.js";
import type { Row } from "../model/row.js";
import type { Frame } from "../rules/effects.js";
import type { Change, Data } from "../storage/data.js";

export interface Host {
  readonly user: string;
  readonly options: Pick<ChatOptions, "seal" | "stream">;
  /** Both are replaced at each login and logout. */
  readonly data: Data;
  readonly messages: MessageStore;
  readonly requests: { find(convs: readonly Conv[]): Promise<Change[]> };
  call<C extends keyof Calls>(call: C, given: Calls[C]["given"]): Promise<Calls[C]["ok"]>;
  /** Decrypts messages or events in place. */
  unseal<T extends Row | Frame>(received: T[], areEvents?: boolean): Promise<T[]>;
  emit(event: string, ...given: unknown[]): void;
}
