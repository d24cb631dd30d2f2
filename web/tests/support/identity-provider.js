// Identity provider: `oidc-provider` on loopback, with a login page that loads nothing else.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const CLIENT = { client_id: "chat", client_secret: "needs+encoding: 100%" };

const LOGIN_PAGE = `<!doctype html><html lang="en"><title>Corp</title>
<form><label>Employee <input name="id"></label><button>Continue</button><button name="deny">Deny</button></form>`;

export class IdentityProvider {
  /** Claims by subject. The ID token has none of them: they come from the UserInfo endpoint. */
  people = new Map();
  /** Whether to close each connection without an answer. */
  isDown = false;
  #server = createServer((request, response) => this.#answer(request, response));
  #provider;

  /** Opens the port. Returns the settings for the cluster, with this rule for new accounts. */
  async listen(admit = "{ everybody = true }") {
    await once(this.#server.listen(0, "127.0.0.1").unref(), "listening");
    this.url = `http://127.0.0.1:${this.#server.address().port}`;
    const settings = Object.entries({ issuer: this.url, label: "Corp", ...CLIENT });
    return `[auth.issuer]\n${settings.map(([key, value]) => `${key} = "${value}"\n`).join("")}admit = ${admit}\n`;
  }

  /** Registers the chat at this address as a client. The provider is down until then. */
  serve(chatUrl) {
    this.#provider ??= new Provider(this.url, {
      clients: [{ ...CLIENT, redirect_uris: [`${chatUrl}/chat/`] }],
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      cookies: { keys: [randomUUID()], long: { sameSite: "lax" } },
      claims: { profile: ["name", "preferred_username"], email: ["email", "email_verified"] },
      features: { devInteractions: { enabled: false } },
      pkce: { required: () => true },
      ttl: { AccessToken: 600, AuthorizationCode: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...this.people.get(sub) }) }),
      renderError: (context, error) => {
        context.body = error;
      },
    });
  }

  /** Lets an unused code expire. */
  async expire(code) {
    const { adapter } = this.#provider.AuthorizationCode;
    await adapter.upsert(code, { ...(await adapter.find(code)), exp: 1 }, 600);
  }

  async #answer(request, response) {
    const provider = this.#provider;
    if (!provider || this.isDown) return request.socket.destroy();
    const { pathname, searchParams } = new URL(request.url, this.url);
    if (pathname === "/favicon.ico") return response.end();
    if (!pathname.startsWith("/interaction/")) return provider.callback()(request, response);
    if (searchParams.has("deny")) return provider.interactionFinished(request, response, { error: "access_denied" });
    const accountId = searchParams.get("id");
    if (!accountId) return response.setHeader("content-type", "text/html").end(LOGIN_PAGE);
    const grant = new provider.Grant({ accountId, clientId: CLIENT.client_id });
    grant.addOIDCScope("openid profile email");
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    return provider.interactionFinished(request, response, result);
  }
}
