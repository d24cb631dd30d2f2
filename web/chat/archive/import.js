// Import: sends the messages of an archive into a group of their own, in their order.
//
// The group is the record of the progress. Each message has its id of the archive, so an import that begins again sends
// only the missing ones.

import { allMessages, sendOnce } from "../../client/internal.js";
import { shareWithNewMembers } from "../encryption/group-history.js";
import { busyWith } from "../ui/busy-tabs.js";
import { importOf } from "../messages/imported-messages.js";
import { typeOf } from "./file-names.js";
import { askAboutLocations, prepareImportedFile } from "../media/imported-file.js";
import { divideLongMessages, draftFor } from "./outgoing-messages.js";
import { nameFor } from "./text-file.js";
import { ArchiveError } from "./zip-reader.js";

/** @import { Chat, GroupTalk, MediaFile, Message } from "../../client/rookery.js" */
/** @import { Archive, ArchivedMessage } from "./archive.js" */

/** Title until the group has its own. Always the same, so that a repeated request finds the group. */
const FIRST_TITLE = "Imported chat";
/** Unanswered messages. */
const WINDOW = 32;
/** Nodes accept 2,000 requests per second from a device. The user goes on chatting meanwhile. */
const MESSAGES_PER_SECOND = 400;
/** Files that are uploaded before it is their turn. */
const FILES_AHEAD = 4;
/** Interval in which the progress is shown, in milliseconds. */
const SHOW_EVERY = 200;

/** Refusals of a single file. The import goes on without it. */
const FILE_REFUSED = ["too_large", "gone", "bad_request"];

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** The running or last import of this page. @type {Import | undefined} */
export let current;

/** Fires `change` when a property has another value. */
export class Import extends EventTarget {
  /** @type {"running" | "stopped" | "failed" | "done"} */
  state = "running";
  /** Reason of a failure. @type {unknown} */
  problem;
  done = 0;
  total;
  /** Files that could not be imported. */
  lost = 0;
  /** @type {GroupTalk | undefined} */
  talk;

  #chat;
  #archive;
  #me;
  #messages;
  #stop = new AbortController();
  #shownAt = 0;
  /** Messages in the group, or on their way, by their ids in the archive. @type {Map<string, string | Promise<Message>>} */
  #known = new Map();
  /** @type {Map<string, Promise<MediaFile | undefined>>} */
  #uploads = new Map();
  /** Index up to which files are being uploaded. */
  #ahead = 0;
  /** Answer about the files whose location cannot be removed. @type {Promise<string> | undefined} */
  #locationAnswer;

  /**
   * @param {Chat} chat
   * @param {Archive} archive
   * @param {{ title: string, me?: string }} options `me`: the importing user in `people` of the archive.
   */
  constructor(chat, archive, { title, me }) {
    super();
    this.#chat = chat;
    this.#archive = archive;
    this.#me = me;
    this.title = title;
    this.user = chat.me.value?.user;
    this.#messages = divideLongMessages(archive.messages);
    this.total = this.#messages.length;
    current = this;
  }

  /** Begins, or goes on after an interruption. */
  async start() {
    const warn = (/** @type {Event} */ event) => event.preventDefault();
    this.#stop = new AbortController();
    this.#uploads.clear();
    this.#ahead = 0;
    this.#locationAnswer = undefined;
    this.#change({ state: "running", problem: undefined, done: 0, lost: 0 });
    window.addEventListener("beforeunload", warn);
    const leave = this.#chat.me.subscribe((me) => me?.user === this.user || this.stop());
    try {
      await busyWith(this.#run());
      this.#change({ state: "done" });
    } catch (problem) {
      this.#change(this.#stop.signal.aborted ? { state: "stopped" } : { state: "failed", problem });
    } finally {
      // Uploads that are still running end, too.
      this.#stop.abort();
      leave();
      window.removeEventListener("beforeunload", warn);
    }
  }

  stop() {
    this.#stop.abort();
  }

  /** @param {Partial<Pick<Import, "state" | "problem" | "done" | "lost" | "talk">>} changes */
  #change(changes) {
    Object.assign(this, changes);
    if (changes.state === undefined && Date.now() - this.#shownAt < SHOW_EVERY) return;
    this.#shownAt = Date.now();
    this.dispatchEvent(new Event("change"));
  }

  async #run() {
    const talk = await this.#group();
    this.#change({ talk });
    await this.#findKnown(talk);
    const space = nameFor(talk.conv);
    const started = Date.now();
    /** @type {Promise<unknown>[]} */
    const unanswered = [];
    let count = 0;
    for (const [index, message] of this.#messages.entries()) {
      this.#stop.signal.throwIfAborted();
      this.#uploadAhead();
      if (!this.#known.has(message.id)) {
        const draft = draftFor(message, {
          people: this.#archive.people,
          me: this.#me,
          now: Date.now(),
          file: await this.#fileOf(message),
          replyTo: await this.#target(message),
        });
        // The file of this message alone was lost.
        if (draft.body === "")
          draft.body = `${message.about?.name ?? message.file?.split("/").at(-1) ?? "File"} (not imported)`;
        // After a restart of the page, unsent messages are sent in the order of their ids.
        const place = index.toString(36).padStart(5, "0");
        const sending = sendOnce(talk, draft, `im-${space}-${place}-${message.id}`);
        this.#known.set(message.id, sending);
        const answer = sending.catch(ignoreRepeated);
        answer.catch(() => {
          // The import learns of a failure when it waits for the answer.
        });
        unanswered.push(answer);
        if (unanswered.length >= WINDOW) await unanswered.shift();
        count++;
        const early = started + (count / MESSAGES_PER_SECOND) * 1_000 - Date.now();
        if (early > 50) await pause(early);
      }
      this.#change({ done: this.done + 1 });
    }
    await Promise.all(unanswered);
  }

