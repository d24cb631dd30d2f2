/** Types of a chat that was read from an export, before it is imported. */

/** Message of an export. */
export interface ArchivedMessage {
  /** Same in every export of this chat that contains the message. For WhatsApp, only if it is written the same. */
  readonly id: string;
  /** `id` of its author in `people`. */
  readonly from: string;
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly text: string;
  /** Path of its file in `files`. */
  readonly file?: string;
  /** Data of the file that the export knows. */
  readonly about?: {
    readonly name?: string;
    readonly type?: string;
    readonly voice?: { ms?: number; wave?: string };
    readonly sticker?: boolean;
  };
  /** Kind and body to send in the place of `text`. */
  readonly content?: { readonly kind: string; readonly body: string };
  /** `id` of the answered message. */
  readonly replyTo?: string;
  readonly edited?: boolean;
  readonly forwarded?: boolean;
  /** Time at which the message disappears. */
  readonly expiresAt?: number;
  /** The first one first. The people are those of `people`. */
  readonly reactions?: readonly { readonly emoji: string; readonly people: readonly string[] }[];
  readonly poll?: {
    readonly question: string;
    readonly many: boolean;
    readonly options: readonly { readonly text: string; readonly people: readonly string[] }[];
    readonly unnamed?: UnnamedVotes;
    readonly closed?: boolean;
  };
}

/** Votes of people whom an export does not name: the number of these people, and of their votes for each option. */
export interface UnnamedVotes {
  readonly voters: number;
  readonly counts: readonly number[];
}

/** Chat of an export. */
export interface Archive {
  readonly source: "WhatsApp" | "Telegram" | "Rookery";
  /** Same for exports of this chat that begin alike. */
  readonly id: string;
  /** Empty if the export has none. */
  readonly title: string;
  /** Authors, with the number of their messages. The one with the most messages is the first. */
  readonly people: readonly { readonly id: string; readonly name: string; readonly count: number }[];
  /** In their order. */
  readonly messages: readonly ArchivedMessage[];
  /** Files that belong to messages. */
  readonly files: ReadonlyMap<string, Source>;
  /** Lines about the chat itself, which are not imported: `Ann left the group`. */
  readonly notes: number;
  /** Messages whose file is not in the export. */
  readonly missing: number;
  /** Counts of everything else that is left out or uncertain, with the first examples. */
  readonly warnings: Partial<Record<WarningKind, { count: number; examples: string[] }>>;
  /** Set if the dates are uncertain. */
  readonly dates?: DateQuestion;
  /** Titles of all chats, if the export has several. */
  readonly chats?: readonly string[];
}

/** `import-warnings.js` explains each kind. */
export type WarningKind =
  "unread" | "joined" | "pasted" | "undated" | "marked" | "author" | "partial" | "encoding" | "unused";

export interface DateQuestion {
  /** Time stamp of the export. */
  readonly written: string;
  /** Times that it can mean, the most likely one first. Empty for an unknown form, which needs `firstDay`. */
  readonly options: readonly number[];
  /** Index of the option that the messages follow. */
  readonly chosen?: number;
}

/** Answers of the user to the questions of the preview. */
export interface Answers {
  /** Index in `dates.options`. */
  readonly reading?: number;
  /** Day of the first time stamp: `2024-03-15`. */
  readonly firstDay?: string;
  /** Index in `chats`. */
  readonly chat?: number;
}

/** File that is read when it is needed. */
export interface Source {
  readonly name: string;
  readonly size: number;
  open(signal?: AbortSignal): Promise<Blob>;
}
