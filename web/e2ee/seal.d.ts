/**
 * End-to-end encryption for a chat: a module apart from the client library, because it needs an MLS library.
 *
 * `openChat` needs the encryption before there is a chat. The README of the client has an example.
 */

import type { Chat, Conv, Live, Login, ReasonCode, Seal, Store } from "../client/rookery.js";

/**
 * Starts the encryption for the signed-in user, also after a later login. Keys are kept in `store`. Default: a database
 * of their own in IndexedDB, which all tabs share. It is deleted only together with the data of the chat. A chat that has
 * its data only in memory has its keys there, too. Outside a browser, `store` is needed, and must not be that of the chat.
 * Without a usable store, the device is `failed`, and all messages are refused.
 */
export function openSeal(chat: Chat, store?: Store, options?: SealOptions): Encryption;

/** Returns a new recovery code: 28 characters in blocks of four. It works after `addSpare`. */
export function createCode(): Promise<string>;
/** Returns a login by a recovery code. Rejects a mistyped code without a request. Call `recover` after the sign-in. */
export function codeLogin(url: string | readonly string[], user: string, code: string): Promise<Login>;
/** Returns the `extensions` for `navigator.credentials`, with which a passkey derives its seed. */
export function prfExtension(): AuthenticationExtensionsClientInputs;
/** Returns that seed, if the passkey has one. Never send `credential.toJSON()` to a node: it contains the seed. */
export function prfOf(credential: Credential | null): Uint8Array | undefined;

/** Secret of a spare key. In a code, blanks, punctuation, letter case and look-alikes such as O and 0 do not matter. */
export type Seed = { readonly code: string } | { readonly prf: Uint8Array };

export interface SparesState {
  /** Whether the cluster stores spare keys, this device is approved, and the user has fewer than four. */
  readonly canAdd: boolean;
  readonly list: readonly Spare[];
  /** Uses and changes by other devices, oldest first. Show them until the user has agreed. */
  readonly notices: readonly SpareNotice[];
}

export interface Spare {
  readonly name: string;
  /** `code` or `passkey`. Missing without a valid record: the key then approves a device, but opens no new backup. */
  readonly kind?: string;
  readonly addedAt?: number;
}

export interface SpareNotice {
  /** `lost`: a new device chain has ended all spare keys. */
  readonly event: "added" | "removed" | "used" | "lost";
  /** Name of the spare key. */
  readonly name?: string;
  /** Device that has made the change, or for which the key was used. */
  readonly device?: string;
}

export interface SealOptions {
  /**
   * Whether the password of an account is published, as in a demonstration. Its devices then need no approval, and
   * everybody can read its messages. Never take this answer from a node.
   */
  isPublic?(user: string): boolean;
  /**
   * Refuses a message that cannot be encrypted, also in a conversation that was never encrypted. A group is encrypted for its
   * members with keys, if it has others than the user. Requests for approval (`.device`) and hints about spare keys (`.spare`) stay clear text.
   */
  neverClearText?: boolean;
  /** Whether a group of these members is encrypted from its start, without those who have no keys. */
  startsEncrypted?(members: readonly string[]): boolean;
  /** Settings of the application for the backup, as JSON values. `get` returns undefined for the default. Only then `set` is called. */
  settings?: Record<string, { get(): unknown; set(value: any): unknown }>;
}

