/**
 * rookery: a chat client for browsers, Node.js, Deno and React Native.
 *
 * Changing data is a {@link Live} value: read it, or subscribe to its changes. Unsent messages are stored on this
 * device until a node accepts them. Messages that were read before are available offline. All tabs of a browser share
 * one socket.
 */

/** Types of the protocol, generated from the documents that a node serves. */
import type { Calls, Codes, Events, Ops } from "./protocol.js";
export type { Calls, Codes, Events, Ops };

/** A conversation: `u:` with the other user, or `g:` with the group. */
export type Conv = `u:${string}` | `g:${string}`;

/**
 * An observable value. Works with `useSyncExternalStore` of React (`subscribe` and `() => live.value`), as a store of
 * Svelte, and in `for await`, which always gives the newest value.
 */
export interface Live<T> extends AsyncIterable<T> {
  /** Current value. The same object until something changes; never changed in place. */
  readonly value: T;
  /** Calls `listener` now and after each change. The returned function ends the subscription. */
  subscribe(listener: (value: T) => void): () => void;
}

/** Credentials. */
export type Login =
  /**
   * A token of your own issuer, or a function that gets one. The function is called at the start, a little before a
   * token expires, and after a token was refused. Its errors are shown as `link.value.refusal`, and it is called again
   * later. Meanwhile, the stored chat of the previous user can be read, and new messages wait. A token of another user
   * ends the session with the reason `session_ended`, and the stored data stays.
   */
  | { token: string | ((why: "start" | "ends" | "refused") => string | Promise<string>) }
  /**
   * A user name and a password of the cluster itself. With `register`, a name that is free is registered. Tokens are
   * renewed automatically. The password is not stored.
   */
  | { user: string; password: string; register?: boolean }
  /**
   * Any other request that the cluster answers with a token for a device, such as a login with a passkey. `issue` is
   * called once, with the device that this user has here. The token is stored and renewed like that of a password.
   */
  | { user: string; issue: (device: { device: string; label: string }) => Promise<string> };

export interface ChatOptions {
  /** Address of one or more nodes: `https://chat.example.org`. The client learns the other addresses from a node. */
  url: string | readonly string[];
  /**
   * Default: the previous user of this browser. Without one, `link.value.state` is `"signed-out"`, and actions wait for `signIn`.
   * With this option, they reject with the cause when the login fails or the session ends.
   */
  login?: Login;
  /** Whether to wait for `signIn`, instead of opening the stored session. The stored data stays. */
  signedOut?: boolean;
  /** Name of this device in the list of devices: `Firefox on Linux`. Default: the names of browser and system. */
  label?: string;
  /**
   * Local storage. Default: IndexedDB where it exists, else memory. A store holds one user, and the login of another user
   * empties it. So give each user a store of their own. If it cannot be read, the chat is `signed-out` with `no_storage`.
   */
  store?: Store;
  /** Encrypts and decrypts the content of messages. Without it, the content is sent as it is. */
  seal?: Seal;
  /**
   * With this option, the browser keeps each file as long as its message: sent ones at once, and received ones as soon as they
   * are loaded. The library loads them in the background, if this function agrees. It asks again later for refused ones, and never
   * for those of message requests and blocked users. A failed write stops this for the life of the page. Default: a cache of opened files.
   * A number agrees up to that many bytes after unpacking. Prefer it to a test of `size`, because a small file can unpack to 4 GiB.
   */
  keepFiles?(file: MediaFile): boolean | number | Promise<boolean | number>;
  /**
   * Whether the messages of a conversation keep the order of writing: later ones then wait for the upload of a file. They overtake
   * it if it is refused, has more than 5 MB after shrinking, or makes no progress for 30 seconds while the socket works. Silent
   * kinds, calls and urgent messages never wait. Default: false.
   */
  keepOrder?: boolean;
  /**
   * Whether a person attends to this page. While no tab is attended, the user does not appear online, and the user's other devices
   * get their push notifications at once. Call the listener after each change. Default: attended while connected.
   */
  attention?: { readonly value: boolean; subscribe(listener: () => void): () => void };
  /** Compresses each video of `sendFile` before its upload. The library itself has no codecs. */
  compressVideo?: CompressVideo;
  /**
   * Whether a conversation that a stranger begins is a message request (`Conversation.request`). The stranger then gets no
   * read receipts and no typing events. Default: false.
   */
  requests?: boolean;
  /** For `openEncryptedChat`: lists each received message in the store, until its `messages` have delivered it. */
  stream?: boolean;
  /** WebSocket class for Node.js 20, which has none of its own: `import WebSocket from "ws"`. */
  WebSocket?: new (url: string, protocols?: string | string[]) => WebSocket;
  /** Receives every frame, for a log. Tokens are left out. */
  trace?: (direction: "in" | "out" | "dial" | "closed", what: unknown) => void;
}

/** Opens a chat and returns at once. Meanwhile stored data is read and a node is dialled. */
export function openChat(options: ChatOptions): Chat;

/** State of the connection, for a line at the top of the window. */
export interface Link {
  readonly state:
    | "opening" //     stored data is being read
    | "connecting" //  a node is dialled, now or at `retryAt`
    | "catching-up" // connected; missed events are arriving, after a long absence first those of subscribed conversations
    | "live" //        connected and up to date
    | "signed-out" //  a login is needed: `signIn`
    | "elsewhere" //   another tab or browser has the connection of this device: `takeOver`
    | "closed";
  /** Time of the next attempt; `reconnect` tries now. */
  readonly retryAt?: number;
  /** Reason why the connection is not live, if a node gave one. */
  readonly refusal?: Refusal;
  /** Connected node, when live. */
  readonly node?: string;
  /**
   * When signed out: whether the stored data is deleted, because the user has asked for that, or the device or the account
   * was removed. Otherwise the data is there again after `signIn`.
   */
  readonly isErased?: boolean;
}

