// Lying relay: stands between one device and a real node, and changes what the node says.

import { once } from "node:events";
import { createServer } from "node:http";
import { WebSocket, WebSocketServer } from "ws";

export class Relay {
  /** Changes a frame for the device, or a message of the history. */
  frame = () => {};
  /** Changes the JSON of an answer. Gets the call, such as `GET /v1/devices`. */
  answer = () => {};
  /** Calls that the node has answered. */
  calls = [];
  /** Numbered events that the device does not get. Undefined while it gets all. */
  withheld;
  /** Log as the relay describes it: its newest dropped entry, and the conversations with dropped messages and changes. */
  trimmed = { n: 0, conversations: [], changes: [] };
  #node;
  #server = createServer((request, response) => this.#pass(request, response).catch(() => response.destroy()));
  #sockets = new WebSocketServer({ server: this.#server });

  constructor(node) {
    this.#node = node;
    this.#sockets.on("connection", (device, { url }) => this.#connect(device, url));
  }

  async start() {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${this.#server.address().port}`;
    return this;
  }

  /** Changes each encrypted message that the user would see. */
  changeMessages(change) {
    this.frame = ({ ev, d }) => ev === "message" && d.kind === "mls" && change(d);
  }

  /** Claims in the next login that the log has dropped the withheld events. */
  trim() {
    const newest = (counts) => [
      ...new Map(this.withheld.filter(counts).map(({ n, d: { conv } }) => [conv, { conv, n }])).values(),
    ];
    this.trimmed = {
      n: Math.max(...this.withheld.map(({ n }) => n)),
      conversations: newest(({ d }) => d.kind === "mls"),
      changes: newest(({ ev }) => ev === "group" || ev === "erased"),
    };
    this.withheld = undefined;
  }

  #trimAnswer({ pathname, searchParams }, json) {
    const { n, conversations, changes } = this.trimmed;
    const later = (all) => all.filter((each) => each.n > searchParams.get("after"));
    if (pathname === "/v1/trimmed")
      Object.assign(json, { n, conversations: later(conversations), changes: later(changes) });
    if (!pathname.endsWith("/messages") || !json.messages) return;
    json.messages = json.messages.filter((message) => !(message.n <= n));
    json.trimmed = conversations.find(({ conv }) => decodeURIComponent(pathname).includes(`/${conv}/`))?.n;
  }

  /** A device would otherwise learn the address of the node, and go round the relay. */
  #read(text) {
    return JSON.parse(text.replaceAll(new URL(this.#node).host, new URL(this.url).host));
  }

  async #pass(request, response) {
    const { method, url } = request;
    const parts = await request.toArray();
    const headers = Object.entries(request.headers).filter(([name]) => /^(authorization|content-type)$/.test(name));
    const answer = await fetch(this.#node + url, { method, headers, body: parts.length ? Buffer.concat(parts) : null });
    const [type, text] = [answer.headers.get("content-type") ?? "text/plain", await answer.text()];
    const json = answer.ok && type.includes("json") ? this.#read(text) : undefined;
    this.calls.push(`${method} ${url}`);
    if (json && this.trimmed.n) this.#trimAnswer(new URL(url, this.url), json);
    if (json) this.answer(`${method} ${url}`, json);
    for (const d of json?.messages ?? []) this.frame({ ev: "message", d });
    response.writeHead(answer.status, { "content-type": type }).end(json ? JSON.stringify(json) : text);
  }

  #connect(device, path) {
    const node = new WebSocket(this.#node.replace("http", "ws") + path, device.protocol || undefined);
    const isOpen = new Promise((resolve) => node.on("open", resolve));
    device.on("message", (data) => isOpen.then(() => node.send(`${data}`)));
    node.on("message", (data) => {
      const frame = this.#read(`${data}`);
      const { n } = this.trimmed;
      if (frame.n && this.withheld) return void this.withheld.push(frame);
      if (frame.n <= n) return;
      if (frame.ok?.epoch && frame.ok.n < n) Object.assign(frame.ok, { n, resumed: false, reason: "trimmed" });
      this.frame(frame);
      device.send(JSON.stringify(frame));
    });
    for (const [one, other] of [
      [device, node],
      [node, device],
    ])
      for (const event of ["close", "error"]) one.on(event, () => other.terminate());
  }

  stop() {
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#server.closeAllConnections();
    this.#server.close();
  }
}
