// Player: serves videos to the service worker of the chat, which gives them to `<video>`. A video plays at once, and from
// any place.

import { safeTypeOf } from "./blob-url.js";
import { filesOf } from "./files.js";
import { contentOf } from "./open.js";

/** @import { MediaFile, Message } from "../rookery.js" */
/** @import { Host } from "./host.js" */

/** Part of a video that is kept while the page is open, in bytes. */
const BLOCK = 2 ** 18;
/** Time for the answer of a service worker that can play videos, in milliseconds. */
const WORKER_WAIT = 1_000;
/** Interval of the messages that keep the worker running, in milliseconds. Firefox ends it after 30 seconds without one. */
const KEEP_ALIVE = 10_000;

/** Videos by the last part of their addresses. @type {Map<string, Video>} */
const videos = new Map();
/** Address of all videos, if the service worker can play them. @type {Promise<string | undefined> | undefined} */
let folder;

/**
 * Returns an address that plays a video, or undefined without a service worker.
 *
 * @param {Host} chat @param {MediaFile} file @param {Message} [message]
 */
export async function playerUrl(chat, file, message) {
  const { serviceWorker } = navigator;
  if (!serviceWorker?.controller) return;
  folder ??= findFolder(serviceWorker);
  const address = await folder;
  if (!address) return;
  const name = file.id ?? "";
  if (!videos.has(name)) videos.set(name, new Video(chat, file, message));
  return address + name;
}

/** @param {ServiceWorkerContainer} serviceWorker @returns {Promise<string | undefined>} */
function findFolder(serviceWorker) {
  const { port1, port2 } = new MessageChannel();
  serviceWorker.addEventListener("message", ({ data, ports }) => {
    // Installed service workers use the words `film` and `films`.
    if (data.film) serve(videos.get(data.film), data.range, ports[0]);
  });
  serviceWorker.startMessages();
  return new Promise((resolve) => {
    port1.onmessage = ({ data }) => resolve(data);
    setTimeout(() => resolve(undefined), WORKER_WAIT);
    serviceWorker.controller?.postMessage("films", [port2]);
  });
}

/**
 * Answers a request for a video: first with its size, and then with a part for each message of the worker.
 *
 * @param {Video | undefined} video @param {string | null} range @param {MessagePort} port
 */
function serve(video, range, port) {
  if (!video) return port.postMessage({});
  const { size } = video.file;
  const [, from = "0", last = ""] = /^bytes=(\d+)-(\d*)$/.exec(range ?? "") ?? [];
  const to = Math.min(Number(last || Infinity) + 1, size);
  const stop = new AbortController();
  const parts = video.read(Number(from), to, stop.signal);
  const timer = setInterval(() => navigator.serviceWorker.controller?.postMessage("alive"), KEEP_ALIVE);
  stop.signal.onabort = () => clearInterval(timer);
  port.onmessage = async ({ data }) => {
    if (data === "stop") return stop.abort();
    try {
      const { value } = await parts.next();
      port.postMessage({ part: value }, value ? [value.buffer] : []);
      if (!value) stop.abort();
    } catch (error) {
      stop.abort();
      port.postMessage({ error: `${error}` });
    }
  };
  if (Number(from) >= to) stop.abort();
  port.postMessage({ size, type: safeTypeOf(video.file), from: Number(from), to });
}

class Video {
  #chat;
  #message;
  /**
   * Parts that are on this device, by their numbers. Another user has written the size of the file, so there is no list of
   * all parts.
   *
   * @type {Map<number, Blob>}
   */
  #blocks = new Map();
  #isKept = false;

  /** @param {Host} chat @param {MediaFile} file @param {Message} [message] */
  constructor(chat, file, message) {
    this.#chat = chat;
    this.#message = message;
    this.file = file;
  }

  /** @param {number} from @param {number} to @param {AbortSignal} signal */
  async *read(from, to, signal) {
    for (let number = Math.floor(from / BLOCK); number * BLOCK < to;) {
      for await (const block of this.#load(number, to, signal)) {
        const begin = number++ * BLOCK;
        yield new Uint8Array(await block.slice(Math.max(from - begin, 0), to - begin).arrayBuffer());
      }
    }
  }

  /**
   * Returns blocks up to the next one that is known.
   *
   * @param {number} number @param {number} to @param {AbortSignal} signal
   * @returns {AsyncGenerator<Blob, void>}
   */
  async *#load(number, to, signal) {
    const known = this.#blocks.get(number);
    if (known) return yield known;
    const next = Math.min(...[...this.#blocks.keys()].filter((other) => other > number));
    const end = Math.min(next * BLOCK, Math.ceil(to / BLOCK) * BLOCK, this.file.size);
    /** @type {Uint8Array<ArrayBuffer>[]} */
    let parts = [];
    let at = number * BLOCK;
    for await (let part of contentOf(this.#chat, this.file, { from: at, to: end, signal })) {
      while (part.length) {
        const missing = Math.min((number + 1) * BLOCK, end) - at;
        const used = part.subarray(0, missing);
        parts.push(used);
        at += used.length;
        part = part.subarray(missing);
        if (used.length < missing) break;
        const block = new Blob(parts);
        parts = [];
        this.#blocks.set(number++, block);
        yield block;
      }
    }
    if (!this.#isKept && this.#blocks.size * BLOCK >= this.file.size) {
      this.#isKept = true;
      const sorted = [...this.#blocks].sort(([a], [b]) => a - b);
      void filesOf(this.#chat).keep(this.file.id ?? "", new Blob(sorted.map(([, block]) => block)), this.#message);
    }
  }
}