/** State of the storage on this device. */
export type StorageState =
  | "ok"
  | "full" //    messages wait until there is space: none is lost or acknowledged
  | "failing" // the same, but the store refuses writes for another reason
  | "blocked" // the same, because another tab has kept the store for five seconds
  | "evicted"; // the browser has deleted messages and keys, so a login is needed

export interface Chat {
  /** Signed-in user and device; undefined until a login. */
  readonly me: Live<{ readonly user: string; readonly device: string } | undefined>;
  readonly link: Live<Link>;
  readonly storage: Live<StorageState>;
  /** All conversations: pinned ones first, then the one with the newest message. */
  readonly conversations: Live<readonly Conversation[]>;
  /** Number of unread messages in all conversations that are neither muted nor archived, for a badge. `markedUnread` counts as one. */
  readonly unread: Live<number>;

  /** Conversation with a user or a group; the same object each time. */
  talk(conv: `g:${string}`): GroupTalk;
  talk(conv: Conv): Talk;
  /**
   * Name, picture and presence of a user. All are updated while there is a subscription. Without one,
   * name and picture are loaded again if they are older than ten minutes.
   */
  person(user: string): Live<Person>;
  /**
   * Sets your own name for a user, of up to 64 characters. An empty one removes it. Works without a connection. Your other
   * devices and the backup get it only encrypted, so without the encryption it stays on this device.
   */
  setNickname(user: string, name: string): Promise<void>;
  /** Creates a group. The request is repeated until it is answered, and the group is created once. */
  createGroup(title: string, members: readonly string[]): Promise<GroupTalk>;
  /** Joins a group by the secret of its link (`GroupTalk.link`). */
  joinGroup(secret: string): Promise<GroupTalk>;

  /** Changes the user's own profile. Resolves with the current values; an empty text removes a field. */
  profile(changes?: Partial<Profile>): Promise<Profile>;
  /** Changes the privacy settings. Resolves with the current values. */
  settings(changes?: Partial<Settings>): Promise<Settings>;
  /** Privacy settings. They follow changes on the other devices. */
  readonly privacy: Live<Settings>;
  readonly blocked: Live<ReadonlySet<string>>;
  block(user: string, on?: boolean): Promise<void>;
  /** Devices of the user: at most eight. With `dormant`, up to eight dormant ones follow. */
  devices(options?: { dormant?: boolean }): Promise<readonly Device[]>;
  /**
   * Frees the place of a device. Within ten minutes of a login, a connected device also deletes its messages and keys: warn
   * the user before. With encryption, both devices must be approved for that.
   */
  removeDevice(device: string): Promise<void>;
  /** Like `removeDevice`. Resolves with whether both devices were approved, so that the device can delete its messages. */
  logOutDevice(device: string): Promise<boolean>;
  /**
   * Returns the content of a file, from this device or from the cluster. A file that was changed on the way is refused.
   * `onProgress` gets the loaded part, 0 to 1. A download of more than `sizeMax` bytes after unpacking is refused with `too_large`.
   */
  openFile(
    file: Message | MediaFile,
    options?: { onProgress?: (part: number) => void; signal?: AbortSignal; sizeMax?: number },
  ): Promise<Blob>;
  /**
   * Returns an address for `<img>`, `<audio>` and `<video>`, valid while this page is open. With the service worker of
   * the chat, a video plays at once and from any place. Otherwise, the whole file is loaded first. `URL.revokeObjectURL`
   * frees its memory.
   */
  fileUrl(file: Message | MediaFile): Promise<string>;
  /** Searches the messages that are stored on this device, newest first. All words must occur. */
  search(words: string, within?: Conv): AsyncIterable<Message>;

  /**
   * `message`: a message arrived that the user is not looking at. Only one tab of a browser gets this event, to make a
   * sound or a notification. Messages that arrived long before cause no event, and neither do muted conversations,
   * unless the message concerns the user: it mentions the user, or replies to the user's message in a group.
   * A mute with `mutedExcept: "nothing"` stops those, too.
   */
  on(event: "message", listener: (message: Message, talk: Talk) => void): () => void;
  /**
   * `signal`: a device has sent a signal. All tabs get this event. Signals to the user's own name come from the user's
   * other devices.
   */
  on(event: "signal", listener: (signal: Events["signal"]) => void): () => void;
  /** `delayed`: a limit has refused a message, which waits and is repeated. All tabs get this event. */
  on(event: "delayed", listener: (conv: Conv, refusal: Refusal) => void): () => void;
  /**
   * `undone`: an edit, a reaction, a vote, a pin or a setting was refused, and is undone. The tab that has made the change gets a
   * rejected promise instead, unless it was reloaded since. With the `reasonCode` `already_sent`, all tabs learn that a discarded
   * message had reached a node, and can no longer be erased. It then stands in the conversation again. With `not_erased`, they
   * learn the same about an `erase`, whose promise rejects, too.
   */
  on(event: "undone", listener: (conv: Conv, refusal: Refusal) => void): () => void;
  /** `other`: an event unknown to this version, or the refusal of a request that expects no answer. */
  on(event: "other", listener: (frame: unknown) => void): () => void;

