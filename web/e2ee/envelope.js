// Envelope: copy of the outer fields that decide what a message means, inside its encryption. Pure rules.

import { utf8 } from "./encoding.js";

/** `r`: answered message. `t`: timer. `i`: date and author of an import. @typedef {{ r?: string, t?: number, i?: [at: number, name?: string] }} Envelope */
/** @typedef {{ reply_to?: string, ttl_s?: number, client?: any }} Header */

/** Maximum size of the field in a content, in bytes. */
const SIZE_MAX = 100;
/** End of a name that does not fit. */
const CUT = "…";
/** Time by which a disappearing message can be ahead of the cluster's time, in milliseconds. */
const AHEAD_MAX = 300_000;

/** @param {Header} header @returns {Envelope} */
export function envelopeOf({ reply_to: r, ttl_s: t, client }) {
  const envelope = { ...(r && { r }), ...(t && { t }) };
  const origin = client?.import;
  if (!origin || typeof origin !== "object") return envelope;
  const at = Number.isFinite(origin.at) ? origin.at : 0;
  if (typeof origin.from !== "string") return { ...envelope, i: [at] };
  const letters = [...origin.from].slice(0, SIZE_MAX);
  for (let name = origin.from; ; name = letters.join("") + CUT) {
    /** @type {Envelope} */
    const whole = { ...envelope, i: [at, name] };
    if (utf8(`,"e":${JSON.stringify(whole)}`).length <= SIZE_MAX || !letters.pop()) return whole;
  }
}

/** Returns the valid parts of an envelope. Undefined if the sender has written none. @param {any} value @returns {Envelope | undefined} */
export function readEnvelope(value) {
  if (!value || typeof value !== "object" || Array.isArray(value)) return;
  const { r, t, i } = value;
  const [at, name] = Array.isArray(i) ? i : [];
  return {
    ...(typeof r === "string" && { r }),
    ...(Number.isInteger(t) && t > 0 && t < 2 ** 32 && { t }),
    ...(typeof at === "number" && { i: typeof name === "string" ? [at, name] : [at] }),
  };
}

/**
 * Returns the fields of a decrypted message that must differ from those of the node.
 *
 * @param {Header & { at: number }} message @param {Envelope | undefined} envelope @param {number} [now] Time of the cluster.
 * @returns {Header & { at?: number }}
 */
export function corrections(message, envelope, now = Infinity) {
  const { at, reply_to: target, ttl_s: ttl, client } = message;
  // Only the receiving device sets these marks.
  const { unencrypted, shared_by: sharer, import: outer, ...rest } = Object(client);
  const origin = envelope ? importOf(outer, envelope.i) : outer;
  const isRight = unencrypted === undefined && sharer === undefined && origin === outer;
  return {
    ...(!isRight && { client: { ...rest, ...(origin && { import: origin }) } }),
    ...(envelope && envelope.r !== (target ?? undefined) && { reply_to: envelope.r }),
    ...(envelope && envelope.t !== (ttl ?? undefined) && { ttl_s: envelope.t }),
    ...(envelope?.t && at > now + AHEAD_MAX && { at: now }),
  };
}

/** Returns `outer` itself if it agrees with the envelope. @param {any} outer @param {Envelope["i"]} origin */
function importOf(outer, origin) {
  if (!origin) return undefined;
  const [at, name] = origin;
  const { from, ...rest } = Object(outer);
  const isWhole = from === name || (name?.endsWith(CUT) && `${from}`.startsWith(name.slice(0, -CUT.length)));
  if (isWhole && rest.at === at) return outer;
  return { ...rest, at, ...(name !== undefined && { from: isWhole ? from : name }) };
}

/** Returns the time at which a message disappears. @param {{ at: number, ttl_s?: number }} message @param {Envelope} [envelope] */
export const endOf = ({ at, ttl_s: ttl }, envelope) => at + ((envelope ? envelope.t : ttl) ?? Infinity) * 1_000;
