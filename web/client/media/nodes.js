// Nodes: requests to the media service of a node, and the change to another node after a failure.

import { ProxyWatch, judgeAnswer } from "../network/answers.js";
import { Nodes, Refusal, offline } from "../network/http.js";
import { startRetryTimer } from "./retry-timer.js";

/** @import { Calls } from "../rookery.js" */
/** @import { Host } from "./host.js" */

/** Address and limits of a media service. @typedef {Calls["GET /v1/media"]["ok"]} Service */

/** Time without an answer after which a request has failed. All times are in milliseconds. */
const TIMEOUT = 60_000;
const FIRST_PAUSE = 200;
const LONGEST_PAUSE = 30_000;
/** The user learns of a longer wait that a node asks for, such as until the next day. */
const LONGEST_WAIT = 300_000;

/** Pauses until the time is over, the connection is back, or the signal ends. @param {Host} chat @param {number} time @param {AbortSignal} [signal] */
async function pause(chat, time, signal) {
  let stop = () => {};
  await new Promise((resolve) => {
    stop = startRetryTimer(chat, time, () => resolve(undefined));
    signal?.addEventListener("abort", resolve);
  });
  stop();
}

/** Media service of one node. */
export class Node {
  /** Whether the node has taken a part of a file. */
  hasStored = false;
  #token;

  /** @param {Service} service @param {string} [token] @param {AbortSignal} [left] Aborts when the client leaves the node, or has a new socket. */
  constructor(service, token, left) {
    this.service = service;
    this.left = left;
    this.#token = token;
  }

  /**
   * Makes a request. Rejects with a {@link Refusal} unless the answer is good.
   *
   * @param {string} method
   * @param {string} path
   * @param {{ headers?: Record<string, string>, body?: Uint8Array, signal?: AbortSignal, cache?: RequestCache }} [options]
   */
  async ask(method, path, { headers, body, signal, cache } = {}) {
    // The time ends with the headers of the answer. A download may take longer.
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), TIMEOUT);
    try {
      const response = await fetch(this.service.url + path, {
        method,
        cache,
        headers: { ...(this.#token && { authorization: `Bearer ${this.#token}` }), ...headers },
        body: /** @type {Uint8Array<ArrayBuffer>} */ (body),
        signal: AbortSignal.any([late.signal, signal ?? [], this.left ?? []].flat()),
      });
      const fault = await judgeAnswer(response);
      if (fault) throw Object.assign(new Refusal(fault), { status: fault.status });
      this.hasStored ||= method === "PATCH";
      return response;
    } catch (error) {
      if (error instanceof Refusal || signal?.aborted) throw error;
      throw offline();
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Nodes that were asked, with their media services. `socket` aborts when the chat has a new one. @typedef {{ turn: number, services: Map<string, Service>, socket: AbortController }} Known */
/** @type {WeakMap<Host, Known>} */
const known = new WeakMap();

/** @param {Host} chat */
function knownTo(chat) {
  let nodes = known.get(chat);
  if (nodes) return nodes;
  const own = (nodes = { turn: 0, services: new Map(), socket: new AbortController() });
  known.set(chat, nodes);
  let before = chat.link.value.state;
  chat.link.subscribe(({ state }) => {
    // Running requests have probably lost their connections with the old socket, and would wait for their timeouts.
    if (state === "catching-up" && state !== before) {
      own.socket.abort();
      own.socket = new AbortController();
    }
    before = state;
  });
  return nodes;
}

/**
 * Acts at a node. After a failure that may pass, acts again at the next one.
 *
 * @template T
 * @param {Host} chat
 * @param {(node: Node) => Promise<T>} act
 * @param {{ signal?: AbortSignal, isEndless?: boolean }} [options] `isEndless`: goes on until it succeeds, is refused for
 *   good, or is cancelled. Default: each node gets one attempt, and two more follow.
 * @returns {Promise<T>}
 */
export async function atNode(chat, act, { signal, isEndless } = {}) {
  await chat.signedIn;
  const { user } = chat;
  const nodes = knownTo(chat);
  let left = isEndless ? Infinity : chat.nodes.urls.length + 1;
  /** Nodes in turn that run without a media service. */
  let missing = 0;
  const proxy = new ProxyWatch();
  for (let wait = FIRST_PAUSE; ; wait = Math.min(wait * 2, LONGEST_PAUSE)) {
    signal?.throwIfAborted();
    // A retry must not use the token of the next user.
    if (chat.user !== user)
      throw new Refusal({ code: "unauthenticated", reasonCode: "session_ended", message: "the session has ended" });
    const { urls } = chat.nodes;
    const url = urls[nodes.turn % urls.length];
    const silence = chat.nodes.signalOf(url);
    const { signal: socket } = nodes.socket;
    const ended = AbortSignal.any([socket, silence ?? []].flat());
    /** @type {Node | undefined} */
    let node;
    const attempt = async (/** @type {string | undefined} */ token) => {
      const service =
        nodes.services.get(url) ?? (await new Nodes(url).call("GET /v1/media", {}, token, { signal: ended }));
      nodes.services.set(url, service);
      node = new Node(service, token, ended);
      return act(node);
    };
    try {
      const { session } = chat;
      return await (session ? session.withToken(attempt) : attempt(undefined));
    } catch (error) {
      if (signal?.aborted || !(error instanceof Refusal)) throw error;
      if (socket.aborted && error.retry && !error.retryAfterMs) {
        wait = FIRST_PAUSE;
        continue;
      }
      left--;
      if (node?.hasStored) proxy.advanced();
      const lasting = proxy.failed(error.fault, chat.link.value.state === "live");
      if (lasting) throw new Refusal(lasting);
      // The address of the service may have changed.
      nodes.services.delete(url);
      missing = !node && error.code === "not_found" ? missing + 1 : 0;
      if (missing >= urls.length)
        throw new Refusal({
          code: "not_found",
          reasonCode: "no_media_service",
          message: "this cluster has no media service",
        });
      const { retryAfterMs = 0 } = error;
      if (!(error.retry || missing) || left < 0 || retryAfterMs > LONGEST_WAIT) throw error;
      // Only the operator can help, so the user learns of it.
      if (error.limit === "disk_space") throw error;
      nodes.turn++;
      await pause(chat, Math.max(wait * (0.5 + Math.random() / 2), retryAfterMs), signal);
    }
  }
}