  /**
   * Sends a short text, at most 16 KiB, to the connected devices of a user or of the other members of a group, for example
   * to set up a call. Signals are not stored. `urgent` wakes sleeping devices. Resolves with the number of reached devices.
   * The request is repeated for a minute until a node answers, so a signal can arrive twice after a lost connection.
   */
  signal(conv: Conv, body: string, options?: { urgent?: boolean }): Promise<number>;

  /** Sends any request of the protocol, once. Rejects with `unavailable` if the connection is lost. */
  ask<Op extends keyof Ops>(op: Op, d: Ops[Op]["d"]): Promise<Ops[Op]["ok"]>;
  /** Makes any call of the HTTP API: `call("GET /v1/users/{user}/profile", { user: "bob" })`. */
  call<C extends keyof Calls>(call: C, given: Calls[C]["given"]): Promise<Calls[C]["ok"]>;

  /**
   * Signs in. Rejects with a {@link Refusal}: `unauthenticated` means a wrong name or password. The password replaces no
   * revoked token: the user must enter it again.
   */
  signIn(login: Login): Promise<void>;
  /**
   * Ends the session in all tabs, and deletes the stored token. The device keeps its keys and messages, also unsent ones,
   * for the user's next login. Works offline. A token that the application has not given is also revoked, if a node answers.
   */
  logout(): Promise<void>;
  /**
   * Removes this device from the cluster, and deletes everything that is stored here. Rejects while messages are
   * unsent, unless `evenUnsent` is set. After the end of a session, it deletes that session's data, and removes no device.
   */
  signOut(options?: { evenUnsent?: boolean }): Promise<void>;
  /**
   * Ends the sessions of all devices, also of this one. The other devices keep their data. Everything that is stored here is
   * deleted, unless `keepData` is set: warn the user before.
   */
  logoutEverywhere(options?: { keepData?: boolean }): Promise<void>;
  /** Ends the sessions of all other devices. They keep their data, and must sign in again. */
  logoutOthers(): Promise<void>;
  /** Changes the password. All other devices keep their data, and must sign in again. */
  changePassword(old: string, next: string): Promise<void>;
  /**
   * Connects now. Called automatically when the browser comes online or a tab becomes visible. In React Native, call it
   * from `AppState`.
   */
  reconnect(): void;
  /** Takes the connection over from another tab or browser. Only needed when `link` says `"elsewhere"`. */
  takeOver(): void;
  /** Closes this object. Pending and later actions reject with `closed`. Other tabs continue, and unsent messages stay stored. */
  close(): Promise<void>;
}

/** Entry of the conversation list. */
export interface Conversation {
  readonly conv: Conv;
  /** Title of the group, or nickname or name of the other user. Default: their user name. */
  readonly title: string;
  readonly avatar?: string;
  readonly last?: Message;
  /** Newest reaction of another user to a message `mid` of this user, until a newer message arrives. It counts as read. */
  readonly reaction?: { readonly from: string; readonly emoji: string; readonly mid: string; readonly at: number };
  readonly unread: number;
  /** Set while an unread message on this device concerns the user: a mention, or a reply to the user's message in a group. */
  readonly mentioned?: boolean;
  /** Number of such messages, read or not, that were not given to `Talk.see`. Reading on another device counts as seeing. */
  readonly unseen?: number;
  /** Users who are typing in this conversation now. */
  readonly typing: readonly string[];
  /** Text that was entered and not sent. */
  readonly draft: string;
  /** End of the muting in milliseconds since 1970; 0 if not muted. */
  readonly mutedUntil: number;
  /** Messages that notify in spite of a group's mute. Without it, mentions and replies notify, but cause no push. */
  readonly mutedExcept?: MuteException;
  readonly pinned: boolean;
  readonly archived: boolean;
  /** Set by `Talk.set`, which also removes it. Has no effect on `unread` or on read receipts. */
  readonly markedUnread?: boolean;
  /** Set for a message request, until any device accepts or answers it. A request has no `avatar`. Needs `ChatOptions.requests`. */
  readonly request?: boolean;
}

/** `mentions`: mentions of the user and replies to the user's messages, also by a push. More values can follow. */
export type MuteException = "mentions" | "nothing" | (string & {});

/** Pinned message, and the user who has pinned it. */
export interface Pin {
  readonly message: Message;
  readonly by: string;
}

export interface Talk {
  readonly conv: Conv;
  /**
   * The newest messages in order, followed by the unsent ones. `earlier` adds older messages in front. After `around`,
   * the list can have a gap: its older part then ends with a message whose `gapAfter` is set.
   */
  readonly messages: Live<readonly Message[]>;
  /** Gets older messages, from this device or from the cluster. False when there are none. */
  earlier(count?: number): Promise<boolean>;
  /** First message that was unread when the conversation was opened: the place for a line. */
  readonly firstUnread: Live<Message | undefined>;
  readonly typing: Live<readonly string[]>;
  /** Seconds after which new messages disappear, on all sides and devices. 0 if switched off, undefined if never set. */
  readonly timer: Live<number | undefined>;
  /**
   * Sets the time after which later messages of all participants disappear: 5 to 2,592,000 seconds, or 0 for never. Earlier
   * messages stay. Everybody sees the change as a message with `change`.
   */
  setTimer(seconds: number): Promise<void>;

