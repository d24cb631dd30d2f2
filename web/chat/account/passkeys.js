// Passkeys: the browser's dialogs that create and use one (WebAuthn), and the sign-in with it.
//
// Requests get single fields of a credential, never its `toJSON()`: that contains the result of the PRF extension, a secret.

import { prfExtension, prfOf } from "../../e2ee/recovery/prf.js";
import { causeOf } from "../people/link-preview.js";
import { server } from "../ui/server.js";

/** @import { Calls, Chat, Login } from "../../client/rookery.js" */
/** @typedef {Calls["POST /v1/passkeys/challenge"]["ok"]} Challenge */

/** @param {string} text Base64url. */
const bytesOf = (text) =>
  Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (each) => each.charCodeAt(0));

/** Returns Base64url without padding. @param {ArrayBuffer} bytes */
const textOf = (bytes) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");

/** @param {Pick<Challenge, "passkeys">} challenge @returns {PublicKeyCredentialDescriptor[]} */
const descriptorsOf = ({ passkeys }) => passkeys.map((id) => ({ type: "public-key", id: bytesOf(id) }));

/** Seeds of the passkeys that this module has returned. They are no fields, so no request can have them. @type {WeakMap<object, Uint8Array | undefined>} */
const seeds = new WeakMap();

/** Returns the seed of a spare key, if the passkey has derived one. @param {object} passkey */
export const seedOfPasskey = (passkey) => seeds.get(passkey);

/** Creates a passkey, and returns it in the form of the API. @param {Challenge} challenge @param {string} [name] Name of the person. */
export async function createPasskey(challenge, name) {
  const user = challenge.user ?? "";
  const credential = await navigator.credentials.create({
    publicKey: {
      challenge: bytesOf(challenge.challenge),
      rp: { id: challenge.domain, name: "Rookery" },
      user: { id: bytesOf(challenge.user_handle ?? ""), name: user, displayName: name || user },
      pubKeyCredParams: challenge.algorithms.map((alg) => ({ type: "public-key", alg })),
      excludeCredentials: descriptorsOf(challenge),
      authenticatorSelection: { residentKey: "required", userVerification: "required" },
      attestation: "none",
      timeout: challenge.timeout_ms,
      // Some authenticators can derive keys only from passkeys that were created with this extension.
      extensions: prfExtension(),
    },
  });
  const { response } = /** @type {PublicKeyCredential & { response: AuthenticatorAttestationResponse }} */ (credential);
  const passkey = {
    state: challenge.state,
    client_data: textOf(response.clientDataJSON),
    attestation: textOf(response.attestationObject),
  };
  seeds.set(passkey, prfOf(credential));
  return passkey;
}

/** Signs a challenge with a passkey of the user's choice, in the form of the API. @param {Challenge} challenge */
export async function signChallenge(challenge) {
  const credential = await navigator.credentials.get({
    publicKey: {
      challenge: bytesOf(challenge.challenge),
      rpId: challenge.domain,
      allowCredentials: descriptorsOf(challenge),
      userVerification: "required",
      timeout: challenge.timeout_ms,
      extensions: prfExtension(),
    },
  });
  const { rawId, response } = /** @type {PublicKeyCredential & { response: AuthenticatorAssertionResponse }} */ (
    credential
  );
  const passkey = {
    state: challenge.state,
    id: textOf(rawId),
    client_data: textOf(response.clientDataJSON),
    authenticator_data: textOf(response.authenticatorData),
    signature: textOf(response.signature),
    user_handle: response.userHandle ? textOf(response.userHandle) : (challenge.user_handle ?? ""),
  };
  seeds.set(passkey, prfOf(credential));
  return passkey;
}

/** Asks a passkey only for its seed. No node takes part. @param {string} [domain] @param {string[]} [passkeys] Allowed ids. Default: all. */
export async function derivePasskeySeed(domain, passkeys = []) {
  const credential = await navigator.credentials.get({
    publicKey: {
      challenge: crypto.getRandomValues(new Uint8Array(32)),
      rpId: domain,
      allowCredentials: descriptorsOf({ passkeys }),
      userVerification: "required",
      extensions: prfExtension(),
    },
  });
  return prfOf(credential);
}

/** Proves that the signed-in user is present, in place of the password. @param {Chat} chat */
export const confirmWithPasskey = async (chat) =>
  signChallenge(await chat.call("POST /v1/passkeys/challenge", { purpose: "login" }));

/** @param {Chat} chat */
export async function signInWithPasskey(chat) {
  const passkey = await signChallenge(await server.call("POST /v1/passkeys/challenge", { purpose: "login" }));
  // The handle is the user name. Zero bytes and the highest bits tell the passkeys of a user apart.
  const user = new TextDecoder().decode(bytesOf(passkey.user_handle).map((byte) => byte & 0x7f)).replaceAll("\0", "");
  /** @type {Login} */
  const login = {
    user,
    issue: async (device) => (await server.call("POST /v1/passkeys/login", { passkey, ...device })).token,
  };
  const prf = seedOfPasskey(passkey);
  if (prf) await (await import("../recovery/new-device.js")).signInAndRecover(chat, login, { prf });
  else await chat.signIn(login);
}

/**
 * Creates an account and signs in. Without a password, it gets a passkey. A taken name is refused before the browser's dialog.
 *
 * @param {Chat} chat @param {{ user: string, name: string, password?: string, invitation?: string }} account
 * @param {() => void} [sending] Called before the request that can create the account.
 */
export async function register(chat, account, sending) {
  const { user, name, password, invitation } = account;
  const passkey = password
    ? undefined
    : await createPasskey(
        await server.call("POST /v1/passkeys/challenge", { purpose: "register", user, invitation }),
        name,
      );
  sending?.();
  try {
    await chat.signIn({
      user,
      issue: async (device) => (await server.call("POST /v1/register", { ...account, passkey, ...device })).token,
    });
  } catch (error) {
    if (Object(error).code !== "forbidden" || causeOf(error) !== "used") throw error;
    // The library has repeated a request whose answer was lost, so the account exists.
    await signInWithPasskey(chat);
  }
}
