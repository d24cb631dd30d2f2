// Answers: tells a node's HTTP answer from that of a proxy or a captive portal. Only a node's own answer is final.

/** @import { Fault } from "./http.js" */

/** Media types of the API's answers with a body: JSON or bytes. */
const DATA = /json|octet-stream/;
/** Statuses about the size of a request. The same request would get them again. */
const TOO_LARGE = [413, 414, 431];
/** Longest wait that a proxy can ask for, in milliseconds. */
const FOREIGN_WAIT_MAX = 30_000;
/** Time for which a proxy must refuse a request beside a working socket, until the user learns of it. */
const LASTING_AFTER = 60_000;

/**
 * Returns the fault in an answer, or nothing for a node's success. Reads the body of an error.
 *
 * @param {Response} response @param {RegExp} [expected] Media types with which a node answers this request.
 * @returns {Promise<Fault | undefined>}
 */
export async function judgeAnswer(response, expected = DATA) {
  const { ok, status, headers } = response;
  const type = headers.get("content-type") ?? "";
  // Some proxies give a type to answers without a body.
  if (ok && (expected.test(type) || [201, 204, 206].includes(status) || headers.get("upload-offset"))) return;
  const wait = Number(headers.get("retry-after")) * 1_000 || undefined;
  const problem = !ok && /json/.test(type) && (await problemIn(response, type));
  if (problem) return { retry_after_ms: wait, ...problem, status };
  const message = `a proxy or a portal answers with status ${status}`;
  const fault = { message, proxyStatus: status };
  if (TOO_LARGE.includes(status)) return { ...fault, code: "too_large", reasonCode: "proxy_refused", retry: false };
  const retry_after_ms = wait && Math.min(wait, FOREIGN_WAIT_MAX);
  return { ...fault, code: "unavailable", reasonCode: "unreachable", retry: true, retry_after_ms };
}

/** Follows the failed attempts of one task, to tell a proxy's lasting refusal from an outage. */
export class ProxyWatch {
  #since = Infinity;

  /** Returns the final fault, once the refusal has lasted. @param {Fault | undefined} fault @param {boolean} isLive Whether the socket works. @returns {Fault | undefined} */
  failed(fault, isLive) {
    const status = fault?.proxyStatus ?? 0;
    const isRefusal = isLive && status >= 400 && status < 500 && status !== 429;
    this.#since = isRefusal ? Math.min(this.#since, Date.now()) : Infinity;
    if (fault && Date.now() > this.#since + LASTING_AFTER)
      return { ...fault, reasonCode: "proxy_refused", retry: false };
  }

  /** The task has made progress. */
  advanced() {
    this.#since = Infinity;
  }
}

/** Returns the problem document of a node. @param {Response} response @param {string} type @returns {Promise<Fault | undefined>} */
async function problemIn(response, type) {
  const { status } = response;
  try {
    const text = await response.text();
    // The answer to `HEAD` has only the type.
    if (!text && type.includes("problem+json"))
      return { code: status === 401 ? "unauthenticated" : "unavailable", retry: status === 429 || status >= 500 };
    const problem = JSON.parse(text);
    return typeof problem.code === "string" && typeof problem.retry === "boolean" ? problem : undefined;
  } catch {
    // The connection has broken, or another program has answered.
    return undefined;
  }
}