  /**
   * Sends a message now, or when there is a connection. The message appears in `messages` at once and is stored on this
   * device before it is sent. Sending is repeated until a node answers, and the message arrives once. The promise
   * resolves at the check mark, and rejects when the message was refused for good. The message's `state` shows both
   * results as well. A caller that ignores the promise gets no unhandled rejection. The promise also rejects after `close` or a
   * failed login. A message that is stored by then is sent at the next start.
   */
  send(text: string | Draft): Promise<Message>;
  /**
   * Sends a file. The message appears at once, with its `progress`. The file is compressed and encrypted on this device,
   * and uploaded. An interrupted upload continues, also after a restart of the browser. `discard` cancels it. Later
   * messages wait for the file only with `keepOrder`. Given a message with a file, forwards the file without another upload.
   */
  sendFile(file: Blob | Message, options?: FileOptions): Promise<Message>;
  /**
   * Sends a refused message again. With `unencrypted`, a message whose refusal has `isDowngrade` is sent as clear text.
   * With `confirmed`, a file that `askFirst` has stopped is sent as it is. For both, ask the user first.
   * A message that has expired is sent as a new one, and the old one is deleted for the user.
   */
  again(message: Message, options?: { unencrypted?: boolean; confirmed?: boolean }): void;
  /**
   * Deletes a waiting or refused message. Resolves with true if no node will ever have it. Otherwise the client erases it for
   * everyone if it turns up. Resolves with false for a message that has its `mid`, and deletes it for the user only if it has
   * expired.
   */
  discard(message: Message): Promise<boolean>;

  /** Sets the user's reaction to a message; an empty text takes it back. */
  react(message: Message, emoji: string): Promise<void>;
  /**
   * Replaces the text of an own message, with its spans and buttons. Missing ones are removed. `mentions` replaces the
   * mentioned users if it is given, and notifies nobody.
   */
  edit(message: Message, text: string, fields?: Pick<Draft, "spans" | "buttons" | "mentions">): Promise<void>;
  /**
   * Sends the `data` of a button to the author of its message. Needs a connection and the encryption. Resolves with the answer,
   * or with undefined after a minute.
   */
  press(message: Message, data: string): Promise<PressAnswer | undefined>;
  /**
   * Erases a message for everyone. Authors can do so within `erase_hours` of `GET /v1/sign-in`, 48 by default. Admins can
   * erase all messages of their group at any time. The erasure is stored, and waits for a connection like an edit.
   * Resolves when a node has erased the message, and rejects with a node's refusal. `Message.erasure` shows both.
   */
  erase(message: Message): Promise<void>;
  /**
   * Deletes a sent or received message on all devices of the user. Other users keep it, and get no read receipt.
   * Resolves when this device has stored the deletion, also without a connection.
   */
  deleteForMe(message: Message): Promise<void>;
  /** Deletes all messages that this device has received so far, like `deleteForMe`. Waiting messages are still sent. */
  clear(): Promise<void>;
  /** Like `clear`, and takes the conversation out of the list until its next message. Does not leave a group. */
  delete(): Promise<void>;
  poll(question: string, options: readonly string[], many?: boolean): Promise<Message>;
  /** Votes for options of a poll, by their indexes. Replaces the user's earlier vote; an empty list takes it back. */
  vote(message: Message, options: readonly number[]): Promise<void>;
  /** Ends the voting for everyone, for good. Rejects with `forbidden` unless the user is the poll's author or an admin of the group. */
  closePoll(message: Message): Promise<void>;
  /** The 20 newest pins, newest first, without deleted messages. Empty for a message request. */
  readonly pins: Live<readonly Pin[]>;
  /** Pins or unpins a message for everyone. Rejects with `forbidden` in a group that keeps this for its admins. */
  pin(message: Message, on: boolean): Promise<void>;
  /** Marks a message for the user alone, on all devices. */
  star(message: Message, on: boolean): Promise<void>;
  /**
   * Changes the settings of this conversation on all devices of the user. `mutedUntil` is in ms; 0 ends the muting.
   * `mutedExcept` is only for groups, and `mentions` for a new mute by default.
   */
  set(state: {
    mutedUntil?: number;
    mutedExcept?: MuteException;
    pinned?: boolean;
    archived?: boolean;
    markedUnread?: boolean;
  }): Promise<void>;

  /** Makes the other user a contact, which ends a message request on all devices. Needs a connection. */
  accept(): Promise<void>;

  /** Finds a message by its `mid`, for example the answered one. Undefined if it does not exist. */
  find(mid: string): Promise<Message | undefined>;
  /** Like `find`, among the messages on this device. The nodes do not learn the `mid`. */
  findStored(mid: string): Promise<Message | undefined>;
  /** Adds a message and its neighbours to `messages`, for a jump to it. At either end of a gap, loads a part of the gap. */
  around(message: Message): Promise<void>;

  /**
   * Marks all messages up to this one as read; without an argument, all. Call it when the user has really seen them.
   */
  read(upTo?: Message): void;
  /** Takes messages of `messages` out of `Conversation.unseen`; without an argument, all. So does `read` without one. */
  see(messages?: readonly Message[]): void;
  /** Finds the oldest message that counts in `Conversation.unseen`. */
  firstUnseen(): Promise<Message | undefined>;
  /**
   * Reports the current text of the input. The text is stored as the draft, for all tabs. The others get typing events,
   * as often as the protocol allows.
   */
  write(text: string): void;
  /** Stored draft, also of a conversation that is not in the list yet. */
  readonly draft: string;
  /** `mid` of the message that the draft answers. The application sets and clears it, and this device stores it. */
  draftReplyTo: string | undefined;
  /**
   * Begun edit of the message `mid`. The application sets and clears it, and this device stores it. A refused edit returns
   * here, and the erasure or deletion of its message clears it.
   */
  draftEdit: { readonly mid: string; readonly body: string } | undefined;
}

