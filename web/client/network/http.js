// HTTP: calls of the API, addresses of the nodes, and refusals.

import { judgeAnswer } from "./answers.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Calls, Codes, ReasonCode } from "../rookery.js" */

/** Time after which a call without an answer is repeated at another node. All times are in milliseconds. */
const TIMEOUT = 15_000;
/** The same for a step of a single sign-on, in which the node asks the identity provider up to five times. */
const SIGN_ON_TIMEOUT = 110_000;
/** Time for which calls avoid a node that was left for its silence. */
const AVOIDED_FOR = 30_000;

/**
 * Refusal as the protocol describes it. Only the library sets `reasonCode`, `isDowngrade`, and `proxyStatus`: the HTTP
 * status of an answer that was not a node's.
 *
 * @typedef {{ code: string, message?: string, detail?: string, retry?: boolean, retry_after_ms?: number,
 *   limit?: string, reasonCode?: string, isDowngrade?: boolean, status?: number, proxyStatus?: number }} Fault
 */

export class Refusal extends Error {
  /** @type {string | undefined} */
  user;

  /** @param {Fault} fault */
  constructor(fault) {
    super(fault.message ?? fault.detail ?? fault.code);
    /** The same as a value that can be cloned, for other tabs. */
    this.fault = fault;
    this.code = /** @type {Codes} */ (fault.code);
    this.reasonCode = /** @type {ReasonCode | undefined} */ (fault.reasonCode);
    this.limit = fault.limit;
    this.proxyStatus = fault.proxyStatus;
    this.retry = !!fault.retry;
    this.retryAfterMs = fault.retry_after_ms;
    this.isDowngrade = !!fault.isDowngrade;
  }
}

/** Returns the reason to give up because there is no connection. */
export const offline = () =>
  new Refusal({ code: "unavailable", reasonCode: "offline", message: "no connection", retry: true });

/** Addresses of the nodes. The first one is used, and the others are tried after it. */
export class Nodes {
  /** Functions that are called after a change of the present node or of the list. @type {Set<(silent: string[]) => void>} */
  listeners = new Set();

  #isDirect = false;
  #given;
  /** Domain of several nodes with names of their own. It is tried last. */
  #shared = "";
  /** End of the requests to each node, with the time until which the node is avoided. @type {Map<string, { end: AbortController, until: number }>} */
  #requests = new Map();

  /** @param {string | readonly string[]} urls */
  constructor(urls) {
    this.urls = this.#given = [urls].flat().map((url) => url.replace(/\/+$/, ""));
  }