  /** Returns the group of this archive. Creates it in the first import, and again after the user has left it. */
  async #group() {
    const chat = this.#chat;
    for (let turn = 1; ; turn++) {
      const cid = `import-${this.#archive.id}-${turn}`;
      const { group } = await chat.ask("group.create", { title: FIRST_TITLE, members: [], cid });
      const talk = chat.talk(/** @type {`g:${string}`} */ (`g:${group.replace(/^g:/, "")}`));
      const info = await chat.ask("group.info", { group }).catch((error) => {
        if (error.code !== "forbidden" && error.code !== "not_found") throw error;
      });
      if (!info) continue;
      if (info.title === FIRST_TITLE && info.count === 1) await shareWithNewMembers(talk.conv);
      if (info.title === FIRST_TITLE && this.title !== FIRST_TITLE) await talk.update({ title: this.title });
      return talk;
    }
  }

  /** Finds the messages of earlier imports. @param {GroupTalk} talk */
  async #findKnown(talk) {
    this.#known.clear();
    for (let isComplete = false; !isComplete;) {
      isComplete = true;
      for await (const message of allMessages(talk)) {
        this.#stop.signal.throwIfAborted();
        const id = importOf(message)?.id;
        if (id && message.mid) this.#known.set(id, message.mid);
        // Messages of a closed tab are still on their way.
        else if (id && message.state === "waiting") isComplete = false;
      }
      if (!isComplete) await pause(500);
    }
  }

  /** @param {ArchivedMessage} message */
  async #target({ replyTo }) {
    const target = replyTo === undefined ? undefined : this.#known.get(replyTo);
    // The answer to a refused message is imported without its quote.
    return typeof target === "string" ? target : (await target?.catch(() => undefined))?.mid;
  }

  #uploadAhead() {
    for (; this.#ahead < this.#messages.length && this.#uploads.size < FILES_AHEAD; this.#ahead++) {
      const message = /** @type {ArchivedMessage} */ (this.#messages[this.#ahead]);
      if (message.file === undefined || this.#known.has(message.id)) continue;
      const upload = this.#upload(message);
      upload.catch(() => {
        // The import learns of a failure when it is the turn of the message.
      });
      this.#uploads.set(message.id, upload);
    }
  }

  /** @param {ArchivedMessage} message */
  async #fileOf({ id }) {
    const upload = this.#uploads.get(id);
    const file = await upload;
    this.#uploads.delete(id);
    if (upload && !file) this.#change({ lost: this.lost + 1 });
    return file;
  }

  /** Asks once. Without an answer the import stops, so that no file is left out by accident. @param {string} name */
  async #allowsLocation(name) {
    const stop = this.#stop;
    stop.signal.throwIfAborted();
    const answer = await (this.#locationAnswer ??= askAboutLocations(name));
    if (!answer) stop.abort();
    stop.signal.throwIfAborted();
    return answer === "import";
  }

  /** Uploads the file of a message. Without a result, this file cannot be imported. @param {ArchivedMessage} message */
  async #upload({ file = "", about = {} }) {
    const { signal } = this.#stop;
    const source = this.#archive.files.get(file);
    const name = about.name ?? file.slice(file.lastIndexOf("/") + 1);
    const type = about.type ?? typeOf(name);
    try {
      const { storeFile } = await import("../../client/rookery.js");
      const content = new File([/** @type {Blob} */ (await source?.open(signal))], name, { type });
      const { file: clean, mayHaveLocation, ...preview } = await prepareImportedFile(content);
      if (mayHaveLocation && !(await this.#allowsLocation(name))) return undefined;
      return await storeFile(this.#chat, clean, {
        ...preview,
        quality: "original",
        ...voiceOf(about),
        sticker: about.sticker,
        signal,
      });
    } catch (error) {
      const { code = "", limit } = /** @type {{ code?: string, limit?: string }} */ (error);
      if (signal.aborted || limit || !(error instanceof ArchiveError || FILE_REFUSED.includes(code))) throw error;
      return undefined;
    }
  }
}

/** @param {NonNullable<ArchivedMessage["about"]>} about */
function voiceOf({ voice }) {
  if (!voice) return {};
  const wave = atob(voice.wave.replaceAll("-", "+").replaceAll("_", "/"));
  return { voice: { ms: voice.ms, wave: Array.from(wave, (letter) => letter.charCodeAt(0)) } };
}

/** The cluster has this message already, with another description of its file. @param {{ code?: string }} error */
function ignoreRepeated(error) {
  if (error.code !== "conflict") throw error;
}
