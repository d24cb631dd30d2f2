// Host: what the outbox needs of a chat.

import type { ChatOptions, Conv, Link, Live } from "../rookery.js";
import type { Fault } from "../network/http.js";
import type { MessageStore } from "../messages/store.js";
import type { Change, Data } from "../storage/data.js";

export interface Host {
  readonly data: Data;
  readonly options: ChatOptions;
  readonly link: Live<Link>;
  readonly leader?: { submit(): unknown };
  share(notice: { changes?: Change[]; undone?: { conv: Conv; fault: Fault } }): void;
}

export interface TabHost extends Host {
  readonly messages: MessageStore;
  readonly requests: { has(conv: Conv): boolean };
  readonly tabs?: { claimFromUnable(): unknown };
  emit(event: string, ...given: unknown[]): void;
  requestFromLeader(request: [op: string, d: unknown], wait: number): Promise<any>;
  requestWithRetry(op: "erase", d: { conv: Conv; mid: string }): Promise<unknown>;
}
