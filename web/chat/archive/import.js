// Import: sends the messages of an archive into a group of their own, in their order.
//
// The group is the record of the progress. An import that begins again compares the archive with it, and sends only what is
// missing.

import { LATE_FILE, sendOnce, timerDelay } from "../../client/internal.js";
import { shareWithNewMembers } from "../encryption/group-history.js";
import { busyWith } from "../ui/busy-tabs.js";
import { placeholderFor } from "../messages/missing-files.js";
import { isImported, knownIn, writableGroup } from "./earlier-imports.js";
import { typeOf } from "./file-names.js";
import { planImport } from "./import-plan.js";
import { askAboutLocations, prepareImportedFile } from "../media/imported-file.js";
import { voiceOf } from "../media/imported-voice.js";
import { draftFor, mediaBody } from "./outgoing-messages.js";
import { nameFor } from "./text-file.js";
import { ArchiveError } from "./zip-reader.js";

/** @import { Chat, GroupTalk, MediaFile, Message } from "../../client/rookery.js" */
/** @import { Archive, ArchivedMessage } from "./archive.js" */
/** @import { Known, Step } from "./import-plan.js" */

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
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, timerDelay(ms)));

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
  /** Messages and files that the chat has got. */
  added = 0;
  /** Files that could not be imported. */
  lost = 0;
  /** @type {GroupTalk | undefined} */
  talk;

  #chat;
  #archive;
  #me;
  /** @type {Step[]} */
  #steps = [];
  #stop = new AbortController();
  #shownAt = 0;
  /** Messages in the group, or on their way, by their ids in the archive. @type {Map<string, string | Promise<Message>>} */
  #known = new Map();
  /** @type {Map<Step, Promise<MediaFile | undefined>>} */
  #uploads = new Map();
  /** Index up to which files are being uploaded. */
  #ahead = 0;
  /** Answer about the files whose location cannot be removed. @type {Promise<string> | undefined} */
  #locationAnswer;

  /**
   * @param {Chat} chat
   * @param {Archive} archive
   * @param {{ title: string, me?: string, talk?: GroupTalk }} options `me`: the importing user in `people` of the archive.
   *   `talk`: the group of an earlier import, in the place of a new one.
   */
  constructor(chat, archive, { title, me, talk }) {
    super();
    this.#chat = chat;
    this.#archive = archive;
    this.#me = me;
    this.title = title;
    this.user = chat.me.value?.user;
    this.talk = talk;
    this.total = archive.messages.length;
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
    const talk = this.talk ?? (await this.#newGroup());
    this.#change({ talk });
    this.#steps = planImport(await this.#knownIn(talk), this.#archive, this.#me).steps;
    this.total = this.#steps.length;
    this.#known = new Map(this.#steps.flatMap(({ message, known }) => (known?.mid ? [[message.id, known.mid]] : [])));
    const space = nameFor(talk.conv);
    const started = Date.now();
    /** @type {Promise<unknown>[]} */
    const unanswered = [];
    let count = 0;
    for (const [index, step] of this.#steps.entries()) {
      this.#stop.signal.throwIfAborted();
      this.#uploadAhead();
      const draft = await this.#draftFor(step);
      if (draft) {
        // After a restart of the page, unsent messages are sent in the order of their ids.
        const place = index.toString(36).padStart(5, "0");
        const sending = sendOnce(talk, draft, `${step.known ? "if" : "im"}-${space}-${place}-${step.id}`);
        if (!step.known) this.#known.set(step.message.id, sending);
        const answer = sending.then(() => void this.added++, ignoreRepeated);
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

  /** Returns nothing if the chat lacks nothing that the archive can give. @param {Step} step */
  async #draftFor(step) {
    const { message, id, known, action } = step;
    if (action === "skip") return undefined;
    const file = await this.#fileOf(step);
    if (known) return file && { kind: LATE_FILE, body: mediaBody(file, message.text), replyTo: known.mid, ttl: 0 };
    const isLost = message.file !== undefined && !file;
    const text = isLost
      ? placeholderFor({ name: nameOf(message), caption: message.text, isRefused: true })
      : message.text;
    const context = { people: this.#archive.people, me: this.#me, now: Date.now() };
    return draftFor({ ...message, id, text }, { ...context, file, replyTo: await this.#target(message) });
  }

  /** Creates a group. An import that has ended before its first message has left one, which is used instead. */
  async #newGroup() {
    const chat = this.#chat;
    for (let turn = 1; ; turn++) {
      const cid = `import-${this.#archive.id}-${turn}`;
      const { group } = await chat.ask("group.create", { title: FIRST_TITLE, members: [], cid });
      const talk = chat.talk(/** @type {`g:${string}`} */ (`g:${group.replace(/^g:/, "")}`));
      const info = await writableGroup(chat, group);
      if (info?.count !== 1 || (await isImported(chat, talk.conv, true))) continue;
      if (info.title === FIRST_TITLE) await shareWithNewMembers(talk.conv);
      if (info.title !== this.title) await talk.update({ title: this.title });
      return talk;
    }
  }

  /** Returns the messages of earlier imports, in their order. @param {GroupTalk} talk */
  async #knownIn(talk) {
    for (;;) {
      /** @type {Known[]} */
      const known = [];
      for await (const each of knownIn(this.#chat, talk, this.#archive)) {
        this.#stop.signal.throwIfAborted();
        known.push(each);
      }
      if (known.every(({ mid }) => mid)) return known.reverse();
      // Messages of a closed tab are still on their way.
      await pause(500);
    }
  }

  /** @param {ArchivedMessage} message */
  async #target({ replyTo }) {
    const target = replyTo === undefined ? undefined : this.#known.get(replyTo);
    // The answer to a refused message is imported without its quote.
    return typeof target === "string" ? target : (await target?.catch(() => undefined))?.mid;
  }

  #uploadAhead() {
    for (; this.#ahead < this.#steps.length && this.#uploads.size < FILES_AHEAD; this.#ahead++) {
      const step = this.#steps[this.#ahead];
      if (step.message.file === undefined || step.action === "skip") continue;
      const upload = this.#upload(step.message);
      upload.catch(() => {
        // The import learns of a failure when it is the turn of the message.
      });
      this.#uploads.set(step, upload);
    }
  }

  /** @param {Step} step */
  async #fileOf(step) {
    const upload = this.#uploads.get(step);
    const file = await upload;
    this.#uploads.delete(step);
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
  async #upload(message) {
    const { file = "", about = {} } = message;
    const { signal } = this.#stop;
    const source = this.#archive.files.get(file);
    const name = nameOf(message);
    const type = about.type ?? typeOf(name);
    try {
      const { storeFile } = await import("../../client/rookery.js");
      const content = new File([/** @type {Blob} */ (await source?.open(signal))], name, { type });
      const prepared = await prepareImportedFile(content, signal);
      if (!prepared) return undefined;
      const { file: clean, mayHaveLocation, ...preview } = prepared;
      if (mayHaveLocation && !(await this.#allowsLocation(name))) return undefined;
      return await storeFile(this.#chat, clean, {
        ...preview,
        quality: "original",
        voice: about.voice && (await voiceOf(clean, about.voice)),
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

/** Returns the name of the file of a message. @param {ArchivedMessage} message */
const nameOf = ({ file = "", about }) => about?.name || file.slice(file.lastIndexOf("/") + 1);

/** The cluster has this message already, with another description of its file. @param {{ code?: string }} error */
function ignoreRepeated(error) {
  if (error.code !== "conflict") throw error;
}
