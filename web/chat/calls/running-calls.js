// Calls that go on in groups, so that members can join them.

import { live } from "../../client/internal.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { CallSignal } from "./call.js" */

/**
 * @typedef {object} Running
 * @property {string} call
 * @property {boolean} video
 * @property {Record<string, string>} people Legs and users.
 */

/** Time after the last announcement, in milliseconds. */
const OVER_AFTER = 12_000;

/** Calls by the conversation of the group. */
export const running = live(/** @type {ReadonlyMap<string, Running>} */ (new Map()));

/** @type {Map<string, ReturnType<typeof setTimeout>>} */
const timers = new Map();

/** @param {string} conv @param {Running} [call] */
function set(conv, call) {
  const calls = new Map(running.value);
  if (call) calls.set(conv, call);
  else calls.delete(conv);
  running.set(calls);
}

/** The call is over, as far as this device knows. @param {string} conv @param {string} call */
export function forget(conv, call) {
  if (running.value.get(conv)?.call === call) set(conv);
}

/** Notes what a signal tells about the call of a group. @param {Conv} conv @param {CallSignal} signal */
export function follow(conv, { call, type, people, video }) {
  if (!people || !/^(ring|running|end)$/.test(type)) return;
  const known = running.value.get(conv);
  if (type === "end" && known?.call !== call) return;
  clearTimeout(timers.get(conv));
  const isOver = !Object.keys(people).length;
  set(conv, isOver ? undefined : { call, people, video: type === "end" ? known?.video === true : video === true });
  if (!isOver)
    timers.set(
      conv,
      setTimeout(() => set(conv), OVER_AFTER),
    );
}