export interface GroupTalk extends Talk {
  readonly group: Live<Group>;
  add(...users: string[]): Promise<void>;
  remove(...users: string[]): Promise<void>;
  role(user: string, role: "admin" | "member"): Promise<void>;
  /** `post`: members who can send messages. `control`: members who can set timers, pin messages and start calls. */
  update(changes: {
    title?: string;
    icon?: string;
    status?: string;
    post?: "all" | "admins";
    control?: "all" | "admins";
  }): Promise<void>;
  /**
   * Creates a link by which users can join, and ends the previous one. With `false`, only ends it.
   * A link with `days` expires, and also creates accounts if the server lets the user invite.
   */
  link(on?: boolean, terms?: { days?: number }): Promise<{ secret: string; url?: string } | undefined>;
  leave(): Promise<void>;
}

export interface Message extends Readonly<ContentFields> {
  /** Key for the row of this message. Stays the same from the first moment on. */
  readonly key: string;
  readonly conv: Conv;
  readonly from: string;
  /** Milliseconds since 1970, by the cluster's clock. Until a node has the message: by this device's clock. */
  readonly at: number;
  /** `text`, `poll`, `media` for a file (see {@link fileOf}), or a kind that your applications have agreed on. */
  readonly kind: string;
  /** After an edit, the newest text of the author. Empty if the message was erased. */
  readonly body: string;
  /** `mid` of the answered message. */
  readonly replyTo?: string;
  readonly client?: object;
  /** The node's id for the message, once it has one. */
  readonly mid?: string;
  /**
   * Progress of the message; never goes back. `received`: from another user. In a group: reached by all other members.
   */
  readonly state: "waiting" | "refused" | "sent" | "delivered" | "read" | "received";
  /** Uploaded part of an own file, 0 to 1. Undefined after the upload. */
  readonly progress?: number;
  /** Reason, if refused. */
  readonly refusal?: Refusal;
  /** Change of the group or of the timer, or a gap, to be shown as a line. Set when this is not a message. */
  readonly change?: Events["group"] | TimerChange | HistoryChange | ReaderChange | Gap | MissedCall;
  /** Admin who has passed on this message from before the user joined. Show it: only this admin vouches for author and text. */
  readonly sharedBy?: string;

  /** Reactions, the first one first. Each user has one at most. `unencrypted`: one came as clear text in an encrypted conversation. */
  readonly reactions: readonly {
    readonly emoji: string;
    readonly users: readonly string[];
    readonly unencrypted?: boolean;
  }[];
  readonly edited: boolean;
  /** Set while no node has accepted this device's edit. `state` stays that of the message. */
  readonly editWaits?: boolean;
  /** Whether the message was deleted for everyone, or has disappeared. */
  readonly erased: boolean;
  /** State of this device's `Talk.erase`. While it is `waiting`, the message is `erased` only here. `refused` lasts for up to 30 days. */
  readonly erasure?: "waiting" | "refused";
  /** Time at which the message disappears, by this device's clock. */
  readonly expiresAt?: number;
  /** Mentioned users. */
  readonly mentions: readonly string[];
  /** Set if this device cannot decrypt the message yet. Show a placeholder, not `body`. The message changes when its content arrives. */
  readonly unreadable?: boolean;
  /** Set if the sender has started over, or has deleted the account, before this device got the message. A compared safety number does not cover it. */
  readonly formerKeys?: boolean;
  /** Question, and the options with the users who chose them. Set if `kind` is `poll`. */
  readonly poll?: {
    readonly question: string;
    readonly options: readonly { readonly text: string; readonly users: readonly string[] }[];
    /** Whether a user can choose several options. */
    readonly many: boolean;
    /** Set if the poll is closed, so that later votes do not count. Without `by` and `at`, it was sent closed, as by an import. */
    readonly closed?: { readonly by?: string; readonly at?: number };
    /** Whether a vote came as clear text in an encrypted conversation. */
    readonly unencrypted?: boolean;
  };
  readonly starred: boolean;
  /** Whether a blocked user has written it in a group. Hide its content. It is not unread, and causes no event `message`. */
  readonly blocked?: boolean;
  /** Whether messages between this one and the next are not loaded. `earlier` fills the gap. */
  readonly gapAfter: boolean;
}

/** Change of `Talk.timer`. */
export interface TimerChange extends Pick<Events["group"], "conv" | "seq" | "at" | "by"> {
  readonly change: "timer";
  readonly ttl_s: number;
  /** Whether `by` has only passed on an earlier change that this device had missed. */
  readonly repeated: boolean;
}

/** Change of the setting that gives new members of an encrypted group its earlier messages. */
export interface HistoryChange extends Pick<Events["group"], "conv" | "seq" | "at" | "by"> {
  readonly change: "history";
  readonly on: boolean;
}

/**
 * Result of this device's check of the readers of an encrypted conversation. `reader`: `users` can read it, although no event has
 * added them. `keys`: a key that their device chain lacks can read it in their name.
 */
