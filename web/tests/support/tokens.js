// Tokens: signs them with the secret of a test's own cluster.

import { createHmac } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

/** Returns a token as it would have been issued some days ago. @param {{ data: string }} cluster @param {string} token @param {number} days */
export async function backdate(cluster, token, days) {
  const [, secret] = /token_secret = "(\w+)"/.exec(await readFile(join(cluster.data, "cluster.toml"), "utf8"));
  const [header, body] = token.split(".");
  const claims = JSON.parse(Buffer.from(body, "base64url"));
  const old = { ...claims, iat: claims.iat - days * 86_400, exp: claims.exp - days * 86_400 };
  const signed = `${header}.${Buffer.from(JSON.stringify(old)).toString("base64url")}`;
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}
