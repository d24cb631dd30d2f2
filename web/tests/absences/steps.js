// Steps of a family: a seed chooses them.

import { numbersOf } from "../walk/steps.js";
import { ACTIONS } from "./actions.js";

/**
 * Days before a step. 28 of them make about two years. With `expiry`, the visitor returns just after the oldest message that waits
 * for that user has expired.
 */
const WAITS = [0.1, 0.1, 0.1, 1, 1, 1, 2, 2, 3, 3, 5, 6, 12, 27, 42, 100, 230, "expiry", "expiry", "expiry"];
/** Days for which the visitor stays away afterwards. */
const ABSENCES = [0, 0, 0, 0, 0, 0, 10, 35, 100];

/** `user`, `device`, `conv` and `pick` choose among the present candidates. Without `looks`, the visitor opens no other chat. */
function stepsOf(seed, length) {
  const below = numbersOf(seed);
  const oneOf = (list) => list[below(list.length)];
  const names = Object.entries(ACTIONS).flatMap(([name, { weight }]) => Array(weight).fill(name));
  return Array.from({ length }, () => {
    const [user, device, conv, pick] = [12, 2, 12, 60].map(below);
    const [action, wait, absence] = [names, WAITS, ABSENCES].map(oneOf);
    return { action, wait, absence, user, device, conv, pick, looks: below(4) > 0 };
  });
}

/** Members of the club beside the family. */
const OUTSIDERS = 17;

/**
 * Every fourth family has a user of the last release, and another fourth signs in again after each long absence.
 * Every fifth is in a club.
 */
export const planOf = (seed, length) => ({
  seed,
  steps: stepsOf(seed, length),
  hasReleased: seed % 4 === 0,
  hasShortTokens: seed % 4 === 1,
  outsiders: seed % 5 === 0 ? OUTSIDERS : 0,
});