export interface ReaderChange extends Pick<Events["group"], "conv" | "seq" | "at" | "by"> {
  readonly change: "reader" | "keys";
  readonly users: readonly string[];
  /**
   * Only for `reader`: `users` have joined while this device was away. It had no connection for at least a week, has missed
   * events, and found them among the members on its return.
   */
  readonly whileAway?: true;
}

/**
 * Place at which messages, erasures or group changes are missing: the nodes have deleted them before this device could load them. The line has no `mid`, and
 * goes when another device of the user or the backup has brought them. `at` is the time of a neighbouring message.
 */
export interface Gap extends Pick<Events["group"], "conv" | "seq" | "at" | "by"> {
  readonly change: "gap";
}

/** Missed call of a group whose caller this device does not know. Only the web chat has such lines. They have no `mid`. */
export interface MissedCall extends Pick<Events["group"], "conv" | "seq" | "at" | "by"> {
  readonly change: "call";
}

/** Optional parts of a content. Only encrypted messages carry them. Invalid parts are left out. */
export interface ContentFields {
  /** Preview of a link in `body`. The sender can invent it: show its real host, and only if `body` has the link. */
  preview?: LinkPreview;
  /** Up to 100 styles of the text or caption. They can overlap. With this field, also an empty one, marks such as `*` are plain text. */
  spans?: readonly Span[];
  /** Rows of buttons: up to 100 buttons, and 8 in a row. Show them only below the message of a bot, and not in a message request. */
  buttons?: readonly (readonly Button[])[];
  /** Group message that a private reply answers. Get it with `findStored` of that group. */
  quote?: Quote;
}

/** Place of a message in a group. */
export interface Quote {
  readonly conv: Conv;
  readonly mid: string;
}

/** Styled part of a text, in UTF-16 units. It can reach beyond the text. */
export type Span = readonly [
  start: number,
  length: number,
  style: "bold" | "italic" | "underline" | "strike" | "code" | "pre" | "quote",
];

/** `text` has 1 to 256 bytes. `data` has 1 to 64 bytes, for `Talk.press`. `url` begins with `http://` or `https://`. */
export type Button = { readonly text: string; readonly data: string } | { readonly text: string; readonly url: string };

/** Answer of a bot to a pressed button. Show a text briefly, or with `alert` in a dialog. It can be empty. */
export interface PressAnswer {
  readonly text: string;
  readonly alert: boolean;
}

export interface Draft extends ContentFields {
  /** Default: `text`. */
  kind?: string;
  body: string;
  /** Answered message. A `Message` of a group, in a draft for a user, makes a private reply: it is sent as `quote`. */
  replyTo?: Message | string;
  /** Data for your own program, at most 1 KiB. */
  client?: object;
  /** Time after which the message disappears for everyone, in seconds: 5 to 2,592,000, or 0 for never. Default: `Talk.timer`. */
  ttl?: number;
  /** Mentioned users. They are notified although they have muted the conversation. */
  mentions?: readonly string[];
  /** Wakes sleeping devices at once. At most 10 messages a minute to one user. */
  urgent?: boolean;
}

/** Preview of a web page, from `POST /v1/previews`. */
export interface LinkPreview {
  url: string;
  title: string;
  description?: string;
  /** `data:` URL of a JPEG or WebP picture of at most 8 KiB. */
  picture?: string;
}

/** Description of a file: the JSON in the `body` of a message whose `kind` is `media`. */
export interface MediaFile {
  /** Id of the stored file. Missing until an own file is uploaded, as is `sha256`. */
  readonly id?: string;
  /** Key of the file, in base64url. */
  readonly key: string;
  /** SHA-256 of the stored file, in hex. */
  readonly sha256?: string;
  /** Bytes of the content, compressed if `pack` is set. */
  readonly size: number;
  /** Media type, such as `image/webp`. */
  readonly type: string;
  readonly name?: string;
  /** Width and height of pictures and videos, in pixels. */
  readonly w?: number;
  readonly h?: number;
  /** Thumbnail: JPEG or WebP in base64url, at most 8 KiB. */
  readonly thumb?: string;
  readonly pack?: "gzip";
  /** Bytes of the content before `pack`. A file that unpacks to more is damaged. */
  readonly unpacked?: number;
  /** Length of a video or a voice message, in milliseconds. */
  readonly ms?: number;
  /** Voice message: loudness of up to 64 equal parts, one byte each, in base64url. */
  readonly wave?: string;
  /** Whether the picture is a sticker. */
  readonly sticker?: boolean;
  /** Caption. */
  readonly text?: string;
}

/** Returns the file of a message. Undefined if it has none, or if its description is damaged. */
export function fileOf(message: Pick<Message, "kind" | "body">): MediaFile | undefined;

export interface FileOptions extends Omit<Draft, "kind" | "body">, Partial<Omit<PreparedFile, "file">> {
  caption?: string;
  /** Marks a picture as a sticker. */
  sticker?: boolean;
  /** Default: the type and the name of the given `File`. */
  type?: string;
  name?: string;
  /** Marks a voice message: its length, and the loudness of up to 64 equal parts, 0 to 255 each. */
  voice?: { ms: number; wave: ArrayLike<number> };
  /**
   * Pictures are sent with at most 1,600 pixels (`standard`, the default) or 2,560 (`best`), and without the place where
   * they were taken. Long pictures keep more pixels. `original` sends the file as it is. For files from `prepareFile`, and
   * outside of browsers, only `compressVideo` uses the quality.
   */
  quality?: "standard" | "best" | "original";
  /**
   * For `sendFile` in a browser: a photo or video that would tell more than its sender sees is refused before its upload,
   * with the `reasonCode` `may_have_location` or `has_cut_part`. Ask the user, and call `again` with `confirmed`.
   * The file is prepared even if `w` and `h` are given. With the quality `original`, it only gets its thumbnail.
   */
  askFirst?: boolean;
}

