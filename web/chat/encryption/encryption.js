// Encryption: loads and starts the code that encrypts messages.

import { live, timerDelay } from "../../client/internal.js";
import { isInventedGroup, isPublicAccount } from "../demo/demo.js";
import { ACCOUNT_NOTICE, takeNotice } from "../notifications/account-notice.js";
import { savedSettings } from "./saved-settings.js";
import { watchPasskeys } from "./stale-passkeys.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("../../client/rookery.js").Events["message"]} Received */
/** @typedef {import("../../client/rookery.js").Seal} Seal */
/** @typedef {import("../../e2ee/seal.js").Encryption} Encryption */
/** @typedef {import("../../e2ee/seal.js").ConversationState} State */
/** Shows an error, and returns the function that removes it. @typedef {(error: unknown) => () => void} ShowFailure */

/** A file without imports, so that another address is enough to load it again. */
const PART = new URL("../../e2ee/seal.js", import.meta.url).href;
/** Device whose keys the contacts have been told of. */
const ANNOUNCED = "keys-announced";
/** Time until another attempt to load the part. All times are in milliseconds. */
const RETRY_MS = 3_000;
/** Times between looks for new devices in the list of devices. */
const PAUSES_MS = [1_000, 2_000, 4_000, 8_000, 16_000];

/** @param {number} ms @returns {Promise<undefined>} */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, timerDelay(ms), undefined));

/** The running encryption. Undefined until it is loaded. */
export const encryption = live(/** @type {Encryption | undefined} */ (undefined));

/** Own devices that wait for approval, with their names. */
export const requests = live(/** @type {readonly { device: string, name: string }[]} */ ([]));

/** @type {Seal | undefined} */
let seal;

/** Tells whether the contacts know the keys of this device, once that is decided. */
let announcing = Promise.resolve(true);

/**
 * Starts the encryption. Returns functions for the library that wait for it.
 *
 * @param {Chat} chat @param {ShowFailure} [showFailure]
 * @returns {Seal}
 */
export function startEncryption(chat, showFailure = () => () => {}) {
  if (seal) return seal;
  const starting = start(chat, showFailure);
  seal = {
    // Settings such as pinned conversations are for all devices of the user, also for those without approval.
    close: async (conv, content, cid) =>
      content.kind === ".state" ? content : (await starting).close(conv, content, cid),
    open(message) {
      const { kind, from } = message;
      if (kind === ACCOUNT_NOTICE && from === chat.me.value?.user) takeNotice(from, message);
      return open(starting, message);
    },
    ready: starting,
  };
  return seal;
}

/** @param {Chat} chat @param {ShowFailure} showFailure */
async function start(chat, showFailure) {
  const part = await load(showFailure);
  await /** @type {import("../../client/internal.js").Client} */ (chat).ready;
  const running = part.openSeal(chat, undefined, {
    isPublic: isPublicAccount,
    startsEncrypted: (members) => isInventedGroup(chat.me.value?.user ?? "", members),
    settings: savedSettings(chat),
  });
  encryption.set(running);
  watchPasskeys(chat, running);
  running.requests.subscribe(() => void checkRequests(chat));
  running.device.subscribe(({ state }) => {
    const device = chat.me.value?.device ?? "";
    if (state === "active" && localStorage.getItem(ANNOUNCED) !== device) {
      localStorage.setItem(ANNOUNCED, device);
      announcing = import("./new-device-announcement.js").then(
        ({ announce }) => announce(chat, running).then(() => true),
        () => {
          // Without the module, the next start of the page tries again.
          localStorage.removeItem(ANNOUNCED);
          return false;
        },
      );
    }
  });
  return running;
}

/** Resolves when this device waits for approval, or has active keys and has announced them. False after a failure. */
export async function keysSetUp() {
  for await (const running of encryption) {
    for await (const { state } of running?.device ?? [])
      if (state !== "starting") return state !== "failed" && announcing;
  }
  return false;
}

/** @param {ShowFailure} showFailure @returns {Promise<typeof import("../../e2ee/seal.js")>} */
async function load(showFailure) {
  let removeFailure;
  for (let attempt = 0; ; attempt++) {
    try {
      // Some browsers remember that an address has failed.
      const part = await import(attempt ? `${PART}?${attempt}` : PART);
      removeFailure?.();
      return part;
    } catch (error) {
      removeFailure ??= showFailure(error);
    }
    // Nothing is sent unencrypted only because a file did not arrive.
    await pause(RETRY_MS);
  }
}

/**
 * Decrypts a message. A message for other devices loses its content, so that no search finds it.
 *
 * @param {Promise<Encryption>} starting
 * @param {Received} message
 */
async function open(starting, message) {
  const { kind = "", body = "" } = message;
  const isPlain = !/^(\.?mls|\.device|\.delete)$/.test(kind);
  // Clear text waits, too: only the encryption knows whether it needs a mark.
  const running = await starting;
  try {
    return await running.open(message);
  } catch (error) {
    console.debug("cannot decrypt a message:", error);
    return { kind, body: isPlain ? body : "" };
  }
}

/**
 * Finds out which of the waiting devices are still signed in.
 *
 * @param {Chat} chat
 */
export async function checkRequests(chat) {
  for (const ms of PAUSES_MS) {
    const asking = encryption.value?.requests.value ?? [];
    // After a failure, the known devices stay: the user may be approving one of them.
    const devices = asking.length ? await chat.devices().catch(() => undefined) : [];
    const signedIn = devices?.map(({ device, label }) => ({ device, name: label || device })) ?? requests.value;
    const present = asking.flatMap(({ device }) => signedIn.filter((each) => each.device === device));
    if (JSON.stringify(present) !== JSON.stringify(requests.value)) requests.set(present);
    if (devices && present.length === asking.length) return;
    // A new device is in the list once it has connected.
    await pause(ms);
  }
}

/**
 * State of a conversation, to be subscribed.
 *
 * @param {Conv} conv
 * @returns {{ subscribe(listener: (state: State) => void): () => void }}
 */
export function encryptionOf(conv) {
  return {
    subscribe(listener) {
      let end = () => {};
      const endAll = encryption.subscribe((running) => {
        end();
        end = () => {};
        if (running) end = running.state(conv).subscribe(listener);
        else listener({ state: "checking", newKeys: [], leftOut: [] });
      });
      return () => {
        endAll();
        end();
      };
    },
  };
}
