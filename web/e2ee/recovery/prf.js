// PRF extension of WebAuthn: a passkey derives the seed of a spare key.

/** Returns the `extensions` for `navigator.credentials.create` and `get`. */
export const prfExtension = () => ({ prf: { eval: { first: new TextEncoder().encode("rookery recovery 1") } } });

/** Returns the seed, if the authenticator has derived one. It must reach no node. @param {Credential | null} credential */
export function prfOf(credential) {
  const first = /** @type {PublicKeyCredential} */ (credential).getClientExtensionResults().prf?.results?.first;
  return first && new Uint8Array(/** @type {ArrayBuffer} */ (first));
}