/** Picture or video, ready to be sent: `talk.sendFile(prepared.file, { ...prepared, caption })`. */
export interface PreparedFile {
  readonly file: Blob;
  readonly name?: string;
  readonly w?: number;
  readonly h?: number;
  readonly thumb?: string;
  readonly ms?: number;
  /** Set if the location could not be removed, because the format is unknown. Ask the user before you send the file. */
  readonly mayHaveLocation?: boolean;
  /** Set for a video that was shortened without a new encoding, and still has the removed scenes. Convert it, or ask the user. */
  readonly hasCutPart?: boolean;
}

/** Returns a video in another form, or undefined to send it as it is. `part` is 0 to 1. */
export type CompressVideo = (
  file: Blob,
  options: { best: boolean; signal: AbortSignal; onProgress(part: number): void },
) => Promise<{ file: Blob; w: number; h: number; ms?: number } | undefined>;

/**
 * Prepares a picture or a video in a browser, for example for a preview: pictures are made smaller, turned upright, and
 * lose the place where they were taken. Videos, animations and HEIC lose only their metadata. Other files are unchanged.
 */
export function prepareFile(file: Blob, options?: { best?: boolean }): Promise<PreparedFile>;

/** Uploads a file without a message, for example for a profile picture. Takes the options of `sendFile` for the content. */
export function storeFile(
  chat: Chat,
  file: Blob,
  options?: FileOptions & { onProgress?: (part: number) => void; signal?: AbortSignal },
): Promise<MediaFile>;

/**
 * Restarts the time for which the cluster keeps a file. Each sending of a file does that. A file that no new message
 * refers to, such as a profile picture, needs it every month.
 */
export function keepFile(chat: Chat, file: MediaFile): Promise<void>;

export interface Person extends Profile {
  readonly user: string;
  /** Your own name for this user. Show it in the place of `name`, and put it into no message. */
  readonly nickname?: string;
  readonly online: boolean;
  /** Undefined if the user hides it from you. */
  readonly lastSeen?: number;
  /** Set for a bot. */
  readonly bot?: BotProfile;
}
export interface BotProfile {
  readonly owner: string;
  /** Access in groups, as the nodes report it. `contact` of the encryption has the signed one. */
  readonly access: "write" | "read";
  /** Commands without their `/`. */
  readonly commands: readonly { readonly command: string; readonly description: string }[];
}
export interface Profile {
  readonly name?: string;
  readonly about?: string;
  readonly avatar?: string;
}
export interface Settings {
  readonly lastSeen: "everyone" | "contacts" | "nobody";
  /** Users who can add this user to groups. Links to groups always work. */
  readonly groupAdd: "everyone" | "contacts" | "nobody";
  /** Whether other users learn that this user has read their messages. The user's own devices always do. */
  readonly readReceipts: boolean;
}
export interface Device {
  readonly device: string;
  readonly label?: string;
  readonly lastSeen: number;
  /** Start of the day of its first sign-in. Known for devices that began with this library, from 0.6.0. */
  readonly addedAt?: number;
  readonly connected: boolean;
  /** Whether this is the current device. */
  readonly current: boolean;
  /** Whether the device was silent for so long that it only gets push notifications. It takes none of the eight places. */
  readonly dormant?: boolean;
}
export interface Group {
  readonly title: string;
  readonly icon?: string;
  readonly status?: string;
  /** Empty until the group was loaded. */
  readonly members: readonly {
    readonly user: string;
    readonly name?: string;
    /** Your own name for this user. */
    readonly nickname?: string;
    readonly role: "admin" | "member";
    /** Whether the user has keys of this encrypted group, although the nodes do not list them. Show it. */
    readonly unlisted?: boolean;
  }[];
  readonly myRole: "admin" | "member" | "gone";
  /** Members who can send messages. */
  readonly post: "all" | "admins";
  /** `admins` if only they can set timers, pin messages and start calls. `post` can imply that. */
  readonly control?: "all" | "admins";
  /** Whether users can join by a link. */
  readonly link: boolean;
}

/** Returns all messages of a conversation, the newest and the unsent ones first. `talk.messages` stays as it is. */
export function allMessages(talk: Talk): AsyncIterable<Message>;

/**
 * Sends a message with an id of your own, such as the one that it had elsewhere. For 30 days, the cluster stores only one
 * message with this id. It consists of up to 64 letters, digits, `-` and `_`.
 * After a restart, unsent messages are sent in the order of their ids.
 */
export function sendOnce(talk: Talk, draft: Draft, cid: string): Promise<Message>;

/**
 * Reports the other user or the group to the operator, and resolves with the id of the report. The operator can read the given
 * messages and open their files, also in an encrypted conversation: tell the user so before.
 */
export function sendReport(talk: Talk, report: Report): Promise<string>;
export interface Report {
  reason: "spam" | "abuse" | "illegal" | "other";
  /** At most 1,000 characters. */
  comment?: string;
  /** Messages to reveal: at most 50, with 64 KiB in all. */
  messages?: readonly Message[];
  /** Id that makes a second call with the same content safe. Default: a new one. */
  cid?: string;
}