export interface Encryption extends Seal {
  readonly device: Live<DeviceState>;
  /** Own devices that wait for approval. */
  readonly requests: Live<readonly { readonly device: string }[]>;
  /** Earlier messages, which a new device gets from the others of the user. */
  readonly earlier: Live<EarlierState>;
  /** Time at which the user's present keys began, if this device knows it. Authors resend a message from before then only for 30 days. */
  readonly keysSince: Live<number | undefined>;
  /** Approves a device. Rejects with a text for the user if the digits are wrong. */
  approve(device: string, digits: string): Promise<void>;
  /**
   * Removes a device from the device chain, so that it can read no further message. Call it with `chat.removeDevice`.
   * Without it, the next look at the list of devices does the same, within two hours.
   */
  remove(device: string): Promise<void>;
  /** Spare keys, which approve a device after the loss of all others. `remove` takes their names, too. */
  readonly spares: Live<SparesState>;
  /** Adds a spare key, and returns its name. No device stores the seed. */
  addSpare(seed: Seed): Promise<string>;
  /** Approves this device by a spare key, and starts to load the backup. The safety number stays. */
  recover(seed: Seed): Promise<void>;
  /** Loads the spare keys again. After a new password or `logoutOthers`, codes sign in again only after this, or in an hour. */
  checkSpares(): Promise<void>;
  dismissSpareNotices(): Promise<void>;
  /** Encrypted backup on the nodes. With a spare key, devices write and read it by themselves. */
  readonly backup: Live<BackupState>;
  /**
   * Resolves when the backup has all messages of this device, and the reverse. Otherwise rejects with a `reasonCode`. `replace`
   * gives up a backup that this device cannot read: warn the user first.
   */
  backUp(options?: { replace?: boolean }): Promise<void>;
  /**
   * Opens the backup and its versions of the last 30 days, also with a removed spare key. Returns whether any has opened. An approved
   * device then loads them. `before` leaves out versions from this time on, for example since a theft.
   */
  openBackup(seed: Seed, options?: { before?: number }): Promise<boolean>;
  /**
   * Begins a new device chain with this device, after the loss of all others. All contacts see that the keys are new.
   * It ends the spare keys and the backup: ask the user first.
   */
  beginAnew(): Promise<void>;
  /** State of a conversation. The same object each time. */
  state(conv: Conv): Live<ConversationState>;
  /** Members who would keep a new group unencrypted, unless `encryptGroup` follows its creation. */
  keylessAmong(members: readonly string[]): Promise<string[]>;
  /** Size of a group of the user and these members. Warn the user before an addition that changes the size of an encrypted group. */
  groupSize(members: readonly string[]): Promise<GroupSize>;
  /**
   * Encrypts a group without its members who have no keys. This cannot be undone. Only an admin can encrypt a `large` group:
   * warn the user first. A failure before the invitation of the members leaves the group as it was.
   */
  encryptGroup(conv: Conv): Promise<void>;
  /** History for the new members of a group. The same object each time. */
  history(conv: Conv): Live<HistoryState>;
  /** Changes the setting. Only for admins of an encrypted group. While it is on, the user's `talk.add` sends the history. */
  setHistory(conv: Conv, on: boolean): Promise<void>;
  /**
   * Sends the history to members in `offers`. With `false`, declines their offers, or stops pending transfers.
   * The user's other devices drop these offers, and send nothing.
   */
  shareHistory(conv: Conv, user: string | readonly string[], agrees?: boolean): Promise<void>;
  /** Keys of a contact. Undefined: the contact has none. */
  contact(user: string): Promise<Contact | undefined>;
  /**
   * Agrees with the keys of a contact. `on` tells whether the user has compared the number, and `null` keeps that setting.
   * The contact's devices can then get the user's messages of the last 30 days again, unless `resend` is false: ask the user
   * before. For keys that are not new, `false` only clears the verification.
   */
  verify(user: string, on?: boolean | null, options?: { resend?: boolean }): Promise<void>;
  /**
   * Returns the last part of an invitation link for one person, which must reach no node. `until` is the end of the
   * invitation. This device marks the first user who answers as verified. Undefined: this device is not approved.
   */
  createProof(id: string, until: number): Promise<string | undefined>;
  /** Accepts no answer for a revoked invitation. */
  forgetProof(id: string): Promise<void>;
  /** Compares the inviter's keys with the proof in a link. If they agree, marks them as verified and answers the inviter. */
  checkProof(inviter: string, proof: string): Promise<ProofResult>;
  /** Ends the encryption. `close` is the method that encrypts a message. */
  stop(): void;
}

/**
 * `usual`: up to 500 devices. `large`: up to 2,048. Older clients cannot write in such a group if it is encrypted, so a clear one
 * stays clear until `encryptGroup`. `too-large`: no client encrypts.
 */
export type GroupSize = "usual" | "large" | "too-large";

/**
 * `different`: the nodes serve other keys than the link names, so warn the user. `unchecked`: the proof is incomplete, this
 * device is not approved, or the user has not yet agreed with changed keys of the inviter.
 */
export type ProofResult = "compared" | "different" | "unchecked";

