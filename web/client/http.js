// HTTP: calls of the API, addresses of the nodes, and refusals.

/** @import { Calls, Codes, ReasonCode } from "./rookery.js" */

/** Time after which a call without an answer is repeated at another node, in milliseconds. */
const TIMEOUT = 15_000;

/**
 * Refusal as the protocol describes it. Only the library sets `reasonCode` and `isDowngrade`.
 *
 * @typedef {{ code: string, message?: string, detail?: string, retry?: boolean, retry_after_ms?: number,
 *   limit?: string, reasonCode?: string, isDowngrade?: boolean }} Fault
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
  #isDirect = false;

  /** @param {string | readonly string[]} urls */
  constructor(urls) {
    this.urls = [urls].flat().map((url) => url.replace(/\/+$/, ""));
  }

  /** Selects the next address, after a lost connection (`wasOpen`) or a failed attempt. @param {boolean} [wasOpen] */
  next(wasOpen) {
    // A proxy may be the only way to the cluster, so it is tried again first.
    if (!wasOpen || this.#isDirect) this.urls.push(/** @type {string} */ (this.urls.shift()));
  }

  /** Adds addresses that a node has named. @param {readonly string[]} urls */
  learn(urls) {
    this.#isDirect = urls.includes(this.urls[0]);
    // A client that uses https never changes to http. Pages could not do that either.
    const [scheme] = this.urls[0].split("/");
    this.urls = [...new Set([...this.urls, ...urls.filter((url) => url.startsWith(scheme))])];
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
   * @param {Pick<RequestInit, "keepalive">} [options]
   * @returns {Promise<Calls[C]["ok"]>}
   */
  async call(call, given, token, options) {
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
    const isSafe = method !== "POST" || rest.cid || /r$|n$/.test(template);
    for (let attempt = 0; ; attempt++) {
      const url = this.urls[attempt % this.urls.length];
      /** @type {Fault} */
      let fault;
      try {
        const response = await fetch(url + path, {
          ...options,
          method,
          headers,
          body,
          signal: AbortSignal.timeout(TIMEOUT),
        });
        const isJson = /json$/.test(response.headers.get("content-type") ?? "");
        const answer = await (isJson ? response.json() : response.text());
        if (response.ok) return answer;
        fault = { code: "unavailable", ...answer };
      } catch {
        // JavaScript does not tell these two causes apart.
        const message = `${url} cannot be reached, or its setting \`[http] cors_origins\` lacks this page`;
        fault = { code: "unavailable", reasonCode: "unreachable", message, retry: true };
      }
      const wait = fault.retry_after_ms ?? 100 * attempt;
      if (!isSafe || !fault.retry || attempt > this.urls.length + 2 || wait > 5_000) throw new Refusal(fault);
      await new Promise((resolve) => setTimeout(resolve, wait));
    }
  }
}
