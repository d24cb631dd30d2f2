// HTTPS client: requests by HTTP/2, and WebSockets, to a port of loopback.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";
import { buffer } from "node:stream/consumers";
import WebSocket from "ws";

/** @import { ClientHttp2Session, OutgoingHttpHeaders } from "node:http2" */
/** @import { TestContext } from "node:test" */

/**
 * Opens a connection until the end of the test.
 *
 * @param {TestContext} context @param {number} port @param {import("node:tls").ConnectionOptions & { localAddress?: string }} options
 */
export async function openSession(context, port, options) {
  const session = connect(`https://127.0.0.1:${port}`, { servername: "localhost", ...options });
  context.after(() => session.destroy());
  await once(session, "connect");
  // Tests kill nodes. Each request reports its own failure.
  return session.on("error", () => {});
}

/**
 * @param {ClientHttp2Session} session @param {string} method @param {string} path @param {OutgoingHttpHeaders} [headers]
 * @param {Buffer | string} [body]
 */
export async function request(session, method, path, headers, body) {
  const stream = session.request({ ":method": method, ":path": path, ...headers }).end(body);
  const [head] = await once(stream, "response");
  const bytes = await buffer(stream);
  return { status: head[":status"], head, bytes, json: () => JSON.parse(bytes.toString()) };
}

/** Creates an account. @param {ClientHttp2Session} session @param {string} user @param {OutgoingHttpHeaders} [more] */
export async function register(session, user, more) {
  const body = JSON.stringify({ user, password: "correct horse" });
  const answer = await request(session, "POST", "/v1/register", { "content-type": "application/json", ...more }, body);
  assert.equal(answer.status, 201, answer.bytes.toString());
  const { token } = answer.json();
  return { token, headers: { authorization: `Bearer ${token}` } };
}

/** Uploads a file that exceeds the usual limits of proxies and all windows of HTTP/2. @param {ClientHttp2Session} session @param {OutgoingHttpHeaders} headers */
export async function upload(session, headers, size = 4 << 20) {
  const bytes = randomBytes(size);
  const hash = createHash("sha256").update(bytes).digest("hex");
  const answer = await request(session, "PUT", `/v1/media/${hash}`, { ...headers, "content-length": size }, bytes);
  assert.equal(answer.status, 201, answer.bytes.toString());
  return { bytes, path: `/v1/media/${answer.json().id}` };
}

/** Checks the download of a file. @param {ClientHttp2Session} session @param {OutgoingHttpHeaders} headers @param {{ bytes: Buffer, path: string }} file */
export async function assertServed(session, headers, file) {
  const answer = await request(session, "GET", file.path, headers);
  assert.equal(answer.status, 200);
  assert.ok(answer.bytes.equals(file.bytes), "the file is unchanged");
}

/** Logs in through a WebSocket. @param {number} port @param {string} token @param {WebSocket.ClientOptions} options */
export async function logInBySocket(port, token, options) {
  const socket = new WebSocket(`wss://127.0.0.1:${port}/v1/socket`, options);
  const next = async () => JSON.parse((await once(socket, "message")).at(0));
  assert.equal((await next()).ev, "hello");
  socket.send(JSON.stringify({ id: "1", op: "auth", d: { token, device: "phone" } }));
  const reply = await next();
  socket.terminate();
  assert.ok(reply.ok, JSON.stringify(reply));
}
