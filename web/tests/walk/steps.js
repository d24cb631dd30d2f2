// Steps of a walk: a seed chooses them. A step whose conditions fail is skipped, so each part of a walk is a walk.

import { ACTIONS } from "./actions.js";

/** Returns a source of numbers from 0 to below a limit: a linear congruential generator. */
export function numbersOf(seed) {
  let state = BigInt(seed);
  return (limit) => {
    state = BigInt.asUintN(64, state * 6364136223846793005n + 1442695040888963407n);
    return Number(state >> 33n) % limit;
  };
}

/**
 * `user`, `device`, `tab`, `conv` and `pick` choose among the present candidates. Without `pauses`, the next step begins while the
 * devices still work.
 */
export function stepsOf(seed, length) {
  const below = numbersOf(seed);
  const names = Object.entries(ACTIONS).flatMap(([name, { weight }]) => Array(weight).fill(name));
  return Array.from({ length }, (_, id) => {
    const [user, device, tab, conv, pick] = [5, 6, 2, 7, 60].map(below);
    return { id, action: names[below(names.length)], user, device, tab, conv, pick, pauses: below(3) > 0 };
  });
}