  /** Selects the next address, after a lost connection (`wasOpen`) or a failed attempt. @param {boolean} [wasOpen] */
  next(wasOpen) {
    // A proxy may be the only way to the cluster, so it is tried again first.
    if (!wasOpen || this.#isDirect) this.urls = [...this.urls.slice(1), this.urls[0]];
  }

  /** Returns the addresses for a standby connection. A proxy is first, because it can lead to another node. */
  forStandby() {
    return this.urls.slice(this.#isDirect ? 1 : 0);
  }

  /** Selects the address of a new connection, and ends the requests to the silent ones that it has replaced. @param {string} url @param {string[]} silent */
  reached(url, silent) {
    const at = Math.max(this.urls.indexOf(url), 0);
    this.#arrange([url, ...this.urls.slice(at), ...this.urls]);
    for (const left of silent) {
      const { end } = this.#requestsTo(left);
      this.#requests.set(left, { end, until: Date.now() + AVOIDED_FOR });
      end.abort();
    }
    // A proxy that leads to another node now loses only its running requests.
    if (this.#requests.get(url)?.end.signal.aborted) this.#requests.delete(url);
    for (const listener of this.listeners) listener(silent);
  }

  /** Returns a signal that aborts when the client leaves a node for its silence. @param {string} url */
  signalOf(url) {
    return this.#requestsTo(url).end.signal;
  }

  /** @param {string} url */
  #requestsTo(url) {
    const known = this.#requests.get(url);
    const requests = known && Date.now() < known.until ? known : { end: new AbortController(), until: Infinity };
    this.#requests.set(url, requests);
    return requests;
  }

  /** Adds addresses that a node has named. @param {readonly string[]} urls */
  learn(urls) {
    // An address that several nodes share is that of a proxy.
    this.#isDirect = urls.filter((url) => url === this.urls[0]).length === 1;
    this.#extend(this.urls, urls);
  }

  /** Replaces the addresses that nodes have named. The present one stays. @param {readonly string[]} urls */
  replace(urls) {
    const stays = (/** @type {string} */ url) => url === this.urls[0] || [...urls, ...this.#given].includes(url);
    this.#extend(this.urls.filter(stays), urls);
  }

  /** @param {string[]} known @param {readonly string[]} more */
  #extend(known, more) {
    // A client that uses https never changes to http. Pages could not do that either.
    const [scheme] = known[0].split("/");
    this.#arrange([...known, ...more.filter((url) => url.startsWith(scheme))]);
    for (const listener of this.listeners) listener([]);
  }

  /** @param {string[]} urls */
  #arrange([first, ...others]) {
    const isShared = (/** @type {string} */ url) => Number(url === this.#shared);
    this.urls = [...new Set([first, ...others.sort((a, b) => isShared(a) - isShared(b))])];
  }

  /**
   * Uses the own name of the connected node, if the present address is a domain that several nodes share. Requests to
   * the domain could reach a dead machine.
   *
   * @param {string} node
   */
  focus(node) {
    const [shared, ...others] = this.urls;
    const own = shared.replace("://", `://${node}.`);
    if (!others.includes(own)) return;
    this.#isDirect = true;
    this.#shared = shared;
    this.#extend([own, ...this.urls], []);
  }

  /** Selects the address that follows the present connection. @param {string} url */
  prefer(url) {
    this.#isDirect = true;
    this.urls = [...new Set([this.urls[0], url, ...this.urls])];
  }

  /**
   * Makes a call of the HTTP API. Calls that are safe to repeat are repeated at the other nodes.
   *
   * @template {keyof Calls} C
   * @param {C} call
   * @param {Calls[C]["given"]} given
   * @param {string} [token]
   * @param {Pick<RequestInit, "keepalive" | "signal"> & { cancel?: AbortSignal }} [options] Both signals end the call. With
   *   `signal`, it stays at a node that the client leaves.
   * @returns {Promise<Calls[C]["ok"]>}
   */
  async call(call, given, token, { cancel, ...options } = {}) {
    const [method, template] = call.split(" ");
    /** @type {Record<string, any>} */
    const rest = JSON.parse(JSON.stringify(given));
    let path = template.replace(/{(\w+)}/g, (_, name) => {
      const value = rest[name];
      delete rest[name];
      return encodeURIComponent(value);
    });
    /** @type {Record<string, string>} */
    const headers = token ? { authorization: `Bearer ${token}` } : {};
    let body;
    if (method[0] === "P") {
      headers["content-type"] = "application/json";
      body = JSON.stringify(rest);
    } else path += `?${new URLSearchParams(rest)}`;
    const isSafe = method !== "POST" || rest.cid || /r$|n$|chains$/.test(template);
    const expected = template.startsWith("/v1/docs") ? /^text\// : undefined;
    for (let attempt = 0, turn = 0, present = ""; ; attempt++) {
      // A node that the client has just reached is the best next choice.
      if (present !== this.urls[0]) [present, turn] = [this.urls[0], 0];
      const url = this.urls[turn++ % this.urls.length];
      /** @type {Fault} */
      let fault;
      const left = options.signal ?? this.signalOf(url);
      const end = new AbortController();
      const abort = () => end.abort();
      const timer = setTimeout(abort, /sso.(start|code)/.test(path) ? SIGN_ON_TIMEOUT : TIMEOUT);
      const signals = cancel ? [left, cancel] : [left];
      for (const signal of signals) signal.addEventListener("abort", abort);
      try {
        for (const signal of signals) signal.throwIfAborted();
        const response = await fetch(url + path, { ...options, method, headers, body, signal: end.signal });
        const found = await judgeAnswer(response, expected);
        const isJson = /json(;|$)/.test(response.headers.get("content-type") ?? "");
        if (!found) return await (isJson ? response.json() : response.text());
        fault = found;
      } catch {
        // JavaScript does not tell these two causes apart.
        const message = `${url} cannot be reached, or its setting \`[http] cors_origins\` lacks this page`;
        fault = { code: "unavailable", reasonCode: "unreachable", message, retry: true };
      } finally {
        clearTimeout(timer);
        for (const signal of signals) signal.removeEventListener("abort", abort);
      }
      if (options.signal?.aborted || cancel?.aborted) throw new Refusal(fault);
      const wait = fault.retry_after_ms ?? 100 * attempt;
      if (!isSafe || !fault.retry || attempt > this.urls.length + 2 || wait > 5_000) throw new Refusal(fault);
      await new Promise((resolve) => setTimeout(resolve, timerDelay(wait)));
    }
  }
}
