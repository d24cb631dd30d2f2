// Sign-in: the token of a password, and the user of a token.

import { Refusal } from "../network/http.js";
import { Sha256 } from "../media/sha256.js";
import { toBase64url } from "../model/file.js";

/** @import { Calls } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Session } from "../network/connection.js" */
/** @import { Nodes } from "../network/http.js" */
/** Part of the chat that this module uses. @typedef {Pick<Client, "name" | "remember" | "remembered">} Host */

/** Claims that differ between the tokens of one user. */
const PER_TOKEN_CLAIMS = ["iat", "nbf", "exp", "jti"];

/** Browsers by their marks in the user agent. Most have the marks of later ones, too. */
const BROWSERS = {
  Edge: /Edg(iOS|A)?\//,
  Opera: /OPR\//,
  Firefox: /Firefox|FxiOS/,
  Chrome: /Chrome|CriOS/,
  Safari: /Safari/,
};

/** Names of browser and system, for the list of devices. */
function deviceLabel() {
  const { userAgent: agent = "", maxTouchPoints = 0 } = globalThis.navigator ?? {};
  const browser = Object.entries(BROWSERS).find(([, mark]) => mark.test(agent))?.[0];
  const system = ["Android", "iPhone", "iPad", "Windows", "Mac", "CrOS", "Linux"].find((name) => agent.includes(name));
  // An iPad calls itself a Mac.
  return (
    [browser, system === "Mac" && maxTouchPoints > 1 ? "iPad" : system].filter(Boolean).join(" on ") || "JavaScript"
  );
}

/** Adds the default label to a device. @template {{ label?: string | null }} T @param {T} given */
export const withLabel = (given) => ({ ...given, label: given.label ?? deviceLabel() });

/**
 * Returns a token.
 *
 * @param {Nodes} nodes
 * @param {Calls["POST /v1/login"]["given"]} given
 * @param {boolean} [register] Whether to create the account if there is none.
 * @param {boolean} [isTyped] Whether a person has asked for that.
 */
export async function signIn(nodes, given, register, isTyped) {
  const enter = (/** @type {"POST /v1/register" | "POST /v1/login"} */ call) => nodes.call(call, withLabel(given));
  if (!register) return (await enter("POST /v1/login")).token;
  const { token } = await enter("POST /v1/register").catch((refusal) => {
    if (refusal.code !== "conflict" && refusal.code !== "forbidden") throw refusal;
    // A closed server refuses the registration also for an account that it has.
    return enter("POST /v1/login").catch((error) => {
      if (refusal.code === "conflict" || error.code !== "unauthenticated") throw error;
      // A program must not repeat a wrong password.
      throw isTyped ? refusal : new Refusal({ ...error.fault, message: `${error.message}; ${refusal.message}` });
    });
  });
  return token;
}

/** Returns the claims of a token. @param {string} [token] @returns {Record<string, any>} */
export function claimsOf(token = "") {
  try {
    return Object(JSON.parse(atob(token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/"))));
  } catch {
    // The token is missing, or is no JWT.
    return {};
  }
}

/** Returns a text with all claims that can name the user. Only the nodes know which one does. @param {string} [token] */
export function lastingClaimsOf(token) {
  const lasting = Object.entries(claimsOf(token)).filter(([name]) => !PER_TOKEN_CLAIMS.includes(name));
  return lasting.length ? JSON.stringify(lasting) : token;
}

/** Returns a hash of the lasting claims. @param {string} [token] */
function identityOf(token) {
  const hash = new Sha256();
  hash.update(new TextEncoder().encode(lastingClaimsOf(token)));
  return toBase64url(hash.digest());
}

/** @param {Host} chat @param {string} [token] */
const subjectKey = (chat, token) => `${chat.name} ${claimsOf(token).sub}`;

/** Returns the user that a node has last named for the token's `sub`, if it has one. @param {Host} chat @param {Session} session */
export const lastUserOf = (chat, session) =>
  session.claims.sub ? chat.remembered(subjectKey(chat, session.token)) : undefined;

/** Remembers the user that a node has named for a token. @param {Host} chat @param {string} user @param {string} [token] */
export function rememberUser(chat, user, token) {
  chat.remember(`${identityOf(token)} ${user}`, `${subjectKey(chat, token)} claims`);
  if (claimsOf(token).sub) chat.remember(user, subjectKey(chat, token));
}

/** Returns the user of a token. Asks a node, unless one has named the user for the same claims. @param {Host} chat @param {Session} session */
export async function userOf(chat, session) {
  const token = await session.get("start");
  const [identity, known] = chat.remembered(`${subjectKey(chat, token)} claims`)?.split(" ") ?? [];
  if (identity === identityOf(token)) return known;
  const { user } = await session.call("GET /v1/profile", {});
  rememberUser(chat, user, session.token);
  return user;
}
