// Socket attempt: opens a WebSocket to one node, as a part of a race.

/** @import { ChatOptions } from "../rookery.js" */

/** Time after which an attempt has failed, in milliseconds. */
const TIMEOUT = 10_000;

/**
 * Opens a socket, and returns the function that cancels this.
 *
 * @param {Pick<ChatOptions, "WebSocket" | "trace">} options
 * @param {string} url Address of the node.
 * @param {(socket?: WebSocket) => void} end Gets the open socket, or nothing after a failure.
 */
export function openSocket({ trace, WebSocket = globalThis.WebSocket }, url, end) {
  const address = `${url.replace("http", "ws")}/v1/socket`;
  trace?.("dial", address);
  /** @type {any} */
  let socket;
  try {
    // Some proxies refuse a request without this header.
    // @ts-expect-error Browsers send their own, and ignore the third argument.
    socket = new WebSocket(address, "rookery.v1.json", { headers: { "user-agent": "rookery-js" } });
  } catch (error) {
    // Some browsers refuse an address at once that the policy of the page lacks.
    trace?.("closed", { code: 1006, reason: `${error}` });
    queueMicrotask(() => end());
    return () => {};
  }
  const cancel = () => {
    clearTimeout(timeout);
    socket.close();
  };
  const timeout = setTimeout(() => {
    end();
    cancel();
  }, TIMEOUT);
  socket.onopen = () => {
    clearTimeout(timeout);
    end(socket);
  };
  // `close` follows each error. Without a handler, the package `ws` would end the program.
  socket.onerror = () => {};
  socket.onclose = (/** @type {CloseEvent} */ { code, reason }) => {
    clearTimeout(timeout);
    trace?.("closed", { code, reason });
    end();
  };
  return cancel;
}
