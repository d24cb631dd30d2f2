// Inputs: all that can change the stored messages. A source makes them, and gives them to `MessageStore.ingest`.

import type { Conv } from "../rookery.js";
import type { Deletion } from "../model/deletion.js";
import type { Range } from "../model/ranges.js";
import type { Row } from "../model/row.js";
import type { Summary } from "../model/summary.js";
import type { Frame } from "../rules/effects.js";
import type { Erasure } from "./erasures.js";

export type Input =
  /** Decrypted event of the log. `areGapsKnown`: the device has no open hole. */
  | { type: "event"; frame: Frame; areGapsKnown?: boolean }
  | Page
  | Listed
  /** Message of a backup, of another device of the user, or of an admin. It sets no mark and no setting but the timer. */
  | { type: "copy"; row: Row }
  /** Line that only this device has, such as a warning of the encryption. */
  | { type: "line"; row: Row }
  /** Erasure whose event this device has missed. */
  | ({ type: "erasure" } & Erasure)
  /** Erases a message if its time is over at `now`, by the cluster's clock. */
  | { type: "expiry"; conv: Conv; mid: string; now: number }
  | { type: "deletion"; deletion: Deletion }
  /** The user has read a conversation on this device. */
  | { type: "read"; conv: Conv; seq: number }
  /** Messages that concern the user have been on the screen. Default: all. */
  | { type: "seen"; conv: Conv; mids?: readonly string[] }
  | SavedSettings
  /** The nodes have dropped messages in this part of the log, which this device has not followed. `isStart`: it has begun after them. */
  | { type: "gap"; conv: Conv; range: Range; title?: string; isStart?: boolean }
  /** The same for erasures and group changes. */
  | { type: "changeGap"; conv: Conv; range: Range; title?: string; isStart?: boolean }
  /** Copies have brought all messages in these parts of the log of an era. */
  | { type: "covered"; conv: Conv; era: number; ranges: Range[] }
  /** Notes of the tab with the socket about messages that it has to send. */
  | { type: "duties"; conv: Conv; duties: Pick<Summary, "owedBy" | "isStateOwed" | "owedRead"> }
  /** The nodes have described a group. Without `roles`, this device can have missed its changes. */
  | { type: "roles"; conv: Conv; roles?: Summary["roles"] }
  | EraEnd
  /** Derives the summary again. With `mid` or `isCut`, after a deletion. */
  | { type: "refresh"; conv: Conv; mid?: string; isCut?: boolean };

/** Messages of the nodes' history. With `from`, the nodes have no others from this number on, and before `to`. */
export interface Page {
  type: "page";
  conv: Conv;
  rows: Row[];
  from?: number;
  to?: number;
  /** Whether the user has deleted all older messages. */
  isCleared?: boolean;
  /** Number of the newest message that the nodes have dropped. */
  trimmed?: number;
  /** Newest event of the log at the answer. Only for a page that was requested before the first position of the device. */
  earlyHead?: number;
}

/** Entry of the nodes' list of conversations. */
export interface Listed {
  type: "listed";
  conv: Conv;
  title?: string;
  marks: Pick<Summary, "received" | "readUpTo" | "delivered" | "read">;
  expired?: Range[];
  /** For a conversation of which this device has no events. */
  start?: Pick<Summary, "at" | "last" | "deletedLast"> & {
    unread: number;
    mayHaveGone?: boolean;
    completeFrom?: number;
  };
}

/** End of the log. */
export interface EraEnd {
  type: "era";
  conv: Conv;
  /** Time of the newest row. */
  at: number;
  /** Time for settings that have none. */
  stateAt: number;
  /** `seq` in the read report that no node has confirmed. */
  unreported?: number;
}

/** Settings from a backup. */
export interface SavedSettings extends Pick<Summary, "title" | "stateAt" | "timer"> {
  type: "settings";
  conv: Conv;
  state?: Omit<NonNullable<Summary["state"]>, "seq">;
}