/** Reason for a refusal, with the codes of the protocol. */
export class Refusal extends Error {
  readonly code: Codes;
  /** Stable name of the English `message`, for translations. Missing in refusals of a node, and for rare causes. */
  readonly reasonCode?: ReasonCode;
  /** Name of the limit that was reached, such as `stored_bytes`. */
  readonly limit?: string;
  /** HTTP status of an answer that came from a proxy or a captive portal, and not from a node. */
  readonly proxyStatus?: number;
  /** Whether a retry can help, and after how long. */
  readonly retry: boolean;
  readonly retryAfterMs?: number;
  /** User who cannot be added to a group. The request has added nobody. */
  readonly user?: string;
  /** Whether the conversation is encrypted, but the message could only be sent as clear text. */
  readonly isDowngrade?: boolean;
}

/** Cause of a refusal that the library has made itself. Later versions can add causes. */
export type ReasonCode =
  | "offline" // the action needs a connection, and none has come within seconds
  | "unreachable" // a call has reached no node
  | "proxy_refused" // a proxy refuses the request for its size, or has refused it for a minute: see `proxyStatus`
  | "closed" // by `Chat.close`
  | "session_ended"
  | "logged_out" // the token was revoked
  | "no_storage"
  | "unsent_messages" // `signOut` would lose messages
  | "unsent_too_long"
  | "already_sent" // a discarded message has arrived, and can no longer be erased
  | "not_erased" // a node has refused `Talk.erase`
  | "not_fetched" // the message has expired before any device has fetched it
  | "insecure_page"
  | "no_media_service"
  | "no_file"
  | "file_not_uploaded"
  | "file_lost" // the file of an unsent message has left this device
  | "file_unreadable"
  | "may_have_location" // see `askFirst`
  | "has_cut_part"
  | "file_expired" // no node has the file any more
  | "file_damaged"
  | "file_too_large"
  | "unpacked_too_large"
  | "not_encrypted" // `Seal.close` has failed with an error that has no `reasonCode`
  | `backup_${string}` // of the encrypted backup
  | `seal_${string}`; // the `reasonCode` of that error

/** End-to-end encryption. */
export interface Seal {
  /**
   * Returns the content for the nodes. Called once for each message, in the order in which they are sent. The result is
   * stored first, so that a message is sent twice with the same content. After an error, the message is `refused`.
   * Content that was returned unchanged is given again at the next start, if no node has confirmed it.
   * `cid` names a message of the outbox. It comes twice if the program has ended before the result was stored.
   */
  close(
    conv: Conv,
    content: { kind: string; body: string } & ContentFields,
    cid?: string,
  ): Promise<{ kind: string; body: string }>;
  /**
   * Returns the content for the user, or `undefined` for a message of the encryption itself, which is not shown. Called
   * for received messages in their order, and for older ones when they are loaded. After an error, the message is
   * shown as the nodes have it. `unencrypted: true` in the returned `client` marks clear text in an encrypted conversation.
   * Returned fields of the message, such as `reply_to`, replace those of the nodes.
   */
  open(
    message: Events["message"],
  ): Promise<({ kind: string; body: string; client?: Record<string, unknown> } & ContentFields) | undefined>;
  /** For an encryption that is loaded later: resolves when it has started. Events of the log that concern it wait for this. */
  readonly ready?: Promise<unknown>;
}

/**
 * Storage of a chat: tables of rows in the order of their keys. Any database works that can write several rows
 * atomically. Stores for IndexedDB and memory are included. The documentation has one for SQLite on React Native.
 */
export interface Store {
  read(table: string, range: { from: Key; to: Key; newestFirst?: boolean; limit?: number }): Promise<unknown[]>;
  /**
   * Writes all rows or none; an undefined `row` removes. Resolves when the data will survive the end of the program.
   * A rejected write is repeated each second.
   */
  write(rows: readonly { table: string; key: Key; row?: unknown }[]): Promise<void>;
  erase(): Promise<void>;
}
/** Keys are compared text by text, in the order of their UTF-16 codes. */
export type Key = string | readonly string[];
export function indexedDbStore(name: string): Store;
export function memoryStore(): Store;

/**
 * The protocol alone, for bots and bridges: no store, no tabs. Reconnects, resumes and repeats. Call `ack` after you
 * have stored the received entries; entries without an `ack` are sent again.
 */
export function openConnection(options: ConnectionOptions): Connection;
export interface ConnectionOptions extends Pick<ChatOptions, "url" | "WebSocket" | "trace"> {
  login: Login;
  device: string;
  /** Position at which an earlier connection ended. */
  resume?: Position;
  /** With `false`, the connection neither shows its user as online nor holds back push notifications. */
  attended?: false;
}
export interface Position {
  readonly n: number;
  readonly epoch: string;
  /** Lets the node detect that it has gone back to a snapshot. Store the whole position. */
  readonly mark?: number;
}
export interface Connection extends AsyncIterable<Entry> {
  /** Sends a message, and repeats it until a node answers. */
  send(to: Conv, draft: Omit<Draft, "replyTo"> & { replyTo?: string; cid?: string }): Promise<Ops["send"]["ok"]>;
  /** Acknowledges all entries up to `n`. Store the returned position for `resume`. */
  ack(n: number): Position;
  ask: Chat["ask"];
  call: Chat["call"];
  close(): Promise<void>;
}
/** A received event. Durable events are numbered without gaps; ephemeral events have no `n`. */
export type Entry = { [Ev in keyof Events]: { ev: Ev; d: Events[Ev]; n?: number } }[keyof Events];
