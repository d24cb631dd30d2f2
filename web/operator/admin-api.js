// Admin API: requests with the admin token, which this tab keeps until it closes.

/** Key of the admin token in the storage of this tab. */
const TOKEN = "admin-token";
/** Default timeout of a request, in milliseconds. */
const WITHIN = 20_000;

/** Sends the event `refused` when a request fails for a missing or wrong token. */
class AdminToken extends EventTarget {
  get value() {
    return sessionStorage.getItem(TOKEN);
  }

  /** @param {string} token */
  remember(token) {
    sessionStorage.setItem(TOKEN, token);
  }

  forget() {
    sessionStorage.removeItem(TOKEN);
  }
}
export const adminToken = new AdminToken();

/** Refusal of a request. */
export class HttpError extends Error {
  /**
   * @param {number} status
   * @param {string} detail
   */
  constructor(status, detail) {
    super(detail);
    this.status = status;
  }
}

/**
 * Calls the admin API, and returns the body of its answer.
 *
 * @param {"GET" | "POST" | "PUT" | "DELETE"} method
 * @param {string} path
 * @param {{ body?: object, signal?: AbortSignal }} [options]
 */
export async function request(method, path, { body, signal = AbortSignal.timeout(WITHIN) } = {}) {
  const token = adminToken.value;
  const headers = new Headers(body && { "content-type": "application/json" });
  // A header cannot carry other characters. The node then refuses the request as for any wrong token.
  if (token && /^[ -~]+$/.test(token)) headers.set("authorization", `Bearer ${token}`);
  const answer = await fetch(path, {
    method,
    headers,
    body: JSON.stringify(body),
    cache: "no-store",
    signal,
    // With the policy of the page, a browser may send `Origin: null`, which the node refuses.
    referrerPolicy: "same-origin",
  });
  if (answer.status === 401 && token === adminToken.value) adminToken.dispatchEvent(new Event("refused"));
  if (answer.status === 204) return undefined;
  const content = await answer.json();
  if (!answer.ok) throw new HttpError(answer.status, content.detail ?? `HTTP status ${answer.status}`);
  return content;
}

/** Returns the path of a resource below `/admin`. @param {string[]} names */
export function pathOf(...names) {
  // Users name their devices. A browser resolves these two names, and would address the account instead.
  if (names.some((name) => name === "." || name === ".."))
    throw new HttpError(400, "a browser cannot send this name: use the command `rookery user`");
  return `/admin/${names.map(encodeURIComponent).join("/")}`;
}

/** Returns the reason of a failed request as a sentence. @param {unknown} error */
export function reason(error) {
  if (!(error instanceof HttpError)) return "This node does not answer.";
  return error.message.replace(/^[a-z]/, (first) => first.toUpperCase()).replace(/\.?$/, ".");
}
