// Tokens: signs them with the secret of a test's own cluster.

import { createHmac } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

/** @typedef {{ data: string }} Cluster */

/** Returns a token with other claims. @param {Cluster} cluster @param {string} token @param {(claims: any) => object} change */
async function withClaims(cluster, token, change) {
  const [, secret] = /token_secret = "(\w+)"/.exec(await readFile(join(cluster.data, "cluster.toml"), "utf8"));
  const [header, body] = token.split(".");
  const claims = JSON.parse(Buffer.from(body, "base64url"));
  const signed = `${header}.${Buffer.from(JSON.stringify({ ...claims, ...change(claims) })).toString("base64url")}`;
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

/** Returns a token as it would have been issued some days ago. @param {Cluster} cluster @param {string} token @param {number} days */
export const backdate = (cluster, token, days) =>
  withClaims(cluster, token, ({ iat, exp }) => ({ iat: iat - days * 86_400, exp: exp - days * 86_400 }));

/** Returns a token for another user, who then needs no slow hash of a password. @param {Cluster} cluster @param {string} token @param {string} sub */
export const tokenFor = (cluster, token, sub) => withClaims(cluster, token, () => ({ sub }));
