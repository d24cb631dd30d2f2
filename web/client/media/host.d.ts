// Host: what the files need of a chat.

import type { ChatOptions, Conv, Draft, Link, Live, Message } from "../rookery.js";
import type { Nodes } from "../http.js";
import type { MessageReader } from "../messages/reader.js";
import type { StorageState } from "../storage/availability.js";
import type { Change, Data, OutboxRow } from "../storage/data.js";

export interface Host {
  readonly name: string;
  readonly user: string;
  readonly options: ChatOptions;
  readonly nodes: Nodes;
  readonly link: Live<Link>;
  readonly signedIn: Promise<void>;
  readonly session?: {
    get(why: "start"): Promise<string>;
    /** Missing in an open page of an earlier release, which can load these files. */
    withToken?<T>(act: (token: string) => Promise<T>): Promise<T>;
  };
  readonly data: Data;
  readonly tables: Data["tables"];
  /** Missing in an open page of an earlier release, which can load these files. */
  readonly messages?: Pick<MessageReader, "find" | "deletions" | "isClosed">;
  /** Missing in an open page of 0.2.0. */
  readonly storageState?: StorageState;
  readonly leader?: { submit(row: OutboxRow): unknown };
  share(notice: { changes: Change[] }): void;
  talk(conv: Conv): Sender;
}

export interface Sender {
  readonly chat: Host;
  post(draft: Draft, more?: object): Promise<Message>;
}
