// Sign-in options: the ways in which this server lets people in, loaded once for each page.

import { setOperatorName } from "../i18n/operator.js";
import { setEraseHours } from "./erase-time.js";
import { reachServer } from "./server.js";

/**
 * Answer of `GET /v1/sign-in`.
 *
 * @typedef {object} SignInOptions
 * @property {boolean} registration Whether anybody can create an account.
 * @property {boolean} password Whether users can sign in with a password.
 * @property {{ domain: string } | null} [passkeys]
 * @property {boolean} [recover] Whether users can sign in with a recovery code.
 * @property {"operators" | "users"} invite
 * @property {string | null} [operator] Name of the person who runs the server.
 * @property {boolean} [bots] Whether users can add bots.
 * @property {boolean} [directory] Whether people can be found by a part of their name.
 * @property {boolean} [previews] Whether the node fetches link previews.
 * @property {number} [erase_hours] Time within which authors can delete a message for everyone, 0 to 87,600 hours.
 * @property {{ label: string, [setting: string]: unknown } | null} [sso] Identity provider.
 */

/** Time for the answer, in milliseconds. The sign-in page waits for it. */
const WAIT_MS = 10_000;

/** Options of a node that names none. Its refusals then tell the user more. @type {SignInOptions} */
const ASSUMED = { registration: true, password: true, invite: "operators" };

/** @type {Promise<SignInOptions> | undefined} */
let loading;

/** Never rejects. After a failure, the next call asks again. */
export function signInOptions() {
  loading ??= loadOptions().catch(() => {
    // The node is unreachable or older than this page. The form with name and password needs no options.
    loading = undefined;
    return ASSUMED;
  });
  return loading;
}

/** @returns {Promise<SignInOptions>} */
async function loadOptions() {
  const [url] = (await reachServer()).urls;
  const answer = await fetch(`${url}/v1/sign-in`, { signal: AbortSignal.timeout(WAIT_MS) });
  if (!answer.ok) throw new Error(`GET /v1/sign-in: status ${answer.status}`);
  /** @type {SignInOptions} */
  const options = await answer.json();
  setOperatorName(options.operator ?? "");
  setEraseHours(options.erase_hours);
  return options;
}

/** Whether one of the account's passkeys belongs to this address. @param {readonly { domain: string }[]} own @param {SignInOptions} options */
export const hasPasskeyHere = (own, { passkeys }) => own.some(({ domain }) => domain === passkeys?.domain);

/** Whether passkeys work in this browser and at this address. @param {SignInOptions} options */
export const offersPasskeys = ({ passkeys }) =>
  !!passkeys && "PublicKeyCredential" in window && `.${location.hostname}`.endsWith(`.${passkeys.domain}`);