/** Stable name of an English reason, for translations. Errors of this module have it as `reasonCode`, except rare ones. */
export type SealReasonCode =
  | "backup_off"
  | "backup_no_spare"
  | "backup_locked"
  | "backup_damaged"
  | "backup_foreign"
  | "backup_full"
  | "backup_unreachable"
  | "seal_browser_unsupported"
  | "seal_cluster_too_old"
  | "seal_device_without_keys"
  | "seal_device_not_approved"
  | "seal_users_without_keys"
  | "seal_too_many_devices"
  | "seal_new_keys" // the keys of a verified contact have changed
  | "seal_forged_chain"
  | "seal_no_key_packages"
  | "seal_text_too_long"
  | "seal_invitation_not_uploaded"
  | "seal_no_approval_request"
  | "seal_wrong_digits"
  | "seal_code_length"
  | "seal_code_mistyped"
  | "seal_spare_replaced" // of an earlier device chain, and another device has begun the present one
  | "seal_spare_unknown" // of another account, or of an earlier device chain
  | "seal_spare_removed"
  | "seal_spares_off"
  | "seal_too_many_spares"
  | "seal_device_offline" // the device to approve
  | "seal_devices_changed";

export interface DeviceState {
  /** `waiting`: another device of the user, or a spare key, must approve this one. */
  readonly state: "starting" | "active" | "waiting" | "failed";
  /**
   * The 24 digits to enter on the other device, in six blocks. Missing while `waiting`: another device has begun anew.
   * Ask the user whether this is right, and then call `verify` with the user's own name, or `beginAnew`.
   */
  readonly digits?: string;
  /** Reason for the user. Set if `failed`. */
  readonly reason?: string;
  readonly reasonCode?: SealReasonCode;
}

export interface BackupState {
  /** `off`: by the operator. `none`: no spare key. `locked`: this device needs another open one, or `openBackup`. */
  readonly state: "unknown" | "off" | "none" | "locked" | "loading" | "saved" | "failed";
  /** Time of the last write by any device. Without changes, no device writes. */
  readonly at?: number;
  readonly bytes?: number;
  /** Largest size, in bytes. */
  readonly limit?: number;
  /** Number of photos and files beyond the limit. */
  readonly filesLeftOut?: number;
  /** Loaded part, 0 to 1. Set while `loading`. */
  readonly progress?: number;
  /** Time of the first failure since the last success. */
  readonly failingSince?: number;
  readonly reasonCode?: SealReasonCode;
  /** Fault of a backup that the nodes have served. Stays for a week, also after its repair. */
  readonly notice?: "damaged" | "older" | "foreign";
  /** Number of segments that were found unreadable in the last 30 days. */
  readonly damagedParts?: number;
}

export interface EarlierState {
  /** `asked`: no other device has answered yet. `loading`: the answer has arrived. `none`: this device has not asked. */
  readonly state: "none" | "asked" | "loading" | "done";
  /** Time of the question. */
  readonly since?: number;
  /** While a large answer is `loading`: number of its entries that are stored. */
  readonly count?: number;
}

export interface ConversationState {
  /** `open`: messages are not encrypted. */
  readonly state: "checking" | "encrypted" | "open";
  /** Reason for the user why messages are not encrypted, or cannot be sent. */
  readonly reason?: string;
  readonly reasonCode?: ReasonCode;
  /** Whether the group is too large to be encrypted without an admin's `encryptGroup`. */
  readonly needsChoice?: boolean;
  /** Users whose keys have changed unexpectedly, or in whose name an unknown key can read here. `verify` removes a user from this list. */
  readonly newKeys: readonly string[];
  /**
   * Members of an encrypted group who cannot read new messages, because their keys are missing or invalid. Invalid key packages
   * show only after this device has sent a message.
   */
  readonly leftOut: readonly string[];
  /** Access of the participants who are bots, by their user names. In a group, only those with `write` get no keys. */
  readonly bots?: Readonly<Record<string, "write" | "read">>;
}

export interface HistoryState {
  readonly on: boolean;
  /** Admin who has chosen the setting. */
  readonly by?: string;
  /** New members who get the history only after `shareHistory`. Ask the user: a node can have invented them, or the setting. */
  readonly offers: readonly string[];
  /** Members to whom this device still has to send the history. */
  readonly pending: readonly string[];
}

export interface Contact {
  /** The safety number: 60 digits in blocks of five. Both users see the same one. */
  readonly number: string;
  /** Whether the user has compared the number. */
  readonly verified: boolean;
  readonly devices: readonly string[];
  /** Access of a bot, by its signed device chain. With `write`, it gets no keys of groups. Every other member reads everything. */
  readonly bot?: "write" | "read";
}
