// Application with its own login, a token endpoint, and a page with the chat. See "Embed the chat" in the manual.
//
//   node examples/embedded/server.mjs settings    prints the table for `cluster.toml`
//   node examples/embedded/server.mjs             serves the application; takes PORT and CHAT_URL from the environment

import { createPublicKey, generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, resolve } from "node:path";
import { text } from "node:stream/consumers";

/** @import { IncomingMessage, ServerResponse } from "node:http" */

const { PORT = "3000", CHAT_URL = "http://127.0.0.1:8080" } = process.env;
const PRIVATE_KEY = resolve("data/embedded/private.pem");
const PUBLIC_KEY = resolve("data/embedded/public.pem");
const TOKEN_SECONDS = 600;
/** Demo accounts. A real application stores hashes of its passwords. */
const PASSWORDS = new Map([
  ["ann", "correct horse"],
  ["bob", "correct horse"],
]);
/** Logins by their session cookie. @type {Map<string, { user: string, authTime: number }>} */
const logins = new Map();
/** Names in the chat, by user. They never change, so a real application stores them. @type {Map<string, string>} */
const chatNames = new Map();

/** Creates the key pair at the first start. The nodes get only the public key. */
function createKeys() {
  if (existsSync(PRIVATE_KEY)) return;
  mkdirSync(dirname(PRIVATE_KEY), { recursive: true });
  const key = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  writeFileSync(PUBLIC_KEY, createPublicKey(key).export({ type: "spki", format: "pem" }));
  writeFileSync(PRIVATE_KEY, key, { mode: 0o600 });
}

const nowInSeconds = () => Math.floor(Date.now() / 1_000);

/**
 * Returns a JWT for the chat. Without `auth_time`, each token would count as a fresh login, and could erase the account for good.
 *
 * @param {string} user
 * @param {number} authTime Time at which the user has entered the password, in seconds. 0 for a token without a login.
 */
function tokenFor(user, authTime) {
  const iat = nowInSeconds();
  const header = { alg: "EdDSA", typ: "JWT" };
  // The prefix leaves the names `ann` and `bob` to the other examples.
  const claims = {
    iss: "example",
    aud: "chat",
    sub: `example|${user}`,
    iat,
    auth_time: authTime,
    exp: iat + TOKEN_SECONDS,
  };
  const signed = [header, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${sign(null, Buffer.from(signed), readFileSync(PRIVATE_KEY)).toString("base64url")}`;
}

/**
 * Returns the chat names of all users. A node chooses each name with the user's first token. Never derive the name from
 * `sub`: it can belong to somebody else.
 */
async function loadChatNames() {
  for (const user of PASSWORDS.keys()) {
    if (chatNames.has(user)) continue;
    const response = await fetch(`${CHAT_URL}/v1/profile`, {
      headers: { authorization: `Bearer ${tokenFor(user, 0)}` },
    });
    if (!response.ok) throw new Error(`GET /v1/profile: ${await response.text()}`);
    chatNames.set(user, (await response.json()).user);
  }
  return Object.fromEntries(chatNames);
}

/** @param {string} name */
const file = (name) => readFileSync(new URL(name, import.meta.url), "utf8");

/** @param {IncomingMessage} request @param {ServerResponse} response */
async function answer(request, response) {
  const cookie = /\bexample_login=([\w-]+)/.exec(request.headers.cookie ?? "")?.[1] ?? "";
  const login = logins.get(cookie);
  /** @param {number} status @param {string} type @param {string} body */
  const send = (status, type, body) =>
    response.writeHead(status, { "content-type": `${type}; charset=utf-8`, "cache-control": "no-store" }).end(body);

  switch (`${request.method} ${request.url}`) {
    case "GET /":
      return send(200, "text/html", file(login ? "chat.html" : "login.html"));
    case "GET /login":
      return send(200, "text/html", file("login.html"));
    case "GET /page.mjs":
      return send(200, "text/javascript", file("page.mjs").replace("http://127.0.0.1:8080", CHAT_URL));
    case "POST /login": {
      const form = new URLSearchParams(await text(request));
      const name = form.get("user") ?? "";
      if (PASSWORDS.get(name) !== form.get("password")) return send(401, "text/plain", "Wrong name or password.");
      const id = randomUUID();
      logins.delete(cookie);
      logins.set(id, { user: name, authTime: nowInSeconds() });
      response.setHeader("set-cookie", `example_login=${id}; HttpOnly; SameSite=Strict`);
      return response.writeHead(303, { location: "/" }).end();
    }
    case "POST /logout":
      logins.delete(cookie);
      return response.writeHead(204).end();
    case "GET /chat-token":
      if (!login) return send(401, "text/plain", "Log in first.");
      return send(200, "application/json", JSON.stringify({ token: tokenFor(login.user, login.authTime) }));
    case "GET /chat-names":
      if (!login) return send(401, "text/plain", "Log in first.");
      return loadChatNames().then(
        (names) => send(200, "application/json", JSON.stringify(names)),
        (error) => send(502, "text/plain", `Cannot get the names from the chat server. ${error.message}`),
      );
    default:
      return send(404, "text/plain", "Not found.");
  }
}

createKeys();
if (process.argv[2] === "settings") {
  console.log(`\n[auth.issuer]\npublic_key = ${JSON.stringify(PUBLIC_KEY)}\nissuer = "example"\naudience = "chat"`);
} else {
  const server = createServer((request, response) =>
    answer(request, response).catch((error) => response.destroy(error)),
  );
  server.listen(Number(PORT), "127.0.0.1", () => console.log(`http://127.0.0.1:${Object(server.address()).port}`));
}
